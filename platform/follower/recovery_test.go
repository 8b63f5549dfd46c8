package follower

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
)

// recoveredAfter returns a ledger that a recovery continues from l's newest block, and then lets l make the blocks that
// this recovery drops.
func recoveredAfter(t *testing.T, l *ledgertest.Ledger, dropped func(*statetest.Network)) *ledgertest.Ledger {
	t.Helper()
	recovered := l.Backup(t)
	recovered.Do(func(s *statetest.Network) { s.Recover() })
	l.Do(dropped)
	return recovered
}

func registerThree(n *statetest.Network) {
	for _, id := range []string{"dropped-1", "dropped-2", "dropped-3"} {
		n.Register(id)
	}
}

// savedState follows l to its end, and returns the file with the saved state.
func savedState(t *testing.T, l *ledgertest.Ledger) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ledger.state")
	f, _, stop := restarted(t, l, l.Serve(t, "replica"), path)
	if _, err := f.Wait(within(t), l.Height()); err != nil {
		t.Fatal(err)
	}
	stop()
	return path
}

func savedHead(t *testing.T, l *ledgertest.Ledger, path string) *Snapshot {
	t.Helper()
	f, _ := keeping(t, l, path, l.Serve(t, "unused"))
	f.FetchOnDemand()
	s, _, err := f.keeper.read(f.newChain())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// running runs a follower with a saved state, and returns the channel that receives the result of Run.
func running(t *testing.T, l *ledgertest.Ledger, path string,
	replicas ...*ledgertest.Replica) (*Follower, <-chan error) {
	t.Helper()
	f, _ := keeping(t, l, path, replicas...)
	f.FetchOnDemand()
	ended := make(chan error, 1)
	start(t, func(ctx context.Context) error {
		ended <- f.Run(ctx)
		return nil
	})
	return f, ended
}

// mustAdopt checks that Run asks for a restart, having saved the recovered ledger and kept the dropped certificate.
func mustAdopt(t *testing.T, ended <-chan error, path string, dropped *Snapshot, recovered *ledgertest.Ledger) {
	t.Helper()
	select {
	case err := <-ended:
		if !errors.Is(err, lifecycle.ErrRestart) {
			t.Fatalf("Run returned %v, want a restart", err)
		}
	case <-within(t).Done():
		t.Fatal("the follower does not adopt the recovery")
	}
	if s := savedHead(t, recovered, path); s.config.Message.GetRecovery() == nil {
		t.Errorf("the saved state at block %d lacks the recovery", s.head.Height)
	}
	kept, err := filepath.Glob(path + ".*")
	if err != nil || len(kept) != 1 {
		t.Fatalf("beside the state are %v (%v), want only the dropped certificate", kept, err)
	}
	if text, err := os.ReadFile(kept[0]); err != nil || !bytes.Equal(text, dropped.certificate) {
		t.Errorf("%s is not the dropped certificate: %v", kept[0], err)
	}
}

func TestC8_AFollowerLeavesDroppedBlocks(t *testing.T) {
	withAndWithoutProofs(t, func(t *testing.T, newLedger func() *ledgertest.Ledger) {
		for _, laterBlocks := range []int{0, 2, 5} { // the recovered ledger is shorter, as long, and longer
			l := newLedger()
			recovered := recoveredAfter(t, l, registerThree)
			for range laterBlocks {
				recovered.Do(func(n *statetest.Network) { n.Apply(n.Begin()) })
			}
			path := savedState(t, l)
			dropped := savedHead(t, l, path)
			replica := recovered.Serve(t, "replica")
			_, ended := running(t, l, path, replica)
			mustAdopt(t, ended, path, dropped, recovered)

			recovered.Do(func(n *statetest.Network) { n.Register("later") })
			f, _ := running(t, l, path, replica)
			s, err := f.Wait(within(t), recovered.Height())
			if err != nil {
				t.Fatal(err)
			}
			if m, err := state.GetMeter(s, "dropped-1"); m != nil || err != nil {
				t.Errorf("a dropped meter is still registered: %v, %v", m, err)
			}
		}
	})
}

func TestC8_ARunningFollowerLeavesDroppedBlocks(t *testing.T) {
	l := populated(t)
	recovered := recoveredAfter(t, l, registerThree)
	path := filepath.Join(t.TempDir(), "ledger.state")
	replica := l.Serve(t, "replica")
	f, ended := running(t, l, path, replica)
	dropped := mustSee(t, f, l)
	replica.Stop()
	replica = recovered.Serve(t, "replica")
	if err := f.SetReplicas([]Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}); err != nil {
		t.Fatal(err)
	}
	mustAdopt(t, ended, path, dropped, recovered)
}

func TestC8_AFollowerBehindARecoveryReadsOn(t *testing.T) {
	l := populated(t)
	path := savedState(t, l)
	l.Do(func(s *statetest.Network) { s.Recover() })
	f, _, _ := restarted(t, l, l.Serve(t, "replica"), path)
	mustSee(t, f, l)
}

// The dropped blocks retired the TLS key that the restored replica uses again.
func TestC8_AFollowerFindsARecoveryBehindARefusedKey(t *testing.T) {
	l := populated(t)
	renew(t, l, 0, "first")
	recovered := recoveredAfter(t, l, func(*statetest.Network) {})
	renew(t, l, 0, "second")
	path := savedState(t, l)
	dropped := savedHead(t, l, path)
	_, ended := running(t, l, path, recovered.Serve(t, "first"))
	mustAdopt(t, ended, path, dropped, recovered)
}

