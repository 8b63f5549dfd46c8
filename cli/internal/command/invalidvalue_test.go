package command

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// Neither "module run" nor "module test" without a reference may pass a recording whose value is a converted NaN.
func TestARecordingFailsOnAnInvalidValue(t *testing.T) {
	dir := t.TempDir()
	schema := write(t, filepath.Join(dir, "schema.json"), []byte(`{"values":[{"name":"volume","unit":"L","scale":0}]}`))
	recording := write(t, filepath.Join(dir, "a.csv"), []byte("3\n1\n7\n"))
	store := func(address int32, bits int64) []byte {
		return w.Cat(w.I32Const(address), w.I64Const(bits), w.Store(0x37, 3, 0))
	}
	const validWithOneValue = 1 << 32

	for value, want := range map[int64]int{
		math.MinInt64:     base.ExitRefuted,
		math.MaxInt64:     base.ExitRefuted,
		math.MinInt64 + 1: base.ExitOK,
	} {
		m := w.WithMeasure(nil, store(w.OutputPtr, validWithOneValue), store(w.OutputPtr+8, value), w.I32Const(16),
			w.End)
		module := write(t, filepath.Join(dir, "m.wasm"), m.Encode())
		for _, verb := range []string{"run", "test"} {
			code, says := run(t, "module", verb, module, "--schema", schema, "--recording", recording, "--rate", "1",
				"--scale", "1")
			if code != want || strings.Contains(says, "NaN") != (want == base.ExitRefuted) {
				t.Errorf("module %s, value %d: exit code %d, want %d:\n%s", verb, value, code, want, says)
			}
		}
	}
}
