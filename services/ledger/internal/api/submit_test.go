package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
)

// changing is a leadership that a test moves.
type changing struct {
	mu      sync.Mutex
	leader  string
	changed chan struct{}
}

func (c *changing) IsLeader() bool { return false }

func (c *changing) Accepts() bool { return false }

func (c *changing) Leader() (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader, c.leader != ""
}

func (c *changing) LeaderChanges() (<-chan struct{}, func()) { return c.changed, func() {} }

func (c *changing) Barrier(context.Context) error { return nil }

func (c *changing) LogTime() time.Duration { return 0 }

func (c *changing) becomes(leader string) {
	c.mu.Lock()
	c.leader = leader
	c.mu.Unlock()
	c.changed <- struct{}{}
}

// A leader that is gone never answers. What was forwarded to it must not wait for
// that once another leads.
func TestACallToTheLeaderEndsWithItsLead(t *testing.T) {
	for name, c := range map[string]struct {
		next string
		end  bool // the call is over
	}{
		"another leads":         {"b", true},
		"nobody leads":          {"", true},
		"it is said once again": {"a", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				order := &changing{leader: "a", changed: make(chan struct{}, 1)}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				ended := make(chan error, 1)
				go func() {
					_, err := whileLeading(ctx, order, "a", func(ctx context.Context) (int, error) {
						<-ctx.Done()
						return 0, ctx.Err()
					})
					ended <- err
				}()
				synctest.Wait()
				order.becomes(c.next)
				synctest.Wait()
				select {
				case err := <-ended:
					if !c.end || !errors.Is(err, errDeposed) {
						t.Errorf("it ends with %v", err)
					}
					return
				default:
				}
				if c.end {
					t.Error("it waits for a replica that leads no more")
				}
				cancel()
				if err := <-ended; !errors.Is(err, context.Canceled) || errors.Is(err, errDeposed) {
					t.Errorf("the caller is gone, and it ends with %v", err)
				}
			})
		})
	}
}

// The lead can change between the look at who leads and the watch over it.
func TestACallToOneThatLeadsNoMoreEndsAtOnce(t *testing.T) {
	order := &changing{leader: "b", changed: make(chan struct{}, 1)}
	_, err := whileLeading(t.Context(), order, "a", func(ctx context.Context) (int, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	})
	if !errors.Is(err, errDeposed) {
		t.Errorf("it ends with %v", err)
	}
	answer, err := whileLeading(t.Context(), order, "b", func(context.Context) (int, error) { return 7, nil })
	if answer != 7 || err != nil {
		t.Errorf("the leader's answer is %d, %v", answer, err)
	}
}

// barred has a barrier that does something.
type barred struct {
	nobody
	barrier func() error
}

func (b barred) Barrier(context.Context) error { return b.barrier() }

// Refusals are for ever, so a leader gives none before it knows that it leads and has
// all blocks: one that had just been elected refused what named a later block than its newest.
func TestALeaderThatMayBeBehindRefusesNothing(t *testing.T) {
	s, n, next := serving(t)
	submission := fsm.Parse(&replicav1.Submission{Records: [][]byte{[]byte("no record")}})
	for _, c := range []struct {
		name    string
		barrier func() error
		refused bool
	}{
		{"it leads no more", func() error { return ordering.ErrNotLeader }, false},
		{"nothing was left to apply", func() error { return nil }, true},
		{"a block was left to apply", func() error {
			head := n.Store.Head()
			data := wire.MustEncode(&replicav1.Proposal{Version: propose.Version, CertifiedHeight: head.Height,
				Certificate: n.Certificate(head.Height),
				Submissions: []*replicav1.Submission{{Records: next.Records(), RawVectors: next.Raw}}})
			_, err := s.Machine.ApplyBatch([]ordering.Entry{{Index: s.Machine.AppliedIndex() + 1, Data: data,
				Digest: digest.Of(digest.Entry, data)}})
			return err
		}, false},
	} {
		s.Order = barred{barrier: c.barrier}
		if outcomes, _, refused := s.refuseEarly(t.Context(), submission); refused != c.refused {
			t.Errorf("%s: refused %v with %v, want %v", c.name, refused, outcomes, c.refused)
		}
	}
}

// On slow disks, a barrier can take longer than any caller waits. A known hole: from record version 5, the dry run
// leaves the outcome of a duplicate open, so the answer needs the barrier.
func TestRecordedMeasurementsAreAnsweredWithoutOrdering(t *testing.T) {
	s, _, next := servingUnder(t, state.RegisterSince-1)
	submission := &replicav1.Submission{Records: next.Records(), RawVectors: next.Raw}
	fresh := s.Collector.Fresh()
	data := wire.MustEncode(&replicav1.Proposal{Version: propose.Version, CertifiedHeight: fresh.Block.Height,
		Certificate: fresh.Text, Submissions: []*replicav1.Submission{submission}})
	s.Order = barred{barrier: func() error { return ordering.ErrBusy }}
	if outcomes, _, refused := s.refuseEarly(t.Context(), fsm.Parse(submission)); refused {
		t.Fatalf("new measurements are refused with %v", outcomes)
	}
	entry := ordering.Entry{Index: s.Machine.AppliedIndex() + 1, Data: data, Digest: digest.Of(digest.Entry, data)}
	if _, err := s.Machine.ApplyBatch([]ordering.Entry{entry}); err != nil {
		t.Fatal(err)
	}
	if _, _, refused := s.refuseEarly(t.Context(), fsm.Parse(submission)); !refused {
		t.Error("recorded measurements are ordered again")
	}
}

