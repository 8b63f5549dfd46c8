package notifiedbody

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/typetest"
)

// checkShown fails if s is green, or if one of the texts is not among its problems and warnings.
func checkShown(t *testing.T, s base.Summary, texts ...string) {
	t.Helper()
	if s.Tone == screen.Good {
		t.Errorf("%q is green", s.Verdict)
	}
	shown := strings.Join(slices.Concat(s.Problems, s.Warnings), "\n")
	for _, text := range texts {
		if !strings.Contains(shown, text) {
			t.Errorf("%q is missing from:\n%s", text, shown)
		}
	}
}

func TestComparisonSummaryHidesNoProblem(t *testing.T) {
	report := &comparison.Report{
		Verdict: comparison.Fail,
		Counts:  comparison.Counts{NotJudged: 1},
		Points: []comparison.Point{
			{Line: 2, Verdict: comparison.Fail},
			{Line: 3, Verdict: comparison.Inconclusive},
		},
		Omissions:    []comparison.Omission{{Line: 4}},
		Reservations: []string{"a reservation"},
	}
	checkShown(t, summariseComparison(report), "line 2", "line 3", "line 4", "a reservation")

	report = &comparison.Report{Verdict: comparison.Pass, Warnings: []string{"a wide limit"}}
	checkShown(t, summariseComparison(report), "a wide limit")
}

func TestTypeTestSummaryHidesNoProblem(t *testing.T) {
	report := &typetest.Report{Criteria: []instrument.Criterion{
		{Held: true},
		{Grid: "three loops", Name: "no trap", Found: "2 traps"},
	}}
	s := new(moduleTest).summariseTypeTest(report, &instrument.Findings{})
	checkShown(t, s, "three loops", "no trap", "2 traps")
	if s.Passed != 1 {
		t.Errorf("%d checks passed, want 1", s.Passed)
	}
}

func TestAffectedSummaryHidesNoProblem(t *testing.T) {
	total := &affected.Total{
		Missing:     []affected.Gap{{Meter: "north"}},
		Open:        []affected.Gap{{Meter: "south"}},
		InFlight:    []affected.Gap{{Meter: "east"}},
		Coming:      1,
		Unconfirmed: "replaced keys",
	}
	checkShown(t, summariseAffected(total), "north", "south", "east", "1 meter may", "replaced keys")
}

func TestCanarySummariesHideNoProblem(t *testing.T) {
	list := &canary.List{Canaries: []canary.Canary{
		{Standing: canary.Overdue, Remarks: []string{"a remark"}},
		{Vectors: []canary.Judged{
			{Verdict: "match", Disagreements: []string{"two claims"}},
			{Verdict: "mismatch", Cause: canary.WrongResult, Detail: "too fast", Organisations: []string{"north"}},
			{Verdict: "missing"},
		}},
	}}
	checkShown(t, summariseCanaries(list), "overdue", "a remark", "two claims", "too fast", "north", "missing")

	results := []canary.Compared{{Verdict: "mismatch", Detail: "too fast"}, {Verdict: "match"}}
	checkShown(t, summariseReveal("test", results, "reveal.json"), "too fast")
}

func TestNarrowRegisterDropsSitesButNoStanding(t *testing.T) {
	meter := register.Meter{Meter: "north", Standing: "in service", ModuleStanding: "suspended", Doubted: true,
		Site: strings.Repeat("long ", 10)}
	text := narrowRegister(&register.Register{Meters: []register.Meter{meter}}, screen.Columns)
	if strings.Contains(text, "long") || !strings.Contains(text, "no valid approval, in doubt") {
		t.Error(text)
	}
}
