package standing

// This file checks that less evidence never gives another value. It verifies every subset of a measurement's files.
// The result must be the model's answer as of the evidence's date, or else give no value and name a missing file.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	page "github.com/lacre-metrology/lacre/services/public/page/answer"
)

// noTable is the table of parameters that should name none.
const noTable = "none"

// An edition is the files of a measurement that were fetched at one time.
type edition struct {
	*measurement
	files map[string][]byte // by kind: receipt, bundle, or the suffix of a companion file
	// The model's answers at that time: with all statements, and with all files.
	then, offline answer
}

// A selection is a receipt or a bundle with some of its companion files.
type selection struct {
	*edition
	kinds []string // the first is that of the main file
	name  string   // of the main file
}

func (f *selection) has(kind string) bool { return slices.Contains(f.kinds, kind) }

func (f *selection) content(kind string) []byte {
	if !f.has(kind) {
		return nil
	}
	return f.files[kind]
}

// A result is what a verifier says about a selection.
type result struct {
	answer
	unknown bool
	missing []string
}

// offline is like want for a verifier that has all files and no replica. Without a register, files can prove only the
// version of a table that the bundle contains.
func (s *served) offline(m *measurement) answer {
	a := s.want(m)
	config, err := state.GetConfig(s.Store)
	s.must(err)
	needsTable := a.use != "none" || a.outcome == "unchallenged" || a.uncertain
	if !needsTable || config.CommitsToRegister(s.Store.Head().Height) {
		return a
	}
	right, _ := s.rightParameters(m)
	if right.table == "" || right.table == m.parameters.table && s.tableAt(right.table, m.captured) != nil {
		return a
	}
	if a.outcome == "unchallenged" {
		a.outcome = "unknown"
	}
	return a.withoutValue()
}

// fetchEdition collects whatever files the commands write for a measurement.
func (s *served) fetchEdition(m *measurement) *edition {
	e := &edition{measurement: m, files: map[string][]byte{}, then: s.want(m), offline: s.offline(m)}
	dir, err := os.MkdirTemp(s.dir, "edition")
	s.must(err)
	s.lacre("trust update")
	s.lacre("receipt get %s %d --out %s/receipt", m.meter, m.counter, dir)
	s.lacre("bundle get %s %d --out %s/bundle", m.meter, m.counter, dir)
	entries, err := os.ReadDir(dir)
	s.must(err)
	for _, entry := range entries {
		main, suffix, _ := strings.Cut(entry.Name(), ".")
		e.files[cmp.Or(suffix, main)], err = os.ReadFile(dir + "/" + entry.Name())
		s.must(err)
	}
	s.agree("the number of files that both commands write", m, len(entries), 2*(len(e.files)-1))
	return e
}

// addRenewal adds today's renewal file to an edition.
func (s *served) addRenewal(e *edition) {
	s.lacre("trust update")
	s.write("renewed.standing", e.files["standing"])
	s.lacre("receipt renew %s", s.write("renewed", e.files["receipt"]))
	e.files["renewal"] = s.read("renewed.renewal")
}

// subsetsOf writes every subset of the editions' files.
func (s *served) subsetsOf(editions []*edition) (all []*selection) {
	for i, e := range editions {
		choices := [][]string{{"receipt"}, {"bundle"}}
		for _, companion := range slices.Sorted(maps.Keys(e.files)) {
			if companion == "receipt" || companion == "bundle" {
				continue
			}
			for _, kinds := range choices {
				choices = append(choices, append(slices.Clone(kinds), companion))
			}
		}
		for _, kinds := range choices {
			f := &selection{edition: e, kinds: kinds, name: fmt.Sprintf("%d-%s", i, strings.Join(kinds, "+"))}
			s.write(f.name, e.files[kinds[0]])
			for _, companion := range kinds[1:] {
				s.write(f.name+"."+companion, e.files[companion])
			}
			all = append(all, f)
		}
	}
	return all
}

