package testrand

import (
	"crypto"
	"crypto/elliptic"
	"crypto/x509"
	"slices"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
)

// named is a test with a chosen name and lifetime.
type named struct {
	testing.TB
	name string
}

func (n named) Name() string { return n.name }

// keys runs a test called name, and returns the keys that it and its subtest took, and the test's seed.
func keys(t *testing.T, name string) (encoded []string, seed uint64) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		parent, child := named{t, name}, named{t, name + "/child"}
		for _, key := range []crypto.Signer{
			Ed25519(parent), Ed25519(parent), Ed25519(child), ECDSA(parent, elliptic.P256()),
			ECDSA(parent, elliptic.P256()), ECDSA(child, elliptic.P384()), ECDSA(child, elliptic.P521()), RSA(parent),
		} {
			der, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				t.Fatal(err)
			}
			encoded = append(encoded, string(der))
		}
		seed = streams[name].seed
	})
	return encoded, seed
}

func TestThePrintedSeedRepeatsEveryKey(t *testing.T) {
	first, seed := keys(t, "a")
	t.Setenv(testseed.Variable, strconv.FormatUint(seed, 10))
	if again, _ := keys(t, "a"); !slices.Equal(first, again) {
		t.Error("the same seed gave different keys")
	}
	t.Setenv(testseed.Variable, strconv.FormatUint(seed+1, 10))
	other, _ := keys(t, "a")
	all := slices.Sorted(slices.Values(slices.Concat(first, other)))
	if distinct := len(slices.Compact(all)); distinct != len(all) {
		t.Errorf("two seeds gave %d distinct keys, want %d", distinct, len(all))
	}
}
