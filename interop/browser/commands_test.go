package browser_test

import (
	"encoding/json"
	"html"
	"strings"
	"time"
)

// assessment is the JSON field of that name.
type assessment struct{ Outcome, Headline, Use, Show string }

type considered struct{ Considered, NotToBeUsed string }

// shown is what "receipt show --json" prints.
type shown struct {
	Assessment assessment
	Summary    struct {
		CapturedAt   time.Time
		Considered   considered
		Recalculated struct{ Considered considered }
	}
}

// considered returns the considered value of a kind as decimal text, or "" for the kind "none".
func (s shown) considered(kind string) string {
	return map[string]string{
		"certified": s.Summary.Considered.Considered, "recalculated": s.Summary.Recalculated.Considered.Considered,
	}[kind]
}

// fileCommands checks the commands that read a receipt or a bundle, and returns what they agree on.
func (s stage) fileCommands(c situation) shown {
	run := func(command string, flags ...string) (string, int) {
		out, _, code := s.try(append([]string{"receipt", command, c.files[0], "--trust", s.site.Trust, "--zone", "UTC"},
			flags...)...)
		return out, code
	}
	out, _ := run("show", "--json")
	want := decode[shown](s.T, out)
	if got := want.Assessment; got.Outcome != c.outcome || got.Use != c.use ||
		c.use != "none" && want.considered(c.use) == "" {
		s.Fatalf("receipt show: got %+v, want %s with the value %s", want, c.outcome, c.use)
	}
	out, code := run("verify", "--json")
	if got := decode[shown](s.T, out).Assessment; got != want.Assessment || (code == 0) != (c.use == "certified") {
		s.Errorf("receipt verify: got %+v and exit code %d; receipt show has %+v", got, code, want.Assessment)
	}
	for _, command := range []string{"verify", "show"} {
		out, _ := run(command)
		first, _, _ := strings.Cut(out, "\n")
		value := speed.FindString(first)
		if !strings.HasPrefix(first, strings.TrimSuffix(want.Assessment.Headline, ".")) ||
			!sameSpeed(value, want.considered(c.use)) {
			s.Errorf("receipt %s begins with %q, want %q and the value %q", command, first, want.Assessment.Headline,
				want.considered(c.use))
		}
	}
	out, _ = run("report")
	opening, _, _ := strings.Cut(html.UnescapeString(out), "<h2>")
	_, large, _ := strings.Cut(opening, `class="figures"`)
	if !strings.Contains(opening, `data-outcome="`+c.outcome+`"><strong>`+want.Assessment.Headline) ||
		!sameSpeed(speed.FindString(large), want.considered(c.use)) {
		s.Errorf("receipt report: want %q and the value %q:\n%s", want.Assessment.Headline, want.considered(c.use), opening)
	}
	return want
}

// listCommands checks the commands that read the ledger.
func (s stage) listCommands(c situation, want shown) {
	captured := want.Summary.CapturedAt
	only := []string{"--json", "--network", s.site.Dir, "--from", captured.Format(time.RFC3339Nano),
		"--until", captured.Add(1).Format(time.RFC3339Nano)}
	for _, command := range [][]string{
		{"meter", "measurements", c.meter}, {"affected", "--meter", c.meter}, {"meter", "bill", c.meter, "--sum", "speed"},
	} {
		out, complaints, _ := s.try(append(command, only...)...)
		// The last object is the row or the bill. "affected" also lists earlier recordings that overlap it.
		var got struct{ Assessment assessment }
		decoder := json.NewDecoder(strings.NewReader(out))
		err := decoder.Decode(&got)
		for err == nil && decoder.More() {
			got.Assessment = assessment{}
			err = decoder.Decode(&got)
		}
		if err != nil {
			s.Errorf("%s: %v\n%s", command, err, complaints)
			continue
		}
		if a, b := got.Assessment, want.Assessment; a.Outcome != b.Outcome || a.Use != b.Use || a.Show != b.Show ||
			a.Headline != b.Headline && (a.Outcome != "unchallenged" || lead(a.Headline) != lead(b.Headline)) {
			s.Errorf("%s: got %+v; receipt show has %+v", command, a, b)
		}
	}
}

// auditReport is what "audit report --json" prints. It counts measurements by outcome.
type auditReport struct {
	Meters []struct {
		Meter    string
		Outcomes map[string]int
	}
}

func (s stage) auditReport() auditReport {
	out, _, _ := s.try("audit", "report", "--json", "--network", s.site.Dir)
	return decode[auditReport](s.T, out)
}

// outcome returns the gravest outcome that the report shows for any measurement of a meter, or "" if it omits the
// meter.
func (r auditReport) outcome(meter string) string {
	for _, m := range r.Meters {
		for _, outcome := range []string{"refused", "late", "contested", "corrected", "unchallenged"} {
			if m.Meter == meter && m.Outcomes[outcome] > 0 {
				return outcome
			}
		}
	}
	return ""
}
