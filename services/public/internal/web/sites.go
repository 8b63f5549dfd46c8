package web

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
)

// site is a place with its meters, such as the lanes of a road.
type site struct {
	place
	Light  light      `json:"light"` // worst status among the site's meters
	Meters []siteItem `json:"meters"`

	order string // the name, normalised for sorting
}

type siteItem struct {
	judgement
	Meter      string `json:"meter"`
	Lane       uint32 `json:"lane,omitempty"`
	Standing   string `json:"standing"`
	Instrument string `json:"instrument"`
}

// maxPoints bounds the points on the map, which would be unreadable with more.
const maxPoints = 5000

// sites returns a page of the places that match a query, and the map points of all matching places.
func (s *Server) sites(r *http.Request) (any, error) {
	q, err := parseQuestion(r.URL.Query())
	if err != nil {
		return nil, err
	}
	select {
	case s.siteReads <- struct{}{}:
		defer func() { <-s.siteReads }()
	case <-r.Context().Done():
		return nil, reason.New(reason.Overloaded, "too many concurrent requests for sites")
	}
	register, all, err := s.listing(r.Context())
	if err != nil {
		return nil, err
	}
	found, hidden := map[place]*site{}, 0
	for _, m := range all {
		where := m.place
		if where == nil {
			hidden++
		}
		if where == nil || !register.matches(m, q.words) {
			continue
		}
		v, err := register.judge(m)
		if err != nil {
			return nil, err
		}
		key := *where
		key.Lane = 0
		if found[key] == nil {
			found[key] = &site{place: key, Light: v.Light, order: plain(key.Name)}
		}
		one := found[key]
		if worse(v.Light, one.Light) > 0 {
			one.Light = v.Light
		}
		one.Meters = append(one.Meters, siteItem{judgement: v, Meter: m.id, Lane: where.Lane, Standing: string(m.standing),
			Instrument: register.modules[m.algorithm.Value()].terms.ModuleName})
	}
	sites := slices.AppendSeq(make([]*site, 0, len(found)), maps.Values(found))
	slices.SortFunc(sites, func(a, b *site) int {
		return cmp.Or(cmp.Compare(a.order, b.order), cmp.Compare(a.Meters[0].Meter, b.Meters[0].Meter))
	})
	points := [][]any{}
	for _, one := range sites {
		if one.Latitude != "" && len(points) < maxPoints {
			points = append(points, []any{one.Latitude, one.Longitude, one.Light, one.Name, one.Meters[0].Meter})
		}
	}
	shown, pages := pageOf(sites, q.page)
	return map[string]any{"found": len(sites), "page": q.page, "pages": pages, "sites": shown, "points": points,
		"hidden": hidden, "as_of": dateOf(r.Context())}, nil
}
