package try

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/testbed/attack"
)

// maxDescribedAttacks is the largest run whose summary describes the attacks that were answered.
const maxDescribedAttacks = 3

func summariseScenarios(scenarios []attack.Scenario) base.Summary {
	names := make([]string, len(scenarios))
	for i, scenario := range scenarios {
		names[i] = scenario.Name
	}
	s := base.Summary{
		Verdict: plural.Count(len(names), "attack") + " can be run against a temporary network",
		Next:    []string{"lacre attack show " + names[0], "lacre attack run --all"},
	}
	s.Add("Names", strings.Join(names, ", "))
	return s
}

func summariseScenario(scenario attack.Scenario) base.Summary {
	s := base.Summary{Verdict: scenario.Name, Next: []string{"lacre attack run " + scenario.Name}}
	s.Add("Attack", scenario.Attacker)
	s.Add("Answer", scenario.Answer)
	s.Add("Record", scenario.Record)
	return s
}

// summariseAttacks summarises a run of the planned number of attacks that ended with runErr.
func summariseAttacks(results []attack.Result, planned int, runErr error) base.Summary {
	s := base.Summary{Tone: screen.Good, Verdict: "Answered: every attack was refused or detected"}
	for _, r := range results {
		if !r.Held {
			s.Problems = append(s.Problems, r.Name+" succeeded: "+r.Seen)
			continue
		}
		s.Passed++
		if planned <= maxDescribedAttacks {
			addSeen(&s, r)
		}
	}
	if runErr != nil {
		s.Tone = screen.Caution
		s.Verdict = "Incomplete: the run ended with an error"
		s.Add("Run", fmt.Sprintf("%d of %s", len(results), plural.Count(planned, "attack")))
	}
	if len(s.Problems) > 0 {
		s.Tone = screen.Bad
		s.Verdict = "Failed: " + plural.Count(len(s.Problems), "attack") + " succeeded"
	}
	return s
}

// exposedValue matches the report of a false measurement that an audit found. It captures the first of the certified
// values, the first of the recomputed values, and the endorsers.
var exposedValue = regexp.MustCompile(
	`^accepted, and exposed: .*; claimed VALID: ([^,]+),.* found VALID: ([^,;]+).*; endorsed by ([^;]+)$`)

// addSeen adds what was observed of an attack that was answered.
func addSeen(s *base.Summary, r attack.Result) {
	match := exposedValue.FindStringSubmatch(r.Seen)
	if match == nil {
		s.Add("Seen", r.Name+": "+r.Seen)
		return
	}
	s.Add("Seen", r.Name+": the ledger certified a false value, because enough endorsers signed it. "+
		"The audit found it afterwards.")
	s.Add("Certified", match[1])
	s.Add("Recomputed", match[2])
	s.Add("Signed by", match[3])
}
