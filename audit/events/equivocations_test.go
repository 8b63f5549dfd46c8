package events_test

// This file tests objections.Tracker, which reads the same events as Proven but is below the test ledger.

import (
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/testing/testevent"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func headOf(l *ledgertest.Ledger) (head state.BlockRef) {
	l.Do(func(n *statetest.Network) { head = n.Store.Head() })
	return head
}

// wantTracked checks the counters that meter m-1 signed twice, and whether the list is unproven.
func wantTracked(t *testing.T, tracker *objections.Tracker, client *lister, l *ledgertest.Ledger, unproven bool,
	counters ...uint64) {
	t.Helper()
	all, err := tracker.At(t.Context(), client, headOf(l))
	if err != nil {
		t.Fatal(err)
	}
	var got []uint64
	found := all.Of("m-1")
	for _, e := range found.List {
		got = append(got, e.Counter)
	}
	if !slices.Equal(got, counters) || found.Unproven != unproven {
		t.Errorf("got counters %v with unproven %t, want %v with %t", got, found.Unproven, counters, unproven)
	}
}

func signTwice(n *statetest.Network, counter uint64) {
	n.Accept(testevent.Equivocation(n, "m-1", statetest.Key("meter/m-1"), counter))
}

func reconfigure(n *statetest.Network, change func(*recordv1.NetworkConfig)) {
	next := proto.CloneOf(n.Config)
	next.Header = n.Header(record.SubjectNetwork)
	change(next)
	n.Accept(n.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
}

type memoryCache struct{ content []byte }

func (c *memoryCache) Load() []byte        { return c.content }
func (c *memoryCache) Save(content []byte) { c.content = content }

func TestATrackerReadsEachEventOnce(t *testing.T) {
	l, _ := reported(t, 5, func(n *statetest.Network) {
		for counter := range uint64(70) {
			n.Accept(testevent.Accusation(n, "m-1", 10+counter))
		}
	})
	client := connect(t, l, false, func(r *ledgertest.Replica) { r.MaxProofBytes = 2000 })
	cache := new(memoryCache)
	tracker := &objections.Tracker{Cache: cache}
	wantTracked(t, tracker, client, l, false, 1)
	l.Do(func(n *statetest.Network) { signTwice(n, 5) })
	wantTracked(t, tracker, client, l, false, 1, 5)
	if client.events != 74 {
		t.Errorf("it read %d events, want 74", client.events)
	}

	client.events = 0
	wantTracked(t, &objections.Tracker{Cache: cache}, client, l, false, 1, 5)
	if client.events != 1 {
		t.Errorf("with the cache it read %d events, want the newest one", client.events)
	}
	cache.content[len(cache.content)/2] ^= 1
	wantTracked(t, &objections.Tracker{Cache: cache}, client, l, false, 1, 5)
}

func TestAReplicaCannotHideAnEquivocation(t *testing.T) {
	l, _ := reported(t, 5, nil)
	client := connect(t, l, false)
	tracker := new(objections.Tracker)
	for name, lie := range map[string]func(*ledgerv1.ListEventsResponse){
		"it is left out":         func(p *ledgerv1.ListEventsResponse) { p.Events = slices.Delete(p.Events, 1, 2) },
		"it is altered":          func(p *ledgerv1.ListEventsResponse) { p.Events[1].Record[20] ^= 1 },
		"it is replaced":         func(p *ledgerv1.ListEventsResponse) { p.Events[1].Record = p.Events[0].Record },
		"its record is withheld": func(p *ledgerv1.ListEventsResponse) { p.Events[1].Record = nil },
		"nothing is listed":      func(p *ledgerv1.ListEventsResponse) { p.Events = nil },
	} {
		client.lie = lie
		if _, err := tracker.At(t.Context(), client, headOf(l)); !errors.Is(err, blocks.ErrRefuted) {
			t.Errorf("%s: %v", name, err)
		}
	}
	client.lie = nil
	wantTracked(t, tracker, client, l, false, 1)
}

func TestAnAnonymousCallerHasOnlyTheReplicasWord(t *testing.T) {
	l, _ := reported(t, 5, func(n *statetest.Network) {
		reconfigure(n, func(c *recordv1.NetworkConfig) {
			c.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
		})
	})
	anonymous := connect(t, l, true)
	wantTracked(t, new(objections.Tracker), anonymous, l, true, 1)

	tracker := new(objections.Tracker)
	anonymous.lie = func(p *ledgerv1.ListEventsResponse) { p.Events[1].Report = p.Events[0].Report }
	wantTracked(t, tracker, anonymous, l, true)
	l.Do(func(n *statetest.Network) { n.Register("m-2") })
	wantTracked(t, tracker, connect(t, l, false), l, false, 1) // the lie does not outlast the liar
}

func TestEquivocationsOutsideTheRegisterAreFound(t *testing.T) {
	l, _ := reported(t, 4, nil)
	client := connect(t, l, false)
	tracker := new(objections.Tracker)
	wantTracked(t, tracker, client, l, true, 1)
	l.Do(func(n *statetest.Network) {
		reconfigure(n, func(c *recordv1.NetworkConfig) { c.RecordVersion = 5 })
		signTwice(n, 2)
	})
	wantTracked(t, tracker, client, l, false, 1, 2)

	denying := connect(t, l, false, func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(*ledgerv1.GetRegisterProofRequest, *ledgerv1.GetRegisterProofResponse) error {
			return reason.New(reason.UnsupportedVersion, "the block does not commit to the register")
		}
	})
	wantTracked(t, new(objections.Tracker), denying, l, true, 1, 2)
}

func TestARecoveryDropsAnEquivocationWithItsBlock(t *testing.T) {
	l, _ := reported(t, 5, nil)
	client := connect(t, l, false)
	tracker := new(objections.Tracker)
	backup := l.Backup(t)
	l.Do(func(n *statetest.Network) {
		signTwice(n, 2)
		signTwice(n, 3)
		signTwice(n, 4)
	})
	wantTracked(t, tracker, client, l, false, 1, 2, 3, 4)

	backup.Do(func(n *statetest.Network) {
		n.Recover()
		signTwice(n, 7) // at an index that the tracker has passed
	})
	l.Become(t, backup)
	wantTracked(t, tracker, client, l, false, 1, 7)
}
