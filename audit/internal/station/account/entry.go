// Package account puts the measurements of one charging station in order and checks that their readings add up. The
// importer and the bill share it, so that both agree on which pages follow each other.
//
// Invariants:
//   - Every page and every watt-hour between the first and the last page is in a valid session or in a finding.
//   - No energy is in two valid sessions.
//   - Pages give the order. Registers and clocks decide only where pages are missing or the page counter restarted.
//
// Known holes: without a running total, a restart is undetectable if all pages after it are lost until the counter
// reaches its previous value. Pages from both sides of a restart can be taken for one session if they arrive before
// any record from between them; the bill is incomplete once such a record is imported.
package account

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Entry is a measurement of either version of the module.
type Entry struct {
	Code   uint32
	Old    bool // measured by version 1.0.0, which names no register and reads only the first and the last page
	Values [ocmf2.ValueCount]int64
}

// oldValues is the number of values of version 1.0.0.
const oldValues = ocmf2.ValueSignatures + 1

// EntryOf converts a result of either version of the module.
func EntryOf(result abi.Output) Entry {
	e := Entry{Code: result.Code, Old: len(result.Values) == oldValues}
	if !e.Old && len(result.Values) != ocmf2.ValueCount {
		return Entry{Code: abi.CodeExecutionFailed}
	}
	v := &e.Values
	if copy(v[:], result.Values); !e.Old {
		return e
	}
	if v[ocmf2.ValueEndedAt] == 0 && e.Code != ocmf2.Valid {
		v[ocmf2.ValueEndedAt] = v[ocmf2.ValueBegunAt]
	}
	if e.filler() {
		v[ocmf2.ValueRegisterEnd] = v[ocmf2.ValueRegisterBegin]
	}
	if e.Code == ocmf2.Valid || e.filler() && v[ocmf2.ValueRegisterBegin] > 0 {
		v[ocmf2.ValueRegister], v[ocmf2.ValueTotalRegister] = int64(ocmf2.Unnamed), int64(ocmf2.Unnamed)
		v[ocmf2.ValueTotalBegin], v[ocmf2.ValueTotalEnd] = v[ocmf2.ValueRegisterBegin], v[ocmf2.ValueRegisterEnd]
	}
	if e.Code == ocmf2.Valid && v[ocmf2.ValueEnergy] > ocmf2.MaxEnergy {
		e.Code = ocmf2.ImplausibleEnergy
	}
	return e
}

// First returns the entry's first page.
func (e *Entry) First() int64 { return e.Values[ocmf2.ValueFirstPage] }

// Last returns the entry's last page.
func (e *Entry) Last() int64 { return e.Values[ocmf2.ValueLastPage] }

// Fiscal reports whether the entry's pages count fiscal readings, which have a separate counter.
func (e *Entry) Fiscal() bool { return e.Values[ocmf2.ValueFiscal] != 0 }

// HasPages reports whether the entry accounts for its pages.
func (e *Entry) HasPages() bool {
	return ocmf2.HasPages(e.Code) && (e.Code != ocmf2.MalformedRecord || e.Last() > 0)
}

// Session reports whether the entry is a session, billable or not, rather than a fragment or a separate reading.
func (e *Entry) Session() bool {
	return !e.Fiscal() && e.Code != ocmf2.Incomplete && e.Code != ocmf2.NoSession
}

// filler reports whether the entry only accounts for pages that version 1.0.0 cannot read as part of a session.
func (e *Entry) filler() bool { return e.Old && e.Code == ocmf2.Incomplete }

// Fills reports whether e accounts for the pages between the first and the last page of the given session.
func (e *Entry) Fills(session *Entry) bool {
	return e.filler() && e.First() == session.First()+1 && e.Last() == session.Last()-1 &&
		e.agrees(session, ocmf2.ValueBegunAt)
}

func (e *Entry) agrees(other *Entry, values ...int) bool {
	return !slices.ContainsFunc(values, func(at int) bool { return e.Values[at] != other.Values[at] })
}

