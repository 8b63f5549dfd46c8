package keyfile

// This file converts OpenSSH's keys. Many versions of ssh-keygen cannot export an Ed25519 key, so no message could
// give a conversion.

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"

	"golang.org/x/crypto/ssh"
)

// openSSHPublic matches a file such as id_ed25519.pub. It excludes certificates and the keys of FIDO tokens, which
// sign other bytes than they are given.
var openSSHPublic = regexp.MustCompile(`^(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+) .*\n$`)

// fromOpenSSH converts a public or unencrypted private key to standard PEM. It returns any other text unchanged.
func fromOpenSSH(text []byte) ([]byte, error) {
	if openSSHPublic.Match(text) {
		return fromOpenSSHPublic(text)
	}
	block, rest := pem.Decode(text)
	if block == nil || block.Type != OpenSSHLabel {
		return text, nil
	}
	key, err := ssh.ParseRawPrivateKey(text)
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); encrypted {
		return text, nil
	}
	if err != nil {
		return nil, err
	}
	der, err := marshalOpenSSH(key)
	if err != nil {
		return nil, err
	}
	return append(encode(privateLabel, der), rest...), nil
}

func fromOpenSSHPublic(line []byte) ([]byte, error) {
	parsed, _, _, _, err := ssh.ParseAuthorizedKey(line)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(ssh.CryptoPublicKey)
	if !ok || !bytes.HasPrefix(line, []byte(parsed.Type()+" ")) {
		return nil, fmt.Errorf("its type is %s", parsed.Type())
	}
	der, err := x509.MarshalPKIXPublicKey(key.CryptoPublicKey())
	if err != nil {
		return nil, err
	}
	return encode(publicLabel, der), nil
}

// DecryptOpenSSH returns an encrypted block with OpenSSHLabel in PKCS#8. The error is x509.IncorrectPasswordError if
// the passphrase is wrong.
func DecryptOpenSSH(content []byte, passphrase string) ([]byte, error) {
	key, err := ssh.ParseRawPrivateKeyWithPassphrase(encode(OpenSSHLabel, content), []byte(passphrase))
	if err != nil {
		return nil, err
	}
	return marshalOpenSSH(key)
}

// marshalOpenSSH encodes a private key from package ssh in PKCS#8.
func marshalOpenSSH(key any) ([]byte, error) {
	if private, ok := key.(*ed25519.PrivateKey); ok {
		if !private.Equal(ed25519.NewKeyFromSeed(private.Seed())) { // package ssh does not compare the halves
			return nil, errors.New("its public key does not match its private key")
		}
		key = *private
	}
	return x509.MarshalPKCS8PrivateKey(key)
}
