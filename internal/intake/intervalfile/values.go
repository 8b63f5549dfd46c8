package intervalfile

import (
	"cmp"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// A value is one entry of a series. Power is in microwatts until integrate converts it. The fields are narrow
// because a table has millions of values.
type value struct {
	counts   uint64
	opposite uint64 // counts in the other direction, from a negative net value
	register uint64
	minute   int32 // its time since 1970
	line     int32
	status   interval.Status
	weight   uint8 // how many numbers it is the sum of
	length   uint8 // in minutes, if the table states it
	estimate bool  // its number is not read
}

func (v value) time() int64 { return int64(v.minute) }

// add adds a part of the same interval. A sum that overflows stays too large to be accepted.
func (v *value) add(part value) {
	v.counts += min(part.counts, math.MaxUint64-v.counts)
	v.opposite += min(part.opposite, math.MaxUint64-v.opposite)
	v.status |= part.status
	v.weight += part.weight
	v.length += part.length
}

// A valueList has at most one value for each time, in ascending order.
type valueList []value

// at returns the value for a time in minutes since 1970, and reports whether there is one.
func (list valueList) at(minute int64) (value, bool) {
	i, found := slices.BinarySearchFunc(list, minute, func(v value, t int64) int { return cmp.Compare(v.time(), t) })
	if !found {
		return value{}, false
	}
	return list[i], true
}

// listOf sorts the values of a column, and keeps one for each time. A measured value replaces an estimate that has no
// number.
func listOf(values []value, column int) (valueList, error) {
	slices.SortStableFunc(values, func(a, b value) int { return cmp.Compare(a.minute, b.minute) })
	list := values[:0]
	for _, v := range values {
		if len(list) == 0 || list[len(list)-1].minute != v.minute {
			list = append(list, v)
			continue
		}
		earlier := &list[len(list)-1]
		copied := *earlier
		copied.line = v.line
		switch {
		case v.estimate && (earlier.estimate || v.weight == 0):
		case copied != v && earlier.weight > 0:
			return nil, ask(`lines %d and %d have different values for %s: if they belong to different registers or `+
				`meters, choose the rows, as in --import-column "%d where COLUMN=VALUE"; otherwise check --zone, or `+
				`delete the wrong row`, earlier.line, v.line, timeOf(v.time()), column+1)
		default:
			*earlier = v
		}
	}
	return list, nil
}