// A leader that lies can refuse anything. Another replica passes on only what its own ledger says, too.
func TestALeadersRefusalIsJudgedByWhoPassesItOn(t *testing.T) {
	s, n, next := serving(t)
	set := slices.IndexFunc(n.Store.Leaves, func(leaf []byte) bool {
		r, err := record.Parse(leaf)
		if err != nil {
			t.Fatal(err)
		}
		return r.GetEndorsementSet() != nil
	})
	recorded := &ledgerv1.SubmitRequest{Records: n.Store.Leaves[set : set+3], RawVectors: next.Raw[:2]}
	acceptable := &ledgerv1.SubmitRequest{Records: next.Records(), RawVectors: next.Raw}
	forged := &ledgerv1.SubmitRequest{Records: next.Records(), RawVectors: [][]byte{{1}, {2}}}
	for _, c := range []struct {
		name    string
		request *ledgerv1.SubmitRequest
		height  uint64        // of the block on which the leader says that it refuses
		fails   reason.Reason // "" if there is an answer
		want    reason.Reason // of the answer's measurements
		receipt bool

		accepted uint64 // place of the first measurement, if the leader says that it has accepted that one; else 0
	}{
		{"on the ledger", recorded, 0, "", reason.Duplicate, true, 0},
		{"on the ledger with another", recorded, 0, "", reason.Duplicate, true, uint64(set) + 1},
		{"acceptable", acceptable, 0, reason.NotReady, "", false, 0},
		{"bad", forged, 0, "", reason.DigestMismatch, false, 0},
		{"on a block that nobody has", forged, n.Store.Head().Height + 1, reason.NotReady, "", false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.height > 0 {
				cancel()
			}
			forwarded := &ledgerv1.SubmitResponse{CertifiedHeight: c.height}
			for range c.request.GetRecords() {
				forwarded.Outcomes = append(forwarded.Outcomes, &ledgerv1.RecordOutcome{Reason: string(reason.BadSignature)})
			}
			if c.accepted > 0 {
				forwarded.Outcomes[1] = &ledgerv1.RecordOutcome{Accepted: true, Index: c.accepted}
			}
			response, err := s.confirm(ctx, "leader", c.request, forwarded)
			if reason.Of(err) != c.fails {
				t.Fatalf("%v, %v; want the error %q", response, err, c.fails)
			}
			if c.fails != "" {
				return
			}
			if first := response.GetOutcomes()[1]; first.GetAccepted() != (c.accepted > 0) {
				t.Errorf("the first measurement: %v", first)
			}
			for _, o := range response.GetOutcomes()[2:] {
				if o.GetReason() != string(c.want) || (len(o.GetReceipt()) > 0) != c.receipt {
					t.Errorf("%v, want %s, and with a receipt: %v", o, c.want, c.receipt)
				}
			}
		})
	}
}

// While a replica writes a block it cannot judge what the leader refuses. That passes, and says nothing against the
// leader.
func TestARefusalIsJudgedBetweenBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, n, next := serving(t)
		before := n.Store.Head()
		data := wire.MustEncode(&replicav1.Proposal{Version: propose.Version, CertifiedHeight: before.Height,
			Certificate: n.Certificate(before.Height),
			Submissions: []*replicav1.Submission{{Records: next.Records(), RawVectors: next.Raw}}})
		n.Submit(next.Records(), next.Raw)
		head := n.Store.Head()
		s.Collector.Adopt(certify.Certified{Block: head, Text: n.Certificate(head.Height)}) // before it is applied here

		request := &ledgerv1.SubmitRequest{Records: [][]byte{[]byte("no record")}}
		forwarded := &ledgerv1.SubmitResponse{CertifiedHeight: head.Height,
			Outcomes: []*ledgerv1.RecordOutcome{{Reason: string(reason.Malformed)}}}
		confirmed := make(chan error, 1)
		go func() {
			_, err := s.confirm(t.Context(), "leader", request, forwarded)
			confirmed <- err
		}()
		synctest.Wait()
		_, err := s.Machine.ApplyBatch([]ordering.Entry{{Index: s.Machine.AppliedIndex() + 1, Data: data,
			Digest: digest.Of(digest.Entry, data)}})
		if err != nil {
			t.Fatal(err)
		}
		if err := <-confirmed; err != nil {
			t.Error(err)
		}
	})
}
