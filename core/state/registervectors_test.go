package state_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// registerVectors is the content of register.json; core/testdata/README.md describes it.
type registerVectors struct {
	State   []vectorEntry `json:"state"`
	Blocks  []vectorBlock `json:"blocks"`
	Proofs  []vectorProof `json:"proofs"`
	Refused []vectorProof `json:"refused"`
}

type vectorEntry struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

type vectorBlock struct {
	RecordVersion uint32        `json:"recordVersion"`
	Header        []byte        `json:"header"`
	Writes        []vectorEntry `json:"writes"`
}

type vectorProof struct {
	Name   string              `json:"name"`
	Ranges [][2]string         `json:"ranges,omitempty"`
	Proof  []byte              `json:"proof"`
	Keys   map[string][]string `json:"keys,omitempty"`
}

// vectorEntries omits the stored tree, which no header covers.
func vectorEntries(writes []state.Write) []vectorEntry {
	entries := []vectorEntry{}
	for _, w := range writes {
		if !bytes.HasPrefix(w.Key, []byte(state.PrefixTree)) {
			entries = append(entries, vectorEntry{w.Key, w.Value})
		}
	}
	return entries
}

// raise records a network that raises its record version, and returns the last header.
func (v *registerVectors) raise(t *testing.T, n *statetest.Network) (header *recordv1.BlockHeader) {
	t.Helper()
	block := func(version uint32, leaves ...[]byte) {
		b := n.Begin()
		for _, leaf := range leaves {
			if outcomes, err := b.Submit(statetest.Parse([][]byte{leaf}, nil)); err != nil || !outcomes[0].Accepted {
				t.Fatal(outcomes, err)
			}
		}
		sealed, err := b.Seal()
		if err != nil {
			t.Fatal(err)
		}
		n.Store.Apply(sealed)
		leaf := sealed.Records[len(sealed.Records)-1]
		r, err := record.Parse(leaf)
		if err != nil {
			t.Fatal(err)
		}
		header = r.GetBlockHeader()
		v.Blocks = append(v.Blocks, vectorBlock{version, leaf, vectorEntries(sealed.Writes)})
	}
	register := func(id string) []byte { return n.Sign(n.MeterRegistration(id, statetest.Key(id)), statetest.Body()) }
	n.Approve()
	n.Accept(equivocation(n, n.Register("meter-1"), nil))
	v.State = vectorEntries(n.Store.Writes())
	n.Config.Header, n.Config.RecordVersion = n.Header(record.SubjectNetwork), state.RegisterSince
	block(state.RegisterSince-1, n.Sign(n.Config, statetest.Root(statetest.OrganisationID(0))))
	block(state.RegisterSince)
	block(state.RegisterSince, register("meter-10"), register("meter-2"))
	block(state.RegisterSince, n.Sign(n.Doubt("meter/meter-1"), statetest.Body()))
	block(state.RegisterSince)
	return header
}

// TestGoldenRegister fixes the register's tree, the headers that commit to it and the encoding of proofs.
func TestGoldenRegister(t *testing.T) {
	n := statetest.New(t, statetest.Options{Organisations: 1, RecordVersion: state.RegisterSince - 1})
	var v registerVectors
	header := v.raise(t, n)
	for _, c := range []struct {
		name   string
		ranges []state.KeyRange
	}{
		{"nothing", nil},
		{"a present key", []state.KeyRange{state.OneKey("m/meter-1")}},
		{"an absent key", []state.KeyRange{state.OneKey("m/meter-3")}},
		{"a prefix and a key", []state.KeyRange{state.WithPrefix("m/"), state.OneKey("d/meter/meter-1")}},
	} {
		proof, err := state.ProveRegister(n.Store, header.GetHeight(), c.ranges, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		p := vectorProof{Name: c.name, Proof: proof, Keys: lookUpVectorKeys(t, header, proof)}
		for _, r := range c.ranges {
			p.Ranges = append(p.Ranges, [2]string{r.From, r.Until})
		}
		v.Proofs = append(v.Proofs, p)
	}
	hidden, good := v.Proofs[0].Proof, v.Proofs[1].Proof // in good, the root's split key has one byte
	v.Refused = []vectorProof{
		{Name: "no tree", Proof: hidden[:32]},
		{Name: "truncated", Proof: hidden[:len(hidden)-1]},
		{Name: "a byte after the end", Proof: slices.Concat(hidden, []byte{0})},
		{Name: "another digest of the writes", Proof: slices.Concat(make([]byte, 32), hidden[32:])},
		{Name: "an unknown tag", Proof: slices.Concat(good[:32], []byte{4}, good[33:])},
		{Name: "a padded length", Proof: slices.Concat(good[:33], []byte{0x81, 0}, good[34:])},
		{Name: "another split key", Proof: slices.Concat(good[:34], []byte{good[34] + 1}, good[35:])},
		{Name: "another value", Proof: bytes.Replace(good, []byte("meter/meter-1"), []byte("meter/meter-2"), 1)},
	}
	for _, p := range v.Refused {
		if _, err := state.OpenRegister(header, p.Proof); err == nil {
			t.Errorf("%s: the proof is accepted", p.Name)
		}
	}
	golden.JSON(t, "register.json", v)
}

// lookUpVectorKeys groups some keys by what a proof shows of them.
func lookUpVectorKeys(t *testing.T, header *recordv1.BlockHeader, proof []byte) map[string][]string {
	t.Helper()
	register, err := state.OpenRegister(header, proof)
	if err != nil {
		t.Fatal(err)
	}
	keys := map[string][]string{}
	for _, key := range []string{"config", "d/meter/meter-1", "d/meter/meter-2", "k/meter-1", "m/meter-1", "m/meter-10",
		"m/meter-11", "m/meter-2", "m/meter-3"} {
		outcome := "present"
		switch value, err := register.Get([]byte(key)); {
		case errors.Is(err, state.ErrNotProven):
			outcome = "not proven"
		case err != nil:
			t.Fatal(err)
		case value == nil:
			outcome = "absent"
		}
		keys[outcome] = append(keys[outcome], key)
	}
	return keys
}