// Equal reports whether two entries have the same result, regardless of who checked the signatures.
func (e *Entry) Equal(other *Entry) bool {
	same := *other
	same.Values[ocmf2.ValueSignatures] = e.Values[ocmf2.ValueSignatures]
	return *e == same
}

// AddsTotal reports whether e is the old entry with the running total that the old entry lacks.
func (e *Entry) AddsTotal(old *Entry) bool {
	without := *e
	without.Values[total.begin], without.Values[total.end], without.Values[total.register] = 0, 0, 0
	return e.Values[total.register] != 0 && without.Equal(old)
}

// SameBegin reports whether two entries start with the same reading.
func (e *Entry) SameBegin(other *Entry) bool {
	return e.agrees(other, ocmf2.ValueBegunAt, ocmf2.ValueRegisterBegin)
}

// Repeats reports whether e records the same energy as the preceding session, but was signed under another page
// number.
func (e *Entry) Repeats(before *Entry) bool {
	v := &e.Values
	return e.Code == ocmf2.Valid && before.Code == ocmf2.Valid && v[ocmf2.ValueEnergy]+v[ocmf2.ValueExportEnergy] > 0 &&
		e.SameBegin(before) && e.agrees(before, ocmf2.ValueEndedAt, ocmf2.ValueRegisterEnd) &&
		(e.Old || before.Old || e.agrees(before, ocmf2.ValueTotalEnd, ocmf2.ValueExportEnd))
}

// Pages returns the entry's pages, as in "T31" or "T31 to T32".
func (e *Entry) Pages() string {
	if e.Fiscal() {
		return pages('F', e.First(), e.Last())
	}
	return pages('T', e.First(), e.Last())
}

func pages(context rune, first, last int64) string {
	if first == last {
		return fmt.Sprintf("%c%d", context, first)
	}
	return fmt.Sprintf("%c%d to %c%d", context, first, context, last)
}

// Point is the place of a reading in a station's history. A field is 0 if it is unknown.
type Point struct {
	Total, Time int64
	Clock       int // how far Time can be trusted
}

// The ranks of a clock.
const (
	unsynchronised = iota
	unchecked      // informative, or without a state
	synchronised
)

// Begin returns the place of the entry's first reading.
func (e *Entry) Begin() Point { return e.point(ocmf2.ValueTotalBegin, ocmf2.ValueBegunAt) }

// End returns the place of the entry's last reading.
func (e *Entry) End() Point { return e.point(ocmf2.ValueTotalEnd, ocmf2.ValueEndedAt) }

func (e *Entry) point(total, at int) Point {
	const relative = 3
	ranks := [...]int{0: unchecked, 1: unsynchronised, 2: unchecked, relative: unchecked, 4: synchronised}
	state := e.Values[ocmf2.ValueBegunClock]
	if ended := e.Values[ocmf2.ValueEndedClock]; at == ocmf2.ValueEndedAt && ended != relative {
		state = ended
	}
	p := Point{Total: e.Values[total], Clock: unchecked}
	if state >= 0 && state < int64(len(ranks)) { // an extract can have any number
		p.Clock = ranks[state]
	}
	if e.Values[at] >= schema.Earliest && e.Values[ocmf2.ValueTimeError] == 0 {
		p.Time = e.Values[at]
	}
	return p
}

func (a Point) totals(b Point) bool { return a.Total > 0 && b.Total > 0 }
func (a Point) times(b Point) bool  { return a.Time > 0 && b.Time > 0 }

// Reliable reports whether the point has a running total or a synchronised time.
func (a Point) Reliable() bool { return a.Total > 0 || a.Time > 0 && a.Clock == synchronised }

// Comparable reports whether a running total or a set clock allows the two readings to be put in order.
func (a Point) Comparable(b Point) bool {
	return a.totals(b) || a.times(b) && min(a.Clock, b.Clock) > unsynchronised
}

// clockStep is how far a clock may be set back between consecutive pages, in seconds.
const clockStep = 2 * 3600

