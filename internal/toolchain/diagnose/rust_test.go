package diagnose

import (
	"slices"
	"strings"
	"testing"

	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func TestRustPanicIsReportedInItsCaller(t *testing.T) {
	const run = "module::run::h2719d086ce3c43c2"
	for _, c := range []struct {
		outer, inner string
		want         []Function
	}{
		{run, "core::panicking::panic_fmt::h9ec1c8305a7da9ae", []Function{{6, run}, {5, "measure"}}},
		{"core::panicking::panic_fmt", "rust_begin_unwind", []Function{{5, "measure"}}},
		{"core::panicking::panic_const::panic_const_div_by_zero", "core::panicking::panic_fmt",
			[]Function{{5, "measure"}}},
	} {
		names := []string{w.Measure + 1: c.outer, w.Measure + 2: c.inner}
		f := explainAll(t, nested(callInner, unreachable), names, callWith(t, 1, 1))[0]
		if !strings.HasPrefix(f.Cause, "a panic in Rust") || !slices.Equal(f.Calls, c.want) {
			t.Errorf("%s calls %s: got %+v, want a panic in %v", c.outer, c.inner, f, c.want)
		}
	}
}
