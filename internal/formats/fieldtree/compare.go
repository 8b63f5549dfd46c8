package fieldtree

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Changed reports whether a field is known to have had another value. Texts are exact, and equal quantities have the
// same text even if two modules encode them in different units.
func (f *Field) Changed() bool { return f.Old != nil && f.Old.Text != f.Text }

// Marked returns the field's text, as OLD -> NEW if it has changed.
func (f *Field) Marked() string {
	if f.Changed() {
		return f.Old.Text + " -> " + f.Text
	}
	return f.Text
}

// Compare gives each field its previous value from a tree of the same kind. It appends the fields that only the old
// tree has.
func (t *Tree) Compare(old *Tree) {
	unmatched := make(map[string]*Field)
	oldValues := old.Values()
	for _, f := range oldValues {
		if !f.uncompared {
			unmatched[f.Path] = f
		}
	}

	for _, f := range t.Values() {
		f.Old = unmatched[f.Path]
		delete(unmatched, f.Path)
		if f.Old == nil && t.predecessorStates(f) {
			f.Old = &Field{Text: none}
		}
	}
	for _, f := range oldValues {
		if unmatched[f.Path] != nil {
			t.add(&Field{Path: f.Path, Label: f.Name, Name: f.Name, Text: none, Old: f, layout: f.layout})
		}
	}
}

// predecessorStates reports whether a field that the old tree lacks was not set. Otherwise, its old value is unknown.
func (t *Tree) predecessorStates(f *Field) bool {
	// Default for governance, modules, canaries, retention, oversight, MeterRegistration, MeterKeyRollover,
	// NationalTable, Correction, Doubt: a predecessor is a whole statement.
	switch t.Message.(type) {
	case *recordv1.MeterStatus, *recordv1.MeterReverification:
		return false // the old tree has only what is known of the verification and the seal
	case *recordv1.MeterParameters:
		return !slices.Contains([]string{"version", "effective_at_unix_nano", "reason"}, f.Path)
	}
	return !f.uncompared
}

// Replaced returns the ledger's latest version of the parameters or the national table that a statement sets. It
// returns nil if there is none, and for other kinds of statement.
func Replaced(ledger state.View, m proto.Message) (proto.Message, error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, Correction, Doubt: they have no versions.
	switch m := m.(type) {
	case *recordv1.MeterParameters:
		meter, err := state.GetMeter(ledger, m.GetMeterId())
		if err != nil || meter == nil {
			return nil, err
		}
		p, err := state.ParametersAt(meter, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		return &recordv1.MeterParameters{Version: p.Version, Algorithm: p.Algorithm.Bytes(),
			SampleRateMillihertz: p.SampleRateMillihertz, Parameters: p.Values, Site: p.Site, Seal: p.Seal,
			NationalTable: p.NationalTable}, nil
	case *recordv1.NationalTable:
		table, err := state.GetTable(ledger, m.GetTableId())
		versions := table.GetVersions()
		if err != nil || len(versions) == 0 {
			return nil, err
		}
		old := new(recordv1.NationalTable)
		return old, wire.Decode(versions[len(versions)-1].GetPayload(), old)
	}
	return nil, nil
}

// AddMeter appends facts about a statement's meter that the statement lacks. Each may be empty.
func (t *Tree) AddMeter(standing, site, seal string) {
	for i, text := range []string{standing, site, seal} {
		if label := meterLabels[i]; text != "" {
			t.add(&Field{Path: label, Label: label, Name: label, Text: Literal(text), uncompared: true})
		}
	}
}

var meterLabels = []string{"standing until then", "the meter's site", "the meter's seal"}