// Apart reports whether b cannot be the reading that follows a, although its page suggests so. That is the case if all
// evidence shows that b is earlier, or that another session began between them. The times are no evidence if one
// clock is worse than the other.
func (a Point) Apart(b Point, marks ...*Marks) bool {
	totals, times := a.totals(b), a.times(b) && a.Clock == b.Clock
	if !a.Comparable(b) || !totals && !times || totals && a.Total == b.Total {
		return false
	}
	if (!totals || b.Total < a.Total) && (!times || b.Time < a.Time-clockStep) {
		return true
	}
	return slices.ContainsFunc(marks, func(m *Marks) bool {
		return (!totals || between(m.totals, a.Total, b.Total)) &&
			(!times || between(m.times[a.Clock], a.Time, b.Time))
	})
}

// Separate is like Apart, for readings that would belong to one session. Equal totals do not prove that they belong
// together, because each session begins at the total where the previous one ended.
func (a Point) Separate(b Point, marks ...*Marks) bool {
	return a.Apart(b, marks...) || a.Total == b.Total && a.times(b) && a.Clock == b.Clock &&
		a.Clock > unsynchronised && b.Time < a.Time-clockSlip
}

// Distance measures how closely one reading follows another: by the running total first, then by the clock.
type Distance [2]uint64

// To returns the distance from a to b. Any step forward is shorter than an unknown step, which is shorter than a
// step backwards.
func (a Point) To(b Point) Distance {
	d := Distance{1 << 63, 1 << 63}
	if a.totals(b) {
		d[0] = uint64(b.Total - a.Total)
	}
	if a.times(b) {
		d[1] = uint64(b.Time - a.Time)
	}
	return d
}

// Less reports whether d is shorter than the given distance.
func (d Distance) Less(other Distance) bool {
	return cmp.Or(cmp.Compare(d[0], other[0]), cmp.Compare(d[1], other[1])) < 0
}

// Marks holds the places at which sessions began. The zero value is empty.
type Marks struct {
	totals []int64
	times  [synchronised + 1][]int64 // by the clocks of at least each rank
}

// Add records the start of a session.
func (m *Marks) Add(p Point) {
	m.totals = insert(m.totals, p.Total)
	for clock := range p.Clock + 1 {
		m.times[clock] = insert(m.times[clock], p.Time)
	}
}

func insert(sorted []int64, n int64) []int64 {
	at, found := slices.BinarySearch(sorted, n)
	if found || n == 0 {
		return sorted
	}
	return slices.Insert(sorted, at, n)
}

func between(sorted []int64, low, high int64) bool {
	at, _ := slices.BinarySearch(sorted, low+1)
	return at < len(sorted) && sorted[at] < high
}

// Index finds entries by page. The zero value is empty.
type Index struct{ buckets map[int64][]*Entry }

const (
	bucketPages = 16
	maxBuckets  = 1 << 12 // limit per entry; beyond it, only the entry's last page is indexed
)

// bucketsOf returns the buckets that hold an entry.
func bucketsOf(e *Entry) (list []int64) {
	first, last := e.First()/bucketPages, e.Last()/bucketPages
	for b := first; b < min(last, first+maxBuckets); b++ {
		list = append(list, b)
	}
	return append(list, last)
}

// Add indexes an entry.
func (x *Index) Add(e *Entry) {
	if x.buckets == nil {
		x.buckets = map[int64][]*Entry{}
	}
	for _, b := range bucketsOf(e) {
		x.buckets[b] = append(x.buckets[b], e)
	}
}

// overlapping yields the entries that share a page number with e, some of them more than once.
func (x *Index) overlapping(e *Entry) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, b := range bucketsOf(e) {
			for _, other := range x.buckets[b] {
				if other.First() <= e.Last() && e.First() <= other.Last() && !yield(other) {
					return
				}
			}
		}
	}
}

// Find returns the newest entry that has the page and satisfies match, or nil.
func (x *Index) Find(fiscal bool, page int64, match func(*Entry) bool) *Entry {
	for _, e := range slices.Backward(x.buckets[page/bucketPages]) {
		if e.First() <= page && page <= e.Last() && e.Fiscal() == fiscal && match(e) {
			return e
		}
	}
	return nil
}
