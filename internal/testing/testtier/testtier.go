// Package testtier marks the tests and repetitions that `make test` leaves to `make test-integration` and
// `make test-long`.
//
// Source: docs/testing.md, "Tiers".
//
// Invariant: a plain `go test` runs every test, with all repetitions.
package testtier

import (
	"os"
	"testing"
)

const (
	// Variable names the environment variable that selects the tier "quick" or "integration". If it is empty, every
	// test runs whole.
	Variable = "LACRE_TIER"
	// IntegrationMessage is the text that Integration logs when it skips a test.
	IntegrationMessage = "this test runs in `make test-integration`"
	// LongMessage is the text that Long logs when it skips a test.
	LongMessage = "this test runs in `make test-long`"
)

// Integration moves a test to the integration tier. The call must be the first statement of a top-level test, because
// the runner finds the tier's tests in the source. A call elsewhere fails `make test`.
func Integration(t *testing.T) {
	t.Helper()
	if os.Getenv(Variable) == "quick" {
		t.Skip(IntegrationMessage) //nolint:forbidigo // the gate runs both tiers.
	}
}

// Long moves a test out of the gate, to the long tier. It is for a search or a measurement at scale, and never for the
// fixed case of a past fault.
func Long(t *testing.T) {
	t.Helper()
	if os.Getenv(Variable) != "" {
		t.Skip(LongMessage) //nolint:forbidigo // `.ci/run all` runs the long tier.
	}
}

// Sample returns whole in the long tier, and otherwise sample. The values are usually numbers of repetitions.
func Sample[T any](t testing.TB, sample, whole T) T {
	t.Helper()
	if os.Getenv(Variable) == "" {
		return whole
	}
	t.Log("`make test-long` runs all repetitions of this test")
	return sample
}
