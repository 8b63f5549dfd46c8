package overview

import (
	"bytes"
	_ "embed"
	"html/template"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/platform/version"
)

//go:embed english.html.tmpl
var english string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"grouped": notation.Grouped, "length": length, "word": func(s State) string { return words[s] },
	"inc": func(i int) int { return i + 1 },
	"share": func(permille int) string {
		if permille < 0 {
			return "–"
		}
		return percent(permille)
	},
	"reasons": func(list []daily.Refusal) string {
		codes := map[string]uint64{}
		for _, r := range list {
			codes[r.Name] = r.Count
		}
		return shares(codes)
	},
	"spans": func(list []daily.CounterSpan) (text string) {
		for i, s := range list {
			if i == 5 {
				return text + ", ..."
			}
			if i > 0 {
				text += ", "
			}
			text += span(s.First, s.Last)
		}
		return text
	},
}).Parse(english))

// maxRows limits the rows in each table of the page. The CSV has all meters.
const maxRows = 200

// HTML returns the report as a self-contained page without scripts that prints on A4. The first sheet is a summary
// that an auditor can submit by itself.
func (r *Report) HTML(made time.Time) ([]byte, error) {
	striking := r.Striking()
	listed := claimsLast(r.Events)
	shown := struct {
		*Report
		Style                  template.CSS
		Made                   string
		Moment                 func(string) string
		Program                string
		Striking               []Meter
		MoreMeters, MoreEvents int
	}{r, receiptpage.Style(), r.short(notation.Time(made)), r.short, version.String(),
		striking[:min(maxRows, len(striking))],
		max(0, len(striking)-maxRows), max(0, len(listed)-maxRows)}
	copied := *r
	copied.Events = listed[:min(maxRows, len(listed))]
	shown.Report = &copied
	var out bytes.Buffer
	if err := page.Execute(&out, &shown); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// claimsLast moves the events about responsibility to the end. The claim of a fleet has one for each meter, and would
// otherwise fill the table.
func claimsLast(all []events.Event) []events.Event {
	var others, claims []events.Event
	for _, e := range all {
		if e.Kind == events.Responsibility {
			claims = append(claims, e)
		} else {
			others = append(others, e)
		}
	}
	return append(others, claims...)
}
