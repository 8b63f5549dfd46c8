package comparison_test

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
)

func TestB6_ValuesFromRetiredKeysAreNotCompared(t *testing.T) {
	replica := measurementstest.Scales(t)
	table, err := comparison.ReadTable("weights.csv", []byte("counter,mass (g)\n1,28000\n"), "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = comparison.Meter(t.Context(), table, replica, replica.N.RetiredTrust(), "m-1",
		comparison.Options{Uncertainty: "100 g"})
	if e, ok := errors.AsType[*receipt.BundleError](err); !ok || e.Verdict != receipt.Undecidable {
		t.Errorf("got %v, want an undecidable bundle", err)
	}
}
