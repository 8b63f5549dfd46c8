package monitor_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

var always = &recordv1.CaptureSpan{FromUnixNano: 1}

// state records a statement, and returns the subject by which a doubt refers to it.
func (w *watched) state(leaf func(n *statetest.Network) []byte) (about string) {
	w.ledger.Do(func(n *statetest.Network) {
		r, err := record.Parse(n.Store.Leaves[n.Accept(leaf(n))])
		if err != nil {
			w.t.Fatal(err)
		}
		about = record.SubjectStatement(record.ToEnvelope(r.GetStatement()).Digest())
	})
	return about
}

func (w *watched) doubt(about string, spans ...*recordv1.CaptureSpan) {
	w.state(func(n *statetest.Network) []byte { return n.Sign(n.Doubt(about, spans...), statetest.Body()) })
}

// loseDoubt registers a meter, doubts its registration, and copies it with a new seal.
func (w *watched) loseDoubt(id string) (registration, copied string) {
	registration = w.state(func(n *statetest.Network) []byte {
		return n.Sign(n.MeterRegistration(id, statetest.Key(id)), statetest.Body())
	})
	w.doubt(registration, always)
	copied = w.state(func(n *statetest.Network) []byte {
		return n.Sign(n.Parameters(id, n.NowUnix*statetest.Second), statetest.Body())
	})
	return registration, copied
}

func (w *watched) wantLosses(want ...string) {
	w.t.Helper()
	got := slices.DeleteFunc(w.look(), func(f string) bool { return !strings.Contains(f, string(monitor.DoubtLost)) })
	if !slices.Equal(got, want) {
		w.t.Fatalf("found %q, want %q", got, want)
	}
}

func TestALostDoubtIsOpenUntilItIsRestoredOrLifted(t *testing.T) {
	for _, public := range []bool{false, true} {
		var reads atomic.Int32
		var down atomic.Bool
		w := watch(t, one(func(r *ledgertest.Replica) {
			r.Closed = public
			r.OnStatements = func(*ledgerv1.ListStatementsResponse) error {
				reads.Add(1)
				if down.Load() {
					return errors.New("down")
				}
				return nil
			}
		})(t))
		_, copied := w.loseDoubt("a")
		w.wantLosses("begins DOUBT_LOST meter/a")
		registration, _ := w.loseDoubt("b")
		w.wantLosses("begins DOUBT_LOST meter/b")
		w.wantLosses()
		if n := reads.Load(); n != 2 {
			t.Errorf("%d reads of a history, want one for each meter", n)
		}

		w.doubt(copied, always)
		down.Store(true)
		if _, err := w.Look(t.Context()); err == nil || w.Open()[monitor.DoubtLost] != 2 {
			t.Errorf("without a history: %v, and %v are open", err, w.Open())
		}
		down.Store(false)
		w.wantLosses("ends DOUBT_LOST meter/a")
		w.doubt(registration)
		w.wantLosses("ends DOUBT_LOST meter/b")
	}
}

func TestALossFromBeforeTheMonitorIsReported(t *testing.T) {
	w := watch(t, one()(t))
	w.loseDoubt("a")
	w.restart(nil)
	found, err := w.Look(t.Context())
	if err != nil || len(found) != 1 {
		t.Fatalf("a new monitor finds %v, %v", found, err)
	}
	for _, want := range []string{"statement 2 ended", "under examination", "lacre meter doubt a --statement 1 --from"} {
		if !strings.Contains(found[0].What, want) {
			t.Errorf("no %q in %q", want, found[0].What)
		}
	}

	w.restart(w.stateOfEarlierRelease())
	w.wantLosses("begins DOUBT_LOST meter/a")
}

// stateOfEarlierRelease returns a saved state that has read the whole ledger, and knows nothing of lost doubts.
func (w *watched) stateOfEarlierRelease() []byte {
	const magic = "lacre/monitor-state/v1\n"
	saved, err := w.Bytes()
	if err != nil {
		w.t.Fatal(err)
	}
	r, err := kept.Open(magic, saved)
	if err != nil {
		w.t.Fatal(err)
	}
	old := kept.NewWriter(magic)
	old.Field(r.Field())
	old.Field([]byte(`{"origin":"` + w.options.Trust.Origin() + `","begun":true}`))
	return old.Bytes()
}
