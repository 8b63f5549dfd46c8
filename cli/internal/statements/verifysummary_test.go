package statements

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func TestVerificationSummaryHidesNoLimit(t *testing.T) {
	r := new(typeapproval.Verification)
	r.Add("type test", receipt.Verified, "the engines were not compared")
	r.Conclude()
	report := &testReport{Finding: labtest.Finding{Longest: &labtest.Run{Fuel: 2}}}
	s := summariseVerification(r, &approval.Approval{FuelLimit: 1}, report)
	text := s.Format(screen.Screen{Columns: screen.Columns})
	for _, want := range []string{"engines were not compared", "fuel limit is too low", "not repeated"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
	if s.Tone == screen.Good {
		t.Error("the verdict is green")
	}
}
