// Package nationaltable reads, checks and lists national tables, which define how a jurisdiction derives
// the considered value from a measured value.
//
// Source: core/forensic computes the considered value; rule S4 of the architecture covers the versions that
// notified bodies sign.
//
// Invariant: a table file contains only the jurisdiction's rules. The header, version and start time come
// from the draft, so that a signer never signs values left over from another statement.
package nationaltable

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Read reads a table's file: the protobuf JSON of a NationalTable without header, version and start time.
func Read(path string) (*recordv1.NationalTable, error) {
	text, err := userfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	if err := filelimit.CheckJSON(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	t := new(recordv1.NationalTable)
	if err := protojson.Unmarshal(text, t); err != nil {
		// The protobuf library varies the kind of space after the prefix.
		cause := strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))
		return nil, fmt.Errorf("%s is not a national table (see examples/tables): %s", path, filelimit.Shorten(cause))
	}
	if t.GetHeader() != nil || t.GetVersion() != 0 || t.GetValidFromUnixNano() != 0 {
		return nil, fmt.Errorf("%s has a header, a version or a start time; remove them, and give --from when you "+
			"draft", path)
	}
	if err := forensic.CheckTable(t); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return t, nil
}

// Listed is one version of a table.
type Listed struct {
	ID        string          `json:"id"`
	Version   uint32          `json:"version"`
	ValidFrom string          `json:"valid_from"`
	Index     uint64          `json:"index"` // index of the record
	Table     json.RawMessage `json:"table"` // the statement, as protobuf JSON
	// Replaced is set if a later version replaced this one before it began. It then applies to no measurement.
	Replaced bool `json:"replaced,omitempty"`

	Source string `json:"-"` // the table's source as text, with its status
	Bands  string `json:"-"` // the permissible error of each band, as text
}

// List returns all versions of all tables on a certified ledger, sorted by id.
func List(snapshot *follower.Snapshot) ([]Listed, error) {
	list := []Listed{}
	for _, id := range snapshot.IDs(state.PrefixTable) {
		table, err := state.GetTable(snapshot, id)
		if err != nil {
			return nil, err
		}
		for _, v := range table.GetVersions() {
			m := new(recordv1.NationalTable)
			if err := wire.Decode(v.GetPayload(), m); err != nil {
				return nil, err
			}
			text, err := protojson.Marshal(m)
			if err != nil {
				return nil, err
			}
			list = append(list, Listed{
				ID: id, Version: m.GetVersion(), ValidFrom: notation.Moment(m.GetValidFromUnixNano()), Index: v.GetIndex(),
				Table: text, Replaced: state.VersionAt(table.GetVersions(), v.GetFromUnixNano()) != v,
				Bands:  bandsText(m),
				Source: fmt.Sprintf("%s (%s)", m.GetSource(), statement.Word(m.GetSourceStatus())),
			})
		}
	}
	return list, nil
}

// bandsText formats the permissible error of each band.
func bandsText(m *recordv1.NationalTable) string {
	field := approval.Field{Unit: m.GetUnit(), Scale: int(m.GetScale())}
	var parts []string
	for _, b := range m.GetBands() {
		parts = append(parts, bandText(field, b))
	}
	taken := "deducted"
	if m.GetErrorOnlyStated() {
		taken = "stated but not deducted"
	}
	name, first := forensic.Subject(m)
	if first != recordv1.Rounding_ROUNDING_UNSPECIFIED {
		name += ", first rounded " + statement.Word(first)
	}
	return fmt.Sprintf("%s: %s, %s; rounded %s to multiples of %s", name, strings.Join(parts, ", "), taken,
		statement.Word(m.GetRounding()), field.Value(m.GetStep()).Readable())
}

func bandText(field approval.Field, b *recordv1.ErrorBand) string {
	text := "±" + field.Value(b.GetAbsolute()).Readable()
	if b.GetRelativePpm() > 0 {
		text = fmt.Sprintf("±%s %%", approval.ShortDecimal(int64(b.GetRelativePpm()), -4))
	}
	if b.GetUpTo() > 0 {
		text += " up to " + field.Value(b.GetUpTo()).Readable()
	}
	return text
}

// Unlikely describes the first band whose error exceeds half of its largest value, which suggests a mistake
// in the units. It returns "" if there is no such band.
func Unlikely(t *recordv1.NationalTable) string {
	for _, b := range t.GetBands() {
		if b.GetRelativePpm() > 500_000 || b.GetUpTo() > 0 && b.GetAbsolute() > b.GetUpTo()/2 {
			return bandText(approval.Field{Unit: t.GetUnit(), Scale: int(t.GetScale())}, b)
		}
	}
	return ""
}

// Unmeasured returns a warning if the table applies to none of the values, and "" otherwise. The second result reports
// whether the warning suggests a value with a similar name.
func Unmeasured(t *recordv1.NationalTable, values []approval.Field) (why string, near bool) {
	inUnits := func(name, unit string, scale int) string {
		return fmt.Sprintf("%q in steps of %s", name, approval.Field{Unit: unit, Scale: scale}.Step())
	}
	name, _ := forensic.Subject(t)
	same := func(f approval.Field) bool {
		return f.Name == name && f.Unit == t.GetUnit() && f.Scale == int(t.GetScale())
	}
	if i := slices.IndexFunc(values, same); i >= 0 {
		return missingUncertainty(t, values, values[i]), false
	}
	names := make([]string, len(values))
	for i, f := range values {
		names[i] = f.Name
	}
	hint := ""
	if i := slices.Index(names, nearest.Name(name, names)); i >= 0 {
		hint = ", but " + inUnits(values[i].Name, values[i].Unit, values[i].Scale)
	}
	return fmt.Sprintf("%s, which the national table %s requires%s; the table will not apply to any measurement",
		inUnits(name, t.GetUnit(), int(t.GetScale())), t.GetTableId(), hint), hint != ""
}

// missingUncertainty is like Unmeasured for the uncertainty of the value that a table applies to.
func missingUncertainty(t *recordv1.NationalTable, values []approval.Field, value approval.Field) string {
	if t.GetErrorOnlyStated() || !slices.ContainsFunc(values, approval.Field.MentionsUncertainty) {
		return ""
	}
	if _, stated := approval.Uncertainty(approval.Values(values, make([]int64, len(values))), value.Value(0)); stated {
		return ""
	}
	return fmt.Sprintf("%q in %s, which the national table %s requires if a module states any uncertainty; the "+
		"table will not apply to any measurement", value.Name+approval.UncertaintySuffix, value.Unit, t.GetTableId())
}

// Newest returns the newest version of a table on a ledger, or nil if there is none.
func Newest(ledger state.View, id string) (*recordv1.NationalTable, error) {
	table, err := state.GetTable(ledger, id)
	if err != nil || len(table.GetVersions()) == 0 {
		return nil, err
	}
	m := new(recordv1.NationalTable)
	return m, wire.Decode(table.GetVersions()[len(table.GetVersions())-1].GetPayload(), m)
}
