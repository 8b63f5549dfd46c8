package keyfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// ReadKeyPair is like tls.LoadX509KeyPair. It does not check permissions, because the tools that renew a web server's
// certificate often share its key with a group.
func ReadKeyPair(certificatePath, keyPath string) (tls.Certificate, error) {
	certificate, err := Read(certificatePath, MaxTLSBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyPath, MaxTLSBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	return KeyPair(certificate, key)
}

// KeyPair is like tls.X509KeyPair. One file may have both the certificate and the key.
func KeyPair(certificate, key *File) (tls.Certificate, error) {
	certificatePEM, err := certificate.PEM()
	if err != nil {
		return tls.Certificate{}, err
	}
	keyPEM, err := key.PEM()
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certificatePEM, keyPEM)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%w; want a certificate in %s and its unencrypted key in %s",
			err, certificate.path, key.path)
	}
	return pair, nil
}

// ReadPool reads the certificates of one or more authorities.
func ReadPool(path string) (*x509.CertPool, error) {
	file, err := Read(path, maxPoolBytes)
	if err != nil {
		return nil, err
	}
	text, err := file.PEM()
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM or DER", path)
	}
	return pool, nil
}
