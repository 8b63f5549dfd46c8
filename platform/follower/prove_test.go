package follower

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

type (
	proofRequest  = ledgerv1.GetRegisterProofRequest
	proofResponse = ledgerv1.GetRegisterProofResponse
)

// withMeters returns a ledger of record version 5 with the meters meter-01, meter-02 and so on.
func withMeters(t *testing.T, meters int) *ledgertest.Ledger {
	t.Helper()
	l := ledgertest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		for i := 1; i <= meters; i++ {
			n.Register(fmt.Sprintf("meter-%02d", i))
		}
	})
	return l
}

// served counts what a replica serves.
type served struct{ proofs, blocks atomic.Int64 }

func (c *served) count(r *ledgertest.Replica) {
	r.OnRegisterProof = func(*proofRequest, *proofResponse) error {
		c.proofs.Add(1)
		return nil
	}
	r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error {
		c.blocks.Add(1)
		return nil
	}
}

func prove(t *testing.T, l *ledgertest.Ledger, r *ledgertest.Replica) (*Snapshot, error) {
	t.Helper()
	return Prove(within(t), open(t, l, r).Replicas()[0], networkID(l))
}

func mustProve(t *testing.T, l *ledgertest.Ledger, r *ledgertest.Replica) *Snapshot {
	t.Helper()
	s, err := prove(t, l, r)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func breakSeal(l *ledgertest.Ledger, id string) {
	l.Do(func(n *statetest.Network) {
		n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
			Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, statetest.Body()))
	})
}

