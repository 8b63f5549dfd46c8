package web

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// routesTrends serves the figures of a meter or a site over several weeks.
//
// Every figure is copied from one meter's daily file. In particular, there are no values for a site as a whole or for
// a period longer than a day: subtracting the published meters or days from those would reveal the withheld ones.
func (s *Server) routesTrends(mux *http.ServeMux) {
	parameters := []string{"meter", "site", "weeks", "until"}
	asJSON := func(r *http.Request) (any, error) { return s.trends(r) }
	mux.Handle("GET /api/trends", s.answers(time.Minute, asJSON, parameters...))
	mux.Handle("GET /api/trends/days.csv", s.answers(time.Minute, s.trendsCSV("days", dayRows), parameters...))
	mux.Handle("GET /api/trends/hours.csv", s.answers(time.Minute, s.trendsCSV("hours", hourRows), parameters...))
}

// A request reads the index and at most 7*maxWeeks*maxTrendMeters small files, however old or large the network is.
const (
	defaultWeeks   = 4
	maxWeeks       = 12
	maxTrendMeters = 16
	maxTrendReads  = 2 // maximum number of requests that read files at the same time
)

// trends holds the figures of some meters from one day to another, both included.
type trends struct {
	Site      string         `json:"site,omitempty"`
	From      string         `json:"from"`
	Until     string         `json:"until"`
	Available *daily.DaySpan `json:"available,omitempty"` // the first and the last day of the daily files
	Meters    []meterTrend   `json:"meters"`              // by lane, then by id
	// number of the site's meters that were left out because of maxTrendMeters
	Omitted int `json:"omitted"`
}

type meterTrend struct {
	Meter      string     `json:"meter"`
	Lane       uint32     `json:"lane,omitempty"`
	Instrument string     `json:"instrument"`
	Hidden     bool       `json:"hidden,omitempty"` // the meter is private, so its site and values are not shown
	Days       []trendDay `json:"days"`             // ascending; a day without a file is absent
}

type trendDay struct {
	Day         string           `json:"day"`
	Provisional bool             `json:"provisional,omitempty"`
	Measured    uint64           `json:"measured"`
	Refused     uint64           `json:"refused"`
	Quantiles   *daily.Quantiles `json:"quantiles,omitempty"`
	// QuantileRanges is absent in a file of version 1, whose Quantiles are estimates.
	QuantileRanges *daily.QuantileRanges `json:"quantile_ranges,omitempty"`
	Unit           string                `json:"unit,omitempty"`
	// The counts for each hour of the UTC day.
	MeasuredByHour [24]uint64 `json:"measured_by_hour"`
	RefusedByHour  [24]uint64 `json:"refused_by_hour"`
}

// trendQuery selects either a meter or a site.
type trendQuery struct {
	meter, site string
	until       time.Time // zero means the newest day
	weeks       int
}

func parseTrendQuery(query url.Values) (q trendQuery, err error) {
	q = trendQuery{meter: query.Get("meter"), site: query.Get("site"), weeks: defaultWeeks}
	if (q.meter == "") == (q.site == "") {
		return q, reason.New(reason.Malformed, "give exactly one of the parameters meter and site")
	}
	if text := query.Get("weeks"); text != "" {
		if q.weeks, err = strconv.Atoi(text); err != nil || q.weeks < 1 || q.weeks > maxWeeks {
			return q, reason.New(reason.Malformed, "invalid weeks %.20q: want a number from 1 to %d", text, maxWeeks)
		}
	}
	if text := query.Get("until"); text != "" {
		if q.until, err = daily.ParseDay(text); err != nil || q.until.Year() < 1971 {
			return q, reason.New(reason.Malformed, "invalid until %.20q: want a day such as 2026-12-24", text)
		}
	}
	return q, nil
}

