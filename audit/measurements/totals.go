package measurements

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// Totals counts the rows that were read and sums their values. Refused and late measurements are counted but
// not summed, because they have no legal result.
type Totals struct {
	Meter        string   `json:"meter"`
	Measurements uint64   `json:"measurements"` // refused and late ones included
	Refused      uint64   `json:"refused"`
	Late         uint64   `json:"late"`
	FirstCounter uint64   `json:"firstCounter"`
	LastCounter  uint64   `json:"lastCounter"`
	FirstAt      string   `json:"firstAt"` // capture times, RFC 3339
	LastAt       string   `json:"lastAt"`
	Missing      uint64   `json:"missing"`        // number of missing counters in that range
	Gaps         Counters `json:"gaps,omitempty"` // the missing counters
	Open         []string `json:"open,omitempty"` // why the span may have more measurements; see Reader.Conclude
	Complete     bool     `json:"complete"`       // nothing is missing, open or sent twice
	Sums         []Sum    `json:"sums,omitempty"`
	Development  string   `json:"development,omitempty"` // as in a Row
	Outcomes     Outcomes `json:"outcomes,omitempty"`
	// Assessment is the most serious assessment of a summed measurement, or nil if
	// there is none.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Zone       *time.Location      `json:"-"` // time zone that String uses; nil means UTC
	// Note is a notice that the period selected intervals or sessions by their capture times. It is empty otherwise.
	Note string `json:"note,omitempty"`
	// SentTwice lists the summed measurements that have the same raw vector as another sample, and overlap it in time.
	// The sums include them, and must then not be used.
	SentTwice Counters `json:"sentTwice,omitempty"`

	deductsNothing bool // the rows are those of a bill

	first, last *Row
	counters    Counters
	recordings  []billing.Recording // of all rows, if there are sums
	mostValues  uint32              // in one channel of any of those recordings
	newestRow   *Row                // of the recording that was added last
}

// Sum is the sum of one value over all summed measurements.
type Sum struct {
	Name  string `json:"name"`
	Unit  string `json:"unit"`
	Sum   string `json:"sum"`   // exactly, as a decimal number
	Count uint64 `json:"count"` // number of measurements summed
	// Rise is the last value minus the first. For a cumulative register, this is the amount
	// counted.
	Rise string `json:"rise"`

	sum, first, last *big.Rat
	decimals         int
}

// UnknownValueError indicates that a meter's module has no value with the
// requested name.
type UnknownValueError struct {
	Name  string
	Given []string
}

func (e *UnknownValueError) Error() string {
	return fmt.Sprintf("the meter gives no value %q; it gives %s", e.Name, strings.Join(e.Given, ", "))
}

// NewTotals returns Totals that sum the named values. The given counters are not reported as
// missing.
func NewTotals(meter string, names []string, have Counters) *Totals {
	t := &Totals{Meter: meter, counters: slices.Clone(have)}
	for _, name := range names {
		t.Sums = append(t.Sums, Sum{Name: name, sum: new(big.Rat)})
	}
	return t
}