func resultOf(a *receipt.Assessment, s *receipt.Summary) result {
	return result{answer: answerOf(a, s), unknown: a.Applies(receipt.OutcomeUnknown), missing: a.Missing}
}

// agreeExactly requires the wanted answer. Only a bundle has the raw vector that a recalculation needs.
func (s *served) agreeExactly(verifier string, f *selection, got result, want answer) {
	s.TB.Helper()
	recalculatedUncertainty := want.outcome == "corrected" && want.uncertain
	needsRecalculation := want.use == "recalculated" || recalculatedUncertainty
	if needsRecalculation && got.use == "none" && f.has("receipt") && slices.Contains(got.missing, "bundle") {
		want = want.withoutValue()
	}
	s.agree(verifier+" "+f.name, f.measurement, got.answer, want)
}

// agreeOffline applies the rule at the top of this file.
func (s *served) agreeOffline(verifier string, f *selection, got result) {
	s.TB.Helper()
	what := fmt.Sprintf("%s %s gives %+v", verifier, f.name, got)
	s.agree(what+"; a present file is called missing", f.measurement, slices.ContainsFunc(got.missing, f.has), false)
	if complete := len(f.kinds) == len(f.files)-1; complete {
		s.agreeExactly(verifier, f, got, f.offline)
	}
	if !got.unknown {
		s.agreeExactly(verifier, f, got, f.then)
		return
	}
	s.agree(what+"; an unknown outcome has a use", f.measurement, got.use, "none")
	s.agree(what+"; a missing file is named", f.measurement, len(got.missing) > 0, true)
}

func (s *served) subsetsOffline(subsets []*selection) {
	for _, f := range subsets {
		got := one[verdict](s, "receipt verify @/%s", f.name)
		s.agreeOffline("receipt verify", f, resultOf(&got.Assessment, got.Summary))
	}
}

func (s *served) subsetsToday(subsets []*selection) {
	for _, f := range subsets {
		got := one[verdict](s, "receipt verify @/%s --today", f.name)
		s.agreeExactly("receipt verify --today", f, resultOf(&got.Assessment, got.Summary), s.want(f.measurement))
	}
}

// subsetsOnThePage checks the page's first answer, and its comparison with today's ledger.
func (s *served) subsetsOnThePage(subsets []*selection) {
	site := s.startSite()
	responses := map[string]json.RawMessage{}
	ask := func(path, body string, answer any) { // most requests are equal, and the site limits their rate
		response := responses[body]
		if response == nil {
			site(path, body, &response)
			responses[body] = response
		}
		s.must(json.Unmarshal(response, answer))
	}
	for _, f := range subsets {
		q := page.Question{Name: f.name, Content: f.content(f.kinds[0]), Standing: f.content("standing"),
			Register: f.content("register"), Table: f.content("table"), Renewal: f.content("renewal"),
			Trust: s.read("trust"), Runner: s}
		if s.instrument.Name == generated {
			q.Module = s.instrument.Current().Bytes()
		}
		got := page.Check(q)
		s.agreeOffline("the check page", f, resultOf(got.Assessment, got.Summary))
		got = page.Check(s.withToday(ask, q))
		s.agreeExactly("the page's comparison", f, resultOf(got.Assessment, got.Summary), s.offline(f.measurement))
	}
}

func (s *served) subsetsInGo(subsets []*selection) {
	s.subsetsToday(subsets)
	s.subsetsOffline(subsets)
	s.subsetsOnThePage(subsets)
}

func (s *served) subsetsInPython(subsets []*selection) {
	var files []string
	for _, f := range subsets {
		files = append(files, s.path(f.name))
	}
	module := s.write("module.wasm", s.instrument.Current().Bytes())
	for i, found := range s.runPython(files, "--module", module) {
		got := found.result()
		got.site = subsets[i].then.site // Python shows no site
		s.agreeOffline("verify.py", subsets[i], got)
		s.agree("whether verify.py dates "+subsets[i].name, nil, got.unknown || found.Assessment.AsOf != "", true)
	}
}

