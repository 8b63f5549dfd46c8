// Package billing adds up the certified energy of a period: in steps, across meters that replaced one another, and for
// all meters of a ledger. It handles interval meters and meters whose windows follow one another, such as waveform
// meters.
//
// Source: docs/reference/measurements.md, "Bills".
//
// Invariants:
//   - An interval belongs to the period and the step in which it begins. A waveform's window counts as one interval.
//     Nothing is split or estimated, so the steps add up to the total exactly, and so do consecutive bills.
//   - A bill is complete only if billed intervals cover its period exactly once, no counter is missing among them, the
//     registers of consecutive samples agree, and no statement objects to a billed value.
//   - The result does not depend on the order in which the samples are added.
package billing

import (
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Bill is the energy of one period. Its times are in UTC.
type Bill struct {
	Meter string    `json:"meter"` // several meters are separated by spaces
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Sum
	Meters  []Part    `json:"meters,omitempty"` // each meter's share, if there are several
	Steps   []Step    `json:"steps,omitempty"`
	Missing []Missing `json:"missing,omitempty"` // gaps and overlaps, in order
	Against []string  `json:"against,omitempty"` // later objections to billed values
	// Challenged lists the energy that those objections concern.
	Challenged measurements.Challenged `json:"challenged,omitempty"`
	Notes      []string                `json:"notes,omitempty"` // remarks that do not make the bill incomplete
	// Complete reports that an interval was billed, and that Missing and Against are empty.
	Complete bool `json:"complete"`
	// Assessment is the most serious assessment of a billed sample, with the caveats of all. It is nil if no sample
	// is billed.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`

	zone *time.Location // for the text, and for the local times of the steps
}

// Sum is the energy of some intervals.
type Sum struct {
	Windows   uint64     `json:"windows"` // number of intervals
	Registers []Register `json:"registers"`
}

// Register is the sum of one value. The numbers are exact decimals, in the unit.
type Register struct {
	Name string `json:"name"`
	Unit string `json:"unit"`
	// Opening and Closing are the readings before the first and after the last billed interval, if they are known.
	Opening    string `json:"opening,omitempty"`
	Closing    string `json:"closing,omitempty"`
	Difference string `json:"difference"` // the billed amount
	// U is the expanded uncertainty (k = 2) of all samples that contribute to Difference. Steps have none.
	U string `json:"expandedUncertainty,omitempty"`

	Amount int64 `json:"-"` // Difference, in units of 10^Scale
	Scale  int   `json:"-"`
}

// Part is one meter's share of a bill.
type Part struct {
	Meter string    `json:"meter"`
	From  time.Time `json:"from,omitzero"` // the span of its intervals in the period
	Until time.Time `json:"until,omitzero"`
	Sum
}

// Step is a part of a bill's period.
type Step struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Local string    `json:"localFrom"` // From, with the offset of the bill's zone
	Sum
	Straddling uint64 `json:"straddling,omitempty"` // number of billed intervals that end after Until
	Missing    int    `json:"missing,omitempty"`    // number of the bill's gaps and overlaps that touch the step
	Complete   bool   `json:"complete"`             // Missing is 0, and no statement objects to a value of the step

	objected bool // an interval is contested or corrected
}

// Missing is a time that is not accounted for exactly once. From equals Until if the fault lies between two intervals.
type Missing struct {
	From         time.Time `json:"from"`
	Until        time.Time `json:"until"`
	Meter        string    `json:"meter,omitempty"` // set if the counters are
	FirstCounter uint64    `json:"firstCounter,omitempty"`
	LastCounter  uint64    `json:"lastCounter,omitempty"`
	Why          string    `json:"why"`
}

// Options selects what to bill.
type Options struct {
	FromUnixNano, UntilUnixNano int64          // the end is exclusive; 0 means the first or the last interval
	Zone                        *time.Location // of the steps and the text; nil means UTC
	Every                       Every          // the zero value means no steps
	Values                      []string       // names of the values to bill; empty means import and export
}

func utc(unixNano int64) time.Time { return time.Unix(0, unixNano).UTC() }

// sumOf describes amounts that are in the scales of the fields.
func sumOf(fields []approval.Field, windows uint64, amounts pair) Sum {
	s := Sum{Windows: windows, Registers: make([]Register, len(fields))}
	for i, f := range fields {
		s.Registers[i] = Register{Name: f.Name, Unit: f.Unit, Scale: f.Scale, Amount: amounts[i],
			Difference: approval.Decimal(amounts[i], f.Scale)}
	}
	return s
}

func missingOf(from, until int64, meter string, counters measurements.Span, why string) Missing {
	if counters.First == 0 {
		meter = ""
	}
	return Missing{utc(from), utc(until), meter, counters.First, counters.Last, why}
}
