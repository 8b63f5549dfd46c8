package command

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file tests that a command, "lacre meter batch" and a form of "lacre office" draft the same statements from the
// same fields, with the same questions, warnings and refusals. Only a command may guess a certificate, and none
// guesses a fact about the instrument.

// The kinds of entry that "lacre meter batch" lacks. They are named like their forms.
const (
	correctParameters   = "correct-parameters"
	correctVerification = "correct"
	doubt               = "doubt"
)

// An entry is what an examiner types about one meter.
type entry struct {
	kind       string // one of batch.Changes, or one of the constants above
	meter      string
	of         *instrument.Instrument // it has no name if the module is not built in
	module     *instrument.Module
	fields     map[string]string // by flag
	parameters map[string]int64
}

func day(months int) string { return time.Now().UTC().AddDate(0, months, 0).Format(time.DateOnly) }

func (e *entry) setsParameters() bool {
	return e.kind == batch.Register || e.kind == batch.Parameters || e.kind == correctParameters
}

func (e *entry) hasParameter(name string) bool {
	return slices.ContainsFunc(e.schema().Parameters, func(f approval.Field) bool { return f.Name == name })
}

func (e *entry) schema() approval.Schema { return approval.SchemaOf(e.module.Definition) }

// demanded returns the fields that a table and a form never guess, because neither the instrument nor the ledger
// determines them.
func (e *entry) demanded() map[string]string {
	fields := map[string]string{}
	if e.kind == batch.Register || e.kind == batch.Resealed || e.kind == "verified" {
		fields = map[string]string{"certificate": "C/new", "from": day(0), "until": day(12)}
	}
	if e.kind == batch.Register {
		fields["table"] = "none"
	}
	if e.kind == batch.Register && e.of.Name == "" {
		fields["rate"] = "10"
		fields["channels"] = "1"
	} else if e.kind == batch.Register && !e.of.Intervals && e.of.Session == nil {
		fields["rate"] = fmt.Sprint(e.of.SampleRateMillihertz / 1000)
		fields["channels"] = fmt.Sprint(e.of.Channels)
	}
	if e.kind == batch.Register && e.module.OnRoad() {
		fields["spacing"] = "2500"
	}
	return fields
}

// choices returns right values for the other fields of the entry's kind.
func (e *entry) choices() (required, optional map[string]string) {
	place := map[string]string{"site": "km 7", "seal": "4712", "latitude": "-23.55", "longitude": "-46.6"}
	if e.module.OnRoad() {
		place["lane"] = "2"
		place["table"] = "br"
	}
	if e.of.Name != "" {
		place["rate"] = fmt.Sprint(e.of.SampleRateMillihertz / 1000)
	}

	switch e.kind {
	case batch.Register:
		maps.Copy(place, map[string]string{"model": "LX 2", "type-approval": "417/2025"})
		required = map[string]string{"module": fmt.Sprintf("%x", e.module.Digest)}
		if e.of.Name != "" {
			place["channels"] = fmt.Sprint(e.of.Channels)
		}
		return required, place
	case batch.Parameters:
		maps.Copy(place, map[string]string{"at": day(1), "reason": "moved"})
		return map[string]string{"site": "km 8"}, place
	case correctParameters:
		return map[string]string{"site": "km 8", "reason": "mistyped", "statement": "1", "at": day(1)}, place
	case correctVerification:
		return map[string]string{"statement": "1", "reason": "mistyped"}, nil
	case doubt:
		return map[string]string{"from": day(-1), "reason": "drift"}, map[string]string{"until": day(1), "statement": "1"}
	case batch.Resealed:
		return map[string]string{"seal": "4712"}, map[string]string{"reason": "repaired"}
	case "seal-broken":
		return nil, map[string]string{"last-intact": day(0), "reason": "found open"}
	case "suspend", "resume", "decommission":
		return nil, map[string]string{"at": day(1), "reason": "examination"}
	}
	return nil, map[string]string{"reason": "examination"}
}

// fill gives the entry its necessary fields and parameters, and each other one with the given probability.
func (e *entry) fill(random *rand.Rand, probability float64) {
	required, optional := e.choices()
	e.fields = e.demanded()
	maps.Copy(e.fields, required)
	for _, name := range slices.Sorted(maps.Keys(optional)) {
		if random.Float64() < probability {
			e.fields[name] = optional[name]
		}
	}

	e.parameters = map[string]int64{}
	if !e.setsParameters() || e.of.Session != nil && e.kind != batch.Register {
		return
	}
	for i, f := range e.module.Parameters {
		necessary := e.of.Session != nil || e.kind == batch.Register && !slices.Contains(e.module.Presets, f.Name)
		givenAsField := f.Name == statement.Spacing && e.fields["spacing"] != ""
		if !givenAsField && (necessary || random.Float64() < probability/2) {
			e.parameters[f.Name] = e.module.Typical[i]
		}
	}
}

// A mistake changes an entry. Every front end must notice it.
type mistake struct {
	name    string
	make    func(*entry) (applies bool)
	want    string // a regular expression for the refusal, question or warning
	refused bool
}