// exploreSubsets generates histories. It checks the files of the first measurement as they were after its round,
// with a later renewal, and the final files of one measurement for each kind of answer.
func exploreSubsets(t *testing.T, fixed int, check func(*served, []*selection)) {
	exploreWith(t, anyInstrument, fixed, func(tb testing.TB, instrument string, version uint32) (*world, func(bool)) {
		s := serve(tb, instrument, version)
		var editions []*edition
		return s.world, func(last bool) {
			if editions == nil && len(s.measurements) > 0 {
				editions = append(editions, s.fetchEdition(s.measurements[0]))
			}
			if !last || editions == nil {
				return
			}
			s.addRenewal(editions[0])
			seen := map[string]bool{}
			for _, m := range s.measurements {
				a := s.want(m)
				right, _ := s.rightParameters(m)
				kind := fmt.Sprint(a.outcome, a.use, a.considered == 0, m.certified().defect() == "",
					right != nil && right.table != m.parameters.table)
				if !seen[kind] {
					editions = append(editions, s.fetchEdition(m))
				}
				seen[kind] = true
			}
			check(s, s.subsetsOf(editions))
		}
	})
}

// changeTables checks a measurement whose table is corrected: its files from before the correction, those from after
// it, and the earlier receipt and bundle with the later companion files. Table uy deducts 3 km/h at the capture and
// other amounts before and after it. Table ar begins after the capture.
func changeTables(t *testing.T, check func(*served, []*selection)) {
	t.Run("no correction", func(t *testing.T) {
		s := serve(t, "speed", state.RecordVersion)
		vehicle, _ := s.passUnder("uy")
		check(s, s.subsetsOf([]*edition{s.fetchEdition(vehicle)}))
	})
	for _, c := range []struct {
		wrong, right string
		version      uint32
		use          string
		considered   int64
	}{
		{noTable, "br", state.RecordVersion, "recalculated", 92_000},
		{"br", "uy", 5, "recalculated", 96_000},
		{"br", "ar", state.RecordVersion, "none", 0},
		{"ar", noTable, state.RecordVersion, "recalculated", 0},
		{"ar", "uy", 4, "recalculated", 96_000},
	} {
		t.Run(c.wrong+" to "+c.right, func(t *testing.T) {
			s := serve(t, "speed", c.version)
			vehicle, correctTable := s.passUnder(c.wrong)
			before := s.fetchEdition(vehicle)
			correctTable(c.right)
			after := s.fetchEdition(vehicle)
			s.agree("the model", vehicle, []any{after.then.use, after.then.considered}, []any{c.use, c.considered})

			mixed := *after
			mixed.files = maps.Clone(after.files)
			mixed.files["receipt"] = before.files["receipt"]
			mixed.files["bundle"] = before.files["bundle"]
			check(s, slices.DeleteFunc(s.subsetsOf([]*edition{before, after, &mixed}), func(f *selection) bool {
				return f.edition == &mixed && !f.has("standing") // only the standing file has the later date
			}))
		})
	}
}

// passUnder measures a vehicle under a table, and returns it with a function that corrects that table.
func (s *served) passUnder(wrong string) (*measurement, func(right string)) {
	s.publish("uy", 5000, s.now()+minute)
	s.publish("uy", 3000, s.now()+2*minute) // the instant of the capture
	s.publish("uy", 1000, s.now()+2*minute+1)
	s.publish("ar", 4000, s.now()+2*minute+1)
	m := s.enrol(statement{meter: "m-1", site: "km 7", valid: always, table: wrong})
	s.wait(1)
	vehicle := s.pass(m, 2)
	return vehicle, func(right string) {
		changed := s.change(m, statement{at: s.now() + 2*minute, values: s.settings(0), site: "km 7", table: right})
		s.correct(vehicle.parameters, changed, span{})
	}
}

