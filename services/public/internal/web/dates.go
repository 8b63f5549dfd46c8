package web

// This file dates every answer that reads the ledger. Without a quorum, the site answers as of an earlier time.

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// asOfHeader is the header with the date of a response. The pages show that date if it is old.
const asOfHeader = "Lacre-As-Of"

const (
	// followPatience is how long a visitor waits for the follower to start, or to leave a replica that is cut off. The
	// follower takes ten seconds for that.
	followPatience = 12 * time.Second
	// pollTimeout is how long the site waits for a replica's checkpoint.
	pollTimeout = 2 * time.Second
)

// A basis records the oldest sources of one answer.
type basis struct {
	mu   sync.Mutex
	size uint64    // records in the first snapshot; 0 until one is read
	asOf time.Time // zero until a source is read
}

type basisKey struct{}

// withBasis returns the context for a new answer.
func withBasis(ctx context.Context) context.Context {
	return context.WithValue(ctx, basisKey{}, new(basis))
}

func basisOf(ctx context.Context) *basis {
	if b, ok := ctx.Value(basisKey{}).(*basis); ok {
		return b
	}
	return new(basis)
}

// add records a source with size records, which is known until asOf.
func (b *basis) add(size uint64, asOf time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size == 0 {
		b.size = size
	}
	if b.asOf.IsZero() || asOf.Before(b.asOf) {
		b.asOf = asOf
	}
}

func (b *basis) get() (size uint64, asOf time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size, b.asOf
}

// dateOf returns the time as of which an answer holds, or "" if it has not read the ledger. Call it after the last
// read.
func dateOf(ctx context.Context) string {
	_, asOf := basisOf(ctx).get()
	if asOf.IsZero() {
		return ""
	}
	return moment(asOf.UnixNano())
}

// snapshot returns the newest certified state, and dates the answer by it.
func (s *Server) snapshot(ctx context.Context) (*follower.Snapshot, error) {
	waiting, cancel := context.WithTimeout(ctx, followPatience)
	defer cancel()
	snapshot, err := s.ledger.Wait(waiting, 0)
	if err != nil {
		return nil, err
	}
	asOf, err := s.date(ctx, snapshot)

	// If a replica is recent and the snapshot is not, the follower will soon turn to that replica.
	size, _ := basisOf(ctx).get()
	for size == 0 && !view.IsRecent(asOf) && s.network.HasRecent() {
		newer, waitErr := s.ledger.Wait(waiting, snapshot.Head().Height+1)
		if waitErr != nil {
			break
		}
		snapshot = newer
		asOf, err = s.network.AsOf(snapshot)
	}
	if err != nil {
		return nil, reason.New(reason.NotReady, "%v", err)
	}
	basisOf(ctx).add(snapshot.Head().Size, asOf)
	return snapshot, nil
}

// polls limits how often the replicas are asked for their checkpoints.
type polls struct {
	running singleflight.Group

	mu    sync.Mutex // guards the rest
	ended time.Time
	size  uint64 // records in the snapshot that caused the last poll
}

// date returns the time until which a snapshot is known to be the newest. It polls the replicas if that is due, and
// waits for them unless the time is recent. It also waits for the first poll, which can reveal replaced keys.
func (s *Server) date(ctx context.Context, snapshot *follower.Snapshot) (time.Time, error) {
	size := snapshot.Head().Size
	asOf, err := s.network.AsOf(snapshot)
	isRecent := err == nil && view.IsRecent(asOf)

	s.polls.mu.Lock()
	isFirst := s.polls.ended.IsZero()
	isDue := time.Since(s.polls.ended) > freshFor
	isUndated := !isRecent && size > s.polls.size
	s.polls.mu.Unlock()
	if !isDue && !isUndated {
		return asOf, err
	}

	polled := s.polls.running.DoChan("", func() (any, error) {
		s.network.Poll(context.WithoutCancel(ctx), pollTimeout, s.network.Replicas()...)
		s.polls.mu.Lock()
		defer s.polls.mu.Unlock()
		s.polls.ended = time.Now()
		s.polls.size = size
		return nil, nil
	})
	if isRecent && !isFirst {
		return asOf, nil
	}
	<-polled // the poll has a timeout
	return s.network.AsOf(snapshot)
}
