// Package testshort marks the tests that `go test -short` skips.
//
// Source: docs/testing.md, "Tiers".
//
// Invariant: without -short, it skips nothing.
package testshort

import "testing"

// StartsProcesses skips a test that starts other processes.
func StartsProcesses(t testing.TB) {
	t.Helper()
	skip(t, "starts processes")
}

// Slow skips a test that computes for seconds, such as an exhaustive search. Do not use it for a test of concurrent
// code, because the race detector runs with -short before each submission.
func Slow(t testing.TB) {
	t.Helper()
	skip(t, "computes for seconds")
}

func skip(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("-short: the test %s", why) //nolint:forbidigo // the gate runs it.
	}
}
