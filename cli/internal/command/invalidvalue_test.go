package command

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func storeBits(address int32, bits int64) []byte {
	return w.Cat(w.I32Const(address), w.I64Const(bits), w.Store(0x37, 3, 0))
}

// Neither "module run" nor "module test" without a reference may pass a recording whose value is a converted NaN.
func TestARecordingFailsOnAnInvalidValue(t *testing.T) {
	dir := t.TempDir()
	schema := write(t, filepath.Join(dir, "schema.json"), []byte(`{"values":[{"name":"volume","unit":"L","scale":0}]}`))
	recording := write(t, filepath.Join(dir, "a.csv"), []byte("3\n1\n7\n"))
	const validWithOneValue = 1 << 32

	for value, want := range map[int64]int{
		math.MinInt64:     base.ExitRefuted,
		math.MaxInt64:     base.ExitRefuted,
		math.MinInt64 + 1: base.ExitOK,
	} {
		m := w.WithMeasure(nil, storeBits(w.OutputPtr, validWithOneValue), storeBits(w.OutputPtr+8, value),
			w.I32Const(16), w.End)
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

func TestAModuleWhoseResultsCannotBeUsedGetsNoApproval(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if code, says := run(t, "key", "new", at("maker.pem")); code != base.ExitOK {
		t.Fatal(says)
	}
	write(t, at("a.csv"), []byte("3\n1\n7\n"))
	const validWithTwoValues = 2 << 32

	for _, c := range []struct {
		uncertainty int64
		scale       int
		says        string // empty if the module is sound
	}{
		{1, 0, ""},
		{1, -1, "give both the same unit and scale"},
		{-1, 0, "volume_expanded_uncertainty is negative"},
	} {
		write(t, at("schema.json"), fmt.Appendf(nil, `{"values":[{"name":"volume","unit":"L","scale":0},
			{"name":"volume_expanded_uncertainty","unit":"L","scale":%d}]}`, c.scale))
		m := w.WithMeasure(nil, storeBits(w.OutputPtr, validWithTwoValues), storeBits(w.OutputPtr+8, 100),
			storeBits(w.OutputPtr+16, c.uncertainty), w.I32Const(24), w.End)
		write(t, at("m.wasm"), m.Encode())

		report := filepath.Join(t.TempDir(), "report.json")
		given := []string{"--schema", at("schema.json"), "--recording", at("a.csv"), "--rate", "1", "--scale", "1"}
		for _, command := range [][]string{
			{"module", "test", at("m.wasm")},
			{"module", "test", at("m.wasm"), "--out", report},
			{"approval", "draft", "--module", at("m.wasm"), "--test-report", report, "--fuel-limit", "1000000",
				"--network-id", strings.Repeat("ab", 32), "--manufacturer-key", at("maker.pem"), "--public",
				"--manufacturer", "Maker", "--notified-body", "body", "--of", "a"},
		} {
			if command[0] == "approval" {
				command = append(command, "--untested-accuracy")
			}
			code, says := run(t, append(command, given...)...)
			if (code == base.ExitOK) != (c.says == "") || !strings.Contains(says, c.says) {
				t.Errorf("%+v, %v: exit code %d:\n%s", c, command[:2], code, says)
			}
		}
	}
}
