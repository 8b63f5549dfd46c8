package web

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
)

// daysShown is the number of days of history on a meter's page.
const daysShown = 31

// meterDay is a meter's day from its daily file.
type meterDay struct {
	Day         string `json:"day"`
	Provisional bool   `json:"provisional,omitempty"`
	daily.Row
}

// days returns the newest days of one meter. In the result, published is false if this site has no daily files.
func (s *Server) days(r *http.Request) (any, error) {
	id := r.PathValue("id")
	if err := record.CheckID(id); err != nil {
		return nil, err
	}
	answer := map[string]any{"published": false, "days": []meterDay{}}
	if s.daily == nil {
		return answer, nil
	}
	files := daily.Open(s.daily)
	index, err := files.Index()
	if errors.Is(err, fs.ErrNotExist) {
		return answer, nil // the first day is not written yet
	}
	if err != nil {
		return nil, reason.New(reason.NotReady, "the daily files cannot be read: %v", err)
	}
	days := []meterDay{}
	shown, _ := newest(index, daysShown) // the page shows the days that can be read
	for _, day := range shown {
		file, err := files.Meter(day, id)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the meter was not in service
		}
		if err != nil {
			return nil, reason.New(reason.NotReady, "the daily files cannot be read: %v", err)
		}
		days = append(days, meterDay{day, file.Provisional, file.Row})
	}
	answer["published"], answer["days"] = true, days
	return answer, nil
}

// newest returns the last count days of an index in ascending order, including provisional days. If a span of the
// index is malformed, it returns the days of the other spans with an error.
func newest(index *daily.Index, count int) (days []string, malformed error) {
	days = slices.Clone(index.Provisional)
	for _, span := range slices.Backward(index.Spans) {
		first, errFirst := daily.ParseDay(span.First)
		last, errLast := daily.ParseDay(span.Last)
		if err := cmp.Or(errFirst, errLast); err != nil {
			malformed = cmp.Or(malformed, err)
			continue
		}
		for day := last; !day.Before(first) && len(days) < count; day = day.AddDate(0, 0, -1) {
			days = append(days, day.Format(time.DateOnly))
		}
	}
	slices.Sort(days)
	days = slices.Compact(days)
	return days[max(0, len(days)-count):], malformed
}