// trustOf returns the text of a ledger's newest trust bundle.
func trustOf(t *testing.T, l *ledgertest.Ledger) []byte {
	t.Helper()
	listed, err := Configurations(within(t), open(t, l, l.Serve(t, "unused")).Replicas()[0])
	if err != nil {
		t.Fatal(err)
	}
	history, err := governance.VerifyFrom(listed, networkID(l))
	if err != nil {
		t.Fatal(err)
	}
	return history.Trust.Bytes()
}

func supply(t *testing.T, path string, bundle []byte) {
	t.Helper()
	if err := os.WriteFile(SuppliedTrust(path), bundle, 0o600); err != nil {
		t.Fatal(err)
	}
}

// signalStatus makes a replica report each request for its status, unless the last report is still unread.
func signalStatus(asked chan<- struct{}) func(*ledgertest.Replica) {
	return func(r *ledgertest.Replica) {
		r.OnStatus = func(context.Context) error {
			select {
			case asked <- struct{}{}:
			default:
			}
			return nil
		}
	}
}

func awaitSignals(t *testing.T, signals <-chan struct{}, ended <-chan error, count int) {
	t.Helper()
	for range count {
		select {
		case <-signals:
		case err := <-ended:
			t.Fatalf("Run returned %v", err)
		case <-within(t).Done():
			t.Fatal("the follower no longer asks the replica")
		}
	}
}

func TestC8_ReplacedRootKeysDoNotRollAFollowerBack(t *testing.T) {
	testtier.Integration(t)
	l := populated(t)
	founding := trustOf(t, l)
	forked := recoveredAfter(t, l, (*statetest.Network).ReplaceRootKeys)
	path := savedState(t, l)
	saved := savedHead(t, l, path)
	asked := make(chan struct{})
	f, ended := running(t, l, path, forked.Serve(t, "replica", signalStatus(asked)))

	for name, bundle := range map[string][]byte{"no": nil, "an old": founding, "the genuine": trustOf(t, l)} {
		if bundle != nil {
			supply(t, path, bundle)
		}
		awaitSignals(t, asked, ended, 3)
		if s, err := f.Snapshot(); reason.Of(err) != reason.NotReady {
			t.Errorf("with %s bundle, the follower serves %v, %v", name, s, err)
		}
		if why := strings.Join(f.Problems(), "\n"); !strings.Contains(why, SuppliedTrust(path)) {
			t.Errorf("with %s bundle, the problem is %q", name, why)
		}
		if got := savedHead(t, l, path).head; got != saved.head {
			t.Fatalf("with %s bundle, the saved block is %v, want %v", name, got, saved.head)
		}
	}

	supply(t, path, trustOf(t, forked)) // the operator confirms that the recovery is genuine
	mustAdopt(t, ended, path, saved, forked)
}

func TestC8_OneForkedReplicaDoesNotStopAFollower(t *testing.T) {
	l := populated(t)
	forked := recoveredAfter(t, l, (*statetest.Network).ReplaceRootKeys)
	path := savedState(t, l)
	supply(t, path, trustOf(t, forked)) // counts only once the follower has stopped
	f, _ := running(t, l, path, forked.Serve(t, "liar"), l.Serve(t, "a"))
	l.Do(func(n *statetest.Network) { n.Register("meter-02") })
	mustSee(t, f, l)
	if _, err := os.Stat(SuppliedTrust(path)); err == nil {
		t.Error("the unused trust bundle is still there")
	}
}

func TestC8_AStoppedFollowerIsNotReadyUntilItsLedgerReturns(t *testing.T) {
	l := populated(t)
	forked := recoveredAfter(t, l, (*statetest.Network).ReplaceRootKeys)
	genuine := l.Backup(t)
	f := open(t, l, l.Serve(t, "replica"))
	f.quiet = retryAfter
	start(t, f.Run)
	readiness := make(chan bool, 3)
	start(t, func(ctx context.Context) error {
		return f.ReportReadiness(ctx, func(ready bool) { readiness <- ready })
	})
	for _, served := range []*ledgertest.Ledger{genuine, forked, genuine} {
		l.Become(t, served)
		select {
		case ready := <-readiness:
			if ready != (served == genuine) {
				t.Fatalf("ready is %v", ready)
			}
		case <-within(t).Done():
			t.Fatal("readiness does not change")
		}
	}
}

// After it has discarded its saved state, a follower serves no earlier state while it replays the ledger.
func TestAReplayPublishesNothingBelowTheSavedBlock(t *testing.T) {
	l := populated(t)
	shorter := l.Backup(t)
	l.Do(registerThree)
	f := open(t, l, shorter.Serve(t, "replica", func(r *ledgertest.Replica) {
		var sent atomic.Uint64
		r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error {
			if sent.Add(1) > 2 {
				return errors.New("no more blocks")
			}
			return nil
		}
	}))
	c, err := stream(t, l, networkID(l), func(*ledgerv1.StreamBlocksResponse) {})
	if err != nil {
		t.Fatal(err)
	}
	c = f.discard(t.Context(), c)
	if err := f.follow(within(t), f.replicas.Load().list[0], c, l.Height()); err == nil || c.certified == nil {
		t.Fatalf("the replay ended with %v at %v", err, c.certified)
	}
	if s, err := f.Snapshot(); err == nil {
		t.Errorf("the follower went back to block %d", s.head.Height)
	}
}
