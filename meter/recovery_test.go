package meter

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// recovered is a ledger that one surviving replica continues by a recovery, as gateways prove it.
type recovered struct {
	id        digest.Digest
	founding  *trust.Bundle
	continued state.BlockRef
	abandoned []byte // proof of a head that only the lost replicas held
	head      []byte // proof of the recovery's block, which has the same height
	history   []byte
	unsigned  []byte // the same history, but a minority of the root keys signed the recovery
}

func newRecovered(t *testing.T) *recovered {
	t.Helper()
	n, histories, bundles := changedNetwork(t, 0)
	r := &recovered{id: n.ID, founding: bundles[0], continued: n.Store.Head()}
	proveHead := func(n *statetest.Network, by ...statetest.Replica) []byte {
		head := n.Store.Head()
		certificate, err := tlog.ParseCertificate(n.Certificate(head.Height, by...))
		must(t, err)
		p, err := tlog.NewProof(n.Store.Leaves[head.Size-1], head.Size-1,
			(&receipttest.Network{Network: n}).Path(head.Size-1), certificate)
		must(t, err)
		return p.Text()
	}
	lost := statetest.New(t, statetest.Options{}) // the same ledger
	lost.Apply(lost.Begin())
	r.abandoned = proveHead(lost, lost.Replicas[1:]...)

	old, survivor := n.Replicas[0], n.Replicas[0]
	survivor.Cosigner, survivor.Log = statetest.Key("new cosigner"), statetest.Key("new log")
	at := &recordv1.RecoveryPoint{Height: r.continued.Height, Header: r.continued.Header.Bytes(), Size: r.continued.Size,
		Root: r.continued.Root.Bytes()}
	lock, err := record.SignStatement(record.TypeRecoveryLock, wire.MustEncode(&recordv1.RecoveryLock{
		NetworkId: n.ID.Bytes(), Config: r.continued.Config.Bytes(), NodeId: old.ID, Locked: at, Head: at,
		CosignerKey: survivor.Message().CosignerKey, LogKey: survivor.Message().LogKey}), old.Cosigner)
	must(t, err)
	config, err := state.GetConfig(n.Store)
	must(t, err)
	c := config.Message
	c.Header, c.Replicas, c.Quorum = n.Header(record.SubjectNetwork), []*recordv1.Replica{survivor.Message()}, 1
	c.Recovery = &recordv1.Recovery{Height: at.Height, Header: at.Header, Size: at.Size, Root: at.Root,
		OrderingIndex: 100, Locks: []*recordv1.Envelope{{PayloadType: lock.PayloadType, Payload: lock.Payload,
			Signatures: []*recordv1.EnvelopeSignature{{KeyId: lock.Signatures[0].KeyID,
				Signature: lock.Signatures[0].Sig}}}}}
	keys := []crypto.Signer{survivor.Cosigner, survivor.Log, statetest.Root("org-00"), statetest.Root("org-01")}
	minority, majority := n.Sign(c, keys...), n.Sign(c, append(keys, statetest.Root("org-02"))...)
	block, err := state.BeginRecovery(n.Store, r.continued, state.Options{})
	must(t, err)
	outcomes, err := block.Submit(statetest.Parse([][]byte{majority}, nil))
	if err != nil || !outcomes[0].Accepted {
		t.Fatalf("the recovery is refused: %+v, %v", outcomes, err)
	}
	sealed, err := block.Seal()
	must(t, err)
	n.Store.Apply(sealed)
	n.Replicas = []statetest.Replica{survivor}
	r.head = proveHead(n, survivor)
	for into, leaf := range map[*[]byte][]byte{&r.history: majority, &r.unsigned: minority} {
		proven := (&receipttest.Network{Network: n}).Prove(at.Size)
		proven.Record = leaf
		part, err := governance.Encode(&recordv1.ConfigurationHistory{Configurations: []*recordv1.CertifiedConfiguration{
			{Configuration: proven, Certificate: n.Certificate(n.Store.Head().Height, survivor)}}})
		must(t, err)
		*into = slices.Concat(histories[0], part)
	}
	return r
}

// serve starts a gateway that serves the abandoned head until a history is stored, and then the recovery with that
// history. It never certifies a sample.
func (r *recovered) serve(t *testing.T) (Config, *atomic.Pointer[[]byte]) {
	n, history := newNotary(t), new(atomic.Pointer[[]byte])
	g := startGateway(t, n)
	g.clock = nil
	g.place = func(*ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) {
		return &ingestv1.MeterPlace{Told: true}, nil
	}
	g.head = func() (*ingestv1.GetHeadResponse, error) {
		if history.Load() == nil {
			return &ingestv1.GetHeadResponse{Proof: r.abandoned}, nil
		}
		return &ingestv1.GetHeadResponse{Proof: r.head}, nil
	}
	g.network = func() (*ingestv1.GetNetworkResponse, error) {
		if h := history.Load(); h != nil && *h != nil {
			return &ingestv1.GetNetworkResponse{Configurations: *h}, nil
		}
		return nil, status.Error(codes.Unavailable, "no replica proves the configurations")
	}
	g.answer = func(*ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) { return nil, nil }
	c := configOf(t, n, g)
	c.NetworkID, c.Trust = r.id, r.founding
	return c, history
}

