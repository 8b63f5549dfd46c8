package web

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/audit/daily"
)

// computed reports how many measurements each organisation computed in the most recent days. It is empty if there
// are no daily files.
type computed struct {
	From     string           `json:"from,omitempty"`  // RFC 3339, midnight UTC
	Until    string           `json:"until,omitempty"` // the last day, inclusive
	Computed []daily.Computed `json:"computed"`
}

// computedDays is the number of days that computed covers.
const computedDays = 7

func (s *Server) computed() (*computed, error) {
	result := &computed{Computed: []daily.Computed{}}
	if s.daily == nil {
		return result, nil
	}
	files := daily.Open(s.daily)
	index, err := files.Index()
	if errors.Is(err, fs.ErrNotExist) {
		return result, nil
	}
	if err != nil {
		return nil, err
	}
	days, err := newest(index, computedDays)
	if err != nil {
		return nil, err
	}
	if len(days) == 0 {
		return result, nil
	}
	sums := map[string]uint64{}
	for _, day := range days {
		summary, err := files.Summary(day)
		if err != nil {
			return nil, err
		}
		for _, c := range summary.Computed {
			sums[c.Organisation] += c.Measurements
		}
	}
	const midnight = "T00:00:00Z"
	result.From, result.Until = days[0]+midnight, days[len(days)-1]+midnight
	for _, o := range slices.Sorted(maps.Keys(sums)) {
		result.Computed = append(result.Computed, daily.Computed{Organisation: o, Measurements: sums[o]})
	}
	return result, nil
}