func (s *Server) trends(r *http.Request) (*trends, error) {
	q, err := parseTrendQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}
	select {
	case s.trendReads <- struct{}{}:
		defer func() { <-s.trendReads }()
	case <-r.Context().Done():
		return nil, reason.New(reason.Overloaded, "too many concurrent requests for trends")
	}
	meters, omitted, err := s.selected(r.Context(), q)
	if err != nil {
		return nil, err
	}
	t, err := readTrends(r.Context(), s.daily, q, meters)
	if err != nil {
		return nil, reason.New(reason.NotReady, "the daily files cannot be read: %v", err)
	}
	t.Omitted = omitted
	return t, nil
}

// selected returns the query's meter, or the first maxTrendMeters meters that are now at its site and the number of
// the others. Private meters belong to no site.
func (s *Server) selected(ctx context.Context, q trendQuery) (meters []*registered, omitted int, err error) {
	if q.meter != "" {
		r, err := s.register(ctx, time.Now())
		if err != nil {
			return nil, 0, err
		}
		m, err := r.find(q.meter)
		if err != nil {
			return nil, 0, err
		}
		return []*registered{m}, 0, r.correct(ctx, m)
	}
	r, all, err := s.listing(ctx)
	if err != nil {
		return nil, 0, err
	}
	all = slices.DeleteFunc(slices.Clone(all), func(m *listed) bool { return m.place == nil || m.place.Name != q.site })
	if len(all) == 0 {
		return nil, 0, reason.New(reason.NotFound, "no site is named %.100q; /api/sites lists the names", q.site)
	}
	slices.SortStableFunc(all, func(a, b *listed) int { return cmp.Compare(a.place.Lane, b.place.Lane) })
	ids := make([]string, min(len(all), maxTrendMeters))
	for i := range ids {
		ids[i] = all[i].id
	}
	err = r.each(ctx, ids, func(m *registered) error {
		meters = append(meters, m)
		return r.correct(ctx, m)
	})
	return meters, len(all) - len(ids), err
}

// readTrends reads the meters' daily files. files is nil if this site has none.
func readTrends(ctx context.Context, files fs.FS, q trendQuery, meters []*registered) (*trends, error) {
	t := new(trends)
	var err error
	if t.Available, err = availableDays(files); err != nil {
		return nil, err
	}
	until := q.until
	if until.IsZero() && t.Available == nil {
		until = time.Now().UTC()
	} else if until.IsZero() {
		if until, err = daily.ParseDay(t.Available.Last); err != nil {
			return nil, err
		}
	}
	var days []string
	for back := 7*q.weeks - 1; back >= 0; back-- {
		days = append(days, until.AddDate(0, 0, -back).Format(time.DateOnly))
	}
	t.From, t.Until = days[0], days[len(days)-1]
	days = slices.DeleteFunc(days, func(day string) bool {
		return t.Available == nil || day < t.Available.First || day > t.Available.Last
	})
	for _, m := range meters {
		one := meterTrend{Meter: m.id, Instrument: m.module.terms.ModuleName, Hidden: m.hidden, Days: []trendDay{}}
		if p := m.place(); p != nil {
			t.Site, one.Lane = p.Name, p.Lane
		}
		for _, day := range days {
			file, err := daily.Open(files).Meter(day, m.id)
			if errors.Is(err, fs.ErrNotExist) {
				continue // the meter was not in service
			}
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			if q.site == "" || file.Site == q.site { // otherwise the meter was elsewhere on that day
				one.Days = append(one.Days, newTrendDay(day, file, m.hidden))
			}
		}
		t.Meters = append(t.Meters, one)
	}
	return t, nil
}

// availableDays returns the first and the last day of the daily files, or nil if there are none.
func availableDays(files fs.FS) (*daily.DaySpan, error) {
	if files == nil {
		return nil, nil
	}
	index, err := daily.Open(files).Index()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	days := index.Provisional
	for _, span := range index.Spans {
		days = append(days, span.First, span.Last)
	}
	if err != nil || len(days) == 0 {
		return nil, err
	}
	return &daily.DaySpan{First: slices.Min(days), Last: slices.Max(days)}, nil
}