// mistyped replaces the value of a field, if the entry's kind has that field.
func mistyped(name, value string) func(*entry) bool {
	return func(e *entry) bool {
		required, optional := e.choices()
		applies := required[name]+optional[name]+e.demanded()[name] != ""
		e.fields[name] = value
		return applies
	}
}

func mistypedParameter(name string, value int64) func(*entry) bool {
	return func(e *entry) bool {
		e.parameters[name] = value
		return e.setsParameters() && e.hasParameter(name)
	}
}

func mistakes(random *rand.Rand) []mistake {
	return []mistake{
		{"none", func(*entry) bool { return true }, "", false},
		{"a misspelt table", mistyped("table", "bra"), `no national table bra\b.*\bbr\b`, false},
		{"a table that is not published", mistyped("table", "uy-2030"), `no national table uy-2030`, false},
		{"the table of another instrument", func(e *entry) bool {
			e.fields["table"] = "br"
			return e.setsParameters() && !e.module.OnRoad()
		}, "does not measure", false},
		{"a rate in the wrong unit", func(e *entry) bool {
			return mistyped("rate", "7")(e) && e.module.Ranges != nil
		}, "sample rate is 7 Hz", true},
		{"too few channels", func(e *entry) bool {
			return mistyped("channels", "1")(e) && e.module.Ranges != nil
		}, "channels is 1,", true},
		{"a parameter out of range", func(e *entry) bool {
			if e.module.Ranges == nil {
				return false
			}
			at := 1 + random.IntN(len(e.module.Parameters)-1)
			return mistypedParameter(e.module.Parameters[at].Name, 10*e.module.Ranges(e.module.Typical)[at].Most)(e)
		}, "refuse every recording", true},
		{"a delay of five samples", mistypedParameter("channel_delay", 5000), "sample period is only 1000 us", false},
		{"an uncertainty in the wrong unit", func(e *entry) bool {
			return mistypedParameter("channel_delay_expanded_uncertainty", 20_000)(e) && mistyped("table", "br")(e)
		}, "permissible error", false},
		{"a negative lane", mistyped("lane", "-1"), "(?i)lane", true},
		{"negative channels", mistyped("channels", "-2"), "channels", true},
		{"a latitude beyond the pole", mistyped("latitude", "123"), "degrees", true},
		{"a certificate for a century", func(e *entry) bool {
			return mistyped("until", day(1200))(e) && e.kind != doubt
		}, "more than 20 years", false},
		{"a certificate that ends first", mistyped("until", day(-2)), "not after", true},
		{"the certificate of another meter", mistyped("certificate", "C/other"), "also given", false},
		{"a start in the wrong year", mistyped("at", day(36)), "more than a year", false},
		{"a seal that is intact in the future", mistyped("last-intact", day(1)), "future|after the block time", true},
	}
}

// topics matches each question and warning, in the wording of the terminal and in that of the office.
var topics = regexp.MustCompile(`no national table \S+|does not measure|sample period is only|` +
	`permissible error|more than 20 years|also given|more than a year|is not known here|refuses every recording|` +
	`coordinates is 0|omits .*`)

// fieldNames makes the office's labels equal to the flags.
var fieldNames = strings.NewReplacer("--", "", "“", "", "”", "", "number of ", "", "sample ", "", "type approval",
	"type-approval")