func reconfigure(l *ledgertest.Ledger, change func(*recordv1.NetworkConfig)) {
	l.Do(func(n *statetest.Network) {
		config, err := state.GetConfig(n.Store)
		if err != nil {
			n.TB.Fatal(err)
		}
		config.Message.Header = n.Header(record.SubjectNetwork)
		change(config.Message)
		n.Accept(n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
	})
}

func barred(t *testing.T, s *Snapshot, id string) bool {
	t.Helper()
	meter, err := state.GetMeter(s, id)
	if err != nil || meter == nil {
		t.Fatalf("%s at height %d: %v, %v", id, s.Head().Height, meter, err)
	}
	return meter.GetBarred()
}

func TestProveReadsNoBlocks(t *testing.T) {
	l := withMeters(t, 30)
	reconfigure(l, func(c *recordv1.NetworkConfig) { c.Limits.MaxMissingRanges = 7 })
	var c served
	s := mustProve(t, l, l.Serve(t, "replica", c.count))
	if s.Head().Height != l.Height() || s.Config().Message.GetLimits().GetMaxMissingRanges() != 7 {
		t.Fatalf("head %d, configuration %v", s.Head().Height, s.Config().Message.GetLimits())
	}
	for range 2 {
		if meter, err := state.GetMeter(s, "unknown"); barred(t, s, "meter-07") || meter != nil || err != nil {
			t.Fatalf("an unknown meter: %v, %v", meter, err)
		}
	}
	if err := s.Load(t.Context(), state.OneKey(state.MeterKey("meter-01")),
		state.OneKey(state.MeterKey("meter-30"))); err != nil || barred(t, s, "meter-01") || barred(t, s, "meter-30") {
		t.Fatal(err)
	}
	if c.proofs.Load() != 4 || c.blocks.Load() != 0 {
		t.Errorf("%d proofs and %d blocks were served, want 4 and 0", c.proofs.Load(), c.blocks.Load())
	}
}

func TestScanContinuesTruncatedProofs(t *testing.T) {
	l := withMeters(t, 30)
	var c served
	s := mustProve(t, l, l.Serve(t, "replica", c.count, func(r *ledgertest.Replica) { r.MaxProofBytes = 2000 }))
	var after int64
	for pass := range 2 {
		var keys []string
		if err := s.Scan(t.Context(), state.WithPrefix(state.PrefixMeter), func(key string, _ []byte) error {
			keys = append(keys, key)
			return nil
		}); err != nil || len(keys) != 30 || !slices.IsSorted(keys) {
			t.Fatalf("%d keys, %v", len(keys), err)
		}
		if barred(t, s, "meter-15"); pass == 1 && c.proofs.Load() != after {
			t.Errorf("the second scan took %d more proofs", c.proofs.Load()-after)
		}
		after = c.proofs.Load()
	}
	if ids := s.IDs(state.PrefixMeter); after < 5 || len(ids) != 30 {
		t.Errorf("%d proofs gave %d ids", after, len(ids))
	}
}

func TestAtProvesAnEarlierBlock(t *testing.T) {
	l := withMeters(t, 2)
	before := l.Height()
	breakSeal(l, "meter-01")
	s := mustProve(t, l, l.Serve(t, "replica"))
	then, err := s.At(t.Context(), before)
	if err != nil {
		t.Fatal(err)
	}
	if then.Head().Height != before || barred(t, then, "meter-01") || !barred(t, s, "meter-01") {
		t.Errorf("the seal is not broken between blocks %d and %d", then.Head().Height, s.Head().Height)
	}
}

func TestS8_AReplicaCannotWithholdOrAlterTheRegister(t *testing.T) {
	l := withMeters(t, 3)
	before := l.Height()
	breakSeal(l, "meter-01")
	key := state.OneKey(state.MeterKey("meter-01"))
	proof := func(height uint64, ranges ...state.KeyRange) (proof []byte) {
		l.Do(func(n *statetest.Network) {
			var err error
			if proof, err = state.ProveRegister(n.Store, height, ranges, 1<<20); err != nil {
				t.Fatal(err)
			}
		})
		return proof
	}
	altered := proof(l.Height(), key)
	altered[len(altered)/2] ^= 1
	for name, lie := range map[string][]byte{
		"the value before the statement": proof(before, key),
		"a proof without the key":        proof(l.Height(), state.OneKey(state.MeterKey("meter-02"))),
		"an altered value":               altered,
		"no proof":                       nil,
	} {
		liar := l.Serve(t, "liar", func(r *ledgertest.Replica) {
			r.OnRegisterProof = func(request *proofRequest, response *proofResponse) error {
				if len(request.GetRanges()) == 1 {
					response.Proof = lie
				}
				return nil
			}
		})
		if _, err := state.GetMeter(mustProve(t, l, liar), "meter-01"); !errors.Is(err, blocks.ErrRefuted) {
			t.Errorf("%s: %v", name, err)
		}
		f := open(t, l, liar, l.Serve(t, "honest"))
		f.FetchOnDemand()
		stop := start(t, f.Run)
		if !barred(t, mustSee(t, f, l), "meter-01") {
			t.Errorf("%s deceives a follower", name)
		}
		stop()
	}
}

func TestS8_TheQuorumComesFromThePinnedGenesis(t *testing.T) {
	l := withMeters(t, 1)
	other := ledgertest.New(t, statetest.Options{RecordVersion: state.RegisterSince, Organisations: 7})
	if _, err := prove(t, l, other.Serve(t, "other")); !errors.Is(err, blocks.ErrRefuted) {
		t.Errorf("another network: %v", err)
	}
	foreign, err := open(t, other, other.Serve(t, "other")).Replicas()[0].GetRegisterProof(t.Context(),
		&proofRequest{Ranges: rangesOf(residentKeys)})
	if err != nil {
		t.Fatal(err)
	}
	for name, lie := range map[string]func(*proofResponse){
		"a self-consistent block of another network": func(r *proofResponse) {
			r.Header, r.Proof, r.Certificate = foreign.GetHeader(), foreign.GetProof(), foreign.GetCertificate()
		},
		"a forged cosignature": func(r *proofResponse) {
			r.Certificate = slices.Clone(r.GetCertificate())
			copy(r.Certificate[len(r.Certificate)-24:], "AAAAAAAAAAAAAAAA")
		},
		"a header outside the tree": func(r *proofResponse) { r.Header.Proof = r.GetHeader().GetProof()[1:] },
	} {
		liar := l.Serve(t, "liar", func(r *ledgertest.Replica) {
			r.OnRegisterProof = func(_ *proofRequest, response *proofResponse) error {
				lie(response)
				return nil
			}
		})
		if _, err := prove(t, l, liar); !errors.Is(err, blocks.ErrRefuted) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAFollowerStartsAtTheHeadAndTracksStatements(t *testing.T) {
	for _, onDemand := range []bool{false, true} {
		l := withMeters(t, 20)
		var c served
		f := open(t, l, l.Serve(t, "a", c.count), l.Serve(t, "b"), l.Serve(t, "c"), l.Serve(t, "d"))
		if onDemand {
			f.FetchOnDemand()
		}
		start(t, f.Run)
		first := mustSee(t, f, l)
		late := identity.SPKI(statetest.SPKI("late"))
		if _, known := f.Registry().Role(late); known || first.OnDemand() != onDemand || barred(t, first, "meter-02") {
			t.Fatalf("on demand %v: the first snapshot is wrong", onDemand)
		}
		if _, err := first.HeadProof(); err != nil {
			t.Error(err)
		}
		breakSeal(l, "meter-01")
		l.Do(func(n *statetest.Network) {
			registration := n.MeterRegistration("late", statetest.Key("late"))
			registration.TlsSpki = late[:]
			n.Accept(n.Sign(registration, statetest.Body()))
		})
		reconfigure(l, func(c *recordv1.NetworkConfig) { c.Limits.MaxMissingRanges = 7 })
		last := mustSee(t, f, l)
		proofs := c.proofs.Load()
		if barred(t, last, "meter-02"); c.proofs.Load() != proofs {
			t.Error("a meter that no statement named was fetched again")
		}
		if peer, _ := f.Registry().Role(late); peer.ID != "late" || !barred(t, last, "meter-01") ||
			barred(t, first, "meter-01") || !barred(t, last, "meter-01") ||
			last.Config().Message.GetLimits().GetMaxMissingRanges() != 7 {
			t.Errorf("on demand %v: a statement was missed, or changed an earlier snapshot", onDemand)
		}
		if c.blocks.Load() > 3 {
			t.Errorf("on demand %v: %d blocks were read, want at most the 3 new ones", onDemand, c.blocks.Load())
		}
	}
}

func TestAnUnconfirmedHeadIsNotAStart(t *testing.T) {
	l := withMeters(t, 3)
	var c served
	deny := func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(_ *proofRequest, response *proofResponse) error {
			response.Header = nil
			return nil
		}
	}
	f := open(t, l, l.Serve(t, "a", c.count), l.Serve(t, "b", deny), l.Serve(t, "c", deny), l.Serve(t, "d", deny))
	f.FetchOnDemand()
	start(t, f.Run)
	if mustSee(t, f, l); c.blocks.Load() < int64(l.Height())+1 {
		t.Errorf("%d of %d blocks were replayed", c.blocks.Load(), l.Height()+1)
	}
}

func TestAFollowerFetchesOnDemandOnceTheVersionIsRaised(t *testing.T) {
	l := populatedUnder(t, 1)
	r := l.Serve(t, "replica")
	f := open(t, l, r)
	f.FetchOnDemand()
	start(t, f.Run)
	if _, err := prove(t, l, r); !errors.Is(err, ErrNoRegister) || mustSee(t, f, l).OnDemand() {
		t.Fatalf("under version 1: %v", err)
	}
	reconfigure(l, func(c *recordv1.NetworkConfig) { c.RecordVersion = state.RegisterSince })
	breakSeal(l, "meter-01")
	if s := mustSee(t, f, l); !s.OnDemand() || !barred(t, s, "meter-01") {
		t.Error("the follower still holds the whole register")
	}
}

func TestAFailedFetchIsNoRefusal(t *testing.T) {
	l := withMeters(t, 2)
	r := l.Serve(t, "replica")
	f := open(t, l, r)
	f.FetchOnDemand()
	start(t, f.Run)
	s := mustSee(t, f, l)
	r.Stop()
	if _, err := state.GetMeter(s, "meter-02"); reason.Of(err) != reason.NotReady || barred(t, s, "meter-01") {
		t.Errorf("a meter that was not fetched: %v", err)
	}
	teller, _ := f.Registry().(identity.Teller)
	if err := teller.Ended(identity.SPKI{1}); reason.Of(err) != reason.NotReady {
		t.Errorf("a key that was not fetched: %v", err)
	}
}

// restarted runs a follower that fetches on demand and saves its state at path.
func restarted(t *testing.T, l *ledgertest.Ledger, r *ledgertest.Replica, path string) (f *Follower, log *lastErrorHandler,
	stop func()) {
	t.Helper()
	f = open(t, l, r)
	log = new(lastErrorHandler)
	f.keeper.path, f.behind, f.log = path, 5, slog.New(log)
	f.FetchOnDemand()
	return f, log, start(t, f.Run)
}

func TestASavedStateIsContinuedOrSkipped(t *testing.T) {
	l := withMeters(t, 2)
	path := filepath.Join(t.TempDir(), "state")
	for _, step := range []struct{ added, read int64 }{{0, 0}, {2, 2}, {20, 1}} { // one block proves the saved head
		l.Do(func(n *statetest.Network) {
			for i := range step.added {
				n.Register(fmt.Sprintf("added-%d-%d", step.added, i))
			}
		})
		var c served
		f, _, stop := restarted(t, l, l.Serve(t, "replica", c.count), path)
		if s := mustSee(t, f, l); !s.OnDemand() || c.blocks.Load() != step.read {
			t.Errorf("%d blocks behind: read %d, want %d", step.added, c.blocks.Load(), step.read)
		}
		stop()
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}

func TestAFollowerDoesNotSkipToAnotherHistory(t *testing.T) {
	l, fork := withMeters(t, 2), withMeters(t, 1)
	path := filepath.Join(t.TempDir(), "state")
	f, _, stop := restarted(t, l, l.Serve(t, "replica"), path)
	saved := mustSee(t, f, l).Head()
	stop()
	fork.Do(func(n *statetest.Network) {
		for i := range 20 {
			n.Register(fmt.Sprintf("forked-%d", i))
		}
	})
	ctx, refused := context.WithCancel(within(t))
	var starts atomic.Int64
	f, log, stop := restarted(t, fork, fork.Serve(t, "replica", func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(request *proofRequest, _ *proofResponse) error {
			if !request.GetProofOnly() && starts.Add(1) == 3 { // with the saved state, without it, and once more
				refused()
			}
			return nil
		}
	}), path)
	if s, err := f.Wait(ctx, saved.Height+1); err == nil || !strings.Contains(log.text(), "two histories") {
		t.Errorf("after %d attempts the follower has %v%s", starts.Load(), s, log.text())
	}
	stop()
}
