package indexer

import (
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/objections"
)

const (
	dayNano       = int64(24 * time.Hour)
	minuteNano    = int64(time.Minute)
	minutesOfDay  = 24 * 60
	wordsOfMinute = (minutesOfDay + 63) / 64
)

// dayOf returns the number of days since 1970. The time must not be before 1970.
func dayOf(unixNano int64) int64 { return unixNano / dayNano }

func dayText(day int64) string { return time.Unix(0, day*dayNano).UTC().Format(time.DateOnly) }

// day accumulates the data of one day.
type day struct {
	number     int64
	meters     map[string]*meterDay
	afterClose uint64
	// grown holds the log size after each minute that had a block. It is used to date registrations.
	grown []growth
	ended uint64 // log size before the first block of a later day; 0 until then
}

type growth struct {
	minute int
	size   uint64
}

func newDay(number int64) *day { return &day{number: number, meters: map[string]*meterDay{}} }

func (d *day) meter(id string) *meterDay {
	m := d.meters[id]
	if m == nil {
		m = new(meterDay)
		d.meters[id] = m
	}
	return m
}

// grow records a block of this day.
func (d *day) grow(blockTime int64, size uint64) {
	minute := int(blockTime % dayNano / minuteNano)
	if n := len(d.grown); n > 0 && d.grown[n-1].minute == minute {
		d.grown[n-1].size = size
		return
	}
	d.grown = append(d.grown, growth{minute, size})
}

// since returns the minute in which a record was added, or 0 if that was on an
// earlier day.
func (d *day) since(index uint64) int {
	for i, g := range d.grown {
		if index < g.size && i > 0 { // the first minute's blocks may hold older records too
			return g.minute
		}
		if index < g.size {
			break
		}
	}
	return 0
}

// meterDay counts the measurements of a meter and a day, in any order.
type meterDay struct {
	measured, refused, late uint64
	disputed                uint64
	odd                     map[string]uint64 // disputes, by outvoted organisation
	counters                spans
	firstRecord             uint64 // the index of the first measurement; 0 if there is none
	tally                   objections.Tally
	singles                 []single // may have duplicates
	hours                   [24]daily.Hour
	taken                   minutes // minutes with a measurement
	alive                   minutes // minutes with a heartbeat or a measurement
	modules                 map[digest.Digest]*moduleDay
	computed                map[string]uint64 // by organisation
	histogram
	version1 version1Counts
}

// histogram counts a meter's values of one quantity.
type histogram struct {
	value  approval.Field   // the quantity
	values *daily.Histogram // nil until the first value
}

// add counts a value. If the meter's module changes to a different quantity during the day, only values of the
// first quantity are counted.
func (h *histogram) add(value int64, by *module) {
	if h.values == nil {
		h.value = by.value
		h.values = &daily.Histogram{Width: by.width}
	}
	if h.value == by.value {
		h.values.Add(value)
	}
}

// matches reports whether two histograms have the same quantity and bins.
func (h *histogram) matches(other histogram) bool {
	return h.value == other.value && h.values.Width == other.values.Width
}

// moduleDay counts the results of one module under one approval.
type moduleDay struct {
	*module
	measurements uint64
	refusals     map[uint32]uint64
}

// take counts a measurement of this day.
func (m *meterDay) take(one *measurement, by *module, organisations []string) {
	at := one.captured % dayNano
	m.counters = m.counters.with(one.counter)
	m.taken.set(int(at / minuteNano))
	m.alive.set(int(at / minuteNano))
	if m.modules == nil {
		m.modules, m.computed = map[digest.Digest]*moduleDay{}, map[string]uint64{}
	}
	ran := m.modules[one.approval]
	if ran == nil {
		ran = &moduleDay{module: by, refusals: map[uint32]uint64{}}
		m.modules[one.approval] = ran
	}
	ran.measurements++
	for _, o := range organisations {
		m.computed[o]++
	}
	hour := &m.hours[at/int64(time.Hour)]
	code := by.schema.Judge(abi.Output{Code: one.Code, Values: one.values}).Code
	switch {
	case one.Late:
		m.late++
	case code != abi.CodeValid:
		m.refused++
		hour.Refused++
		ran.refusals[code]++
	default:
		m.measured++
		hour.Measured++
		m.add(one.value, by)
	}
	m.version1.take(one, by, code)
}

// minutes is a bit set of the minutes of a day.
type minutes [wordsOfMinute]uint64

func (m *minutes) set(minute int)      { m[minute/64] |= 1 << (minute % 64) }
func (m *minutes) has(minute int) bool { return m[minute/64]&(1<<(minute%64)) != 0 }

// longest returns the length of the longest run of unset minutes in [from, until).
func (m *minutes) longest(from, until int) int {
	longest, begin := 0, from
	for at := from; at < until; at++ {
		if m.has(at) {
			begin = at + 1
		}
		longest = max(longest, at+1-begin)
	}
	return longest
}

// spans is a set of counters, as ascending, non-adjacent ranges. Unlike measurements.Counters, it changes in place,
// so that a backlog that arrives out of order does not copy the set for every measurement.
type spans []daily.CounterSpan

func (s spans) has(counter uint64) bool {
	at := sort.Search(len(s), func(i int) bool { return s[i].Last >= counter })
	return at < len(s) && s[at].First <= counter
}

// with adds a counter.
func (s spans) with(counter uint64) spans {
	at := len(s) // first span with Last >= counter; usually the last span grows
	if at > 0 && s[at-1].Last >= counter {
		at = sort.Search(at, func(i int) bool { return s[i].Last >= counter })
	}
	switch before, after := at > 0 && s[at-1].Last+1 == counter, at < len(s) && s[at].First <= counter+1; {
	case after && s[at].First <= counter: // already present
	case before && after:
		s[at-1].Last = s[at].Last
		return append(s[:at], s[at+1:]...)
	case before:
		s[at-1].Last = counter
	case after:
		s[at].First = counter
	default:
		s = append(s, daily.CounterSpan{})
		copy(s[at+1:], s[at:])
		s[at] = daily.CounterSpan{First: counter, Last: counter}
	}
	return s
}

// missing counts the counters between the spans and lists the first
// daily.MaxListed gaps.
func (s spans) missing() (count uint64, list []daily.CounterSpan) {
	list = []daily.CounterSpan{}
	for i := 1; i < len(s); i++ {
		between := daily.CounterSpan{First: s[i-1].Last + 1, Last: s[i].First - 1}
		count += between.Last - between.First + 1
		if len(list) < daily.MaxListed {
			list = append(list, between)
		}
	}
	return count, list
}

// module holds what the daily files need to know about an approved module.
type module struct {
	name, version string
	digest        digest.Digest
	schema        *approval.Schema
	value         approval.Field // the measured quantity
	width         int64          // histogram bin width
}
