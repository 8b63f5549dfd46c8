package canaries

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

var errReplaced = fmt.Errorf("%w: %w; ask a replica that is up to date", history.ErrUndecided, trust.ErrReplaced)

// Source is the client of a replica that remembers its last proof of the canary tests. Readers that get the same
// Source as their client share that proof, and that of the equivocations. It is safe for concurrent use.
type Source struct {
	ledgerv1.LedgerServiceClient
	shared *shared
}

// shared is the state that a Source has in common with those from Source.With.
type shared struct {
	cache   string // see history.Replica
	tracker *objections.Tracker

	mu   sync.Mutex
	last *proof // nil before the first
}

// A proof holds all statements on canary tests up to one certified block. It is never modified.
type proof struct {
	statements []receipt.Stated // in order
	reveals    *objections.Index
	register   *follower.Snapshot
	trust      *trust.Bundle // accepts the block
	current    bool          // the block's signers have not been replaced (rule B6)
}

func (p *proof) size() uint64 { return p.register.Head().Size }

// SourceOf returns client if it is a Source, and otherwise a new Source that calls it. If client is a view of the
// ledger, the Source saves its replays in the view's cache.
func SourceOf(client ledgerv1.LedgerServiceClient) *Source {
	if s, ok := client.(*Source); ok {
		return s
	}
	s := &Source{LedgerServiceClient: client, shared: &shared{tracker: objections.TrackerOf(client)}}
	if view, ok := client.(interface{ Statements() history.Replica }); ok {
		s.shared.cache = view.Statements().Cache
	}
	return s
}

// Statements returns a reader of the statements that uses the same cache.
func (s *Source) Statements() history.Replica {
	return history.Replica{Client: s.LedgerServiceClient, Cache: s.shared.cache}
}

// With returns a Source that shares the proof of s, but calls another client of the same ledger.
func (s *Source) With(client ledgerv1.LedgerServiceClient) *Source {
	return &Source{LedgerServiceClient: client, shared: s.shared}
}

// Reveals returns the reveals that name a meter. None is missing up to the checkpoint of the encoded bundle, which
// is the time that an assessment from that bundle states. The result holds only if the caller verifies the bundle.
func (s *Source) Reveals(ctx context.Context, trusted *trust.Bundle, meter string,
	encodedBundle []byte) ([]receipt.Stated, error) {
	bundle, err := receipt.ParseBundle(encodedBundle)
	if err != nil {
		return nil, fmt.Errorf("the bundle: %w", err)
	}
	inclusion, err := tlog.ParseProof(bundle.GetReceipt())
	if err != nil {
		return nil, fmt.Errorf("the bundle's receipt: %w", err)
	}
	size := inclusion.Certificate.Checkpoint.Size
	running := runningDigest(bundle, size)
	bundleIsCurrent := !trusted.Replaced(inclusion.Certificate)

	// check returns an error if p can lack a reveal that the bundle's tree has.
	check := func(p *proof) error {
		if bundleIsCurrent && !p.current {
			return errReplaced
		}
		sameStatements := bytes.Equal(running, p.register.Head().Admin.Bytes())
		if p.size() < size && !sameStatements {
			return fmt.Errorf("%w: the replica proves them for %d records, but its bundle covers %d; "+
				"ask another replica", history.ErrUndecided, p.size(), size)
		}
		return nil
	}

	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	p := s.shared.last
	// Another trust bundle may know of a recovery that dropped the proof's block.
	if p == nil || p.trust != trusted || check(p) != nil {
		if p, err = s.prove(ctx, trusted); err != nil {
			return nil, err
		}
	}
	if err := check(p); err != nil {
		return nil, err
	}
	return p.reveals.Reveals(meter), nil
}

// runningDigest returns the digest of all statements (rule S6) in the tree of the given size, or nil if bundle lacks
// that tree's last header.
func runningDigest(bundle *recordv1.Bundle, size uint64) []byte {
	for _, header := range bundle.GetStanding().GetBlocks() {
		if header.GetIndex() == size-1 {
			parsed, _ := record.Parse(header.GetRecord()) // the caller rejects a bundle with a malformed record
			return parsed.GetBlockHeader().GetAdmin()
		}
	}
	return nil
}

// newest proves the tests up to the replica's newest block.
func (s *Source) newest(ctx context.Context, trusted *trust.Bundle) (*proof, error) {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	return s.prove(ctx, trusted)
}

// prove is like newest, but the caller must hold the lock.
func (s *Source) prove(ctx context.Context, trusted *trust.Bundle) (*proof, error) {
	statements, register, err := s.Statements().Canaries(ctx, trusted)
	if err != nil {
		return nil, err
	}
	reveals, err := objections.Of(statements)
	if err != nil {
		return nil, err
	}
	s.shared.last = &proof{statements: statements, reveals: reveals, register: register, trust: trusted,
		current: blocks.Current(trusted, register.Certificate())}
	return s.shared.last, nil
}
