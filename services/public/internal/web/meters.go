package web

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// routesMeters answers what the pages on meters and sites ask.
func (s *Server) routesMeters(mux *http.ServeMux) {
	mux.Handle("GET /api/meters", s.answers(freshFor, s.meters))
	mux.Handle("GET /api/meters/{id}", s.answers(freshFor, s.meter))
	mux.Handle("GET /api/meters/{id}/days", s.answers(freshFor, s.days))
	mux.Handle("GET /api/days/{day}/challenged", s.answers(freshFor, s.challenged))
	mux.Handle("GET /api/sites", s.answers(freshFor, s.sites))
}

const (
	rowsShown    = 50
	maxQuestion  = 200 // bytes of what somebody looks for
	maxPageAsked = 1 << 20
)

// question is what somebody looks for in a list, and which page of it.
type question struct {
	words []string
	page  int // from 1
}

func parseQuestion(query url.Values) (question, error) {
	q := question{words: strings.Fields(plain(query.Get("q"))), page: 1}
	if len(query.Get("q")) > maxQuestion {
		return q, reason.New(reason.TooLarge, "a question of %d bytes, at most %d", len(query.Get("q")), maxQuestion)
	}
	if text := query.Get("page"); text != "" {
		page, err := strconv.Atoi(text)
		if err != nil || page < 1 || page > maxPageAsked {
			return q, reason.New(reason.Malformed, "page %.20q, want a number from 1 on", text)
		}
		q.page = page
	}
	return q, nil
}

// pageOf cuts a page out of what was found, and says how many there are.
func pageOf[T any](found []T, page int) (shown []T, pages int) {
	first := min((page-1)*rowsShown, len(found))
	return found[first:min(first+rowsShown, len(found))], max(1, (len(found)+rowsShown-1)/rowsShown)
}

// meterRow is a meter in the list.
type meterRow struct {
	Meter string `json:"meter"`
	judgement
	Standing       string `json:"standing"` // a state.MeterStanding
	Site           *place `json:"site,omitempty"`
	Hidden         bool   `json:"hidden,omitempty"` // it is somebody's own, so no site is shown
	Instrument     string `json:"instrument"`       // the module's name
	ModuleStanding string `json:"module_standing"`
	VerifiedUntil  string `json:"verified_until,omitempty"`
	Captured       string `json:"captured,omitempty"` // the newest measurement
	Alive          string `json:"alive,omitempty"`    // its newest sign of life, that one or a heartbeat
}

// meters lists a page of those that fit a question. Which there are and how they stand the followed ledger says; when
// they
// measured last, one replica.
func (s *Server) meters(r *http.Request) (any, error) {
	q, err := parseQuestion(r.URL.Query())
	if err != nil {
		return nil, err
	}
	register, err := s.register(time.Now())
	if err != nil {
		return nil, err
	}
	all, err := register.all()
	if err != nil {
		return nil, err
	}
	only, found := light(r.URL.Query().Get("light")), []*registered{}
	verdicts, counts, flagged := map[string]judgement{}, map[light]int{}, s.flagged(all)
	for _, m := range all {
		if !m.matches(q.words) {
			continue
		}
		v, err := register.judge(m)
		if err != nil {
			return nil, err
		}
		v.flag(flagged[m.id])
		verdicts[m.id] = v
		counts[v.Light]++
		if only == "" || only == v.Light {
			found = append(found, m)
		}
	}
	shown, pages := pageOf(found, q.page)
	rows, err := s.meterRows(r.Context(), register, shown, verdicts)
	return map[string]any{"registered": len(all), "found": len(found), "lights": counts, "page": q.page, "pages": pages,
		"as_of": moment(register.ledger.Head().BlockTimeUnixNano), "meters": rows}, err
}

func (s *Server) meterRows(ctx context.Context, register *register, shown []*registered,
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
		rows[i] = meterRow{Meter: m.id, judgement: verdicts[m.id], Standing: string(m.standing), Site: m.place(),
			Hidden:     m.hidden,
			Instrument: m.module.terms.ModuleName, ModuleStanding: string(m.module.standing),
			VerifiedUntil: moment(register.verifiedUntil(m)), Captured: moment(signs[m.id].GetNewestCapturedAtUnixNano()),
			Alive: moment(alive(signs[m.id]))}
	}
	return rows, nil
}

func alive(m *ledgerv1.ListedMeter) int64 {
	return max(m.GetNewestCapturedAtUnixNano(), m.GetHeartbeatAtUnixNano())
}
