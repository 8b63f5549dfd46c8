// Package certify turns blocks on disk into certificates: it decides when this
// replica may cosign, and collects the cosignatures of all replicas.
//
// Source: architecture, rules C1 to C3 and C7; C2SP tlog-cosignature.
//
// Invariants:
//   - Only Signer makes cosignatures. It checks that the new tree extends the locked one and that heights strictly
//     increase (C1). The caller commits the lock and the cosignature in the block's transaction, and only then
//     publishes the cosignature.
//   - A certificate exists for a block only after this replica itself applied
//     that block, and only on the root that it computed (C2).
//   - Nothing is signed before SignFrom, which follows the check of rule C7.
//   - Nothing here affects the ledger's state: time stamps enter the ledger only through the certificate that a
//     proposal carries (C4).
package certify

import (
	"bytes"
	"crypto"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Signed holds one replica's signatures on one block.
type Signed struct {
	Height      uint64
	Checkpoint  tlog.Checkpoint
	Log         tlog.LogSignature
	Cosignature tlog.Cosignature
}

// RootAt returns the root that this replica's own tree had at a size, from its
// own compact range. It fails for a size above the tree.
type RootAt func(size uint64) (digest.Digest, error)

// Signer cosigns for one replica. Only the apply goroutine may call Sign and Lock. Any goroutine may call Refresh
// and SignFrom.
type Signer struct {
	origin   string
	name     string        // name of the replica on its cosignature lines
	cosigner crypto.Signer // Ed25519
	log      crypto.Signer // Ed25519; its signature alone is not trusted
	clock    func() time.Time
	first    atomic.Uint64 // lowest height that may be signed (C7)
	lock     storage.Lock  // zero before the first cosignature; owned by the apply goroutine
}

// NewSigner returns a signer that continues from the lock on disk. It signs nothing until SignFrom is called.
func NewSigner(origin, name string, cosigner, log crypto.Signer, clock func() time.Time, lock storage.Lock) *Signer {
	s := &Signer{origin: origin, name: name, cosigner: cosigner, log: log, clock: clock, lock: lock}
	s.first.Store(math.MaxUint64)
	return s
}

// SignFrom allows the replica to sign from this height on, as the check of rule C7 determined.
func (s *Signer) SignFrom(height uint64) { s.first.Store(height) }

// First returns the height from which the replica may sign, or math.MaxUint64 before SignFrom is called.
func (s *Signer) First() uint64 { return s.first.Load() }

// Name returns the replica's name on its cosignature lines.
func (s *Signer) Name() string { return s.name }

// Holds reports whether the replica cosigns with a key, which is encoded as in a configuration.
func (s *Signer) Holds(encodedKey []byte) bool {
	key, err := signature.KeyOf(signature.Ed25519, s.cosigner.Public())
	return err == nil && bytes.Equal(key.Bytes(), encodedKey)
}

// Sign cosigns the block, or returns nil while rule C7 forbids the replica to sign. A violation of C1 returns
// DATA_LOSS, because the disk contradicts what this replica signed before. After Sign, the caller must commit the
// block or never commit anything again.
func (s *Signer) Sign(block state.BlockRef, rootAt RootAt) (*Signed, error) {
	if s.lock.Size > 0 {
		if block.Height <= s.lock.Height || block.Size <= s.lock.Size {
			return nil, reason.New(reason.DataLoss,
				"asked to cosign block %d of size %d, but block %d of size %d is cosigned already",
				block.Height, block.Size, s.lock.Height, s.lock.Size)
		}
		root, err := rootAt(s.lock.Size)
		if err != nil {
			return nil, fmt.Errorf("root at locked size %d: %w", s.lock.Size, err)
		}
		if root != s.lock.Root {
			return nil, reason.New(reason.DataLoss, "the tree has root %s at size %d, but this replica cosigned %s there",
				root.Short(), s.lock.Size, s.lock.Root.Short())
		}
	}
	// A cosignature also covers the earlier blocks, so every height that the replica may have forgotten must be settled.
	if first := s.first.Load(); block.Height < first || block.CertifiedHeight+1 < first {
		return nil, nil
	}
	signed, err := s.sign(block)
	if err != nil {
		return nil, err
	}
	s.lock = storage.Lock{Height: block.Height, Size: block.Size, Root: block.Root}
	return signed, nil
}

// Refresh re-signs the checkpoint of an earlier Sign with the current time. This is not double signing, because the
// checkpoint and root are the same (C2). It returns nil while rule C7 forbids the replica to sign.
func (s *Signer) Refresh(earlier Signed) (*Signed, error) {
	if earlier.Height < s.first.Load() {
		return nil, nil
	}
	again := earlier
	var err error
	again.Cosignature, err = tlog.Cosign(s.cosigner, s.name, earlier.Checkpoint, uint64(s.clock().Unix()))
	return &again, err
}

// SignVote signs a message of the ordering engine. The signed text can never be a checkpoint.
func (s *Signer) SignVote(message []byte) ([]byte, error) {
	return signature.Sign(s.cosigner, signature.Ed25519, ordering.Vote(message))
}

// Lock returns the newest tree that was cosigned.
func (s *Signer) Lock() storage.Lock { return s.lock }

func (s *Signer) sign(block state.BlockRef) (*Signed, error) {
	checkpoint := tlog.Checkpoint{Origin: s.origin, Size: block.Size, Root: block.Root}
	log, err := tlog.SignLog(s.log, checkpoint)
	if err != nil {
		return nil, fmt.Errorf("sign checkpoint of block %d: %w", block.Height, err)
	}
	cosignature, err := tlog.Cosign(s.cosigner, s.name, checkpoint, uint64(s.clock().Unix()))
	if err != nil {
		return nil, fmt.Errorf("cosign block %d: %w", block.Height, err)
	}
	return &Signed{Height: block.Height, Checkpoint: checkpoint, Log: log, Cosignature: cosignature}, nil
}

// Time returns the median time of a certificate in seconds, or 0 if text is not a certificate.
func Time(text []byte) uint64 {
	certificate, err := tlog.ParseCertificate(text)
	if err != nil {
		return 0
	}
	return certificate.MedianTime()
}
