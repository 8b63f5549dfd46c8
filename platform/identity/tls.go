package identity

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
)

// ServerTLS returns the configuration for a server whose clients may connect without a certificate. A client that
// sends one proves possession of its key (TLS 1.3 CertificateVerify). Package rpcserver looks up that key on each
// call, so that a revocation also affects established connections.
func (n *Node) ServerTLS() *tls.Config {
	config := n.base()
	config.ClientAuth = tls.RequestClientCert
	return config
}

// MutualTLS returns the configuration for a server that admits only clients whose key passes the check during the
// handshake.
func (n *Node) MutualTLS(check Check) *tls.Config {
	config := n.base()
	config.ClientAuth = tls.RequireAnyClientCert
	config.VerifyConnection = verify(check)
	return config
}

// ClientTLS returns the configuration for a client that presents this node's key and accepts a server whose key
// passes the check.
func (n *Node) ClientTLS(check Check) *tls.Config {
	config := n.base()
	asClient(config, check)
	return config
}

// AnonymousTLS returns the configuration for a client without a key, which has the public role.
func AnonymousTLS(check Check) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}
	asClient(config, check)
	return config
}

// PeerSPKI returns the key that the peer proved to hold, or false if it presented no certificate.
func PeerSPKI(state tls.ConnectionState) (SPKI, bool) {
	if len(state.PeerCertificates) == 0 {
		return SPKI{}, false
	}
	return sha256.Sum256(state.PeerCertificates[0].RawSubjectPublicKeyInfo), true
}

func (n *Node) base() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		// These callbacks run for each connection, so renewed files need no restart.
		GetCertificate: func(client *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return n.shown.Load().to(client), nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &n.shown.Load().certificate, nil
		},
	}
}

// to selects the certificate that a server presents to a client. It prefers the registered key, which peers and
// meters have pinned, if the client advertises support for it.
func (s *shown) to(client *tls.ClientHelloInfo) *tls.Certificate {
	if s.p256 == nil || slices.Contains(client.SignatureSchemes, tls.Ed25519) {
		return &s.certificate
	}
	return s.p256
}

func asClient(config *tls.Config, check Check) {
	// This disables verification by certificate authority, name and date, which rule N1 forbids. crypto/tls still
	// checks the proof of possession, and verify checks the key.
	config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks the peer's key.
	config.VerifyConnection = verify(check)
}

// verify adapts check for crypto/tls. If check is nil it refuses every connection, so that a forgotten check does
// not admit everyone.
func verify(check Check) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if check == nil {
			return fmt.Errorf("%w: no check of the peer's key was configured", ErrUnexpectedPeer)
		}
		spki, ok := PeerSPKI(state)
		if !ok {
			return errors.Join(ErrUnexpectedPeer, errors.New("peer presented no certificate"))
		}
		return check(spki)
	}
}
