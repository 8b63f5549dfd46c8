package answer

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// A case file and its unpacked files get the answer that the vectors specify.
func TestRenewalVectors(t *testing.T) {
	const folder = "../renewal/"
	var cases []struct {
		Name, File, Trust, Authorities, Retirements, Authority string

		Outcome receipt.Outcome
		Now     time.Time
		By      time.Time `json:"existed_by"`
	}
	if err := json.Unmarshal(read(t, folder+"cases.json"), &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases: %v", len(cases), err)
	}
	for _, c := range cases {
		q := Question{Content: read(t, folder+c.File), Trust: read(t, folder+c.Trust), Now: c.Now}
		if c.Retirements != "" {
			q.Retirements = read(t, folder+c.Retirements)
		}
		if c.Authorities != "" {
			authorities, err := timestamp.ParseAuthorities(read(t, folder+c.Authorities))
			if err != nil {
				t.Fatal(err)
			}
			q.Authorities = authorities.Verify
		}
		packed := Check(q)
		archive, err := receiptcheck.OpenCase(q.Content)
		if err != nil {
			if c.Outcome != "" || packed.Why == "" || !packed.Case || packed.Assessment != nil {
				t.Errorf("%s: got %+v for an archive with the error %v", c.Name, packed, err)
			}
			continue
		}
		q.Content, q.Standing = archive.Entries[receiptcheck.CaseBundle], archive.Entries[receiptcheck.CaseStanding]
		q.Register, q.Renewal = archive.Entries[receiptcheck.CaseRegister], archive.Entries[receiptcheck.CaseRenewal]
		for isCase, a := range map[bool]Answer{true: packed, false: Check(q)} {
			var e receiptcheck.Existed
			if a.Existed != nil {
				e = *a.Existed
			}
			if a.Case != isCase || a.Assessment.Outcome != c.Outcome || !e.By.Equal(c.By) || e.Authority != c.Authority {
				t.Errorf("packed %t: got %s and %+v, want %+v", isCase, a.Assessment.Outcome, e, c)
			}
		}
	}
}

func TestCaseFileFallsBackToTheBuiltInModule(t *testing.T) {
	const folder = "../../../audit/receiptpage/testdata/"
	b, err := receipt.ParseBundle(read(t, folder+"plain.bundle"))
	if err != nil || b.GetModule() != nil {
		t.Fatalf("want a bundle without a module: %v", err)
	}
	for ignored, module := range [][]byte{nil, []byte("another module")} {
		packed, err := receiptcheck.PackCase(map[string][]byte{receiptcheck.CaseBundle: read(t, folder+"plain.bundle"),
			receiptcheck.CaseModule: module}, time.Time{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		a := File("case.zip", packed, read(t, folder+"trust"), nil)
		if step := a.Report.Step(receipt.StepModule); step.Verdict != receipt.Verified || len(a.Ignored) != ignored {
			t.Errorf("with module %q: got %+v, and ignored %q", module, step, a.Ignored)
		}
	}
}