// topicsOf returns the sorted topics of questions and warnings. A text without a known topic is its own topic.
func topicsOf(remarks []string) (list []string) {
	for _, text := range remarks {
		if topic := topics.FindString(text); topic != "" {
			text = fieldNames.Replace(strings.ToLower(topic))
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// compare drafts an entry in each front end that has its kind.
func (w *drafter) compare(t *testing.T, e *entry, m mistake) {
	want := w.byCommand(t, e)
	outcomes := map[string]outcome{"command": want, "form": w.byForm(t, e)}
	if slices.Contains(batch.Changes(), e.kind) {
		outcomes["table"] = w.byTable(t, e)
	}

	for way, got := range outcomes {
		said := strings.Join(append(got.remarks, got.refusal), "\n")
		if refused := got.refusal != ""; refused != m.refused || !regexp.MustCompile(m.want).MatchString(said) {
			t.Errorf("%v %v: the %s says %q, want %q and refused = %t", e.fields, e.parameters, way, said, m.want, m.refused)
		}
		if !slices.Equal(got.statements, want.statements) {
			t.Errorf("%v: the %s drafts\n%s\nand the command\n%s", e.fields, way, got.statements, want.statements)
		}
		if !slices.Equal(topicsOf(got.remarks), topicsOf(want.remarks)) {
			t.Errorf("%v: the %s remarks %q, and the command %q", e.fields, way, got.remarks, want.remarks)
		}
	}
}

// refuseGuesses checks that the front ends refuse an entry that lacks a demanded field, or a parameter that scales or
// shifts a new meter's value.
func (w *drafter) refuseGuesses(t *testing.T, e *entry) {
	check := func(name string) {
		isCertificate := name == "certificate" || name == "from" || name == "until"
		if w.byTable(t, e).refusal == "" || w.byForm(t, e).refusal == "" {
			t.Errorf("%s: a table or a form guesses %s", e.module.Name, name)
		}
		if !isCertificate && !strings.Contains(w.byCommand(t, e).refusal, name) {
			t.Errorf("%s: the command does not ask for %s", e.module.Name, name)
		}
	}
	for name, value := range e.demanded() {
		delete(e.fields, name)
		check(name)
		e.fields[name] = value
	}
	for _, name := range []string{"channel_delay", "voltage_full_scale", "current_full_scale", "current_delay",
		"meter_constant", "correction", "interval_length"} {
		if value, given := e.parameters[name]; given && e.kind == batch.Register {
			delete(e.parameters, name)
			check(name)
			e.parameters[name] = value
		}
	}
}

// TestEveryFrontEndDraftsTheSame gives the same fields and mistakes to a command, `meter batch` and the office, for
// every built-in module, and compares their drafts, warnings and refusals.
func TestEveryFrontEndDraftsTheSame(t *testing.T) {
	testtier.Integration(t)
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	w := newDrafter(t)
	models := w.approveAll(t)
	w.registerMeters(t, models, random)

	run := func(e entry, m mistake, probability float64) (applies bool) {
		e.meter = meterFor(&e)
		e.fill(random, probability)
		if !m.make(&e) {
			return false
		}
		name := fmt.Sprintf("%s/%s/%s %s/%s", w.name, e.kind, e.module.Name, e.module.Version, m.name)
		t.Run(name, func(t *testing.T) { w.compare(t, &e, m) })
		return true
	}
	all := mistakes(random)
	everyModule := testtier.Sample(t, false, true) // the sample makes a mistake with the first module that allows it
	w.openOffice(t)
	for _, e := range models {
		e.kind = batch.Register
		run(e, all[0], 0)
	}

	w.rename(t, "metrology.example") // only a development network has defaults for the texts and the facts
	w.openOffice(t)
	for _, kind := range append(batch.Changes(), correctParameters, correctVerification, doubt) {
		tried := make(map[string]bool)
		for i, e := range models {
			e.kind = kind
			if i > 0 && !e.setsParameters() {
				break // the module does not matter
			}
			run(e, all[0], 0)
			run(e, all[0], 1)
			for _, m := range all {
				if everyModule || !tried[m.name] {
					tried[m.name] = run(e, m, 0.5)
				}
			}
			e.meter = meterFor(&e)
			e.fill(random, 0.5)
			w.refuseGuesses(t, &e)
		}
	}
}

// A released build could register a meter that its module refuses, or with a delay that needs a flag now.
func TestAMeterWithOldMistakesCanBeChanged(t *testing.T) {
	testtier.Integration(t)
	w := newDrafter(t)
	w.approveAll(t)
	w.openOffice(t)
	of := instrument.Default()
	w.registerUnchecked(t, "refused", of, func(m *recordv1.MeterRegistration) {
		m.Channels = 1
		m.Parameters[speed.ParameterMinSignalToNoise] = 1
	})
	w.registerUnchecked(t, "delayed", of, func(m *recordv1.MeterRegistration) {
		m.Parameters[speed.ParameterChannelDelay] = 5000
	})

	for _, c := range []struct {
		mistake
		kind       string
		parameters map[string]int64
	}{
		{mistake{name: "another field", want: "refuses every recording"}, batch.Parameters, nil},
		{mistake{name: "a correction", want: "refuses every recording"}, correctParameters, nil},
		{mistake{name: "a suspension"}, "suspend", nil},
		{mistake{name: "one of two repairs", want: "channels is 1,"}, correctParameters,
			map[string]int64{"min_signal_to_noise": 4000}},
		{mistake{name: "another wrong value", want: "would refuse", refused: true}, batch.Parameters,
			map[string]int64{"min_signal_to_noise": 2}},
	} {
		e := entry{kind: c.kind, meter: "refused", of: of, module: of.Current(), parameters: c.parameters}
		e.fields, _ = e.choices()
		t.Run(c.name, func(t *testing.T) { w.compare(t, &e, c.mistake) })
	}

	must(t, "meter", "keygen", "new")
	table := filepath.Join(t.TempDir(), "meters.csv")
	noError(t, os.WriteFile(table, []byte("meter;channel_delay\ndelayed;6 ms\n"), 0o600))
	for _, args := range [][]string{
		{"register", "new", "--parameter=channel_delay=5 ms", "--draft", filepath.Join(t.TempDir(), "draft")},
		{"parameters", "delayed", "--seal", "2"},
		{"correct", "delayed", "--seal", "2", "--reason", "mistyped"},
		{"parameters", "delayed", "--parameter=channel_delay=6 ms"},
		{"correct", "delayed", "--parameter=channel_delay=6 ms", "--reason", "mistyped"},
		{"batch", "parameters", table},
	} {
		args = append([]string{"meter"}, args...)
		if code, _, stderr := lacre(args...); code != base.ExitUsage || !strings.Contains(stderr, "add --odd-delay") {
			t.Errorf("%q: exit code %d, want a demand for --odd-delay\n%s", args, code, stderr)
		}
		must(t, append(args, "--odd-delay")...)
	}
}
