package standing

// This file has histories that once gave a wrong answer. Each states the right answer, and is then compared on every
// surface like a generated one.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var always = span{founded - 60*minute, forever}

// fixed serves a ledger with the meter m-1 at km 7, and returns it with the function that watches its surfaces.
func fixed(t *testing.T, instrument string, verified span) (*served, *meter, func(last bool)) {
	t.Helper()
	prepare(t)
	s := serve(t, instrument, state.RecordVersion)
	check := s.watch()
	m := s.register("m-1", "km 7", verified)
	return s, m, check
}

// pass measures a variant of a recording a minute later.
func (s *served) pass(m *meter, variant int) *measurement {
	s.wait(1)
	return s.measure(m, s.record(m, variant, s.now()), s.now())
}

// replace corrects a statement to new parameters, and returns those.
func (s *served) replace(m *meter, wrong *statement, settings int64, site string) *statement {
	right := s.change(m, statement{at: s.now() + 2*minute, values: s.settings(settings), site: site})
	s.wait(2)
	s.correct(wrong, right, span{})
	return right
}

// The gate generates too few histories for the surfaces to be sure of meeting these outcomes.
func TestS12_EverySurfaceShowsARefusedALateAndAContestedMeasurement(t *testing.T) {
	s, m, check := fixed(t, "speed", always)
	s.pass(m, 4) // the module refuses this variant
	doubted := s.pass(m, 2)
	s.doubt(m.ID, nil, span{doubted.captured, doubted.captured + 1})
	s.wait(1)
	captured := s.now()
	s.wait(lateness/minute + 1)
	s.measure(m, s.record(m, 2, captured), captured)

	var got []string
	for _, measured := range s.measurements {
		got = append(got, s.want(measured).outcome)
	}
	s.agree("the model", nil, got, []string{"refused", "contested", "late"})
	check(true)
}

func TestS12_ACorrectionOfACorrectionCounts(t *testing.T) {
	s, m, check := fixed(t, "speed", always)
	vehicle := s.pass(m, 2)
	s.replace(m, s.replace(m, vehicle.parameters, 1, "km 7"), 2, "km 7")
	a := s.want(vehicle)
	s.agree("the model", vehicle, []any{a.outcome, a.use, a.considered}, []any{"corrected", "recalculated", 75_000})
	check(true)
}

// The statements are those with which "lacre meter correct" corrects the past alone.
func TestACarrierOfOneNanosecondCorrectsOnlyThePast(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	past := s.pass(m, 2)
	s.change(m, statement{at: s.now() + minute, values: s.settings(1), site: "km 9"})
	s.pass(m, 2)
	carrier := s.change(m, statement{at: s.now() + minute + 1, values: s.settings(2), site: "km 7"})
	s.doubt(m.ID, carrier, span{carrier.at, forever})
	s.change(m, statement{at: carrier.at + 1, values: s.settings(1), site: "km 9"})
	s.correct(past.parameters, carrier, span{})
	s.doubt(m.ID, carrier)
	s.pass(m, 2)
	today := s.pass(m, 2)
	s.agree("the model", nil, []any{s.want(past).considered, s.want(today).outcome}, []any{75_000, "unchallenged"})
	check(true)
}

func TestAMeasurementAfterDroppedParametersCanBeChecked(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	dropped := s.change(m, statement{at: s.now() + 2*minute, values: s.settings(1), site: "km 7"})
	s.correct(dropped, nil, span{})
	s.wait(3)
	s.agree("the model", nil, s.want(s.pass(m, 3)).outcome, "unchallenged")
	check(true)
}

func TestS12_ARevealVoidsOnlyItsOwnSignals(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	var tests []*test
	var got []string
	for _, sent := range []int{3, 2} { // a real vehicle takes the counter of the second signal
		tests = append(tests, s.commit(m, s.record(m, 3, s.now()), false))
		s.pass(m, sent)
	}
	tests = append(tests, s.commit(m, s.record(m, 3, s.now()), false))
	check(false) // it issues two tickets
	for _, test := range tests {
		s.reveal(test)
	}
	s.pass(m, 3) // the third signal arrives after its reveal
	for _, measured := range s.measurements {
		got = append(got, s.want(measured).outcome)
	}
	s.agree("the model", nil, got, []string{"canary", "unchallenged", "canary"})
	check(true)
}

