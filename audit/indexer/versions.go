package indexer

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
)

// This file has the differences between today's files and those of releases up to 0.4.0, which stay valid.

// outliers returns a day's outliers and their format. The format is version 2 only if that makes a difference, and the
// day is not already published in version 1.
func (d *Directory) outliers(day *Day, before []*daily.Summary) (_ []daily.Outlier, format string) {
	s := day.Summary
	first := daily.Find(s, day.Meters, before)
	second := slices.Clone(first)
	if same, changed := inUnitsOf(s, before); changed {
		second = daily.Find(s, day.Meters, same)
	}
	for i, o := range second {
		if o.Kind == daily.Distribution && !usesBuiltIn(day, o.Meter) {
			second[i].Innocent = "What is measured there changed."
		}
	}
	if reflect.DeepEqual(first, second) {
		return first, daily.OutliersFormat
	}
	// A file that cannot be read is either about to be written, or reported as different.
	published, err := d.read.Outliers(s.Day)
	if err == nil && !published.Provisional && published.Format == daily.OutliersFormat {
		return first, daily.OutliersFormat
	}
	return second, daily.OutliersFormat2
}

// inUnitsOf returns the earlier summaries without the quantiles that are in another unit than the meter has on the
// day. It reports whether it removed any.
func inUnitsOf(day *daily.Summary, before []*daily.Summary) (same []*daily.Summary, changed bool) {
	units := map[string]string{}
	for _, r := range day.Meters {
		units[r.Meter] = r.Unit
	}
	differs := func(r daily.Row) bool { return r.Quantiles != nil && units[r.Meter] != "" && units[r.Meter] != r.Unit }
	for _, b := range before {
		s := *b
		if slices.ContainsFunc(s.Meters, differs) {
			changed = true
			s.Meters = slices.Clone(s.Meters)
			for i, r := range s.Meters {
				if differs(r) {
					s.Meters[i].Quantiles = nil
				}
			}
		}
		same = append(same, &s)
	}
	return same, changed
}

// usesBuiltIn reports whether a built-in module computed any of a meter's measurements on the day.
func usesBuiltIn(day *Day, meter string) bool {
	return slices.ContainsFunc(day.Meters, func(m *daily.Meter) bool {
		return m.Meter == meter && slices.ContainsFunc(m.Modules, func(module daily.Module) bool {
			id, err := digest.Parse(module.Digest)
			known, _ := instrument.ByModule(id)
			return err == nil && known != nil
		})
	})
}

// isOlder reports whether an older release would have written an existing file's content instead of the newer
// content. Those releases counted refusals by their codes alone, and the oldest listed no objections.
func isOlder(name string, found, newer []byte) bool {
	matches := func(file any) bool {
		older, err := daily.Encode(file)
		return err == nil && bytes.Equal(found, older)
	}
	switch name {
	case daily.OutliersName:
		return false
	case daily.SummaryName:
		s := new(daily.Summary)
		if err := json.Unmarshal(newer, s); err != nil {
			return false
		}
		for i := range s.Instruments {
			s.Instruments[i].Refusals = byCode(s.Instruments[i].Refusals)
		}
		if matches(s) {
			return true
		}
		s.Objections = nil
		return matches(s)
	}
	m := new(daily.Meter)
	if err := json.Unmarshal(newer, m); err != nil {
		return false
	}
	m.Refusals = byCode(m.Refusals)
	return matches(m)
}

// byCode merges the refusals that have the same code, under the first one's name.
func byCode(sorted []daily.Refusal) []daily.Refusal {
	merged := []daily.Refusal{}
	for _, r := range sorted {
		if last := len(merged) - 1; last >= 0 && merged[last].Code == r.Code {
			merged[last].Count += r.Count
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}