func TestEverySubsetAgreesWithTheModel(t *testing.T) {
	testtier.Integration(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	changeTables(t, (*served).subsetsInGo)
	t.Run("generated", func(t *testing.T) { exploreSubsets(t, 2, (*served).subsetsInGo) })
}

func TestPythonAgreesOnEverySubset(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	changeTables(t, (*served).subsetsInPython)
	t.Run("generated", func(t *testing.T) { exploreSubsets(t, 2, (*served).subsetsInPython) })
}

func TestACorrectedTableCountsOnEverySurface(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	s := serve(t, "speed", state.RecordVersion)
	check := s.watch()
	_, correctTable := s.passUnder("br")
	correctTable("uy")

	s.lacre("bundle get m-1 1 --with-standing --out @/whole")
	report, _ := s.lacre("receipt report @/whole")
	s.agree("whether the report names the corrected table", nil, strings.Contains(report, "“uy”, version 2"), true)
	s.must(os.Remove(s.path("whole.table")))
	for words, want := range map[string]string{
		"verify": "Missing: the .table file", "report --lang pt-BR": "Falta o arquivo .table",
	} {
		out, _ := s.lacre("receipt %s @/whole", words)
		if !strings.Contains(out, want) || strings.Contains(out, "Value to use") || strings.Contains(out, "em inglês") {
			t.Errorf("receipt %s: want %q and no value to use, got\n%s", words, want, out)
		}
	}
	check(true)
}

func TestPythonAndGoIgnoreAnUnprovenTable(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	s := serve(t, "speed", state.RecordVersion)
	vehicle, correctTable := s.passUnder("br")
	correctTable("uy")
	earlier := s.fetchEdition(vehicle).files
	s.wait(1)
	files := s.fetchEdition(vehicle).files
	genuine := string(files["table"])
	var paths []string
	for name, content := range map[string]string{
		"stale":     string(earlier["table"]),
		"altered":   strings.ReplaceAll(genuine, "km/h", "mi/h"),
		"truncated": genuine[:len(genuine)-1],
		"misnamed":  string(files["register"]),
		"other-key": strings.Replace(string(files["register"]), "register-proof", "table-proof", 1),
		"empty":     "",
	} {
		paths = append(paths, s.write(name, files["bundle"]))
		s.write(name+".standing", files["standing"])
		s.write(name+".table", []byte(content))
	}
	want := result{answer: s.want(vehicle).listed(), unknown: true, missing: []string{"table"}}
	for i, found := range s.runPython(paths, "--module", s.write("module.wasm", s.instrument.Current().Bytes())) {
		s.agree("verify.py "+paths[i], vehicle, found.result(), want)
		s.agree("receipt verify "+paths[i], vehicle, s.findingOf(paths[i]).Assessment, found.Assessment)
	}
}

func TestAnUnfitTableLeavesOnlyTheMeasuredValue(t *testing.T) {
	testtier.Integration(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s := serve(t, "speed", state.RecordVersion)
	s.publishScaled("uy", statement{at: s.now() + minute, deduct: 5000, scale: 1})
	s.pass(s.enrol(statement{meter: "m-1", site: "km 7", valid: always, table: "uy"}), 2)

	row, _ := s.lacre("meter measurements m-1")
	sum, _ := s.lacre("meter measurements m-1 --sum speed")
	if !strings.Contains(row, "NO TOLERANCE") || strings.Contains(sum, "DO NOT USE") {
		t.Errorf("want a row without a tolerance and a usable sum, got\n%s%s", row, sum)
	}
	s.lacre("receipt get m-1 1 --out @/receipt")
	verify := []string{"receipt", "verify", s.path("receipt"), "--trust", s.path("trust")}
	s.agree("the exit code", nil, command.Main(verify, strings.NewReader(""), io.Discard, io.Discard), base.ExitRefuted)
}