func TestTicketsFollowACorrectedSite(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	slow, fast := s.pass(m, 1), s.pass(m, 3)
	check(false)
	s.replace(m, slow.parameters, 0, "km 70")
	s.agree("the model", nil, []string{s.want(slow).site, s.want(fast).outcome}, []string{"km 70", "unchallenged"})
	check(true)
}

func TestACorrectedRateAndATableOfAnotherScaleGiveNoConsideredValue(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	needPython(t)
	first := s.pass(m, 2)
	s.publishScaled("uy", statement{at: s.now() + minute, deduct: 5000, scale: 1})
	right := statement{at: s.now() + minute, values: s.settings(0), site: "km 7", rate: s.rateOf(first.parameters) + 1}
	s.correct(first.parameters, s.change(m, right), span{})
	right.at += minute
	right.table = "uy"
	s.change(m, right)
	s.wait(2)
	second := s.pass(m, 2)
	s.agree("the model", nil, []any{s.want(first).use, s.want(second).considered}, []any{"none", 0})
	s.checkPython()
	check(true)
}

func TestAnUncertaintyAboveThePermissibleErrorGivesNoValue(t *testing.T) {
	testtier.Integration(t)
	s, precise, check := fixed(t, "speed", always)
	needPython(t)
	s.publishScaled("uy", statement{at: s.now() + minute, deduct: 3000, stated: true})
	passUnder := func(table string, variant int) *measurement {
		id := fmt.Sprint("m-", len(s.meters)+1)
		return s.pass(s.enrol(statement{meter: id, site: "km 7", valid: always, table: table,
			values: s.settings(imprecise)}), variant)
	}
	passUnder("br", 2) // within the 7 km/h
	passUnder("br", 3)
	passUnder("uy", 3)
	passUnder(noTable, 3)
	passUnder("ar", 3) // the ledger has no such table
	overstated := passUnder("br", 3)
	understated := s.pass(precise, 3)
	check(false) // it issues the notices and tickets that the corrections change
	s.replace(s.meters[len(s.meters)-1], overstated.parameters, 0, "km 7")
	s.replace(precise, understated.parameters, imprecise, "km 7")

	var got []string
	for _, m := range s.measurements {
		got = append(got, s.want(m).use)
	}
	s.agree("the model", nil, got, "[certified none certified certified none recalculated none]")
	s.checkPython()
	check(true)
}

func TestS12_APeriodIsJudgedAsAWhole(t *testing.T) {
	testtier.Integration(t)
	for name, c := range map[string]struct {
		instrument string
		during     func(s *served, m *meter, middle span)
	}{
		"meterDoubted": {"ocmf", func(s *served, m *meter, middle span) { s.doubt(m.ID, nil, middle) }},
		"meterSuspended": {"interval", func(s *served, m *meter, middle span) {
			s.status(m, suspend, middle.from, span{})
			s.status(m, resume, middle.until, span{})
		}},
		"meterUnverified": {"interval", func(s *served, m *meter, middle span) {
			s.status(m, verified, 0, span{middle.until, forever})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			verification, middle := always, span{founded + 16*minute, founded + 17*minute}
			if name == "meterUnverified" {
				verification.until = middle.from
			}
			s, m, check := fixed(t, c.instrument, verification)
			before := s.pass(m, 0)
			s.wait(8)
			c.during(s, m, middle)
			during := s.pass(m, 3)
			s.agree("the model", nil, []any{s.want(before).outcome, s.want(during).objections[0][:len(name)]},
				[]any{"unchallenged", name})
			check(true)
		})
	}
}

func TestS14_ReplacedDecisionsNeverApply(t *testing.T) {
	testtier.Integration(t)
	s, m, check := fixed(t, "speed", always)
	in := func(minutes int64) int64 { return s.now() + minutes*minute }
	s.publish("br", 3000, in(3))
	s.publish("br", 4000, in(2))
	s.moduleStatus(supersede, in(2))
	s.moduleStatus(moduleSuspend, in(3))
	s.pass(m, 2)
	check(false)
	s.publish("br", 5000, in(1))
	s.moduleStatus(supersede, 0)
	s.moduleStatus(moduleSuspend, in(4))
	s.pass(m, 2)
	s.moduleStatus(moduleResume, in(1))
	s.wait(4)
	s.pass(m, 2)
	var got []int64
	for _, vehicle := range s.measurements {
		got = append(got, s.want(vehicle).considered/1000)
	}
	s.agree("the model", nil, got, []int{92, 94, 94})
	check(true)
}

