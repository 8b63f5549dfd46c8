package feeder

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
)

// followedNetwork is a real ledger with one replica and three witnesses, whose feeder has a follower.
type followedNetwork struct {
	*network
	served *ledgertest.Ledger
	follow follower.Config
}

func newFollowedNetwork(t *testing.T) *followedNetwork {
	t.Helper()
	n := &followedNetwork{network: newNetwork(t, 1), served: ledgertest.New(t, statetest.Options{})}
	n.served.Do(func(s *statetest.Network) {
		policy, err := state.PolicyOf(s.Config, s.ID)
		n.must(err)
		n.config.Trust, err = trust.New(trust.Epoch{Policy: policy})
		n.must(err)
		n.watched(policy.Origin())
		n.follow.NetworkID = s.ID.String()
	})
	replica := n.served.Serve(t, "replica")
	n.follow.Replicas = []follower.Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}
	n.follow.State = filepath.Join(n.config.Dir, "ledger.state")
	return n
}

func (n *followedNetwork) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// feedOnce starts a feeder, and runs one round once its follower has caught up or stopped. Like the command, it starts
// again if the follower asks for that.
func (n *followedNetwork) feedOnce() (*Round, error) {
	n.t.Helper()
	for {
		round, err := n.tryRound()
		if !errors.Is(err, lifecycle.ErrRestart) {
			return round, err
		}
	}
}

