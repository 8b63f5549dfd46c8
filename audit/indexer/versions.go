package indexer

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
)

// This file has the differences between today's files and those of earlier releases, which stay valid.

// isExact reports whether the day's summary and meter files have version 2.
func (d *Day) isExact() bool { return d.Summary.Format == daily.SummaryFormat2 }

// inPublishedVersion returns a day in version 1 if the directory has it as a closed day of that version. Otherwise it
// returns the day unchanged.
func (d *Directory) inPublishedVersion(day *Day) *Day {
	if day.Summary.Provisional || !day.isExact() {
		return day
	}
	// A file that cannot be read is either about to be written, or reported as different.
	var published daily.Head
	if summary, err := d.read.Summary(day.Summary.Day); err == nil {
		published = summary.Head
	} else if len(day.Meters) > 0 {
		if meter, err := d.read.Meter(day.Summary.Day, day.Meters[0].Meter); err == nil {
			published = meter.Head
		}
	}
	isVersion1 := published.Format == daily.SummaryFormat || published.Format == daily.MeterFormat
	if isVersion1 && !published.Provisional {
		return day.inVersion1()
	}
	return day
}

// version1Counts holds what version 1 counted differently in a meter's day: it took an invalid result for a value.
type version1Counts struct {
	histogram
	invalid [24]uint64 // by hour
}

// take counts a measurement, given the code of its judged result.
func (c *version1Counts) take(one *measurement, by *module, judged uint32) {
	if one.Late || one.Code != abi.CodeValid {
		return
	}
	c.add(one.value, by)
	if judged != abi.CodeValid {
		c.invalid[one.captured%dayNano/int64(time.Hour)]++
	}
}

// file returns a copy of a meter's file of a closed day, in version 1.
func (c *version1Counts) file(exact *daily.Meter) *daily.Meter {
	m := new(*exact)
	m.Format = daily.MeterFormat
	for hour, invalid := range c.invalid {
		m.Measured += invalid
		m.Refused -= invalid
		m.Hours[hour].Measured += invalid
		m.Hours[hour].Refused -= invalid
	}
	m.Refusals = slices.DeleteFunc(slices.Clone(m.Refusals), func(r daily.Refusal) bool {
		return r.Code == approval.CodeInvalidResult
	})

	m.QuantileRanges = nil
	if c.values != nil && !m.Hidden {
		m.Values, m.Quantiles = c.values.Values(c.value)
		m.Unit = m.Values.Unit
	}
	return m
}

// inVersion1 returns a copy of a closed day as releases up to 0.6.0 wrote it, with estimates.
func (d *Day) inVersion1() *Day {
	old := new(*d)
	old.Summary = new(*d.Summary)
	old.Summary.Format = daily.SummaryFormat
	old.Meters = make([]*daily.Meter, len(d.Meters))
	for i, exact := range d.Meters {
		counts := d.version1[exact.Meter]
		old.Meters[i] = counts.file(exact)
	}

	old.summarise()
	for i := range old.Summary.Instruments {
		one := &old.Summary.Instruments[i]
		value, list := old.histogramsOf(one.Name, func(id string) histogram { return d.version1[id].histogram })
		if len(list) == 0 {
			continue
		}
		all := &daily.Histogram{Width: list[0].Width}
		for _, h := range list {
			all.AddPublished(h)
		}
		one.Values, one.Quantiles = all.Values(value)
	}
	return old
}

// markEstimates adds a note to each description whose figures come from estimated quantiles. It reports whether it
// added any.
func markEstimates(list []daily.Outlier) (marked bool) {
	estimated := []daily.Kind{daily.Distribution, daily.LaneChange, daily.LaneLevel, daily.LaneOrder}
	for i, o := range list {
		if slices.Contains(estimated, o.Kind) {
			list[i].What += ". The figures are estimated from histograms"
			marked = true
		}
	}
	return marked
}

// outliers returns a day's outliers and their format. The format is a later version only if that makes a
// difference, and the day is not already published in an earlier one.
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
	if day.isExact() && markEstimates(second) {
		return second, daily.OutliersFormat3
	}
	if reflect.DeepEqual(first, second) {
		return first, daily.OutliersFormat
	}
	// A file that cannot be read is either about to be written, or reported as different.
	published, err := d.read.Outliers(s.Day)
	if err == nil && !day.isExact() && !published.Provisional && published.Format == daily.OutliersFormat {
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
	differs := func(r daily.Row) bool {
		hasQuantiles := r.Quantiles != nil || r.QuantileRanges != nil
		return hasQuantiles && units[r.Meter] != "" && units[r.Meter] != r.Unit
	}
	for _, b := range before {
		s := *b
		if slices.ContainsFunc(s.Meters, differs) {
			changed = true
			s.Meters = slices.Clone(s.Meters)
			for i, r := range s.Meters {
				if differs(r) {
					s.Meters[i].Quantiles = nil
					s.Meters[i].QuantileRanges = nil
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
// content. Releases up to 0.4.0 counted refusals by their codes alone, and the oldest listed no objections.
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
		if err := json.Unmarshal(newer, s); err != nil || s.Format == daily.SummaryFormat2 {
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
	if err := json.Unmarshal(newer, m); err != nil || m.Format == daily.MeterFormat2 {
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