// Add adds a row. Rows may come in any order. It returns an *UnknownValueError if a value is unknown, and another
// error if a value's unit changes.
func (t *Totals) Add(r *Row) error {
	t.Measurements++
	t.Development = r.Development
	t.counters = t.counters.With(Span{r.Counter, r.Counter})
	if t.first == nil || r.Counter < t.first.Counter {
		t.first = r
	}
	if t.last == nil || r.Counter > t.last.Counter {
		t.last = r
	}
	if r.Refused {
		t.Refused++
	}
	if r.Late {
		t.Late++
	}
	if len(t.Sums) > 0 || t.deductsNothing {
		t.Outcomes.Add(new(r.AssessMeasured()))
	} else {
		t.Outcomes.Add(&r.Assessment)
	}
	if r.summed() {
		t.Assessment = moreSerious(t.Assessment, r)
	}
	if len(t.Sums) > 0 && r.Measurement != nil {
		t.recordings = append(t.recordings, recordingOf(r, r.summed()))
		t.mostValues = max(t.mostValues, r.Measurement.Sample.SamplesPerChannel)
		t.newestRow = r
	}
	for i := range t.Sums {
		if err := t.Sums[i].add(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Sum) add(r *Row) error {
	names := make([]string, len(r.Fields))
	for i, f := range r.Fields {
		if names[i] = f.Name; f.Name != s.Name {
			continue
		}
		if s.Unit != "" && s.Unit != f.Unit {
			return fmt.Errorf("%s is in %s from counter %d onwards, but in %s before that counter: sum each part separately",
				s.Name, f.Unit,
				r.Counter, s.Unit)
		}
		s.Unit, s.decimals = f.Unit, max(s.decimals, -f.Scale)
		if !r.summed() {
			return nil
		}
		value, ok := new(big.Rat).SetString(r.Measured[i].Text)
		if !ok {
			return fmt.Errorf("%q is not a number", r.Measured[i].Text)
		}
		s.sum.Add(s.sum, value)
		if s.Count++; s.first == nil {
			s.first = value
		}
		s.last = value
		return nil
	}
	return &UnknownValueError{s.Name, names}
}

// quantity returns a number in the unit that a Table shows the value in.
func (s *Sum) quantity(decimal string) string {
	if unitInCell(s.Unit) {
		return quantity(decimal, s.Unit)
	}
	return approval.Value{Text: decimal, Unit: s.Unit}.Quantity()
}

// conclude fills in the exported result fields.
func (t *Totals) conclude() {
	if t.first != nil {
		t.FirstCounter = t.first.Counter
		t.FirstAt = t.first.CapturedAt
		t.LastCounter = t.last.Counter
		t.LastAt = t.last.CapturedAt
		t.Gaps = Counters{{t.FirstCounter, t.LastCounter}}.Without(t.counters)
		t.Missing = t.Gaps.Count()
	}
	t.Complete = t.Missing == 0 && len(t.Open) == 0 && len(t.SentTwice) == 0
	for i := range t.Sums {
		s := &t.Sums[i]
		s.Sum = s.sum.FloatString(s.decimals)
		if s.first != nil {
			s.Rise = new(big.Rat).Sub(s.last, s.first).FloatString(s.decimals)
		}
	}
}

// shownGaps is the maximum number of gaps that String lists.
const shownGaps = 10

// String formats the totals for display.
func (t *Totals) String() string {
	var b strings.Builder
	if a := t.Assessment; a != nil && len(t.Sums) > 0 {
		fmt.Fprintln(&b, a.HeadlineIn(cmp.Or(t.Zone, time.UTC)))
		if a.Use == receipt.NoValue {
			fmt.Fprintf(&b, "DO NOT USE these sums: they include %s\n", billing.UnusableValues(a))
		}
	}
	if len(t.SentTwice) > 0 {
		b.WriteString("DO NOT USE these sums: they include a recording that was sent twice\n")
	}
	firstAt, lastAt := local(t.FirstAt, t.Zone), local(t.LastAt, t.Zone)
	for _, s := range t.Sums {
		fmt.Fprintf(&b, "%s: the sum is %s over %s, excluding refused and late ones and canaries; "+
			"last minus first is %s\n",
			s.Name, s.quantity(s.Sum), plural.Count(s.Count, "measurement"), s.quantity(s.Rise))
	}
	if t.FirstCounter == t.LastCounter {
		fmt.Fprintf(&b, "meter %s, counter %d (%s): ", t.Meter, t.FirstCounter, firstAt)
	} else {
		fmt.Fprintf(&b, "meter %s, counters %d (%s) to %d (%s): ", t.Meter, t.FirstCounter, firstAt, t.LastCounter, lastAt)
	}
	fmt.Fprintf(&b, "%s verified, %d refused, %d late, %d missing\n",
		plural.Count(t.Measurements, "measurement"), t.Refused, t.Late, t.Missing)
	fmt.Fprintf(&b, "assessment: %s\n", &t.Outcomes)
	for i, gap := range t.Gaps {
		if i == shownGaps {
			fmt.Fprintf(&b, "missing: further counters, %d gaps in total; --sum with --json lists them\n", len(t.Gaps))
			break
		}
		fmt.Fprintf(&b, "missing: %s\n", gap)
	}
	for _, span := range t.SentTwice {
		fmt.Fprintf(&b, "sent twice: %s; another sample has the same raw vector, and overlaps in time\n", span)
	}
	if t.Complete {
		b.WriteString("complete: every measurement of this period is here\n")
	}
	for _, open := range t.Open {
		fmt.Fprintf(&b, "not known to be complete: %s\n", open)
	}
	if t.Note != "" {
		fmt.Fprintf(&b, "note: %s\n", t.Note)
	}
	if t.Development != "" {
		fmt.Fprintf(&b, "no real measurements: %s\n", t.Development)
	}
	return b.String()
}
