package batch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// A charging station's key is a parameter of its module. A table prefilled from records has only the digest
// of the key that signed them. The key cannot be derived from the digest, so the notified body must obtain
// it from another source. Drafting then compares the two.
const (
	stationKey   = "station-key"
	recordDigest = "record-key-digest"
	serial       = "serial"
)

// takesStationKey reports whether a module's parameters are a charging station's key.
func takesStationKey(s approval.Schema) bool {
	n := len(s.Parameters)
	return (n == ocmf.ParameterCount || n == curve.ParameterCount) && s.Parameters[0].Name == "public_key_1"
}

// stationColumns returns the columns for charging stations, if one of the modules is for them.
func stationColumns(schemas []approval.Schema) []string {
	if !slices.ContainsFunc(schemas, takesStationKey) {
		return nil
	}
	return []string{stationKey, recordDigest, serial}
}

// stations holds the charging station keys for one call of Draft.
type stations struct {
	listed map[string][]listedKey // the rows of Drafting.StationKeys, by folded serial number
	used   map[string]*line       // the first line with each key
}

type listedKey struct {
	line int
	text string
}

func foldSerial(text string) string {
	return cmp.Or(record.NearID(table.Unguard(text)), strings.ToLower(tidy(text)))
}

// newStations indexes a list of keys, which may be nil. Columns other than the serial number and the key are ignored.
func newStations(list *Table) (*stations, error) {
	s := &stations{used: make(map[string]*line)}
	if list == nil {
		return s, nil
	}
	column := func(cells []string, names ...string) int {
		for _, name := range names {
			if i := slices.IndexFunc(cells, func(c string) bool { _, is := spell(c, []string{name}); return is }); i >= 0 {
				return i
			}
		}
		return -1
	}
	for i, head := range list.rows[:min(len(list.rows), maxTitles)] {
		name, key := column(head.Cells, serial, "meter"), column(head.Cells, stationKey, "public-key")
		if name < 0 || key < 0 {
			continue
		}
		s.listed = make(map[string][]listedKey)
		for _, row := range list.rows[i+1:] {
			if max(name, key) < len(row.Cells) && tidy(row.Cells[name]) != "" && tidy(row.Cells[key]) != "" {
				id := foldSerial(row.Cells[name])
				s.listed[id] = append(s.listed[id], listedKey{row.Line, row.Cells[key]})
			}
		}
		return s, nil
	}
	return nil, errors.New(`the list of station keys needs a line that names the columns "serial" and "station key"`)
}

func parseStationKey(text string) (*curve.Key, error) {
	key, err := charging.ParseKey([]byte(text))
	if err != nil {
		return nil, err
	}
	if key.Point() == nil {
		return nil, &curve.UnknownError{OID: key.Curve}
	}
	return key.Point(), nil
}

// confirmed returns the station key given by the line or by the list of keys, or nil. It records a fault if
// they give different keys.
func (s *stations) confirmed(l *line) (key *curve.Key) {
	given := s.listed[foldSerial(cmp.Or(l.text(serial), l.meter()))]
	if l.has(stationKey) {
		given = append([]listedKey{{text: l.text(stationKey)}}, given...)
	}
	for _, g := range given {
		where := ""
		if g.line > 0 {
			where = fmt.Sprintf("line %d of the list of station keys: ", g.line)
		}
		other, err := parseStationKey(g.text)
		switch {
		case err != nil:
			l.fault(stationKey, "%s%v", where, err)
		case key != nil && !key.Equal(other):
			l.fault(stationKey, "%sthis is a second, different key for the station: find out which one is right", where)
		default:
			key = other
		}
	}
	return key
}

// values returns the parameters of a line's module. before holds the meter's current parameters.
func (s *stations) values(l *line, schema *approval.Schema, before []approval.Value) []int64 {
	if !takesStationKey(*schema) {
		if l.has(stationKey) {
			l.fault(stationKey, `the module is not for charging stations: write "ocmf" in the column "module"`)
		}
		return l.values(schema, before)
	}
	faults := len(*l.faults)
	key := s.confirmed(l)
	words := slices.ContainsFunc(schema.Parameters, func(f approval.Field) bool { return l.has(f.Name) })
	switch {
	case len(*l.faults) > faults:
		return nil
	case key != nil && words:
		l.fault(stationKey, "the line also gives the key as the module's parameters: give the key in only one place")
		return nil
	case key != nil:
		s.check(l, key)
	case l.has(recordDigest):
	case words:
		return l.values(schema, before)
	default: // the meter keeps its key, possibly under another version of the module
		numbers := make([]int64, len(before))
		for i, v := range before {
			numbers[i] = v.Number
		}
		key, _ = curve.FromParameters(numbers) // a missing key is reported below.
	}
	if key == nil {
		l.fault(stationKey, "the key of %s is not confirmed: enter it from the station's label or the manufacturer's "+
			"documents, never from a record, or give the manufacturer's list with --station-keys",
			cmp.Or(l.text(serial), l.meter()))
		return nil
	}
	if len(schema.Parameters) < curve.ParameterCount && key.Curve != curve.P256 {
		l.fault(stationKey, "the key uses the curve %s, but this version of the module checks only P-256: use ocmf 2.0.0",
			key.Curve.Name)
	}
	return key.Parameters()[:len(schema.Parameters)]
}

// check compares a confirmed key with the digests from the station's records, and with the keys of earlier lines.
func (s *stations) check(l *line, key *curve.Key) {
	sum := fmt.Sprintf("sha256:%x", key.Digest())
	if l.has(recordDigest) && !slices.Contains(strings.Fields(strings.ToLower(l.text(recordDigest))), sum) {
		l.fault(stationKey, "the confirmed key (%.23s..) did not sign the records (%.23s..): either the key belongs to "+
			"another station, or the records are forged", sum, l.text(recordDigest))
		return
	}
	// Two charge points can share a key, but unless their records show this, a repeated key is more likely
	// a mistake.
	first := s.used[sum]
	if first == nil {
		s.used[sum] = l
	} else if !first.has(recordDigest) || !l.has(recordDigest) {
		l.fault(stationKey, "line %d has the same key; if two charge points share it, prefill the table from their "+
			"records with \"lacre ocmf stations\"", first.row)
	}
}
