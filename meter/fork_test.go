package meter

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// branch is a ledger whose newest block has its second configuration, as a gateway proves it.
type branch struct {
	head, history []byte
	trust         *trust.Bundle
}

func newBranch(t *testing.T, change func(*statetest.Network)) *branch {
	t.Helper()
	n, histories, bundles := changedNetwork(t, 0)
	change(n)
	head, proofs := n.Store.Head(), &receipttest.Network{Network: n}
	history, err := governance.Parse(histories[0])
	must(t, err)
	history.Configurations = append(history.Configurations, &recordv1.CertifiedConfiguration{
		Configuration: proofs.Prove(head.FirstIndex), Certificate: n.Certificate(head.Height)})
	verified, err := governance.Verify(history, bundles[0])
	must(t, err)
	b := &branch{trust: verified.Trust}
	b.history, err = governance.Encode(history)
	must(t, err)
	certificate, err := tlog.ParseCertificate(n.Certificate(head.Height))
	must(t, err)
	proof, err := tlog.NewProof(n.Store.Leaves[head.Size-1], head.Size-1, proofs.Path(head.Size-1), certificate)
	must(t, err)
	b.head = proof.Text()
	return b
}

// serveBranches starts a gateway that serves the stored branch, and never certifies a sample.
func serveBranches(t *testing.T, served *atomic.Pointer[branch]) Config {
	t.Helper()
	founded, _, bundles := changedNetwork(t, 0)
	n := newNotary(t)
	g := startGateway(t, n)
	g.clock = nil
	g.place = func(*ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) {
		return &ingestv1.MeterPlace{Told: true}, nil
	}
	g.head = func() (*ingestv1.GetHeadResponse, error) {
		return &ingestv1.GetHeadResponse{Proof: served.Load().head}, nil
	}
	g.network = func() (*ingestv1.GetNetworkResponse, error) {
		return &ingestv1.GetNetworkResponse{Configurations: served.Load().history}, nil
	}
	g.answer = func(*ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) { return nil, nil }
	c := configOf(t, n, g)
	c.NetworkID = founded.ID
	c.Trust = bundles[0]
	return c
}

// mustRefuseFork opens a meter, and checks that it reports the remedy and keeps its samples.
func mustRefuseFork(t *testing.T, c Config, forked *branch) {
	t.Helper()
	raised := newAlarms()
	c.OnAlarm = raised.take
	m := openMeter(t, c)
	testwait.Until(t, "the meter reports the fork", func() error {
		if !diverge(m.verifier.trust.Load(), forked.trust) && len(m.verifier.trust.Load().Epochs()) > 1 {
			t.Fatal("the meter followed the recovery")
		}
		for _, alarm := range raised.of(AlarmBadHead) {
			if strings.Contains(alarm.Err.Error(), droppedName) {
				return nil
			}
		}
		return testwait.Want(false, "its alarms are %v", raised.of(AlarmBadHead))
	})
	if stats := m.Stats(); stats.RefusedStored != 0 || stats.Pending != 1 {
		t.Errorf("the meter signed a capture again: %+v", stats)
	}
	must(t, m.Close())
}

func TestC8_ReplacedRootKeysDoNotRollAMeterBack(t *testing.T) {
	genuine := newBranch(t, (*statetest.Network).ReplaceRootKeys)
	forked := newBranch(t, func(s *statetest.Network) { s.Recover() })
	var served atomic.Pointer[branch]
	served.Store(genuine)
	c := serveBranches(t, &served)
	m := openMeter(t, c)
	recordAfter(t, m, 1)
	testwait.Until(t, "the meter knows the new root keys", func() error {
		return testwait.Want(m.network.history.Load() != nil, "it has no history")
	})
	if err := m.UpdateTrust(forked.trust); err == nil {
		t.Error("UpdateTrust accepts a bundle that drops a configuration")
	}
	must(t, m.Close())

	served.Store(forked)
	mustRefuseFork(t, c, forked)
	c.Trust = forked.trust // what a routine update makes of the founding bundle
	mustRefuseFork(t, c, forked)

	// The operator confirms that the recovery is genuine.
	must(t, os.Rename(filepath.Join(c.Dir, networkName), filepath.Join(c.Dir, droppedName)))
	raised := newAlarms()
	c.OnAlarm = raised.take
	m = openMeter(t, c)
	if text := raised.await(t, AlarmState, 1)[0].Err.Error(); !strings.Contains(text, "1 captures") {
		t.Errorf("the alarm is %q", text)
	}
	moved, err := m.box.Read(2)
	must(t, err)
	if moved.Sample.KnownHeight != 0 {
		t.Errorf("the capture names block %d, want the block from which the recovery continues", moved.Sample.KnownHeight)
	}
}

// The gateway showed a block under the new root keys, but withheld their configuration.
func TestC8_AWithheldConfigurationIsNotRolledBack(t *testing.T) {
	genuine := newBranch(t, (*statetest.Network).ReplaceRootKeys)
	forked := newBranch(t, func(s *statetest.Network) { s.Recover() })
	var served atomic.Pointer[branch]
	served.Store(&branch{head: genuine.head})
	c := serveBranches(t, &served)
	m := openMeter(t, c)
	recordAfter(t, m, 1)
	must(t, m.Close())

	served.Store(forked)
	mustRefuseFork(t, c, forked)
}