func (n *followedNetwork) tryRound() (*Round, error) {
	n.t.Helper()
	config := n.config
	var err error
	config.Follower, err = follower.New(n.follow, nil, slog.New(slog.DiscardHandler))
	n.must(err)
	defer config.Follower.Close()
	ctx, stop := context.WithCancelCause(n.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	running.Go(func() { stop(config.Follower.Run(ctx)) })
	caughtUp := make(chan error, 1)
	running.Go(func() { caughtUp <- config.Follower.CatchUp(ctx) })
	testwait.Until(n.t, "the follower has decided", func() error {
		halted := strings.Contains(strings.Join(config.Follower.Problems(), ""), "lacks configuration")
		return testwait.Want(halted || len(caughtUp) > 0, "it is still reading")
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	f := n.open(config)
	defer f.Close()
	return f.Feed(ctx)
}

func (n *followedNetwork) read(name string) []byte {
	n.t.Helper()
	content, err := os.ReadFile(filepath.Join(n.config.Dir, name))
	n.must(err)
	return content
}

// witnessThenRecover has a change witnessed, and then replaces the ledger with one whose recovery drops that change.
func (n *followedNetwork) witnessThenRecover(change func(*statetest.Network)) *Round {
	n.t.Helper()
	backup := n.served.Backup(n.t)
	n.served.Do(change)
	round, err := n.feedOnce()
	if err != nil || !round.Reached {
		n.t.Fatalf("%+v, %v", round, err)
	}
	backup.Do(func(s *statetest.Network) { s.Recover() })
	n.served.Become(n.t, backup)
	return round
}

func emptyBlocks(count int) func(*statetest.Network) {
	return func(s *statetest.Network) {
		for range count {
			s.Apply(s.Begin())
		}
	}
}

func TestC8_AFeederKeepsADroppedCheckpointAndContinues(t *testing.T) {
	n := newFollowedNetwork(t)
	dropped := n.witnessThenRecover(emptyBlocks(4))
	published := filepath.Join(PublicDir, CheckpointFile)
	evidence := map[string][]byte{signedFile: n.read(signedFile), published: n.read(published)}

	for range 3 { // the recovered ledger is shorter than the witnessed one, as long, and longer
		round, err := n.feedOnce()
		if err != nil || round.Reached || !strings.Contains(round.Witnesses[0].Problem, "reset the witness's state") {
			t.Fatalf("%+v, %v; want the witnesses to refuse, with the remedy", round, err)
		}
		n.served.Do(emptyBlocks(2))
	}

	n.watched(n.config.Trust.Origin()) // the witnesses reset their state
	if round, err := n.feedOnce(); err != nil || !round.Reached {
		t.Fatalf("%+v, %v", round, err)
	}
	for name, want := range evidence {
		path := droppedPath(name, tlog.Checkpoint{Size: dropped.Size, Root: dropped.Root})
		if !bytes.Equal(n.read(path), want) {
			t.Errorf("the dropped %s is not kept", name)
		}
	}
}

func TestC8_ReplacedRootKeysDoNotRollAFeederBack(t *testing.T) {
	n := newFollowedNetwork(t)
	n.witnessThenRecover(func(s *statetest.Network) {
		s.ReplaceRootKeys()
		s.Apply(s.Begin())
	})
	signed := n.read(signedFile)
	if _, err := n.feedOnce(); err == nil || !strings.Contains(err.Error(), "lacre trust replace") {
		t.Errorf("with its follower, the feeder returns %v", err)
	}

	alone := n.config
	alone.Replicas = []Replica{{Name: "replica", Client: n.client()}}
	if _, err := n.open(alone).Feed(t.Context()); err == nil || !strings.Contains(err.Error(), "rename") {
		t.Errorf("without a follower, the feeder returns %v", err)
	}
	if !bytes.Equal(n.read(signedFile), signed) {
		t.Error("the signed checkpoint was replaced")
	}
}

func TestC8_OneForkedReplicaDoesNotDivertAFeeder(t *testing.T) {
	n := newFollowedNetwork(t)
	forked := n.served.Backup(t)
	forked.Do(func(s *statetest.Network) { s.Recover() })
	n.served.Do((*statetest.Network).ReplaceRootKeys)
	n.served.Do(emptyBlocks(1))
	_, err := n.feedOnce()
	n.must(err)

	liar := forked.Serve(t, "liar")
	n.follow.Replicas = append(n.follow.Replicas, follower.Endpoint{Address: liar.Address, SPKI: liar.SPKI})
	n.served.Do(emptyBlocks(1))
	round, err := n.feedOnce()
	n.must(err)
	n.served.Do(func(s *statetest.Network) {
		if !round.Reached || round.Root != s.Store.Head().Root {
			t.Errorf("%+v, want the genuine ledger witnessed", round)
		}
	})
}

func (n *followedNetwork) client() ledgerv1.LedgerServiceClient {
	n.t.Helper()
	unstarted, err := follower.New(follower.Config{NetworkID: n.follow.NetworkID, Replicas: n.follow.Replicas}, nil,
		slog.New(slog.DiscardHandler))
	n.must(err)
	n.t.Cleanup(func() { n.must(unstarted.Close()) })
	return unstarted.Replicas()[0]
}

// The recovered ledger gets a stamp at once, although it is shorter than the stamped one. Old stamps stay.
func TestC8_ARecoveredLedgerIsStampedAtOnce(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		e := n.evolve()
		backup := e.Clone(t)
		emptyBlocks(4)(e.Network)
		f := n.open(n.config)
		n.round(f, 0, 1, 0)

		e.Network = backup
		e.Recover()
		e.note(e.Store.Head().FirstIndex, e.Replicas...)
		n.round(f, time.Minute, 2, 0)
		if got, want := n.round(f, time.Minute, 2, 0).Stamped.Size, e.Store.Head().Size; got != want {
			t.Errorf("the newest stamp has %d records, want %d", got, want)
		}
	})
}

// A record that the recovery kept is renewed again, although its renewal file proves more than the recovered ledger.
func TestC8_RenewalContinuesOnARecoveredLedger(t *testing.T) {
	n := newFollowedNetwork(t)
	client := n.client()
	request := Renewal{Trust: n.config.Trust}
	n.served.Do(func(s *statetest.Network) {
		head := s.Store.Head()
		request.Trees = []tlog.Checkpoint{{Origin: request.Trust.Origin(), Size: head.Size, Root: head.Root}}
	})
	backup := n.served.Backup(t)
	n.served.Do(emptyBlocks(4))
	var err error
	request.Earlier, _, err = request.Fetch(t.Context(), client)
	n.must(err)

	n.served.Become(t, backup)
	if _, _, err := request.Fetch(t.Context(), client); err == nil {
		t.Error("a replica that is only behind replaces the renewal file")
	}

	n.served.Do(func(s *statetest.Network) { s.Recover() })
	listed, err := follower.Configurations(t.Context(), client)
	n.must(err)
	history, err := governance.Verify(listed, request.Trust)
	n.must(err)
	request.Trust = history.Trust
	_, _, err = request.Fetch(t.Context(), client)
	n.must(err)
}