// recordAfter records n captures that are later than the newest known block.
func recordAfter(t *testing.T, m *Meter, n int) {
	t.Helper()
	must(t, m.AwaitBlock(t.Context()))
	for range n {
		i := int(m.Stats().NextCounter)
		c := capture(i)
		c.CapturedAt = m.known.newest().CertifiedAt.Add(time.Duration(i) * time.Second)
		_, err := m.Record(t.Context(), c)
		must(t, err)
	}
}

// Captures that name an abandoned block move to new counters, and no counter is signed twice.
func TestC8_AMeterLeavesAnAbandonedBlock(t *testing.T) {
	r := newRecovered(t)
	for _, restart := range []bool{false, true} {
		c, history := r.serve(t)
		raised := newAlarms()
		c.OnAlarm = raised.take
		m := openMeter(t, c)
		recordAfter(t, m, 3)
		if restart {
			must(t, m.Close())
		}
		history.Store(&r.history)
		if restart {
			m = openMeter(t, c)
		}
		if text := raised.await(t, AlarmState, 1)[0].Err.Error(); !strings.Contains(text, "3 captures") {
			t.Errorf("restart %v: the alarm is %q", restart, text)
		}
		var previous *sample.Sample
		for counter := uint64(1); counter <= 3; counter++ {
			old, err := m.box.RefusedEntry(counter)
			must(t, err)
			moved, err := m.box.Read(counter + 3)
			must(t, err)
			s := moved.Sample
			if s.KnownBlock != r.continued.Header || s.RawDigest != old.Sample.RawDigest ||
				s.CapturedAtUnixNano != old.Sample.CapturedAtUnixNano || previous != nil && s.Previous != previous.Digest {
				t.Errorf("restart %v: %+v replaces %+v", restart, s.Header, old.Sample.Header)
			}
			previous = s
		}

		// After another restart the meter knows the recovery, and takes none of the new blocks for an abandoned one.
		must(t, m.Close())
		m = openMeter(t, c)
		awaitsReplacement(t, m, 1, 4)
		head, err := m.verifier.head(r.head)
		must(t, err)
		_, err = m.known.insert(head)
		must(t, err)
		recordAfter(t, m, 1)
		m.followRecovery()
		if stats := m.Stats(); stats.Pending != 4 || stats.RefusedStored != 3 || stats.Known.Header != head.Header {
			t.Errorf("restart %v: %+v", restart, stats)
		}
	}
}

// awaitsReplacement checks that the ticket of a refused sample waits for the pending sample that replaced it.
func awaitsReplacement(t *testing.T, m *Meter, refused, pending uint64) {
	t.Helper()
	old, err := m.box.RefusedEntry(refused)
	must(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = m.Wait(ended, Ticket{Counter: refused, Sample: old.Sample.Digest})
	if want := fmt.Sprintf("sample %d has no answer", pending); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A recovery that is not proven changes nothing, and alarms and errors give the cause.
func TestC8_AMeterReportsARecoveryThatItCannotVerify(t *testing.T) {
	r := newRecovered(t)
	for want, served := range map[string][]byte{"are missing": r.unsigned, "no replica proves the configurations": nil} {
		c, history := r.serve(t)
		m := openMeter(t, c)
		recordAfter(t, m, 1)
		must(t, m.Close())
		history.Store(&served)
		raised := newAlarms()
		c.OnAlarm = raised.take
		m = openMeter(t, c)
		if text := raised.await(t, AlarmBadHead, 3)[2].Err.Error(); !strings.Contains(text, want) {
			t.Errorf("the alarm is %q, want %q", text, want)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var why *GatewayError
		if err := m.Flush(ended); !errors.As(err, &why) || !strings.Contains(why.Error(), "cannot verify") ||
			!strings.Contains(m.unplaced(), want) {
			t.Errorf("Flush returns %v, and the counter is unknown because %s; want %q", err, m.unplaced(), want)
		}
		if m.verifier.trust.Load() != r.founding || m.Stats().RefusedStored != 0 {
			t.Errorf("%s: the meter followed the recovery", want)
		}
	}
}

// A gateway that answers and delivers nothing causes one alarm with its reason, until it delivers again.
func TestAStallRaisesOneAlarm(t *testing.T) {
	raised := newAlarms()
	m := &Meter{config: Config{OnAlarm: raised.take}}
	refusal := refusalAnswer(nil, &ingestv1.Refusal{Reason: string(reason.NotReady), Detail: "too few endorsers"})
	for stall := range 2 {
		m.answered("gateway", refusal)
		m.obstacle.since = m.obstacle.since.Add(-stalledAfter)
		m.answered("gateway", refusal)
		m.answered("gateway", refusal)
		got := raised.of(AlarmGateway)
		if len(got) != stall+1 || !strings.Contains(got[stall].Err.Error(), "too few endorsers") {
			t.Fatalf("stall %d: %v", stall+1, got)
		}
		m.answered("gateway", receiptAnswer(nil, nil))
	}
}
