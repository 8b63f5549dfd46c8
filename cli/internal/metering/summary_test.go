package metering

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/intake/importer"
	"github.com/lacre-metrology/lacre/meter/conformance"
)

func wantCaution(t *testing.T, s base.Summary, want ...string) {
	t.Helper()
	text := s.Format(screen.Screen{Columns: 1000})
	if s.Tone != screen.Caution {
		t.Errorf("tone %d, want a caution:\n%s", s.Tone, text)
	}
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

func TestEverySampleWithoutAValueIsAProblem(t *testing.T) {
	answered := append(slices.Repeat([]SentSample{{Code: "VALID"}}, 20),
		SentSample{Counter: 21, Code: "EXECUTION_FAILED"},
		SentSample{Counter: 22, Code: "SATURATION", Cause: "too strong"},
		SentSample{Counter: 23, Refused: "METER_BARRED"})
	wantCaution(t, summariseSent(answered, 24, nil), "Measured 20 of 24 samples", "sample 21: the module failed",
		"SATURATION: too strong", "gateway: METER_BARRED", "1 sample has no answer")
	wantCaution(t, summariseSent(answered[:1], 1, errors.New("older samples are pending")))
}

func TestSkippedConformanceChecksAreShown(t *testing.T) {
	skipped := conformance.SampleReport{Checks: []conformance.Check{{Name: "values", Verdict: conformance.NotChecked}}}
	report := &conformance.Report{Samples: []conformance.SampleReport{skipped, {}, skipped}}
	wantCaution(t, summariseConformance([]conformity{{"a.json", report}}, base.ExitOK),
		"sample 1, sample 3: values not checked")
}

func TestAnImportHidesNoProblem(t *testing.T) {
	r := &importer.Summary{Left: 2, Refused: 1, Queued: 1, Gaps: []string{"T5"},
		Entries: []importer.Entry{{Place: "a.xml", Cause: "NOT GENUINE"}}}
	wantCaution(t, summariseImport(r, false, errors.New("timeout")),
		"a.xml: NOT GENUINE", "1 more record ", "no energy value", "T5", "in the queue", "did not finish")
	wantCaution(t, summariseImport(&importer.Summary{Waiting: 1, List: "list.csv"}, false, nil),
		"list.csv", "--requeue")
}
