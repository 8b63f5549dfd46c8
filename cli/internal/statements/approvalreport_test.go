package statements

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func TestNoFuelLimitIsSaidToCoverAnExhaustedInput(t *testing.T) {
	var report testReport
	report.Longest = &labtest.Run{Samples: 32, RateMillihertz: 1000, Fuel: 100}
	report.Exhausted = &labtest.Run{Samples: 64, RateMillihertz: 1000, Fuel: 150}

	var v typeapproval.Verification
	checkFuel(&v, &report, 400)
	if step := v.Steps[0]; step.Verdict != receipt.Verified || !strings.Contains(step.Detail, "64 samples") {
		t.Errorf("got %+v", step)
	}
}
