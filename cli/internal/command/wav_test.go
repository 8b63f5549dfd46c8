package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/formats/wav/wavtest"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// The module's value is its first sample.
func TestWAVRecordingsFromTheTypeTestToItsRerun(t *testing.T) {
	const load16, store32, store64 = 0x32, 0x36, 0x37
	output := w.I32Const(w.OutputPtr)
	module := w.WithMeasure(nil, output, w.I32Const(w.InputPtr), w.Store(load16, 0, 32), w.Store(store64, 0, 8),
		output, w.I32Const(1), w.Store(store32, 0, 4), w.I32Const(16), w.End)
	t.Chdir(t.TempDir())
	for file, content := range map[string]string{
		"m.wasm":        string(module.Encode()),
		"s.json":        `{"parameters": [], "values": [{"name": "x", "unit": "V", "scale": 0}], "refusals": []}`,
		"refusing.json": `{"values": [{"name": "x", "unit": "V"}], "refusals": [{"code": 1, "name": "NOISY"}]}`,
		"noted.csv":     "file,reference (V)\na,1234\nrun 2,not measured\n",
		"new/run 2.wav": wavtest.PCM(1, 10, 16, 1, 5),
		"lab/a.wav":     wavtest.PCM(1, 10, 16, 1234, 5),
		"lab/b.WAV":     wavtest.PCM(1, 20, 16, -77, 5),
		"lab/table.csv": "file,reference (V)\na,1234\nb,-77\n",
		"deep.bin":      wavtest.PCM(1, 10, 24, 99<<16, 5),
		"piped/a.wav":   wavtest.Piped(wavtest.PCM(1, 10, 16, 1234, 5)),
		"piped/b.wav":   wavtest.Piped(wavtest.PCM(1, 20, 16, -77, 5)),
		"old/a.csv":     "1234\n5\n",
		"old/a.wav":     "not read",
		"old/b.csv":     "-77\n5\n",
		"fine/a.csv":    "1234.01\n1234.02\n",
		"fine/b.csv":    "-77\n5\n",
		"loops.wav":     wavtest.PCM(2, 1000, 16, 1, 2, 3, 4),
	} {
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	const (
		run     = "module run m.wasm --schema s.json --recording "
		against = " --schema s.json --reference lab/table.csv --permissible 0.01% --uncertainty 0 "
	)
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{run + "lab/a.wav --recording lab/b.WAV", base.ExitOK, " -77 V"},
		{run + "lab/a.wav --rate 10", base.ExitOK, " 1234 V"},
		{run + "lab/a.wav --rate 20", base.ExitFailed, "states a rate of 10 Hz"},
		{run + "lab/a.wav --recording old/a.csv", base.ExitUsage, "--rate HZ"},
		{run + "lab/a.wav --recording old/a.csv --rate 10", base.ExitUsage, "give --scale"},
		{run + "deep.bin", base.ExitFailed, "give --wide"},
		{run + "deep.bin --wide", base.ExitOK, " 99 V"},
		{"module run speed --parameter channel_spacing=2m --parameter channel_delay=5ms --recording loops.wav",
			base.ExitRefuted, "sample period is only 1000 us"},
		{"meter compare --module m.wasm lab" + against, base.ExitOK, "2 passed"},
		{"module test m.wasm old --rate 10 --scale 1" + against, base.ExitUsage, "both WAV files and text files"},
		{"module test m.wasm lab --rate 10" + against, base.ExitFailed, "states a rate of 20 Hz"},
		{"module test m.wasm lab --out r.json --fuel-limit 300000000" + against, base.ExitOK,
			"for the approval: --fuel-limit 300000000"},
		{"module test m.wasm new lab/a.wav --schema refusing.json --reference noted.csv --permissible 1% " +
			"--uncertainty 0", base.ExitOK, "warning: Line 3 names a recording"},
		{"key new k.pem", base.ExitOK, ""},
		{"approval draft --network-id " + strings.Repeat("1", 64) + terms + " --module m.wasm --schema s.json --recording " +
			"lab/a.wav --fuel-limit 300000000 --manufacturer-key k.pem --test-report r.json --out a.json",
			base.ExitOK, ""},
		// The draft is unsigned, which alone refutes it.
		{"approval verify a.json --module m.wasm --test-report r.json --rerun --recording lab", base.ExitRefuted,
			"every figure matches the report"},

		{run + "piped/a.wav", base.ExitFailed, "give --whole"},
		{run + "piped/a.wav --whole", base.ExitOK, " 1234 V"},
		{"meter compare --module m.wasm piped" + against, base.ExitFailed, "give --whole"},
		{"meter compare --module m.wasm piped --whole" + against, base.ExitOK, "2 passed"},
		{"module test m.wasm piped" + against, base.ExitFailed, "give --whole"},
		{"module test m.wasm piped --whole --out p.json --fuel-limit 300000000" + against, base.ExitOK, ""},
		{"approval draft --network-id " + strings.Repeat("1", 64) + terms + " --module m.wasm --schema s.json --recording " +
			"piped/a.wav --whole --fuel-limit 300000000 --manufacturer-key k.pem --test-report p.json --out b.json",
			base.ExitOK, ""},
		// The report records the flag.
		{"approval verify b.json --module m.wasm --test-report p.json --rerun --recording piped --recording " +
			"lab/table.csv", base.ExitRefuted, "every figure matches the report"},

		{run + "fine/a.csv --rate 10 --scale 1", base.ExitUsage, "add --round"},
		{run + "fine/a.csv --rate 10 --scale 1 --round", base.ExitOK, " 1234 V"},
		{"meter compare --module m.wasm fine --rate 10 --scale 1" + against, base.ExitUsage, "add --round"},
		{"meter compare --module m.wasm fine --rate 10 --scale 1 --round" + against, base.ExitOK, "2 passed"},
		{"module test m.wasm fine --rate 10 --scale 1" + against, base.ExitUsage, "add --round"},
		{"module test m.wasm fine --rate 10 --scale 1 --round --out f.json --fuel-limit 300000000" + against,
			base.ExitOK, "rounded to steps of 1"},
		// A report's own recordings need no flag.
		{"approval draft --network-id " + strings.Repeat("1", 64) + terms + " --module m.wasm --schema s.json " +
			"--fuel-limit 300000000 --manufacturer-key k.pem --test-report f.json --out c.json", base.ExitOK, ""},
		{"approval verify c.json --module m.wasm --test-report f.json --rerun --recording fine --recording " +
			"lab/table.csv", base.ExitRefuted, "every figure matches the report"},
	} {
		var out strings.Builder
		code := Main(strings.Fields(c.line), strings.NewReader(""), &out, &out)
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s", c.line, code, c.code, c.says, &out)
		}
	}
}

// terms are the flags that an approval needs without a network.
const terms = " --public --manufacturer Maker --notified-body body --of a"
