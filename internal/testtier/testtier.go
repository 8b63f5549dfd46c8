// Package testtier marks the tests that `make test` leaves to `make test-integration`.
//
// Source: docs/testing.md, "Tiers".
//
// Invariant: a plain `go test` runs the tests of both tiers.
package testtier

import (
	"os"
	"testing"
)

const (
	// QuickVariable names the environment variable that selects the quick tier if it is not empty.
	QuickVariable = "LACRE_QUICK"
	// SkipMessage is what a marked test logs in the quick tier.
	SkipMessage = "this test runs in `make test-integration`"
)

// Integration moves a test to the integration tier. The call must be the first statement of a top-level test, because
// the runner finds the tier's tests in the source. A call elsewhere fails `make test`.
func Integration(t *testing.T) {
	t.Helper()
	if os.Getenv(QuickVariable) != "" {
		t.Skip(SkipMessage) //nolint:forbidigo // the gate runs both tiers.
	}
}
