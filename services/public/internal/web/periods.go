package web

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// period is an objections.Period as the API returns it.
type period struct {
	From       string              `json:"from"`
	Until      string              `json:"until"` // exclusive
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Standing   string              `json:"standing,omitempty"`
}

// maxSpan is the longest span that a request may ask about. A local day has up to 25 hours.
const maxSpan = 48 * time.Hour

// parseSpan returns the capture times in a query's "from" and "until" parameters. If the query has neither, it returns
// the given instant.
func parseSpan(query url.Values, at time.Time) (from, until int64, err error) {
	if !query.Has("from") && !query.Has("until") {
		return at.UnixNano(), at.UnixNano() + 1, nil
	}
	first, err := parseTime(query.Get("from"))
	if err != nil {
		return 0, 0, err
	}
	end, err := parseTime(query.Get("until"))
	if err != nil {
		return 0, 0, err
	}
	if length := end.Sub(first); length <= 0 || length > maxSpan {
		return 0, 0, reason.New(reason.Malformed, "until is %s after from; want more than 0 and at most %s", length, maxSpan)
	}
	return first.UnixNano(), end.UnixNano(), nil
}

func parseTime(text string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.Year() < 1971 || t.Year() > 2200 {
		return t, reason.New(reason.Malformed, "invalid time %.40q: want RFC 3339, such as 2026-12-24T12:00:00Z", text)
	}
	return t, nil
}

// periods assesses the captures of a meter between two times. The given list holds the statements on the meter.
func (s *Server) periods(ctx context.Context, ledger *follower.Snapshot, m *registered, stated []receipt.Stated,
	from, until int64) ([]period, error) {
	span, lists := receipt.Span{From: from, Until: until}, [][]receipt.Stated{stated}
	versions, err := objections.VersionsDuring(m.meter, span)
	if err != nil {
		return nil, err
	}
	for i, v := range versions {
		if slices.ContainsFunc(versions[:i], func(earlier objections.Version) bool { return earlier.Module == v.Module }) {
			continue
		}
		onModule, err := s.statementsOnModule(ctx, ledger, v.Module)
		if err != nil {
			return nil, err
		}
		lists = append(lists, onModule)
	}
	index, err := objections.Of(lists...)
	if err != nil {
		return nil, err
	}
	if index.Equivocations, err = s.equivocations(ctx, ledger); err != nil {
		return nil, err
	}
	found, err := index.Periods(m.id, span, ledger.Head().BlockTimeUnixNano)
	var list []period
	for _, p := range found {
		list = append(list, period{notation.Moment(p.From), notation.Moment(p.Until), p.Assessment, string(p.Standing)})
	}
	return list, err
}
