package base

import (
	"io"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
)

func assessed(outcome receipt.Outcome, use receipt.ValueKind) *receipt.Assessment {
	return &receipt.Assessment{Outcome: outcome, Use: use, AsOf: "2026-01-01T00:00:01Z"}
}

func TestJudge(t *testing.T) {
	usable := assessed(receipt.OutcomeUnchallenged, receipt.CertifiedValue)
	valueless := assessed(receipt.OutcomeUnchallenged, receipt.NoValue)
	unknown := assessed(receipt.OutcomeUnknown, receipt.NoValue)
	contested := assessed(receipt.OutcomeContested, receipt.NoValue)
	recalculated := assessed(receipt.OutcomeCorrected, receipt.RecalculatedValue)
	unproven := assessed(receipt.OutcomeUnchallenged, receipt.CertifiedValue)
	unproven.Caveats = []receipt.Caveat{receipt.CaveatEquivocationsUnproven}
	type values = []*receipt.Assessment
	for name, test := range map[string]struct {
		values                  values
		result                  Result
		usual, byDefault, asked int
	}{
		"usable":              {values{usable}, Result{}, 0, 0, 0},
		"nothing":             {nil, Result{}, 0, 0, 0},
		"no value to use":     {values{usable, valueless, usable}, Result{}, 0, 1, 1},
		"unknown":             {values{usable, unknown}, Result{}, 0, 2, 2},
		"no beats unknown":    {values{unknown, contested, unknown}, Result{}, 0, 1, 1},
		"recalculated":        {values{recalculated}, Result{}, 0, 1, 1},
		"a future outcome":    {values{assessed("new", receipt.CertifiedValue)}, Result{}, 0, 1, 1},
		"uncheckable":         {values{assessed(receipt.OutcomeUncheckable, receipt.NoValue)}, Result{}, 2, 2, 2},
		"incomplete":          {values{usable}, Result{Incomplete: "gap"}, 0, 2, 2},
		"no beats incomplete": {values{contested}, Result{Incomplete: "gap"}, 2, 1, 1},
		"unusable":            {values{usable}, Result{Unusable: "stale"}, 0, 1, 1},
		"not recomputed":      {values{usable}, Result{NotRecomputed: "no module"}, 0, 2, 2},
		"unproven":            {values{usable, unproven, usable}, Result{}, 0, 0, 2},
		"unproven on a bill":  {values{unproven}, Result{Binding: true}, 0, 2, 2},
		"no beats unproven":   {values{unproven, contested}, Result{}, 0, 1, 1},
		"undecided stays":     {values{usable}, Result{}, 2, 2, 2},
		"refuted stays":       {values{unknown}, Result{}, 1, 1, 1},
		"failed stays":        {values{contested}, Result{}, 3, 3, 3},
	} {
		for _, a := range test.values {
			test.result.Add("", a)
		}
		for app, want := range map[*App]int{
			{StrictGiven: true}:               test.usual,
			{Strict: true}:                    test.byDefault,
			{Strict: true, StrictGiven: true}: test.asked,
		} {
			app.Err = io.Discard
			if got := Finish(io.Discard, app.Judge(&test.result, test.usual)); got != want {
				t.Errorf("%s, with strict %t and given %t: exit code %d, want %d",
					name, app.Strict, app.StrictGiven, got, want)
			}
		}
	}
}

func TestJudgeOfRows(t *testing.T) {
	var result Result
	var stderr strings.Builder
	app := &App{Strict: true, Err: &stderr}
	oldest := assessed(receipt.OutcomeUnchallenged, receipt.CertifiedValue)
	oldest.AsOf = "2026-01-01T00:00:00.5Z"
	lateCanary := assessed(receipt.OutcomeLate, receipt.NoValue)
	lateCanary.Also = []receipt.Outcome{receipt.OutcomeCanary}
	result.AddRow("m", 1, assessed(receipt.OutcomeUnchallenged, receipt.CertifiedValue))
	result.AddRow("m", 2, oldest)
	result.AddRow("m", 3, assessed(receipt.OutcomeRefused, receipt.NoValue))
	result.AddRow("m", 4, lateCanary)
	if err := app.Judge(&result, ExitOK); err != nil || stderr.String() != "usable as of "+oldest.AsOf+"\n" {
		t.Errorf("with a refusal and a canary: %v, %q", err, &stderr)
	}

	result.AddRow("m", 5, assessed(receipt.OutcomeLate, receipt.NoValue))
	code := Finish(&stderr, app.Judge(&result, ExitOK))
	if code != ExitRefuted || !strings.Contains(stderr.String(), "not usable: meter m, counter 5") {
		t.Errorf("with a late row: exit code %d, %q", code, &stderr)
	}
}
