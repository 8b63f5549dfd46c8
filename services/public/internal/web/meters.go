package web

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// routesMeters registers the API of the meter and site pages.
func (s *Server) routesMeters(mux *http.ServeMux) {
	mux.Handle("GET /api/meters", s.answers(freshFor, s.meters, "q", "light", "page"))
	mux.Handle("GET /api/meters/{id}", s.answers(freshFor, s.meter, "at", "from", "until"))
	mux.Handle("GET /api/meters/{id}/days", s.answers(freshFor, s.days))
	mux.Handle("GET /api/days/{day}/challenged", s.answers(freshFor, s.challenged))
	mux.Handle("GET /api/instruments", s.answers(freshFor, s.instruments))
	mux.Handle("GET /api/sites", s.answers(freshFor, s.sites, "q", "page"))
}

const (
	rowsShown    = 50
	maxQuestion  = 200 // maximum length of a search query, in bytes
	maxPageAsked = 1 << 20
)

// question is a search query for a list, with the requested page number.
type question struct {
	words []string
	page  int // numbered from 1
}

func parseQuestion(query url.Values) (question, error) {
	q := question{words: strings.Fields(plain(query.Get("q"))), page: 1}
	if len(query.Get("q")) > maxQuestion {
		return q, reason.New(reason.TooLarge, "search query is %d bytes, limit is %d", len(query.Get("q")), maxQuestion)
	}
	if text := query.Get("page"); text != "" {
		page, err := strconv.Atoi(text)
		if err != nil || page < 1 || page > maxPageAsked {
			return q, reason.New(reason.Malformed, "invalid page %.20q: want a positive number", text)
		}
		q.page = page
	}
	return q, nil
}

// pageOf returns one page of the results, and the number of pages.
func pageOf[T any](found []T, page int) (shown []T, pages int) {
	first := min((page-1)*rowsShown, len(found))
	return found[first:min(first+rowsShown, len(found))], pagesFor(len(found))
}

func pagesFor(rows int) int { return max(1, (rows+rowsShown-1)/rowsShown) }

// meterRow is a meter in the list.
type meterRow struct {
	Meter string `json:"meter"`
	judgement
	Standing       string `json:"standing"` // a state.MeterStanding
	Site           *place `json:"site,omitempty"`
	Hidden         bool   `json:"hidden,omitempty"` // the meter is private, so its site is not shown
	Instrument     string `json:"instrument"`       // the module's name
	ModuleStanding string `json:"module_standing"`
	VerifiedUntil  string `json:"verified_until,omitempty"`
	Captured       string `json:"captured,omitempty"` // capture time of the newest measurement
	Alive          string `json:"alive,omitempty"`    // time of the newest measurement or heartbeat
}

// meters returns a page of the meters that match a query. The meters and their standing come from the followed
// ledger. The time of their last measurement comes from one replica.
func (s *Server) meters(r *http.Request) (any, error) {
	q, err := parseQuestion(r.URL.Query())
	if err != nil {
		return nil, err
	}
	register, all, err := s.listing(r.Context())
	if err != nil {
		return nil, err
	}
	only := light(r.URL.Query().Get("light"))
	found := 0
	shown := []*listed{}
	verdicts := map[string]judgement{}
	counts := map[light]int{}
	flagged := s.flagged(all)
	for _, m := range all {
		if !register.matches(m, q.words) {
			continue
		}
		v, err := register.judge(m)
		if err != nil {
			return nil, err
		}
		v.flag(flagged[m.id])
		if counts[v.Light]++; only != "" && only != v.Light {
			continue
		}
		if found/rowsShown == q.page-1 {
			shown, verdicts[m.id] = append(shown, m), v
		}
		found++
	}
	pages := pagesFor(found)
	rows, err := s.meterRows(r.Context(), register, shown, verdicts)
	return map[string]any{"registered": len(all), "found": found, "lights": counts, "page": q.page, "pages": pages,
		"as_of": dateOf(r.Context()), "meters": rows}, err
}

func (s *Server) meterRows(ctx context.Context, register *register, shown []*listed,
	verdicts map[string]judgement) ([]meterRow, error) {
	ids := make([]string, len(shown))
	for i, m := range shown {
		ids[i] = m.id
	}
	signs, err := s.signs(ctx, ids)
	if err != nil {
		return nil, err
	}
	rows := make([]meterRow, len(shown))
	for i, m := range shown {
		module, err := register.moduleOf(m.algorithm.Value())
		if err != nil {
			return nil, err
		}
		rows[i] = meterRow{Meter: m.id, judgement: verdicts[m.id], Standing: string(m.standing), Site: m.place,
			Hidden: m.hidden, Instrument: module.terms.ModuleName, ModuleStanding: string(module.standing),
			VerifiedUntil: moment(m.verifiedUntil), Captured: moment(signs[m.id].GetNewestCapturedAtUnixNano()),
			Alive: moment(alive(signs[m.id]))}
	}
	return rows, nil
}

func alive(m *ledgerv1.ListedMeter) int64 {
	return max(m.GetNewestCapturedAtUnixNano(), m.GetHeartbeatAtUnixNano())
}