func newTrendDay(day string, file *daily.Meter, hidden bool) trendDay {
	d := trendDay{Day: day, Provisional: file.Provisional, Measured: file.Measured, Refused: file.Refused}
	hasQuantiles := file.Quantiles != nil || file.QuantileRanges != nil
	if !hidden && hasQuantiles { // the meter may have become private after the file was written
		d.Quantiles = file.Quantiles
		d.QuantileRanges = file.QuantileRanges
		d.Unit = file.Unit
	}
	for hour, counts := range file.Hours {
		d.MeasuredByHour[hour], d.RefusedByHour[hour] = counts.Measured, counts.Refused
	}
	return d
}

// csvTable defines the columns of a CSV file that follow the common ones.
type csvTable struct {
	heading []string
	rows    func(*trendDay) [][]string
}

var dayRows = csvTable{
	heading: []string{"measured", "refused", "unit", "p05", "p25", "p50", "p75", "p95", "estimated",
		"p05_from", "p25_from", "p50_from", "p75_from", "p95_from",
		"p05_until", "p25_until", "p50_until", "p75_until", "p95_until"},
	rows: func(d *trendDay) [][]string {
		estimated := d.Quantiles != nil && d.QuantileRanges == nil
		ranges := cmp.Or(d.QuantileRanges, new(daily.QuantileRanges))
		row := []string{decimal(d.Measured), decimal(d.Refused), d.Unit}
		row = append(row, quantileCells(cmp.Or(d.Quantiles, new(daily.Quantiles)))...)
		row = append(row, strconv.FormatBool(estimated))
		row = append(row, quantileCells(&ranges.From)...)
		row = append(row, quantileCells(&ranges.Until)...)
		return [][]string{row}
	},
}

func quantileCells(q *daily.Quantiles) []string { return []string{q.P05, q.P25, q.P50, q.P75, q.P95} }

var hourRows = csvTable{[]string{"hour_utc", "measured", "refused"}, func(d *trendDay) (rows [][]string) {
	for hour, measured := range d.MeasuredByHour {
		rows = append(rows, []string{strconv.Itoa(hour), decimal(measured), decimal(d.RefusedByHour[hour])})
	}
	return rows
}}

func (s *Server) trendsCSV(name string, columns csvTable) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		t, err := s.trends(r)
		if err != nil {
			return nil, err
		}
		if t.Omitted > 0 { // a CSV file cannot indicate that it is incomplete
			return nil, reason.New(reason.TooLarge, "the site has %d meters, limit is %d; download each meter separately",
				len(t.Meters)+t.Omitted, maxTrendMeters)
		}
		return &file{contentType: "text/csv; charset=utf-8", name: name + "-" + t.From + "-" + t.Until + ".csv",
			content: t.csv(columns)}, nil
	}
}

func (t *trends) csv(columns csvTable) []byte {
	var rows [][]any
	for _, m := range t.Meters {
		lane := ""
		if m.Lane > 0 {
			lane = decimal(uint64(m.Lane))
		}
		for i := range m.Days {
			d := &m.Days[i]
			common := []string{t.Site, lane, m.Meter, d.Day, strconv.FormatBool(d.Provisional)}
			for _, rest := range columns.rows(d) {
				var row []any
				for _, cell := range slices.Concat(common, rest) {
					row = append(row, spreadsheetCell(cell))
				}
				rows = append(rows, row)
			}
		}
	}
	heading := append([]string{"site", "lane", "meter", "day", "provisional"}, columns.heading...)
	return []byte(table.Format(heading, rows))
}

var negativeNumber = regexp.MustCompile(`^-\d+(\.\d+)?$`)

// spreadsheetCell returns the cell for a text. A negative number needs no guard.
func spreadsheetCell(text string) any {
	if strings.HasPrefix(text, "-") && negativeNumber.MatchString(text) {
		return table.Verbatim(text)
	}
	return text
}
