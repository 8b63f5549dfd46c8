package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/trie"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// RegisterSince is the first record version whose block headers commit to the register (rule S8).
const RegisterSince = 5

// ErrNotProven is returned for a key that a proof of the register does not cover.
var ErrNotProven = errors.New("the proof of the register does not cover the key")

// registerPrefixes are the prefixes of the register's keys, in ascending order.
var registerPrefixes = []string{
	PrefixAlgorithm, PrefixExpiry, PrefixCanary, KeyConfig, PrefixDoubt, KeyExpiry, PrefixEvent, PrefixMeter, PrefixNode,
	KeyNetwork, PrefixOwner, PrefixAssignment, PrefixTable, PrefixReserved, PrefixEvidence, PrefixBodyKey, PrefixTLS,
	PrefixSignedBy,
}

// InRegister reports whether a state key belongs to the register. The register consists of the list of security
// events and of the part of the state that only statements change.
func InRegister(key string) bool {
	return slices.ContainsFunc(registerPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// commitment returns the value of a header's Writes field in record version 5 and later.
func commitment(writes, root digest.Digest) digest.Digest {
	return digest.Of(digest.StateCommitment, writes[:], root[:])
}

// Register is the part of the register that a proof covers. It is a View without blocks or records, and it is safe for
// concurrent use.
type Register struct{ proven *trie.Proven }

// OpenRegister verifies a proof against a block header. The caller must verify that the header is certified. The result
// refers to the proof's bytes.
func OpenRegister(header *recordv1.BlockHeader, proof []byte) (*Register, error) {
	if len(proof) < digest.Size {
		return nil, fmt.Errorf("the proof of the register has only %d bytes", len(proof))
	}
	proven, err := trie.Open(proof[digest.Size:])
	if err != nil {
		return nil, fmt.Errorf("the proof of the register is malformed: %w", err)
	}
	if got := commitment(digest.Digest(proof[:digest.Size]), proven.Root); !bytes.Equal(got[:], header.GetWrites()) {
		return nil, fmt.Errorf("the proof of the register gives %s, but the header of block %d has %s", got.Short(),
			header.GetHeight(), shortOf(header.GetWrites()))
	}
	return &Register{proven}, nil
}

// Get returns the value of a key, or nil if the key is proven absent. The error wraps ErrNotProven if the proof does
// not cover the key or the key does not belong to the register.
func (r *Register) Get(key []byte) ([]byte, error) {
	value, ok := r.proven.Get(string(key))
	if !ok || !InRegister(string(key)) {
		return nil, fmt.Errorf("%w %q", ErrNotProven, key)
	}
	return value, nil
}

// Block implements View. A Register has no blocks.
func (*Register) Block(uint64) (BlockRef, bool, error) { return BlockRef{}, false, nil }

// Record implements View. A Register has no records.
func (*Register) Record(index uint64) ([]byte, error) {
	return nil, fmt.Errorf("record %d is not part of a proof of the register", index)
}
