package view_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

var present = view.Present(view.DefaultLimit)

// world is a ledger whose certificates are years old until a test renews them.
type world struct {
	*ledgertest.Ledger
	t      *testing.T
	config view.Config
}

func newWorld(t *testing.T, recordVersion uint32) *world {
	w := &world{Ledger: ledgertest.New(t, statetest.Options{RecordVersion: recordVersion}), t: t}
	w.Do(func(n *statetest.Network) {
		n.Approve()
		w.config.Trust = (&receipttest.Network{Network: n}).Trust()
	})
	return w
}

// renew makes a ledger's certificates recent for the rest of the test.
func renew(n *statetest.Network) { n.NowUnix = time.Now().Add(24 * time.Hour).Unix() }

func register(meter string) func(*statetest.Network) {
	return func(n *statetest.Network) { n.Register(meter) }
}

func (w *world) connect(r *ledgertest.Replica) grpc.ClientConnInterface {
	spki, err := digest.Parse(r.SPKI)
	if err != nil {
		w.t.Fatal(err)
	}
	conn, err := rpcclient.Dial(r.Address,
		rpcclient.Options{Server: identity.Pin(identity.SPKI(spki)), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { conn.Close() })
	return calltimeout.Wrap(conn, r.Address, time.Minute)
}

func (w *world) serve(name string, l *ledgertest.Ledger, configure ...func(*ledgertest.Replica)) view.Replica {
	return view.NewReplica(name, w.connect(l.Serve(w.t, name, configure...)))
}

func (w *world) open(need view.Need, replicas ...view.Replica) (*view.View, error) {
	return view.New(w.config).Open(w.t.Context(), need, replicas...)
}

func (w *world) mustOpen(need view.Need, replicas ...view.Replica) *view.View {
	w.t.Helper()
	v, err := w.open(need, replicas...)
	if err != nil {
		w.t.Fatal(err)
	}
	return v
}

func TestC2_OnlyANeedForThePresentRefusesAnOldReplica(t *testing.T) {
	w := newWorld(t, 6)
	old := w.serve("old", w.Ledger)
	asOf := w.mustOpen(view.History(), old).AsOf()
	for name, c := range map[string]struct {
		need    view.Need
		refused bool
	}{
		"present":          {present, true},
		"zero value":       {view.Need{}, true},
		"a later time":     {view.At(asOf.Add(61*time.Second), time.Minute), true},
		"a future time":    {view.At(time.Now().Add(time.Hour), time.Minute), true},
		"within the limit": {view.At(asOf.Add(time.Minute), time.Minute), false},
		"a large limit":    {view.Present(time.Since(asOf) + 24*time.Hour), false},
		"an archive":       {present.OfArchive(), false},
		"an audit":         {view.Audit(), false},
	} {
		v, err := w.open(c.need, old)
		if stale, ok := errors.AsType[*view.StaleError](err); ok != c.refused || ok && !stale.AsOf.Equal(asOf) {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, c.refused)
		}
		if !c.refused && (err != nil || !v.Old()) {
			t.Errorf("%s: got %v, want a view that is marked as old", name, err)
		}
	}
}

func TestOpenPrefersARecentReplicaAndThenTheNewest(t *testing.T) {
	w := newWorld(t, 6)
	behind := w.serve("behind", w.Backup(t))
	w.Do(register("m-1"))
	cutOff := w.serve("cut off", w.Backup(t))
	w.Do(renew)
	sound := w.serve("sound", w.Ledger)
	for _, need := range []view.Need{present, view.History(), view.Audit()} {
		if got := w.mustOpen(need, behind, cutOff, sound).Name(); got != "sound" {
			t.Errorf("%+v: chose %q", need, got)
		}
	}
	if got := w.mustOpen(view.History(), behind, cutOff).Name(); got != "cut off" {
		t.Errorf("chose %q, want the longest of the old ledgers", got)
	}
	if _, err := w.open(present, behind, cutOff); err == nil || !strings.Contains(err.Error(), "behind") ||
		!strings.Contains(err.Error(), "cut off") {
		t.Errorf("got %v, want the cause for each replica", err)
	}
}

func TestAReplicaCannotRenewItsCertificateAlone(t *testing.T) {
	w := newWorld(t, 6)
	liar := w.serve("liar", w.Backup(t), func(r *ledgertest.Replica) {
		r.OnCheckpoint = func(response *ledgerv1.GetCheckpointResponse) error {
			certificate, err := tlog.ParseCertificate(response.GetCertificate())
			if err != nil {
				return err
			}
			for i := range certificate.Cosignatures {
				certificate.Cosignatures[i].TimestampUnix = uint64(time.Now().Unix())
			}
			response.Certificate = certificate.Text()
			return nil
		}
	})
	w.Do(renew)
	sound := w.serve("sound", w.Ledger)
	for _, need := range []view.Need{present, view.History()} {
		if _, err := w.open(need, liar, sound); !errors.Is(err, history.ErrRefuted) {
			t.Errorf("%+v: got %v, want the liar reported", need, err)
		}
	}
	if v := w.mustOpen(view.Audit(), liar, sound); v.Name() != "liar" || v.Ledger != nil {
		t.Errorf("an audit got %q with %v, want the liar without a verified head", v.Name(), v.Ledger)
	}
}

