package auditor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/counterproof"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
)

func TestSummariesHideNoProblem(t *testing.T) {
	audited := func(r audit.Report) base.Summary { return summariseAudit(&source.Audited{Report: &r}) }
	findings := []audit.Finding{
		{Kind: audit.WrongResult, Verdict: receipt.Refuted},
		{Kind: audit.ModuleWithheld, Verdict: receipt.Undecidable},
	}
	check := func(s base.Summary, tone screen.Tone, want ...string) {
		t.Helper()
		text := s.Format(screen.Screen{Columns: 1000})
		if s.Tone != tone {
			t.Errorf("tone %d, want %d:\n%s", s.Tone, tone, text)
		}
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Errorf("%q is missing from:\n%s", part, text)
			}
		}
	}

	check(audited(audit.Report{Verdict: receipt.Verified}), screen.Good, "VERIFIED: no findings\n")
	check(audited(audit.Report{Verdict: receipt.Refuted, Findings: findings, Omitted: 1}),
		screen.Bad, "REFUTED: 3 findings", "WRONG_RESULT", "MODULE_WITHHELD", "1 more finding ")
	check(audited(audit.Report{Verdict: receipt.Verified, Measurements: 2, ReExecuted: 1, Unconfirmed: "old keys"}),
		screen.Caution, "1 measurement was not re-executed", "old keys")
	check(summariseAudit(&source.Audited{Damage: "bad page"}), screen.Bad, "REFUTED: 1 storage problem\n", "bad page")
	check(summariseAudit(&source.Audited{Damage: "bad page", Report: &audit.Report{Findings: findings[:1]}}),
		screen.Bad, "REFUTED: 1 storage problem and 1 finding\n")
	check(summariseAudit(&source.Audited{Report: &audit.Report{Verdict: receipt.Undecidable}, Ended: "interrupted"}),
		screen.Caution, "before the audit stopped", "not checked: interrupted")

	check(summariseReport(&overview.Report{Verdict: receipt.Refuted, Answers: []overview.Answer{
		{State: overview.Bad, Answer: "gaps"}, {State: overview.Doubt, Answer: "behind"},
	}}), screen.Bad, "gaps", "behind")
	check(summariseReport(&overview.Report{Verdict: receipt.Verified,
		Objections: []overview.Objection{{What: "seal"}}}),
		screen.Caution, "seal")
	check(summariseCompleteness(&completeness.Result{Verdict: receipt.Verified, Unconfirmed: "old keys"}),
		screen.Caution, "old keys")

	check(summariseDailyCheck(&dailyCheck{Days: 1}), screen.Good, "1 closed day\n")
	check(summariseDailyCheck(&dailyCheck{Days: 1, NotCompared: []string{"day-4"}}), screen.Caution,
		"could not be compared", "day-4")
	check(summariseDailyCheck(&dailyCheck{Days: 1, Different: []string{"a.json"}, Older: []string{"day-1"},
		Unassessed: []string{"day-2"}, Uninspected: []string{"day-3"}, Unconfirmed: "old keys"}),
		screen.Bad, "1 file differs", "a.json", "day-1", "day-2", "day-3", "old keys")

	check(summariseCounterproof(&counterproof.Report{Compared: 9, Beyond: 1, RefusedHere: 2, RefusedThere: 3,
		Expired: 4, Other: 5}), screen.Caution, "1 recording ", "2 rec", "3 rec", "4 rec", "5 rec")
	check(summariseSilence(&silence.Answer{Listed: []silence.Meter{{Undelivered: 1, Missing: 2}}}, receipt.Refuted),
		screen.Bad, "never heard", "1 newer sample signed", "2 older samples")
	check(summariseEvents(&events.List{Events: []events.Event{{Detail: "claims differ"}}, Unverified: true}),
		screen.Caution, "1 event\n", "claims differ", "not verified")

	check(summariseMonitor(nil, map[monitor.Kind]int{monitor.MeterSilent: 1}, nil), screen.Caution, "METER_SILENT")
	check(summariseMonitor([]monitor.Finding{{Kind: monitor.TwoRoots, Severity: monitor.Critical}}, nil,
		errors.New("unreachable")), screen.Bad, "TWO_ROOTS", "unreachable")
}

func TestAWideAccountOmitsTheOrganisations(t *testing.T) {
	c := &account.Account{By: account.Meter, Organisations: []string{"institute"}, Rows: []account.Row{{Key: "m"}}}
	if text := fitAccount(c, 80); !strings.Contains(text, "institute") {
		t.Errorf("80 columns:\n%s", text)
	}
	if text := fitAccount(c, 40); strings.Contains(text, "institute") || !strings.Contains(text, "--details") {
		t.Errorf("40 columns:\n%s", text)
	}
}

func TestOnlyALaterSampleClosesAPeriod(t *testing.T) {
	last := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const notEnded, notClosed = "the period has not ended", "no later sample closes the period"
	for name, c := range map[string]struct {
		end  bound
		now  time.Time
		want []string
	}{
		"no period":               {bound{}, last, nil},
		"counters":                {bound{counter: 3}, last, nil},
		"a sample at the end":     {bound{unixNano: last.UnixNano()}, last, nil},
		"a sample just before":    {bound{unixNano: last.UnixNano() + 1}, last.Add(time.Hour), []string{notClosed}},
		"an end in the future":    {bound{unixNano: last.UnixNano() + 1}, last, []string{notEnded, notClosed}},
		"a meter's clock is fast": {bound{unixNano: last.UnixNano()}, last.Add(-time.Second), []string{notEnded}},
	} {
		file := &completeness.Result{Verdict: receipt.Verified, Until: last.Format(time.RFC3339)}
		got := judgeCompleteness([]*completeness.Result{file}, c.end, c.now)
		verified := got.Verdict == receipt.Verified
		if !slices.Equal(got.Open, c.want) || verified != (c.want == nil) {
			t.Errorf("%s: %s, open %q; want open %q", name, got.Verdict, got.Open, c.want)
		}
	}
}

func TestAnOutageKeepsItsCause(t *testing.T) {
	first := causeOf(&base.UnreachedError{Address: "a", Waited: time.Second})
	if again := causeOf(&base.UnreachedError{Address: "a"}); again != first {
		t.Errorf("the cause changed from %q to %q", first, again)
	}
	if causeOf(&base.UnreachedError{Address: "b"}) == first {
		t.Error("another replica's failure has the same cause")
	}
}
