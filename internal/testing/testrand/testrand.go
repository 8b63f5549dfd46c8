// Package testrand derives keys for tests from a printed seed.
//
// Source: docs/testing.md, "Seeds".
//
// Invariant: a key depends only on the seed, the test's name and the number of keys that the test has already taken.
//
// The GenerateKey functions of crypto/ecdsa and crypto/rsa ignore their reader, so they cannot be seeded.
package testrand

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
)

// Ed25519 returns a new Ed25519 key.
func Ed25519(t testing.TB) ed25519.PrivateKey {
	t.Helper()
	return ed25519.NewKeyFromSeed(read(next(t), ed25519.SeedSize))
}

// ECDSA returns a new key on curve. Pass a nil reader to its Sign method to get a repeatable signature.
func ECDSA(t testing.TB, curve elliptic.Curve) *ecdsa.PrivateKey {
	t.Helper()
	order := curve.Params().N
	size := (order.BitLen() + 7) / 8
	one := big.NewInt(1)
	d := new(big.Int).SetBytes(read(next(t), size+8))
	d.Mod(d, new(big.Int).Sub(order, one)).Add(d, one)
	key, err := ecdsa.ParseRawPrivateKey(curve, d.FillBytes(make([]byte, size)))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// RSA returns a new 2048-bit RSA key.
func RSA(t testing.TB) *rsa.PrivateKey {
	t.Helper()
	const exponent = 65537
	random, one := next(t), big.NewInt(1)
	for {
		p, q := prime(random), prime(random)
		totient := new(big.Int).Mul(new(big.Int).Sub(p, one), new(big.Int).Sub(q, one))
		d := new(big.Int).ModInverse(big.NewInt(exponent), totient)
		if d == nil {
			continue // the exponent divides p-1 or q-1
		}
		key := &rsa.PrivateKey{
			PublicKey: rsa.PublicKey{N: new(big.Int).Mul(p, q), E: exponent}, D: d, Primes: []*big.Int{p, q},
		}
		key.Precompute()
		if err := key.Validate(); err != nil {
			t.Fatal(err)
		}
		return key
	}
}

// prime returns a 1024-bit prime. Its two highest bits are set, so that the product of two has 2048 bits.
func prime(random *rand.ChaCha8) *big.Int {
	for {
		b := read(random, 128)
		b[0] |= 0xc0
		b[len(b)-1] |= 1
		if p := new(big.Int).SetBytes(b); p.ProbablyPrime(0) {
			return p
		}
	}
}

func read(random *rand.ChaCha8, n int) []byte {
	b := make([]byte, n)
	_, _ = random.Read(b) // never fails
	return b
}

// stream is the state of a running test that has taken keys.
type stream struct {
	seed  uint64
	taken int
}

var (
	mu      sync.Mutex
	streams = make(map[string]*stream) // by test name
)

// next returns the generator for t's next key. Each test counts its own keys, so parallel tests do not affect each
// other.
func next(t testing.TB) *rand.ChaCha8 {
	t.Helper()
	mu.Lock()
	defer mu.Unlock()
	name := t.Name()
	s := streams[name]
	if s == nil {
		s = &stream{seed: seed(t)}
		streams[name] = s
		t.Cleanup(func() {
			mu.Lock()
			defer mu.Unlock()
			delete(streams, name)
		})
	}
	s.taken++
	return rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %d %s", s.seed, s.taken, name)))
}

// seed returns the seed of t's nearest ancestor that has one, or a new seed. A single seed then reproduces the keys of
// both a subtest and its parents. The caller must hold mu.
func seed(t testing.TB) uint64 {
	t.Helper()
	for name := t.Name(); strings.Contains(name, "/"); {
		name = name[:strings.LastIndex(name, "/")]
		if parent := streams[name]; parent != nil {
			return parent.seed
		}
	}
	return testseed.New(t)
}
