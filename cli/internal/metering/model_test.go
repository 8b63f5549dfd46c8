package metering_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// This file is the model of utilities' files: the truth, and what bills may say about it. It knows nothing about
// tables. The other model*_test.go files generate the truth, write it as a utility would, and send it as a user would.
//
// `lacre meter send` may refuse a file, but every billed interval must be true, measured and from that meter, even
// with contradictory flags. If every interval is billed, the bill must be complete and true.
//
// The model has no signatures and no ledger. A user who answers each refusal truthfully must get all measured
// intervals billed. If values are missing or the clocks go back, the test requires this only for a share of the
// households.
//
// The model has only the headings and marks in modelwords_test.go, so add those of any export that is misread. It
// leaves out these cases, in which nothing in the file shows that the reading is wrong:
//
//   - an estimate without a mark, or with an unknown word or letter under an unknown heading;
//   - another meter's table if it has no known heading for its number, or if no earlier table had a number;
//   - a total that is not called one and includes more than the chosen columns;
//   - `1.234` for 1234 in a table that commas separate;
//   - a 00:00 that closes its date in a single row, or in sorted rows with a gap beside that midnight;
//   - a duplicate row in the hour that the clocks repeat;
//   - short rows that state no length, and lack all of their neighbours in two or more consecutive intervals;
//   - `--times end` for numbered hours, if rows are missing or the clocks skip midnight.
//
// The model changes meter numbers only in columns, and has no separate metering points for import and export. The
// files of one download have the same columns of marks. meternumbers_test.go and remedies_test.go test the other
// cases. A command that needs `--renumbered` for two reasons may stay refused.

// A slot is the truth about one interval.
type slot struct {
	parts    [2][3]int64 // mWh of import and export, for each tariff or phase
	tariff   int
	meter    int  // 1 after the meter is replaced
	measured bool // some file so far has its measured energy
}

func (s slot) energy(direction int) int64 {
	parts := s.parts[direction]
	return parts[0] + parts[1] + parts[2]
}

// A truth is what a household drew from the grid and fed into it.
type truth struct {
	start  time.Time // in the household's zone
	length time.Duration
	slots  []slot
}

// at returns the start of the ith slot.
func (t *truth) at(i int) time.Time { return t.start.Add(time.Duration(i) * t.length) }

func (t *truth) indexOf(at time.Time) int { return int(at.Sub(t.start) / t.length) }

// A fault is a violated property.
type fault struct{ kind, detail string }

// judge checks the claim that sum is all the energy of a period, and that all of it was measured.
func (t *truth) judge(from, until time.Time, sum bills.Sum) *fault {
	period := fmt.Sprintf("from %v until %v", from.In(t.start.Location()), until.In(t.start.Location()))
	if from.Before(t.start) || until.After(t.at(len(t.slots))) {
		return &fault{"energy is billed outside the true period", period}
	}
	var want [2]int64
	for _, s := range t.slots[t.indexOf(from):t.indexOf(until)] {
		if !s.measured {
			return &fault{"an estimate or a gap is billed as measured", period}
		}
		want[interval.Import] += s.energy(interval.Import)
		want[interval.Export] += s.energy(interval.Export)
	}
	got := [2]int64{sum.Registers[interval.Import].Amount, sum.Registers[interval.Export].Amount}
	if got != want {
		return &fault{"the amount is wrong", fmt.Sprintf("%s: got %d mWh, want %d", period, got, want)}
	}
	return nil
}

// checkIntervals judges every interval that is billed for a meter, even in an incomplete bill, and counts them.
func (t *truth) checkIntervals(m *signingMeter) (int, *fault) {
	if !m.hasValidSample() {
		return 0, nil
	}
	bill, err := measurementstest.Bill(bills.Options{Every: bills.Every(t.length)}, &intervalSchema, m.signed)
	if err != nil {
		return 0, &fault{"there is no bill", err.Error()}
	}
	for _, step := range bill.Steps {
		if step.Windows == 0 && !step.Complete {
			continue
		}
		if f := t.judge(step.From, step.Until, step.Sum); f != nil {
			return 0, f
		}
		if t.slots[t.indexOf(step.From)].meter != m.index {
			return 0, &fault{"two meters are taken for one", fmt.Sprint("at ", step.From)}
		}
	}
	return int(bill.Windows), nil
}

// checkBill judges the household's bill and its steps, as far as they are complete. It reports whether the bill is.
func (t *truth) checkBill(o bills.Options, meters []*signingMeter) (bool, *fault) {
	var signed [][]*receipt.Measurement
	for _, m := range meters {
		if m.hasValidSample() {
			signed = append(signed, m.signed)
		}
	}
	bill, err := measurementstest.Bill(o, &intervalSchema, signed...)
	if err != nil {
		return false, &fault{"there is no bill", err.Error()}
	}
	for _, step := range bill.Steps {
		if f := t.judge(step.From, step.Until, step.Sum); step.Complete && f != nil {
			return false, f
		}
	}
	if !bill.Complete {
		return false, nil
	}
	return true, t.judge(bill.From, bill.Until, bill.Sum)
}

var (
	intervalModule = instrument.ModuleNamed("interval")
	intervalSchema = approval.SchemaOf(intervalModule.Definition)
	signingTime    = time.Date(2026, time.June, 1, 0, 0, 0, 0, time.UTC)
)

// A signingMeter is a registered meter. It runs the command's reader and the module's twin, without keys or a ledger.
type signingMeter struct {
	index      int
	parameters []int64
	importer   *metering.Importer
	signed     []*receipt.Measurement
}

func (m *signingMeter) id() string { return fmt.Sprint("meter-", m.index+1) }

func (m *signingMeter) hasValidSample() bool {
	return slices.ContainsFunc(m.signed, func(s *receipt.Measurement) bool { return s.Result.Code == interval.Valid })
}

// measure computes the result of a raw vector, and appends it to the meter's measurements.
func (m *signingMeter) measure(vector [][]int16) {
	input := abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: m.parameters, Samples: vector}
	signed := &sample.Sample{Header: sample.Header{
		MeterID:            m.id(),
		Counter:            uint64(len(m.signed)) + 1,
		CapturedAtUnixNano: signingTime.UnixNano(),
	}}
	if signed.Counter > 1 {
		signed.Previous[0] = 1 // only a meter's first sample has no predecessor
	}
	m.signed = append(m.signed, &receipt.Measurement{
		Sample:  signed,
		Result:  must(abi.DecodeOutput(interval.Measure(must(abi.EncodeInput(input))))),
		Claim:   &claim.Claim{Algorithm: intervalModule.Digest},
		Message: new(recordv1.Measurement),
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
