package standing

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// wantChanges returns the fields in which the right parameters of a measurement differ from those that it used. All
// parameters of the module count as one field.
func (w *world) wantChanges(m *measurement) (fields []string) {
	right, _ := w.rightParameters(m)
	if right == nil {
		return nil
	}
	used := m.parameters
	if right.site != used.site {
		fields = append(fields, "site: "+right.site+" instead of "+used.site)
	}
	if right.table != used.table {
		fields = append(fields, "table: "+cmp.Or(right.table, "none")+" instead of "+cmp.Or(used.table, "none"))
	}
	if w.rateOf(right) != w.rateOf(used) {
		fields = append(fields, "rate")
	}
	if right.other != used.other {
		fields = append(fields, "module")
	} else if !slices.Equal(right.values, used.values) {
		fields = append(fields, "parameter")
	}
	return fields
}

// checkChanges compares what a summary lists as corrected, and what it lists against the value.
func (w *world) checkChanges(m *measurement) {
	c := w.contents(m)
	standing := receipt.Describe(c.Receipt, c).Standing
	w.agree("the number of texts against the value", m, len(standing.Against), len(w.judge(m, false).objections))

	var got []string
	for _, change := range standing.Changes {
		switch change.What {
		case "site", "table":
			got = append(got, change.String())
		case "rate", "module", "parameter":
			got = append(got, change.What)
		}
	}
	w.agree("the corrected fields", m, slices.Compact(got), w.wantChanges(m))
}

type meterRow struct {
	Meter, Site string
	Corrected   bool
}

// listMeters runs "meter list", which takes no trust bundle.
func (s *served) listMeters(at string) []meterRow {
	var out, said bytes.Buffer
	words := []string{"meter", "list", "--at", at, "--json", "--server", s.endpoint.Address, "--spki", s.endpoint.SPKI}
	if code := command.Main(words, strings.NewReader(""), &out, &said); code != 0 {
		s.TB.Fatalf("lacre meter list: exit code %d: %s", code, &said)
	}
	var list struct{ Meters []meterRow }
	s.must(json.Unmarshal(out.Bytes(), &list))
	return list.Meters
}

// checkMeters compares the site that the lists and pages of meters show for the time of each measurement.
func (s *served) checkMeters() {
	ask := s.startSite()
	for _, m := range s.measurements {
		at := moment(m.captured)
		rows := s.listMeters(at)
		listed := rows[slices.IndexFunc(rows, func(r meterRow) bool { return r.Meter == m.meter })]
		s.agree("the site in meter list", m, listed.Site, s.want(m).site)
		if len(s.wantChanges(m)) > 0 {
			s.agree("whether meter list marks a correction", m, listed.Corrected, true)
		} else if right, _ := s.rightParameters(m); right == m.parameters {
			s.agree("whether meter list marks a correction", m, listed.Corrected, false)
		}
		s.agree("meter show", m, one[meterRow](s, "meter show %s --at %s --network-id %s", m.meter, at, s.ID), listed)

		var page struct {
			AsOf      string `json:"as_of"`
			Site      *struct{ Name string }
			Corrected bool
			Periods   []struct{ Assessment receipt.Assessment }
		}
		// The page has the time of the newest certificate. Its assessments have that of the newest block, which may be
		// earlier.
		testwait.Until(s.TB, "the site to catch up", func() error {
			ask(fmt.Sprintf("/api/meters/%s?at=%s", m.meter, at), "", &page)
			if page.AsOf != moment(s.now()) {
				return fmt.Errorf("the page is as of %s, want %s", page.AsOf, moment(s.now()))
			}
			if len(page.Periods) == 0 {
				return nil
			}
			return s.checkAssessedAtHead(page.Periods[0].Assessment)
		})
		s.agree("whether the meter's page marks a correction", m, page.Corrected, listed.Corrected)
		if page.Site != nil { // a household has none
			s.agree("the site on the meter's page", m, page.Site.Name, listed.Site)
		}
	}
}

func TestAMeterPageIsDatedAfterThePauseThatEndsAHistory(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	s.pass(m, 2)
	s.wait(9)
	check(true)
}

func TestACorrectionShowsWhileItsNewValuesAreScheduled(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	before := s.pass(m, 2)
	check(false)
	right := s.change(m, statement{at: s.now() + 90*minute, values: s.settings(1), site: "km 9"})
	s.correct(before.parameters, right, span{})
	check(false)
	meanwhile := s.pass(m, 2)
	s.agree("the model", meanwhile, s.wantChanges(meanwhile), []string{"site: km 9 instead of km 7", "parameter"})
	check(true)
}

func TestAnUndoneCorrectionChangesNothing(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	vehicle := s.pass(m, 2)
	s.replace(m, s.replace(m, vehicle.parameters, 1, "km 7"), 0, "km 7")
	s.agree("the model", vehicle, []any{s.want(vehicle).outcome, len(s.wantChanges(vehicle))}, []any{"unchallenged", 0})
	check(true)
}
