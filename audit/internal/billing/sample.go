package billing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// pair has a number for each of a bill's registers, usually import and export.
type pair [2]int64

var errTooLarge = errors.New("the sum is too large: bill a shorter period")

func (p *pair) add(q pair) error {
	for i, n := range q {
		if magnitude := max(n, -n); magnitude < 0 || magnitude > math.MaxInt64-max(p[i], -p[i]) {
			return errTooLarge
		}
		p[i] += n
	}
	return nil
}

// longestSample is the longest time that one sample of an interval meter can cover.
const longestSample = int64(interval.MaxIntervals * time.Hour)

// A sample is a measurement, reduced to what a bill needs. Times are in Unix nanoseconds.
type sample struct {
	counter     uint64
	from, until int64  // its last interval ends early if it was signed unfinished
	length      int64  // of each interval
	amounts     []pair // of each interval
	u           pair
	slack       int64 // by how much the next sample may begin early or late
	remarks
	first   bool // it is the meter's very first
	carried bool // as in a span

	readings    bool   // it has the meter's own registers
	opening     pair   // their readings at its start
	calibration uint32 // distinguishes the versions of the meter's parameters
	powerCuts   uint64 // a bit for each interval
}

// remarks holds what consecutive samples often share.
type remarks struct {
	why        string              // why the sample is not billed, or ""
	guessed    bool                // it is not billed, and its times only bound its unknown time
	assessment *receipt.Assessment // nil if the caller assesses the bill
}

// NoRegisterError indicates that a meter measures no energy, or lacks one of the requested values.
type NoRegisterError struct{ Given []string }

func (e *NoRegisterError) Error() string {
	return "the meter measures no energy, or has no value of that name: use --sum to choose one of the additive " +
		"values " + strings.Join(e.Given, ", ")
}

// TooManyError indicates that more values were selected than one bill has.
type TooManyError struct{ Values []approval.Field }

func (*TooManyError) Error() string {
	return "such a bill has at most two values: choose them with --sum"
}

// A Layout describes where a module's results have the values of a bill.
type Layout struct {
	intervals, sessions bool
	fields              []approval.Field // the billed values
	value, u            [2]int           // their indices in a result; -1 for no uncertainty
	factor              pair             // converts them to the bill's scale
}

// LayoutOf finds the named values, or all energies if there are no names. of is nil if the module is not built in.
func LayoutOf(fields []approval.Field, of *instrument.Instrument, names []string) (*Layout, error) {
	l := &Layout{intervals: of != nil && of.Intervals, sessions: of != nil && of.Session != nil, factor: pair{1, 1}}
	if l.intervals {
		fields = fields[:interval.ValueStart]
	} else if l.sessions { // for both versions of the module
		all := approval.SchemaOf(ocmf2.Schema()).Values
		fields = []approval.Field{all[ocmf2.ValueEnergy], all[ocmf2.ValueExportEnergy]}
	}
	var additive []string
	for at, f := range fields {
		if strings.HasSuffix(f.Name, approval.UncertaintySuffix) {
			continue
		}
		additive = append(additive, f.Name)
		energy := strings.HasSuffix(f.Unit, "Wh") || strings.HasSuffix(f.Unit, "J")
		if !slices.Contains(names, f.Name) && (len(names) > 0 || !energy) {
			continue
		}
		n := len(l.fields)
		if n >= len(l.value) {
			l.fields = append(l.fields, f)
			continue
		}
		l.fields, l.value[n] = append(l.fields, f), at
		l.u[n] = slices.IndexFunc(fields, func(u approval.Field) bool {
			return u.Name == f.Name+approval.UncertaintySuffix && u.Unit == f.Unit && u.Scale == f.Scale
		})
	}
	if len(l.fields) < max(1, len(union(nil, names...))) {
		return nil, &NoRegisterError{Given: additive}
	}
	if len(l.fields) > len(l.value) {
		return nil, &TooManyError{Values: l.fields}
	}
	return l, nil
}

// read fills s from a measurement whose result code has the given name. It reuses s.amounts. The assessment may be
// nil.
func (l *Layout) read(m *receipt.Measurement, codeName string, a *receipt.Assessment, s *sample) (err error) {
	h, v := &m.Sample.Header, m.Result.Values
	captured := h.CapturedAtUnixNano
	*s = sample{counter: h.Counter, amounts: s.amounts[:0], readings: l.intervals, first: h.Previous.IsZero(),
		remarks:     remarks{assessment: a},
		calibration: binary.BigEndian.Uint32(m.Claim.Registration[:])}
	switch {
	case m.Result.Code != interval.Valid:
		s.why = "refused: " + codeName
	case m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE:
		s.why = "recorded too late to count"
	case a != nil && a.Applies(receipt.OutcomeCanary):
		s.why = "a test signal"
	}
	// pick returns the billed values that are at the given indices.
	pick := func(index func(register int) int) (p pair) {
		for i := range l.fields {
			if at := index(i); at >= len(v) {
				err = fmt.Errorf("the result of counter %d has no %s", h.Counter, l.fields[i].Name)
			} else if at >= 0 {
				if p[i] = v[at] * l.factor[i]; p[i]/l.factor[i] != v[at] {
					err = errTooLarge
				}
			}
		}
		return p
	}
	if l.intervals {
		s.place(v, captured, m.Result.Code)
	} else {
		s.length = int64(uint64(h.SamplesPerChannel) * 1_000_000_000_000 / h.SampleRateMillihertz)
		s.from, s.until, s.slack = captured, captured+s.length, s.length/1000 // its sample clock drifts
	}
	if s.why != "" {
		return nil
	}
	s.u = pick(func(i int) int { return l.u[i] })
	if !l.intervals {
		s.amounts = append(s.amounts, pick(func(i int) int { return l.value[i] }))
		return err
	}
	direction := func(i int) int { return l.value[i] / interval.ValueExport }
	s.opening = pick(func(i int) int { return interval.ValueImportRegister + direction(i) })
	s.powerCuts = uint64(v[interval.ValuePowerCuts])
	for n := range int(v[interval.ValueIntervals]) {
		s.amounts = append(s.amounts,
			pick(func(i int) int { return interval.ValueImports + direction(i)*interval.MaxIntervals + n }))
	}
	return err
}

// place sets the times of an interval meter's sample. The module cannot compare them with the capture time.
func (s *sample) place(v []int64, captured int64, code uint32) {
	const second = int64(time.Second)
	s.from, s.until, s.guessed = captured-longestSample, captured, true
	if len(v) != interval.ValueCount || v[interval.ValueIntervals] < 1 ||
		v[interval.ValueIntervals] > interval.MaxIntervals || code == interval.ClockInvalid {
		if s.why == "" { // the approved module never returns this
			s.why = "its result is malformed"
		}
		return
	}
	start, end := v[interval.ValueStart], v[interval.ValueEnd]
	seconds := (end - start) / v[interval.ValueIntervals]
	if last := end - seconds; last > (captured-1)/second {
		if s.why == "" {
			s.why = "it has intervals that start after it was signed"
		}
		return
	}
	s.from, s.until, s.length, s.guessed = start*second, min(end*second, captured), seconds*second, false
}
