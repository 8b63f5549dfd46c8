package trust_test

import (
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

func valid[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

const lettersOrigin = "ledger.example/0123456789abcdef"

// lettered returns a bundle with an epoch of ten records for each word, and a replica for each letter. A capital letter
// is a new key under the name of the small one.
func lettered(words string) *trust.Bundle {
	key := func(name string, kind tlog.KeyType, seed string) tlog.VerifierKey {
		return valid(tlog.NewVerifierKey(name, kind, ed25519.PublicKey(statetest.Key(seed)[32:])))
	}
	var epochs []trust.Epoch
	for i, word := range strings.Fields(words) {
		var replicas []tlog.VerifierKey
		for letter := range strings.SplitSeq(word, "") {
			replicas = append(replicas, key(strings.ToLower(letter), tlog.CosignerKey, letter))
		}
		logs := []tlog.VerifierKey{key(lettersOrigin, tlog.LogKey, "log")}
		policy := valid(tlog.NewQuorumPolicy(logs, replicas, len(word)-(len(word)-1)/3))
		epochs = append(epochs, trust.Epoch{Policy: policy, LastSize: uint64(10 * (i + 1))})
	}
	epochs[len(epochs)-1].LastSize = 0
	return valid(trust.New(epochs...))
}

func cosignedBy(letters string, size uint64) *tlog.Certificate {
	c := tlog.Checkpoint{Origin: lettersOrigin, Size: size, Root: tlog.LeafHash(nil)}
	var cosignatures []tlog.Cosignature
	for letter := range strings.SplitSeq(letters, "") {
		cosignatures = append(cosignatures, valid(tlog.Cosign(statetest.Key(letter), strings.ToLower(letter), c, 1)))
	}
	return valid(tlog.NewCertificate(c, valid(tlog.SignLog(statetest.Key("log"), c)), cosignatures))
}

func TestB6_WhenSignersAreReplaced(t *testing.T) {
	for _, c := range []struct {
		epochs, signers string
		size, retiredAt uint64
	}{
		{"abcd", "abc", 5, 0},
		{"abcd abcd", "abc", 5, 0},
		{"abcd ebcd", "abc", 5, 0},
		{"abcd ebcd efcd", "bcd", 5, 0},
		{"abcd ebcd efcd efgh", "abc", 5, 20},
		{"abcd ABCD", "abc", 10, 10}, // a recovery keeps the names
		{"wxyz abcd abcd efgh", "abc", 11, 30},
		{"a abcd", "a", 5, 0}, // all keys are kept, although they are no more than F
		{"a b", "a", 5, 10},
		{"abcd bcdefgh", "abc", 5, 10},
		{"abcdefg defg", "abcde", 5, 0},
	} {
		b, certificate, want := lettered(c.epochs), cosignedBy(c.signers, c.size), error(nil)
		if c.retiredAt != 0 {
			want = trust.ErrReplaced
		}
		err := b.CheckCurrent(signature.Direct{}, certificate)
		if got := b.RetiredAt(certificate); got != c.retiredAt || !errors.Is(err, want) {
			t.Errorf("%+v: retired at %d, %v", c, got, err)
		}
	}
}

func TestB6_AJointCertificateIsCurrent(t *testing.T) {
	for signers, want := range map[string]bool{"abcefg": true, "abcef": false, "abcefG": false} {
		if err := lettered("abcd efgh").CheckCurrent(signature.Direct{}, cosignedBy(signers, 10)); (err == nil) != want {
			t.Errorf("%s: %v", signers, err)
		}
	}
}