// switching is a replica that answers from another ledger once a test has switched it.
type switching struct {
	first, second grpc.ClientConnInterface
	switched      atomic.Bool
}

func (s *switching) current() grpc.ClientConnInterface {
	if s.switched.Load() {
		return s.second
	}
	return s.first
}

func (s *switching) Invoke(ctx context.Context, method string, request, reply any, o ...grpc.CallOption) error {
	return s.current().Invoke(ctx, method, request, reply, o...)
}

func (s *switching) NewStream(ctx context.Context, d *grpc.StreamDesc, method string,
	o ...grpc.CallOption) (grpc.ClientStream, error) {
	return s.current().NewStream(ctx, d, method, o...)
}

// withoutRegister is a view that proves no register, so that a reader must replay the ledger.
type withoutRegister struct{ *view.View }

func (withoutRegister) GetRegisterProof(context.Context, *ledgerv1.GetRegisterProofRequest,
	...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	return nil, reason.New(reason.UnsupportedVersion, "there is no register")
}

// reads lists the ways in which a reader learns the newest state through a view.
var reads = map[string]func(context.Context, *view.View) error{
	"state": func(ctx context.Context, v *view.View) error {
		_, err := v.State(ctx)
		return err
	},
	"reveals": func(ctx context.Context, v *view.View) error {
		_, err := v.Reveals(ctx)
		return err
	},
	"nodes": func(ctx context.Context, v *view.View) error {
		_, err := v.Statements().Nodes(ctx, v.Trust)
		return err
	},
	"checkpoint": func(ctx context.Context, v *view.View) error {
		_, err := blocks.Open(ctx, v, v.Trust)
		return err
	},
	"replay": func(ctx context.Context, v *view.View) error {
		_, err := history.Replica{Client: withoutRegister{v}}.Nodes(ctx, v.Trust)
		return err
	},
}

func TestARecentCertificateDoesNotVouchForAnOlderState(t *testing.T) {
	for _, version := range []uint32{4, 6} {
		w := newWorld(t, version)
		old := w.Backup(t)
		w.Do(register("m-1"))
		w.Do(renew)
		liar := &switching{first: w.connect(w.Serve(t, "new")), second: w.connect(old.Serve(t, "old"))}
		v := w.mustOpen(present, view.NewReplica("liar", liar))
		for name, read := range reads {
			liar.switched.Store(false)
			if err := read(t.Context(), v); err != nil {
				t.Errorf("version %d, %s: %v", version, name, err)
			}
			liar.switched.Store(true)
			if err := read(t.Context(), v); reason.Of(err) != reason.NotReady {
				t.Errorf("version %d, %s: got %v, want the old state refused", version, name, err)
			}
		}
	}
}

func TestC8_ARecentCertificateDoesNotVouchForDroppedBlocks(t *testing.T) {
	w := newWorld(t, 6)
	dropped := w.Backup(t)
	for _, meter := range []string{"m-1", "m-2", "m-3"} {
		dropped.Do(register(meter))
	}
	w.Do(func(n *statetest.Network) { n.Recover() })
	w.Do(renew)
	liar := &switching{first: w.connect(w.Serve(t, "new")), second: w.connect(dropped.Serve(t, "old"))}
	v := w.mustOpen(present, view.NewReplica("liar", liar))
	liar.switched.Store(true)
	for name, read := range reads {
		if err := read(t.Context(), v); err == nil {
			t.Errorf("%s: the dropped blocks were accepted", name)
		}
	}
}

func TestC8_ReplicasFromBeforeARecoveryArePassedOver(t *testing.T) {
	w := newWorld(t, 6)
	dropped := w.Backup(t)
	for _, meter := range []string{"m-1", "m-2", "m-3"} {
		dropped.Do(register(meter))
	}
	dropped.Do(renew)
	w.Do(func(n *statetest.Network) { n.Recover() })
	w.Do(renew)
	lost := []view.Replica{w.serve("lost 1", dropped), w.serve("lost 2", dropped)}
	all := []view.Replica{lost[0], lost[1], w.serve("sound", w.Ledger)}

	for range 2 { // with the old trust bundle, and then with the extended one
		v := w.mustOpen(present, all...)
		if v.Name() != "sound" {
			t.Errorf("chose %q", v.Name())
		}
		w.config.Trust = v.Trust
	}
	if _, err := w.open(view.History(), lost...); !errors.Is(err, view.ErrDropped) || errors.Is(err, history.ErrRefuted) {
		t.Errorf("got %v, want dropped blocks, which an honest replica may have", err)
	}
}

