package signature

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"fmt"
	"sync"

	"github.com/oasisprotocol/curve25519-voi/curve"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
)

// Lengths of a key's raw bytes.
const (
	ed25519KeySize = 32
	p256KeySize    = 65 // 0x04 || X || Y: a unique encoding that is parsed without a square root
	// MaxKeySize is the longest tagged key.
	MaxKeySize = 1 + p256KeySize
)

// Key is a public key with its kind: the tag byte (the Kind) and then 32 bytes
// for the Ed25519 kinds, or the 65-byte uncompressed point of SEC 1 section
// 2.3.3 for P-256. It is immutable and comparable; the zero Key verifies
// nothing.
type Key struct {
	tagged string
}

// KeyError reports why bytes are not an acceptable public key.
type KeyError struct {
	Kind   Kind
	Reason string
}

func (e *KeyError) Error() string { return fmt.Sprintf("%v public key: %s", e.Kind, e.Reason) }

// NewKey returns the key with these raw bytes. It checks only their length and format (*KeyError); registration
// must call CheckKey.
func NewKey(kind Kind, raw []byte) (Key, error) {
	return ParseKey(append([]byte{byte(kind)}, raw...))
}

// ParseKey parses the tagged form that Bytes returns, with the same checks as NewKey.
func ParseKey(tagged []byte) (Key, error) {
	if len(tagged) == 0 {
		return Key{}, &KeyError{Reason: "no bytes"}
	}
	kind := Kind(tagged[0])
	raw := tagged[1:]
	want := ed25519KeySize
	switch kind {
	case Ed25519, Ed25519ZIP215:
	case P256:
		want = p256KeySize
	default:
		return Key{}, &KeyError{Kind: kind, Reason: "unknown kind"}
	}
	if len(raw) != want {
		return Key{}, &KeyError{Kind: kind, Reason: fmt.Sprintf("%d bytes, want %d", len(raw), want)}
	}
	if kind == P256 && raw[0] != 4 {
		return Key{}, &KeyError{Kind: kind, Reason: fmt.Sprintf("point starts with %#02x, want 0x04 (uncompressed)", raw[0])}
	}
	return Key{tagged: string(tagged)}, nil
}

// Kind returns the predicate under which the key verifies, or 0 for the zero Key.
func (k Key) Kind() Kind {
	if k.tagged == "" {
		return 0
	}
	return Kind(k.tagged[0])
}

// Raw returns a copy of the bytes without the tag.
func (k Key) Raw() []byte {
	if k.tagged == "" {
		return nil
	}
	return []byte(k.tagged[1:])
}

// Bytes returns the tagged form of the key, which is the form stored on the ledger.
func (k Key) Bytes() []byte { return []byte(k.tagged) }

// IsZero reports whether this is the zero Key.
func (k Key) IsZero() bool { return k.tagged == "" }

// ForStatements converts a meter's key for verifying statements, which use a different predicate from samples (rule
// B3).
func (k Key) ForStatements() Key {
	if k.Kind() == Ed25519ZIP215 {
		if key, err := NewKey(Ed25519, k.Raw()); err == nil {
			return key
		}
	}
	return k
}

// ID returns the hex of digest.Of(digest.PublicKey, tagged form). It serves as the KeyID of DSSE envelopes, as a
// display name and as a map key. It covers the tag, so one point used under two kinds has two IDs.
func (k Key) ID() string { return digest.Of(digest.PublicKey, k.Bytes()).String() }

// String returns the kind and the start of the ID, for messages.
func (k Key) String() string {
	if k.IsZero() {
		return "no key"
	}
	return fmt.Sprintf("%v key %s..", k.Kind(), k.ID()[:8])
}

// CheckKey checks that a key may be registered. Ed25519 keys must be the canonical encoding of a point in the
// prime-order subgroup other than the identity. With such keys, no signature covers a message by accident under
// ZIP-215 or crypto/ed25519. P-256 keys must be a point on the curve. A key's first check costs about one
// scalar multiplication; the error is a *KeyError.
func CheckKey(key Key) error {
	kind := key.Kind()
	switch kind {
	case Ed25519, Ed25519ZIP215:
		return checkEdwardsOnce(key)
	case P256:
		if _, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), key.Raw()); err != nil {
			return &KeyError{Kind: kind, Reason: "not a point of the curve"}
		}
		return nil
	}
	return &KeyError{Kind: kind, Reason: "unknown kind"}
}

// checkedKeys is a process-wide cache of the Ed25519 keys that recently passed checkEdwards. Verifying a history checks
// the same keys for every configuration. The check depends only on the key, so the cache cannot change a result (rule
// B4).
var checkedKeys = struct {
	mu    sync.Mutex // guards valid
	valid cache.Recent[Key, struct{}]
}{valid: cache.Recent[Key, struct{}]{Limit: 1024}}

func checkEdwardsOnce(key Key) error {
	checkedKeys.mu.Lock()
	_, isValid := checkedKeys.valid.Get(key)
	checkedKeys.mu.Unlock()
	if isValid {
		return nil
	}
	if err := checkEdwards(key.Kind(), key.Raw()); err != nil {
		return err
	}
	checkedKeys.mu.Lock()
	defer checkedKeys.mu.Unlock()
	checkedKeys.valid.Put(key, struct{}{})
	return nil
}

func checkEdwards(kind Kind, raw []byte) error {
	compressed, err := curve.NewCompressedEdwardsYFromBytes(raw)
	if err != nil {
		return &KeyError{Kind: kind, Reason: err.Error()}
	}
	point, err := curve.NewEdwardsPoint().SetCompressedY(compressed)
	switch {
	case err != nil:
		return &KeyError{Kind: kind, Reason: "not a point of the curve"}
	case !compressed.IsCanonicalVartime():
		return &KeyError{Kind: kind, Reason: "not the canonical encoding of its point"}
	case point.IsSmallOrder():
		return &KeyError{Kind: kind, Reason: "a point of small order"}
	case !point.IsTorsionFree():
		return &KeyError{Kind: kind, Reason: "outside the prime-order subgroup"}
	}
	return nil
}
