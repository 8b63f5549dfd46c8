// Package testtier marks the tests and repetitions that `make test` leaves to `make test-integration`.
//
// Source: docs/testing.md, "Tiers".
//
// Invariant: a plain `go test` runs the tests of both tiers, with all repetitions.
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
	// SampleMessage is the text that Sample logs in the quick tier.
	SampleMessage = "`make test-integration` runs all repetitions of this test"
)

// Integration moves a test to the integration tier. The call must be the first statement of a top-level test, because
// the runner finds the tier's tests in the source. A call elsewhere fails `make test`.
func Integration(t *testing.T) {
	t.Helper()
	if os.Getenv(QuickVariable) != "" {
		t.Skip(SkipMessage) //nolint:forbidigo // the gate runs both tiers.
	}
}

// Sample returns quick in the quick tier, and otherwise full. The values are usually numbers of repetitions. The
// calling test runs in both tiers. The call must be in the test's own function, where the runner finds it. A call in a
// helper fails `make test`.
func Sample[T any](t *testing.T, quick, full T) T {
	t.Helper()
	if os.Getenv(QuickVariable) == "" {
		return full
	}
	t.Log(SampleMessage)
	return quick
}
