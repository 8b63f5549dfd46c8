package notifiedbody

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
)

// The scale reads 6 kg too much, and its national table deducts 7 kg.
func TestScriptsKeepTheDefaultLimitWithAWarning(t *testing.T) {
	replica := measurementstest.Scales(t)
	table, err := comparison.ReadTable("a.csv", []byte("counter,mass (g)\n1,22567\n"), "")
	if err != nil {
		t.Fatal(err)
	}
	report, err := comparison.Meter(t.Context(), table, replica, replica.N.Trust(), "m-1",
		comparison.Options{Uncertainty: "100 g"})
	if err != nil {
		t.Fatal(err)
	}
	var stdout, stderr strings.Builder
	if err := new(meterCompare).present(&base.App{Out: &stdout, Err: &stderr}, report); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(stdout.String(), "(mean error +6.0 kg)\n") ||
		!strings.HasPrefix(stderr.String(), "warning: The permissible error is the national table's deduction") {
		t.Errorf("stdout:\n%s\nstderr:\n%s", &stdout, &stderr)
	}
}
