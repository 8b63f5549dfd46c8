package state_test

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func headerAt(t *testing.T, store *statetest.Store, height uint64) *recordv1.BlockHeader {
	t.Helper()
	r, err := record.Parse(store.Leaves[store.Blocks[height].Size-1])
	if err != nil {
		t.Fatal(err)
	}
	return r.GetBlockHeader()
}

func provenAt(t *testing.T, store *statetest.Store, height uint64, ranges ...state.KeyRange) *state.Register {
	t.Helper()
	proof, err := state.ProveRegister(store, height, ranges, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	register, err := state.OpenRegister(headerAt(t, store, height), proof)
	if err != nil {
		t.Fatal(err)
	}
	return register
}

func entriesOf(t *testing.T, register *state.Register, keys state.KeyRange) map[string][]byte {
	t.Helper()
	entries := map[string][]byte{}
	if err := register.Each(keys, func(key string, value []byte) error {
		entries[key] = value
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return entries
}

func registerOf(store *statetest.Store) map[string][]byte {
	values := maps.Clone(store.Values)
	maps.DeleteFunc(values, func(key string, _ []byte) bool { return !state.InRegister(key) })
	return values
}

// playRandom plays a random script and calls after for each block that it makes.
func playRandom(t *testing.T, n *statetest.Network, after func()) {
	t.Helper()
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	data := make([]byte, 2000)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	script := statetest.NewScript(n, data)
	for step, ok := script.Next(); ok; step, ok = script.Next() {
		if _, made := n.Play(step); made {
			after()
		}
	}
}

func TestS8_EveryHeaderCommitsToTheRegister(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	want := map[uint64]map[string][]byte{0: registerOf(n.Store)}
	n.Approve()
	playRandom(t, n, func() { want[n.Store.Head().Height] = registerOf(n.Store) })
	for height, values := range want {
		got := entriesOf(t, provenAt(t, n.Store, height, state.KeyRange{}), state.KeyRange{})
		if !maps.EqualFunc(got, values, bytes.Equal) {
			t.Fatalf("after block %d the proof has %d entries that differ from the state's %d", height, len(got),
				len(values))
		}
	}
}

func TestS8_AProofShowsPresenceAbsenceOrNothing(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	n.Approve()
	for _, id := range []string{"m-1", "m-2", "m-8"} {
		n.Register(id)
	}
	height := n.Store.Head().Height
	ranges := []state.KeyRange{state.OneKey(state.MeterKey("m-1")), state.OneKey(state.MeterKey("m-3"))}
	register := provenAt(t, n.Store, height, ranges...)
	if meter, err := state.GetMeter(register, "m-1"); meter == nil || err != nil {
		t.Errorf("a registered meter: %v, %v", meter, err)
	}
	if meter, err := state.GetMeter(register, "m-3"); meter != nil || err != nil {
		t.Errorf("an unregistered meter: %v, %v", meter, err)
	}
	for _, id := range []string{"m-2", "m-8"} {
		if _, err := state.GetMeter(register, id); !errors.Is(err, state.ErrNotProven) {
			t.Errorf("meter %s, which was not asked for: %v", id, err)
		}
	}
	if err := register.Each(state.WithPrefix(state.PrefixMeter), nil); !errors.Is(err, state.ErrNotProven) {
		t.Errorf("the list of all meters: %v", err)
	}
	all := provenAt(t, n.Store, height, state.KeyRange{})
	if _, err := state.GetMeterChain(all, "m-1"); !errors.Is(err, state.ErrNotProven) {
		t.Errorf("a key outside the register: %v", err)
	}
	for _, outside := range []state.KeyRange{state.OneKey(state.ChainKey("m-1")), state.WithPrefix(state.PrefixChain)} {
		if err := all.Each(outside, nil); !errors.Is(err, state.ErrNotProven) {
			t.Errorf("the range from %q, which is outside the register: %v", outside.From, err)
		}
	}
	stale, err := state.ProveRegister(n.Store, height-1, ranges, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := state.OpenRegister(headerAt(t, n.Store, height), stale); err == nil {
		t.Error("the proof of an earlier block verifies")
	}
}

func TestS8_RaisingTheVersionCommitsToAllThatCameBefore(t *testing.T) {
	for version := uint32(1); version < state.RegisterSince; version++ {
		n := statetest.New(t, statetest.Options{RecordVersion: version})
		n.Approve()
		m := n.Register("reported")
		n.Accept(equivocation(n, m, nil))
		n.AcceptCaptures(m.Capture())
		config := nextConfig(n)
		config.RecordVersion = state.RegisterSince
		n.Accept(signConfig(n, config))
		raised := n.Store.Head().Height
		if _, err := state.ProveRegister(n.Store, raised, nil, 0); reason.Of(err) != reason.UnsupportedVersion {
			t.Fatalf("the block that raises the version from %d: %v", version, err)
		}
		if slices.ContainsFunc(n.Store.Writes(), func(w state.Write) bool {
			return strings.HasPrefix(string(w.Key), state.PrefixTree) || strings.HasPrefix(string(w.Key), state.PrefixEvent)
		}) {
			t.Fatalf("the state under version %d has keys of version 5", version)
		}
		n.Accept(equivocation(n, m, nil)) // the first block under the new version need not be empty
		register := provenAt(t, n.Store, raised+1, state.KeyRange{})
		if !maps.EqualFunc(entriesOf(t, register, state.KeyRange{}), registerOf(n.Store), bytes.Equal) {
			t.Errorf("from version %d: the first root is not that of the register", version)
		}
		events := map[string][]byte{}
		for i, leaf := range n.Store.Leaves {
			if r, err := record.Parse(leaf); err == nil && r.GetSecurityEvent() != nil {
				events[state.EventKey(uint64(i))] = tlog.LeafHash(leaf).Bytes()
			}
		}
		got := entriesOf(t, register, state.WithPrefix(state.PrefixEvent))
		if len(events) != 2 || !maps.EqualFunc(got, events, bytes.Equal) {
			t.Errorf("from version %d: the register has %d events, the log %d", version, len(got), len(events))
		}
	}
}

// A follower that holds only the resident ranges relies on ReplayResident to name every other key that changes.
func TestS8_ReplayResidentNamesEveryChangedKey(t *testing.T) {
	t.Run("version 5", func(t *testing.T) { replayResident(t, state.RegisterSince) })
	t.Run("raised to version 6", func(t *testing.T) { replayResident(t, state.ResponsibleSince) })
}

func replayResident(t *testing.T, version uint32) {
	resident := func(key string) bool {
		return slices.ContainsFunc(state.ResidentRanges(), func(r state.KeyRange) bool { return r.Contains(key) })
	}
	n := statetest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	n.Approve()
	var before map[string][]byte
	check := func() {
		after, head := registerOf(n.Store), n.Store.Head()
		defer func() { before = after }()
		if before == nil {
			return
		}
		follower := statetest.NewStore() // has no blocks, like a follower that has just started
		for key, value := range before {
			if resident(key) {
				follower.Values[key] = value
			}
		}
		var leaves []state.Leaf
		for _, leaf := range n.Store.BlockLeaves(head.Height) {
			leaves = append(leaves, state.Leaf{Record: leaf})
		}
		sealed, changed, err := state.ReplayResident(follower, n.Store.Blocks[head.Height-1], state.Options{}, leaves)
		if err != nil || sealed.Complete(head.Root) != head {
			t.Fatalf("block %d: %v", head.Height, err)
		}
		for _, w := range sealed.Writes {
			follower.Values[string(w.Key)] = w.Value
		}
		for key, value := range after {
			owner := strings.HasPrefix(key, state.PrefixTLS) || strings.HasPrefix(key, state.PrefixSignedBy)
			switch {
			case bytes.Equal(value, follower.Values[key]), strings.HasPrefix(key, state.PrefixEvent):
			case resident(key):
				t.Fatalf("block %d: the follower's value of %q differs", head.Height, key)
			case bytes.Equal(value, before[key]), slices.Contains(changed, key):
			case !owner || before[key] != nil || len(changed) == 0:
				t.Fatalf("block %d changed %q, and only %q are reported", head.Height, key, changed)
			}
		}
	}
	random := rand.New(rand.NewPCG(testseed.New(t), 1))
	playRandom(t, n, func() {
		check()
		if version < state.ResponsibleSince {
			return
		}
		if _, made := n.Play(stepOfBodies(n, random)); made {
			check()
		}
	})
}
