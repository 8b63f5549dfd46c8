package objections

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Equivocations holds the equivocations of all meters. The zero value has none. A nil pointer means that they were not
// looked for.
type Equivocations struct {
	byMeter  map[string][]receipt.Equivocation // each in the order of the log
	unproven bool
}

// Unproven reports whether the equivocations rest on a replica's word.
func (q *Equivocations) Unproven() bool { return q.unproven }

// Of returns the equivocations of a meter, or nil if q is nil. The caller must not modify the list.
func (q *Equivocations) Of(meter string) *receipt.Equivocations {
	if q == nil {
		return nil
	}
	return &receipt.Equivocations{List: q.byMeter[meter], Unproven: q.unproven}
}

// Has reports whether a meter has an equivocation.
func (q *Equivocations) Has(meter string) bool { return len(q.list(meter)) > 0 }

// Meters returns the meters that have an equivocation, ascending.
func (q *Equivocations) Meters() []string { return slices.Sorted(maps.Keys(q.byMeter)) }

// All returns the equivocations of all meters, in the order of the log.
func (q *Equivocations) All() []receipt.Equivocation {
	all := slices.Concat(slices.Collect(maps.Values(q.byMeter))...)
	slices.SortFunc(all, func(a, b receipt.Equivocation) int { return cmp.Compare(a.Index, b.Index) })
	return all
}

func (q *Equivocations) list(meter string) []receipt.Equivocation {
	if q == nil {
		return nil
	}
	return q.byMeter[meter]
}

// Equivocator returns the meter whose equivocation a report proves. It returns false for every other kind of report,
// because those are only a node's word.
func Equivocator(report *recordv1.EventReport) (meter string, ok bool) {
	if report.GetKind() != recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION {
		return "", false
	}
	return strings.CutPrefix(report.GetSubject(), record.SubjectMeter(""))
}

// AddRecord adds the proven record at an index, if it is an equivocation.
func (q *Equivocations) AddRecord(leaf []byte, index uint64, blockTimeUnixNano int64) error {
	parsed, err := record.Parse(leaf)
	if err != nil || parsed.GetSecurityEvent() == nil {
		return err
	}
	report, err := reportOf(parsed.GetSecurityEvent().GetReport())
	if err != nil {
		return fmt.Errorf("record %d: %w", index, err)
	}
	q.addReport(report, index, blockTimeUnixNano)
	return nil
}

// addReport adds the report in the record at an index, if it is that of an equivocation.
func (q *Equivocations) addReport(report *recordv1.EventReport, index uint64, blockTimeUnixNano int64) {
	if meter, ok := Equivocator(report); ok {
		q.Add(meter, receipt.Equivocation{Index: index, BlockTimeUnixNano: blockTimeUnixNano, Counter: report.GetCounter()})
	}
}

// Add adds an equivocation, unless q has it. The caller must not add to a result of Tracker.At.
func (q *Equivocations) Add(meter string, e receipt.Equivocation) {
	at, found := q.search(meter, e.Index)
	if found {
		return
	}
	if q.byMeter == nil {
		q.byMeter = map[string][]receipt.Equivocation{}
	}
	q.byMeter[meter] = slices.Insert(q.byMeter[meter], at, e)
}

// search returns the position of a record among a meter's equivocations.
func (q *Equivocations) search(meter string, index uint64) (at int, found bool) {
	return slices.BinarySearchFunc(q.list(meter), index, func(e receipt.Equivocation, index uint64) int {
		return cmp.Compare(e.Index, index)
	})
}

// clone returns a copy to which the caller can add.
func (q *Equivocations) clone() Equivocations {
	other := Equivocations{byMeter: maps.Clone(q.byMeter), unproven: q.unproven}
	for meter, list := range other.byMeter {
		other.byMeter[meter] = slices.Clip(list) // an insertion then copies the list
	}
	return other
}

// StillContested reports whether an equivocation contests the measurements that a meter records from now on.
// stated has the statements on the meter. It ignores a key that a rollover replaced before its equivocation.
func StillContested(meter string, stated []receipt.Stated, list []receipt.Equivocation) (bool, error) {
	x, err := Of(stated)
	if err != nil {
		return false, err
	}
	x.Equivocations = &Equivocations{byMeter: map[string][]receipt.Equivocation{meter: list}}
	set, err := x.Set(meter, digest.Zero)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(set.Ranges, func(r receipt.Range) bool {
		return r.ID == receipt.MeterEquivocated && r.Counters.Empty() && r.Records.Until == math.MaxInt64
	}), nil
}
