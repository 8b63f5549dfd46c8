package base

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

func FuzzParseEvidenceKey(f *testing.F) {
	const key = "-----BEGIN PUBLIC KEY-----\n" +
		"MCowBQYDK2VuAyEACQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n-----END PUBLIC KEY-----\n"
	f.Add([]byte(key))
	f.Add([]byte(key + key))
	f.Add([]byte(key[:60]))
	f.Fuzz(func(t *testing.T, text []byte) {
		if parsed, err := parseEvidenceKey("key", keyfile.New("key", text)); err == nil && len(parsed.Bytes()) != 32 {
			t.Errorf("a key of %d bytes was accepted", len(parsed.Bytes()))
		}
	})
}
