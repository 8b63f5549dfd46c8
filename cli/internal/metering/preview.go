package metering

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// A preview shows how "lacre meter send" understands one file, or the files that it joins.
type preview struct {
	File     string           `json:"file"`
	Samples  int              `json:"samples"` // to be signed
	Table    *tablePreview    `json:"table,omitempty"`
	Waveform *waveformPreview `json:"waveform,omitempty"`
}

type waveformPreview struct {
	Channels int     `json:"channels"`
	Rows     int     `json:"rows"`
	RateHz   float64 `json:"rate_hz"`
}

type tablePreview struct {
	Understood []intervalfile.Explanation `json:"understood"`
	From       time.Time                  `json:"from"`
	Until      time.Time                  `json:"until"`
	// The totals are before the meter's correction, and without the gaps.
	ImportWh     string   `json:"import_wh"`
	ExportWh     string   `json:"export_wh"`
	Intervals    int      `json:"intervals"`
	NewIntervals int      `json:"new_intervals"`
	Estimates    int      `json:"estimates"` // times that are left out
	Gaps         []gap    `json:"gaps"`
	Remarks      []string `json:"remarks"`

	JoinedFiles      []string `json:"joined_files,omitempty"`
	MissingDirection string   `json:"missing_direction,omitempty"` // is signed as zero
}

// A gap is a time for which a table has nothing that a bill would count.
type gap struct {
	From   time.Time `json:"from"`
	Until  time.Time `json:"until"`
	Reason string    `json:"reason"`
}

// maxGapsShown bounds the gaps in the text. The JSON has all.
const maxGapsShown = 20

// previewTable describes a table, of which the given samples are new.
func previewTable(table *intervalfile.Table, samples []interval.Sample, parameters []int64) *tablePreview {
	const noValue = "no measured value"
	p := &tablePreview{
		Understood: table.Explanations,
		From:       table.From,
		Until:      table.Until,
		Intervals:  len(table.Rows),
		Estimates:  table.Estimates,
		Gaps:       []gap{},
		Remarks:    append([]string{}, table.Remarks...),
	}
	for _, part := range table.Parts {
		p.JoinedFiles = append(p.JoinedFiles, part.Name)
		for _, remark := range part.Remarks {
			p.Remarks = append(p.Remarks, part.Name+": "+remark)
		}
	}
	if table.Lack != nil {
		p.MissingDirection = intervalfile.DirectionName(table.Lack.Direction)
	}
	for _, s := range samples {
		p.NewIntervals += len(s.Intervals)
	}
	var imported, exported int64
	covered := table.From
	for _, row := range table.Rows {
		p.addGap(covered, row.Start(), noValue)
		covered = row.Start().Add(time.Duration(parameters[interval.ParameterLength]) * time.Minute)
		if row.Refusal(parameters) != interval.Valid {
			p.addGap(row.Start(), covered, "the module will refuse the status or the size of the value")
			continue
		}
		imported += int64(row.Intervals[0].Energy[interval.Import])
		exported += int64(row.Intervals[0].Energy[interval.Export])
	}
	p.addGap(covered, table.Until, noValue)
	p.ImportWh = wattHoursText(imported, parameters[interval.ParameterConstant])
	p.ExportWh = wattHoursText(exported, parameters[interval.ParameterConstant])
	return p
}

// addGap adds a gap unless it is empty, and joins it to the previous one if both have the same reason.
func (p *tablePreview) addGap(from, until time.Time, reason string) {
	if !from.Before(until) {
		return
	}
	if last := len(p.Gaps) - 1; last >= 0 && p.Gaps[last].Until.Equal(from) && p.Gaps[last].Reason == reason {
		p.Gaps[last].Until = until
		return
	}
	p.Gaps = append(p.Gaps, gap{from, until, reason})
}

func wattHoursText(counts, countsPerKWh int64) string {
	return new(big.Rat).Mul(big.NewRat(counts, countsPerKWh), big.NewRat(1000, 1)).FloatString(3)
}

func previewText(previews []preview) string {
	var b strings.Builder
	line := func(subject, format string, args ...any) {
		escape.Fprintf(&b, "  %-10s %s\n", subject, fmt.Sprintf(format, args...))
	}
	for _, p := range previews {
		fmt.Fprintln(&b, p.File)
		if w := p.Waveform; w != nil {
			line("to sign", "%s of %s at %g Hz",
				plural.Count(w.Channels, "channel"), plural.Count(w.Rows, "row"), w.RateHz)
			continue
		}
		t := p.Table
		for _, e := range t.Understood {
			line(e.Subject, "%s", e.Meaning)
		}
		line("period", "%s until %s", notation.Time(t.From), notation.Time(t.Until))
		line("total", "import %s Wh, export %s Wh", t.ImportWh, t.ExportWh)
		if t.MissingDirection != "" {
			line(t.MissingDirection, "missing; it is signed as zero, and cannot be added later")
		}
		for _, g := range t.Gaps[:min(len(t.Gaps), maxGapsShown)] {
			line("gap", "%s until %s: %s", notation.Time(g.From), notation.Time(g.Until), g.Reason)
		}
		if more := len(t.Gaps) - maxGapsShown; more > 0 {
			line("gaps", "%d more; --dry-run --json lists all", more)
		}
		if len(t.Gaps) == 0 {
			line("gaps", "none")
		}
		line("to sign", "%d of its %d intervals", t.NewIntervals, t.Intervals)
	}
	return b.String()
}
