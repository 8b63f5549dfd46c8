package web

import (
	"fmt"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func TestTheDirectoryRereadsOnlyWhatChanged(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		for i := range 5 {
			n.Register(fmt.Sprintf("road-%d", 2*i))
		}
	})
	var walks atomic.Int64
	b := siteOf(t, l, nil, func(_ int, r *ledgertest.Replica) {
		r.OnRegisterProof = func(request *ledgerv1.GetRegisterProofRequest, _ *ledgerv1.GetRegisterProofResponse) error {
			if keys := request.GetRanges(); len(keys) == 1 && string(keys[0].GetFrom()) == state.PrefixMeter {
				walks.Add(1)
			}
			return nil
		}
	})
	now := time.Unix(statetest.GenesisUnix, 0).Add(time.Hour)
	suspend := func(id string, from time.Time) func(*statetest.Network) {
		return func(n *statetest.Network) {
			n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
				Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: from.UnixNano()}, statetest.Body()))
		}
	}
	var d directory
	for _, step := range []struct {
		name       string
		change     func(*statetest.Network)
		after      time.Duration
		walks, bad int
	}{
		{name: "the first request", walks: 1},
		{name: "a new meter", change: func(n *statetest.Network) { n.Register("road-3") }},
		{name: "a suspension", change: suspend("road-8", now), bad: 1},
		{name: "an announced suspension", change: suspend("road-0", now.Add(time.Hour)), bad: 1},
		{name: "its start", after: time.Hour, bad: 2},
		{name: "a clock that was set back", walks: 1, bad: 1},
		{name: "the end of all verifications", after: 20 * 365 * 24 * time.Hour, bad: 6},
	} {
		if step.change != nil {
			l.Do(step.change)
		}
		if _, err := b.Server.ledger.Wait(t.Context(), l.Height()); err != nil {
			t.Fatal(err)
		}
		r, err := b.register(t.Context(), now.Add(step.after))
		if err != nil {
			t.Fatal(err)
		}
		walks.Store(0)
		got, err := d.update(t.Context(), r)
		if err != nil || (walks.Load() > 0) != (step.walks > 0) {
			t.Fatalf("%s: read the whole register %d times, want %d: %v", step.name, walks.Load(), step.walks, err)
		}
		if want, err := r.all(t.Context()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the directory differs from the register: %v", step.name, err)
		}
		red := 0
		for _, m := range got {
			if v, err := r.judge(m); err == nil && v.Light == bad {
				red++
			}
		}
		if red != step.bad {
			t.Errorf("%s: %d meters are red, want %d", step.name, red, step.bad)
		}
	}
}

func TestTheDirectoryShowsACorrectionBeforeItsValuesBegin(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		n.Register("road-1")
	})
	b := siteOf(t, l, nil)
	begins := time.Unix(statetest.GenesisUnix, 0).Add(2 * time.Hour)
	check := func(d *directory, at time.Time, site string, corrected bool) {
		t.Helper()
		if _, err := b.Server.ledger.Wait(t.Context(), l.Height()); err != nil {
			t.Fatal(err)
		}
		r, err := b.register(t.Context(), at)
		if err != nil {
			t.Fatal(err)
		}
		got, err := d.update(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		if m := got[0]; m.place.Name != site || m.corrected != corrected {
			t.Errorf("at %v: site %q, corrected %t; want %q, %t", at, m.place.Name, m.corrected, site, corrected)
		}
	}
	var d directory
	check(&d, begins.Add(-time.Hour), "km 41", false)

	l.Do(func(n *statetest.Network) {
		p := n.Parameters("road-1", begins.UnixNano())
		p.Site = &recordv1.Site{Name: "km 14"}
		n.Accept(n.Sign(p, statetest.Body()))
		meter, err := state.GetMeter(n.Store, "road-1")
		if err != nil {
			t.Fatal(err)
		}
		c := n.Correction("road-1", meter.GetRegistrationIndex())
		c.Parameters = meter.GetLast().GetDigest()
		n.Accept(n.Sign(c, statetest.Body()))
	})
	check(&d, begins.Add(-time.Hour), "km 14", true)
	check(new(directory), begins.Add(-time.Hour), "km 14", true)
	check(&d, begins, "km 14", false)
}
