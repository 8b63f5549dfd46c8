package receipt

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A Case holds the facts of a measurement on which objections depend.
type Case struct {
	Index     uint64 // in the log
	Captured  int64
	Period    Span // see PeriodOf
	Counter   uint64
	RawDigest digest.Digest
}

// CaseOf returns the case of the measurement at an index. The fields describe its module's values.
func CaseOf(m *Measurement, index uint64, fields []approval.Field) Case {
	c := Case{Index: index, Captured: m.Sample.CapturedAtUnixNano, Counter: m.Sample.Counter,
		RawDigest: m.Sample.RawDigest}
	names := approval.Schema{Values: fields}
	c.Period, _ = PeriodOf(fields, names.Judge(m.Result), c.Captured)
	return c
}

// A Range is an objection together with the measurements that it applies to. The ranges of one objection may be cut
// into several pieces.
type Range struct {
	// Objection lacks the fields that depend on the measurement.
	Objection
	Records, Captures Span
	// Period, unless it is empty, restricts the range to measurements whose period overlaps it.
	Period Span
	// Counters, unless it is empty, restricts the range to the measurements with these counters.
	Counters Span

	what string // the beginning of Objection.Text, if the rest depends on the measurement
	mark *Mark  // set for a correction or a doubt
}

// Applies reports whether a measurement is in the range.
func (r *Range) Applies(c Case) bool {
	inPeriod := r.Period.Empty() || !r.Period.And(c.Period).Empty()
	inCounters := r.Counters.Empty() || r.Counters.Contains(int64(c.Counter))
	return r.Records.Contains(int64(c.Index)) && r.Captures.Contains(c.Captured) && inPeriod && inCounters
}

// An ObjectionSet holds the objections that follow from the statements on a meter and a module. It is the only
// implementation of that rule (S12). Receipts, lists, bills and the mirror all get their objections from it.
type ObjectionSet struct {
	// Ranges lists the objections from the meter, its equivocations, the module, and then corrections and doubts.
	Ranges []Range

	canaries map[canary][]Objection
	recorded int64 // see Lives.RecordedUnixNano
}

// A canary identifies a signal that a notified body has revealed as a test.
type canary struct {
	counter uint64
	raw     digest.Digest
}

// NewObjectionSet returns the objections to a meter's measurements with a module. Either of the two histories in lives
// may be absent. It returns an error if no ledger would have accepted the statements.
func NewObjectionSet(meter string, module digest.Digest, lives *Lives) (*ObjectionSet, error) {
	b := &rangeBuilder{meter: meter, module: module, moduleName: moduleName(module, lives.Algorithm)}
	final, err := b.onMeter(lives.onMeter())
	if lives.Equivocations != nil {
		b.equivocations(final, lives.Equivocations.List)
	}
	if err == nil {
		err = b.onModule(lives.Algorithm)
	}
	if err == nil {
		err = b.marks(final, lives)
	}
	if err != nil {
		return nil, err
	}
	s := &ObjectionSet{Ranges: b.ranges, canaries: map[canary][]Objection{}, recorded: lives.RecordedUnixNano}
	for _, st := range lives.Reveals {
		if err := s.reveal(meter, st); err != nil {
			return nil, fmt.Errorf("statement at index %d: %w", st.Index, err)
		}
	}
	return s, nil
}

// reveal adds the signals of a canary test. The verdicts are irrelevant: a signal that arrives after the reveal is
// still a test, and a real measurement that took the counter of a signal has another raw vector.
func (s *ObjectionSet) reveal(meter string, st Stated) error {
	m := new(recordv1.CanaryReveal)
	if err := record.Decode(st.Envelope.Payload, record.MaxBytes, m); err != nil {
		return err
	}
	expectation, err := state.ParseCanaryExpectation(m.GetExpectation())
	if err != nil {
		return err
	}
	o := st.objection(Objection{ID: CanaryRevealed, Of: m.GetCanaryId()})
	o.Text = fmt.Sprintf("this is a signal of canary test %s and not a real measurement, as notified body %s revealed %s",
		o.Of, m.GetNotifiedBody(), st.when())
	for _, v := range expectation.GetVectors() {
		key := canary{v.GetCounter(), digest.Digest(v.GetRawDigest())}
		if v.GetMeterId() == meter && !raisedBy(s.canaries[key], st.Index) {
			s.canaries[key] = append(s.canaries[key], o)
		}
	}
	return nil
}

// To returns the objections to one measurement.
func (s *ObjectionSet) To(c Case) []Objection {
	list, _ := s.to(c)
	return list
}

// to is like To, and also returns the corrections and doubts among the objections.
func (s *ObjectionSet) to(c Case) (list []Objection, marks []Mark) {
	list = slices.Clone(s.canaries[canary{c.Counter, c.RawDigest}])
	for i := range s.Ranges {
		r := &s.Ranges[i]
		if !r.Applies(c) || raisedBy(list, r.Record) {
			continue
		}
		o := r.Objection
		switch {
		case r.mark != nil:
			marks = append(marks, *r.mark)
		case r.what == "":
		case r.Record < c.Index:
			o.Text = r.what + ", which concerns the period that this measurement covers" + because(o.Why)
		case s.recorded == 0:
			o.Text = r.what + ", after this measurement was recorded" + because(o.Why)
		default:
			o.Recorded = timeText(s.recorded)
			o.Text = r.what + ", after this measurement was recorded on " + o.Recorded + because(o.Why)
		}
		list = append(list, o)
	}
	return list, marks
}

// raisedBy reports whether one of the objections comes from the statement at an index.
func raisedBy(list []Objection, index uint64) bool {
	return slices.ContainsFunc(list, func(o Objection) bool { return o.Record == index })
}

// rangeBuilder collects the ranges of an ObjectionSet.
type rangeBuilder struct {
	meter, moduleName string
	module            digest.Digest
	ranges            []Range
}

// add appends a range with the given extent, unless it is empty.
func (b *rangeBuilder) add(r Range, records, captures Span) {
	r.Records = records
	r.Captures = captures
	if !records.Empty() && !captures.Empty() {
		b.ranges = append(b.ranges, r)
	}
}

// addPeriod is like add for measurements whose period overlaps a span.
func (b *rangeBuilder) addPeriod(r Range, records, captures, period Span) {
	r.Period = period
	if !period.Empty() {
		b.add(r, records, captures)
	}
}

// sortFrom orders the ranges from a position onwards by their statements.
func (b *rangeBuilder) sortFrom(first int) {
	slices.SortStableFunc(b.ranges[first:], func(x, y Range) int { return cmp.Compare(x.Record, y.Record) })
}

// objection adds the statement's index and time to an objection.
func (st Stated) objection(o Objection) Objection {
	o.Record = st.Index
	if st.BlockTimeUnixNano != 0 {
		o.Stated = timeText(st.BlockTimeUnixNano)
	}
	return o
}

// when returns the statement's time or, if that is unknown, its index, with a preposition.
func (st Stated) when() string {
	if st.BlockTimeUnixNano == 0 {
		return fmt.Sprintf("in record %d", st.Index)
	}
	return "on " + timeText(st.BlockTimeUnixNano)
}