func TestS13_EverySurfaceFollowsTransfersAndSubstitutes(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	s := serve(t, "speed", 5)
	check, m := s.watch(), s.register("m-1", "km 7", always)
	corrected := s.pass(m, 2) // under the founding configuration
	s.configure(5, bodies...)
	s.configure(6, bodies...)
	s.assign("meter/m-1", "nb", corrected.parameters)
	s.configure(6, bodies[1:]...)
	s.assign("body/nb", "nb-b", nil)
	s.assign("unassigned", "nb-c", nil)
	s.replace(m, corrected.parameters, 1, "km 7")
	lifted, doubted, suspended := s.pass(m, 3), s.pass(m, 3), s.pass(m, 3)
	s.as(bodies[2:], func() { s.doubt(m.ID, nil, span{lifted.captured, doubted.captured + 1}) })
	check(false)
	s.as([]string{roots}, func() { s.doubt(m.ID, nil, span{doubted.captured, doubted.captured + 1}) })
	s.permit(inspectors, 1)
	s.as(inspectors[:1], func() {
		s.status(m, suspend, suspended.captured, span{})
		s.moduleStatus(moduleSuspend, suspended.captured)
	})
	s.moduleStatus(supersede, s.now()+minute)
	s.moduleStatus(supersede, 0)
	var got []any
	for _, vehicle := range s.measurements {
		got = append(got, s.want(vehicle).outcome, len(s.want(vehicle).objections))
	}
	s.agree("the model", nil, got, []any{"corrected", 1, "unchallenged", 0, "contested", 1, "contested", 2})
	check(true)

	const authority = "market surveillance authority market"
	module := s.Algorithm.String()
	for line, phrases := range map[string][]string{
		"meter history m-1 --at " + moment(s.now()) + " --network-id " + s.ID.String(): {"by " + authority,
			"by organisation " + s.Config.Organisations[0].Id},
		"approval history " + module:   {authority, "cancels the planned supersession"},
		"key uses surveillance/market": {"meter/m-1", authority + " may suspend"},
		"key uses notified-body/nb":    {"meter/m-1 is claimed by notified body nb"},
		"key uses notified-body/nb-c":  {"supersession cancelled"},
		"audit report":                 {"claims or transfers of responsibility", "permissions for market surveillance"},
		"monitor --once --from 2026-01-01 --state @/monitor": {
			"everything of notified body nb is transferred to notified body nb-b", authority + " may suspend"},
	} {
		out, said := s.lacre("%s", line)
		for _, phrase := range phrases {
			if !strings.Contains(out, phrase) {
				t.Errorf("lacre %s does not print %q:\n%s%s", line, phrase, out, said)
			}
		}
	}
}

func TestAWithdrawnNoticeStaysWithdrawn(t *testing.T) {
	s, m, _ := fixed(t, "speed", always)
	doubted, cancelled, unwritten := s.pass(m, 3), s.pass(m, 3), s.pass(m, 3)
	want := func(flags string, list []*measurement, statuses ...string) {
		t.Helper()
		var got []string
		for _, row := range s.notices(flags, list...) {
			got = append(got, row.Status)
		}
		s.agree("notice "+flags, nil, got, statuses)
	}
	want("", s.measurements[:2], "ready", "ready")
	s.doubt(m.ID, nil, span{doubted.captured, doubted.captured + 1})
	want("", s.measurements[:2], "withdrawn", "ready")
	s.doubt(m.ID, nil)
	want("--withdraw", []*measurement{cancelled, unwritten}, "withdrawn", "withdrawn")
	want("--withdraw", []*measurement{cancelled}, "withdrawn")
	want("", s.measurements, slices.Repeat([]string{"withdrawn"}, 3)...)
	folders, err := os.ReadDir(s.path("notices"))
	s.must(err)
	s.agree("folders", nil, fmt.Sprint(folders), "[d m-1_1.withdrawn/ d m-1_2.withdrawn/ d m-1_3.withdrawn/]")

	s.must(os.RemoveAll(s.path("notices/m-1_1.withdrawn")))
	want("", s.measurements[:1], "ready")
}
