package batch

import (
	"bytes"
	"crypto/x509"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// oddTLSKey returns a question if a statement gives a meter's signing key as its TLS key too.
func oddTLSKey(m proto.Message) []statement.Question {
	keys, ok := m.(interface {
		GetMeterId() string // restricts the check to statements about meters
		GetKey() []byte
		GetTlsSpki() []byte
	})
	if !ok {
		return nil
	}
	spki, err := spkiOf(keys.GetKey())
	if err != nil || !bytes.Equal(spki[:], keys.GetTlsSpki()) {
		return nil
	}
	return []statement.Question{{Answer: statement.OddNumbers,
		Text: "the digest of the TLS key is that of the signing key: does the meter use one key for both?"}}
}

// spkiOf returns the digest of a tagged key's SubjectPublicKeyInfo.
func spkiOf(tagged []byte) (digest.Digest, error) {
	key, err := signature.ParseKey(tagged)
	if err != nil {
		return digest.Zero, err
	}
	decoded, err := public(key)
	if err != nil {
		return digest.Zero, err
	}
	der, err := x509.MarshalPKIXPublicKey(decoded)
	return digest.Plain(der), err
}