func TestC8_ARecoveryAfterTheSurveyIsNoticed(t *testing.T) {
	w := newWorld(t, 6)
	survivor := w.Backup(t)
	for _, meter := range []string{"m-1", "m-2", "m-3"} {
		w.Do(register(meter))
	}
	replicas := []view.Replica{w.serve("lost", w.Ledger), w.serve("survivor", survivor)}
	network := view.New(w.config)
	if _, err := network.Open(t.Context(), view.History(), replicas...); err != nil {
		t.Fatal(err)
	}

	survivor.Do(func(n *statetest.Network) { n.Recover() })
	network.AgeSurvey(5 * time.Second)
	if v, err := network.Open(t.Context(), view.History(), replicas...); err != nil || v.Name() != "survivor" {
		t.Errorf("got %+v and %v, want the recovered ledger", v, err)
	}
}

func TestC8_ARecoveryThatDropsAVerifiedConfigurationIsRefused(t *testing.T) {
	w := newWorld(t, 6)
	forged := w.Backup(t)
	forged.Do(func(n *statetest.Network) { n.Recover() })
	forged.Do(renew)
	w.Do(func(n *statetest.Network) { n.ReplaceRootKeys() })
	genuine := w.serve("genuine", w.Ledger)
	recovered := w.serve("recovered", forged)
	for _, replicas := range [][]view.Replica{{genuine, recovered}, {recovered, genuine}} {
		if got := w.mustOpen(view.History(), replicas...).Name(); got != "genuine" {
			t.Errorf("chose %q", got)
		}
		if _, err := w.open(present, replicas...); !errors.Is(err, view.ErrDropped) {
			t.Errorf("got %v, want the recovery refused", err)
		}
	}
}

func TestB6_ALedgerUnderReplacedKeysOpensOnlyForAReaderThatReportsIt(t *testing.T) {
	w := newWorld(t, 6)
	w.Do(renew)
	w.Do(func(n *statetest.Network) { w.config.Trust = n.RetiredTrust() })
	retired := w.serve("retired", w.Ledger)
	for _, need := range []view.Need{present, view.History()} {
		if _, err := w.open(need, retired); !errors.Is(err, trust.ErrReplaced) {
			t.Errorf("%+v: got %v, want a refusal", need, err)
		}
		if !w.mustOpen(need.OrReplaced(), retired).Replaced {
			t.Errorf("%+v: the view is not marked", need)
		}
	}
}

func TestOnlyAReplicaWithTheHeadTakesOver(t *testing.T) {
	w := newWorld(t, 6)
	w.Do(renew)
	behind := w.serve("behind", w.Backup(t))
	w.Do(register("m-1"))
	first := w.Serve(t, "first")
	last := w.Serve(t, "last")
	v := w.mustOpen(present, view.NewReplica("first", w.connect(first)), behind, view.NewReplica("last", w.connect(last)))

	first.Stop()
	if page, err := v.ListMeters(t.Context(), &ledgerv1.ListMetersRequest{}); len(page.GetMeters()) != 1 {
		t.Errorf("got %v and %v, want the meter", page, err)
	}
	last.Stop()
	if page, err := v.ListMeters(t.Context(), &ledgerv1.ListMetersRequest{}); err == nil {
		t.Errorf("got %v from a replica that is behind", page)
	}
}

func TestAReplicaThatIsNotReadyIsPassedOver(t *testing.T) {
	w := newWorld(t, 6)
	w.Do(renew)
	for _, why := range []reason.Reason{reason.NotReady, reason.NotCertified} {
		starting := w.serve("starting", w.Ledger, func(r *ledgertest.Replica) {
			r.OnCheckpoint = func(*ledgerv1.GetCheckpointResponse) error { return reason.New(why, "it is starting") }
		})
		if got := w.mustOpen(present, starting, w.serve("ready", w.Ledger)).Name(); got != "ready" {
			t.Errorf("%s: chose %q", why, got)
		}
	}
}

func TestANetworkNeverOpensAnOlderView(t *testing.T) {
	w := newWorld(t, 6)
	w.Do(renew)
	behind := w.serve("behind", w.Backup(t))
	w.Do(register("m-1"))
	network := view.New(w.config)
	if _, err := network.Open(t.Context(), present, w.serve("sound", w.Ledger)); err != nil {
		t.Fatal(err)
	}
	if _, err := network.Open(t.Context(), view.History(), behind); reason.Of(err) != reason.NotReady {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAViewVerifiesAgainstANetworkID(t *testing.T) {
	w := newWorld(t, 6)
	replica := w.serve("replica", w.Ledger)
	pinned := w.config.Trust
	w.Do(func(n *statetest.Network) { w.config = view.Config{NetworkID: n.ID} })
	if got := w.mustOpen(view.History(), replica).Trust; got.Digest() != pinned.Digest() {
		t.Errorf("derived the trust bundle\n%s", got.Bytes())
	}
	w.config.NetworkID[0]++
	if _, err := w.open(view.History(), replica); !errors.Is(err, history.ErrRefuted) {
		t.Errorf("got %v for another network", err)
	}
}
