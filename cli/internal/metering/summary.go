package metering

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/intake/importer"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/meter/conformance"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// shownValues is the number of measured samples that a summary lists. It lists all samples without a value.
const shownValues = 10

// summariseSent returns the summary of a run that signed the given number of samples. runErr is the error with which
// the run ends, if any.
func summariseSent(answered []SentSample, signed int, runErr error) base.Summary {
	s := base.Summary{Tone: screen.Good}
	measured := 0
	for _, one := range answered {
		if problem := one.problem(); problem != "" {
			s.Problems = append(s.Problems, fmt.Sprintf("sample %d%s: %s", one.Counter, one.origin(), problem))
			continue
		}
		measured++
		if measured <= shownValues {
			s.Add(fmt.Sprintf("Sample %d", one.Counter), one.outcome()+one.origin())
		}
	}
	if measured > shownValues {
		s.Add("More", plural.Count(measured-shownValues, "value")+"; --details lists all, with their receipts")
	}
	if pending := signed - len(answered); pending > 0 {
		s.Problems = append(s.Problems, plural.Phrase(pending, "sample has", "samples have")+" no answer yet")
	}
	s.Verdict = fmt.Sprintf("Measured %d of %s", measured, plural.Count(signed, "sample"))
	switch {
	case signed == 0:
		s.Tone = screen.Neutral
		s.Verdict = "Nothing new to sign"
	case measured == 0:
		s.Tone = screen.Bad
	case measured < signed || runErr != nil:
		s.Tone = screen.Caution
	}
	return s
}

// problem returns why a sample has no value, or "" if it was measured.
func (s *SentSample) problem() string {
	var text string
	switch {
	case s.Refused != "", s.Late:
		return s.outcome()
	case s.Code == schemaless.CodeName(abi.CodeValid):
		return ""
	case s.Code == schemaless.CodeName(abi.CodeExecutionFailed):
		text = "the module failed with " + s.Code
	default:
		text = "refused by the module with " + s.Code
	}
	if s.Cause != "" {
		text += ": " + s.Cause
	}
	return text
}

// printSent prints the answers of a run of meter id. The other parameters are those of summariseSent.
func (m *MeterFlags) printSent(a *base.App, id string, answered []SentSample, signed int, runErr error) error {
	if !m.summarises || !a.Brief() {
		return a.Print(append([]SentSample{}, answered...), sentText(answered))
	}
	s := summariseSent(answered, signed, runErr)
	a.NameTrust(&s, &m.Trust)
	for _, one := range slices.Backward(answered) {
		if one.Receipt != "" {
			s.Next = m.checkCommands(id, one.Counter)
			break
		}
	}
	return a.PrintSummary(s)
}

// checkCommands returns the commands that fetch and verify a receipt. The receipt in the outbox would give no value to
// use, because it has no later statements beside it.
func (m *MeterFlags) checkCommands(id string, counter uint64) (next []string) {
	if m.Server != "" && m.Dir == "" { // that server is a gateway
		next = append(next, "add a replica's --server and --spki to the first command:")
	}
	quotedFile := shell.Path(fmt.Sprintf("%s-%d.tlog", id, counter))
	trustFile := cmp.Or(m.Trust.File, m.Trust.Source())
	get := fmt.Sprintf("lacre receipt get %s %d -o %s", shell.Quoted(id), counter, quotedFile)
	verify := "lacre receipt verify " + quotedFile + " --trust " + shell.Path(trustFile)
	return append(next, get+m.NetworkFlag(), verify)
}

// summariseConformance returns the summary of "meter conformance", which exits with exitCode.
func summariseConformance(outcomes []conformity, exitCode int) base.Summary {
	var s base.Summary
	for _, o := range outcomes {
		s.Add("File", fmt.Sprintf("%s: %s, %s", o.File, plural.Count(len(o.Samples), "sample"), o.Verdict))
		prefix := ""
		if len(outcomes) > 1 {
			prefix = o.File + ": "
		}
		addChecks(&s, prefix, o.Report)
	}
	switch {
	case exitCode == base.ExitRefuted:
		s.Tone = screen.Bad
		s.Verdict = "FAILED: the samples do not conform"
		s.Next = []string{"docs/formats.md has the numbered requirements"}
	case exitCode != base.ExitOK:
		s.Tone = screen.Caution
		s.Verdict = "UNDECIDABLE: an important check could not be run"
	case len(s.Warnings) > 0:
		s.Tone = screen.Caution
		s.Verdict = "PASSED: the samples conform, but optional checks were not run"
	default:
		s.Tone = screen.Good
		s.Verdict = "PASSED: the samples conform"
	}
	return s
}

// addChecks counts the passed checks of a report, and adds the others. Samples with the same outcome share one entry.
func addChecks(s *base.Summary, prefix string, r *conformance.Report) {
	var distinct []conformance.Check
	places := map[conformance.Check][]string{}
	collect := func(place string, checks []conformance.Check) {
		for _, c := range checks {
			if c.Verdict == conformance.OK {
				s.Passed++
				continue
			}
			if places[c] == nil {
				distinct = append(distinct, c)
			}
			places[c] = append(places[c], place)
		}
	}
	collect("meter", r.Checks)
	for i, sample := range r.Samples {
		collect(fmt.Sprintf("sample %d", i+1), sample.Checks)
	}
	for _, c := range distinct {
		where := strings.Join(places[c], ", ")
		if n := len(places[c]); n > 1 && n == len(r.Samples) {
			where = "every sample"
		}
		text := fmt.Sprintf("%s%s: %s %s %s: %s", prefix, where, c.Requirement, c.Name, c.Verdict, c.Detail)
		if c.Verdict == conformance.Failed {
			s.Problems = append(s.Problems, text)
		} else {
			s.Warnings = append(s.Warnings, text)
		}
	}
}

// summariseImport returns the summary of "ocmf import". runErr is the error with which the import ended, if any.
func summariseImport(r *importer.Summary, dry bool, runErr error) base.Summary {
	s := base.Summary{Tone: screen.Good, Verdict: plural.Count(r.Imported, "session") + " " + importedVerb(dry)}
	if dry {
		s.Tone = screen.Neutral
		s.Verdict = "Dry run: " + s.Verdict
	}
	s.Add("Known", plural.Count(r.Known, "session")+" already on the ledger")
	if r.Sealed > 0 {
		s.Add("Sealed", fmt.Sprintf("%s, of which %d may name a driver: only the readings go on the ledger, and the "+
			"full records become evidence", plural.Count(r.Sealed, "session"), r.Named))
	}
	if r.Other > 0 {
		s.Add("Other", plural.Count(r.Other, "measurement")+" for pages outside whole sessions")
	}
	if r.Left > 0 {
		s.Verdict += ", " + plural.Count(r.Left, "record") + " left out"
	}
	if r.Waiting > 0 {
		s.Verdict += ", " + plural.Count(r.Waiting, "record") + " waiting"
	}
	addImportProblems(&s, r)
	if runErr != nil {
		s.Problems = append(s.Problems, "the import did not finish")
	}
	if len(s.Problems)+len(s.Warnings) > 0 {
		s.Tone = screen.Caution
	}
	return s
}

// addImportProblems adds the records and sessions that gave no value on the ledger.
func addImportProblems(s *base.Summary, r *importer.Summary) {
	for _, e := range r.Entries {
		s.Problems = append(s.Problems, e.Place+": "+e.Cause)
	}
	if n := r.Left + r.Waiting - len(r.Entries); n > 0 && r.List == "" {
		s.Problems = append(s.Problems, plural.Count(n, "more record")+" not imported")
	} else if n > 0 {
		s.Problems = append(s.Problems, base.ShortPath(r.List)+" lists "+plural.Count(n, "record")+" not imported")
		s.Next = []string{"--requeue tries the listed records again, and --forget discards them"}
	}
	if r.Refused > 0 {
		s.Problems = append(s.Problems, plural.Phrase(r.Refused, "session has", "sessions have")+
			` no energy value; "lacre meter measurements" shows why`)
	}
	if len(r.Gaps) > 0 {
		s.Warnings = append(s.Warnings, "missing pages: "+strings.Join(r.Gaps, ", "))
	}
	if r.Queued > 0 {
		s.Warnings = append(s.Warnings, plural.Phrase(r.Queued, "station has", "stations have")+
			" records in the queue; the next import continues with them")
	}
}
