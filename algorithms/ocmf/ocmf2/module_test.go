package ocmf2_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	wasm "github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/sim2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// compiled runs the module on wazero's compiler, without the sandbox's fuel.
func compiled(t testing.TB) func(input []byte) []byte {
	t.Helper()
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigCompiler().WithCoreFeatures(wasm.CoreFeaturesV1))
	t.Cleanup(func() { _ = runtime.Close(ctx) })
	instance, err := runtime.Instantiate(ctx, ocmf2.Module())
	if err != nil {
		t.Fatal(err)
	}
	call := func(name string, arguments ...uint64) uint32 {
		out, err := instance.ExportedFunction(name).Call(ctx, arguments...)
		if err != nil {
			panic(fmt.Sprintf("%s: %v", name, err)) // a fuzz target must not call its testing.F
		}
		return uint32(out[0])
	}
	in, out := call("input_ptr"), call("output_ptr")
	return func(input []byte) []byte {
		instance.Memory().Write(in, input)
		result, _ := instance.Memory().Read(out, call("measure", uint64(len(input))))
		return bytes.Clone(result)
	}
}

func inputOf(t testing.TB, parameters []int64, text string) []byte {
	t.Helper()
	samples, err := ocmf.Samples(text)
	if err != nil {
		t.Fatal(err)
	}
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Parameters: parameters,
		Samples: samples})
	if err != nil {
		t.Fatal(err)
	}
	return input
}

// agreed returns the module's result code, and fails unless the twin returns the same bytes.
func agreed(t testing.TB, run func([]byte) []byte, input []byte) uint32 {
	t.Helper()
	got, want := run(input), ocmf2.Measure(input)
	if !bytes.Equal(got, want) {
		t.Fatalf("input %q:\nmodule %x\ntwin   %x", input, got, want)
	}
	return binary.LittleEndian.Uint32(got)
}

// damaged changes up to three bytes.
func damaged(text string, rng *rand.Rand) string {
	const interesting = `"{}[],:|\.* 0123456789EBCFXGTSekWh-+` + "\n\t\x00"
	b := []byte(text)
	for range 1 + rng.IntN(3) {
		at := rng.IntN(len(b))
		switch c := interesting[rng.IntN(len(interesting))]; rng.IntN(4) {
		case 0:
			b = slices.Delete(b, at, at+1)
		case 1:
			b = slices.Insert(b, at, c)
		case 2:
			b[at] = byte(rng.IntN(256))
		default:
			b[at] = c
		}
	}
	return string(b)
}

// oddPayloads returns a session with several registers, in which any member may be unusual, absent or damaged.
func oddPayloads(rng *rand.Rand) []string {
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	odds := 3 + rng.IntN(150)
	member := func(name, usual string, unusual ...string) string {
		if rng.IntN(odds) == 0 {
			usual = pick(append(unusual, "", `""`)...)
		}
		if usual == "" {
			return `"x":0`
		}
		return `"` + name + `":` + usual
	}
	registers := make([]string, 1+rng.IntN(4))
	if rng.IntN(50) == 0 {
		registers = make([]string, 40)
	}
	for i := range registers {
		registers[i] = `"` + pick("1-0:", "01-00:", "1-b:") + pick("1", "1", "2", "3", "98", "9C", "9e", "B0", "B1", "B2",
			"b3", "C0", "C1", "C2", "C3", "152") + pick(".8.0", ".8.0", ".08.00*FF", ".8.1", ".8.2", ".8.0*198", ".8.0.1") + `"`
	}
	payloads, step := make([]string, 1+rng.IntN(3)), 0
	for page := range payloads {
		var readings []string
		for _, reason := range []string{"B", "C", "E"} {
			if reason == "B" && page > 0 || reason == "E" && page < len(payloads)-1 {
				continue
			}
			step++
			for _, register := range registers {
				readings = append(readings, "{"+strings.Join([]string{
					member("TM", fmt.Sprintf(`"2026-02-28T10:%02d:00,000+0100 S"`, step), `"1970-01-01T00:03:00,000+0100 U"`,
						`"2024-02-29T23:59:60.500-0330 R"`, `"0000-01-01T00:00:00,000+0000"`, `"2026-13-01T00:00:00,000+0000 I"`),
					member("TX", `"`+reason+`"`, `"B"`, `"E"`, `"X"`, `"L"`, `"R"`, `"A"`, `"P"`, `"T"`, `"EL"`),
					member("RV", fmt.Sprintf("%d.5", 100+step), "1.2e2", "1E-3", "12e+99", `"00101.5"`, "-1", ".5", "7.", "1e",
						"99999999999999999999", "4294967.295", "101.1234567891", "0e99"),
					member("RI", register, `"0100010800FF"`, `"1-0:1.8"`, `"0-0:1.8.0"`, `"1-0:1.8.0*256"`, `"1-0:1.8.0.1.2"`),
					member("RU", `"kWh"`, `"Wh"`, `"mOhm"`, `"kWhx"`), member("EF", `""`, `"E"`, `"t"`, `"tE"`),
					member("ST", `"G"`, `"M"`, `"GG"`, `" G "`), member("EI", "", "5", "6"),
				}, pick(",", ", "))+"}")
			}
		}
		payloads[page] = "{" + strings.Join([]string{
			member("PG", fmt.Sprintf(`"T%d"`, 7+page), `"T7"`, `"T9"`, `"F7"`, `"F8"`, `"T"`, `"X8"`),
			member("GS", `"gateway"`, `"another"`), member("MS", `"meter"`, `"a \"quoted\" one"`),
			member("IL", `"NONE"`, `"MISMATCH"`, `"INVALID"`, `"OUTDATED"`, `"UNKNOWN"`),
			member("RD", "["+strings.Join(readings, ",")+"]", "[]", "{}"),
		}, ",") + "}"
		if rng.IntN(6) == 0 {
			payloads[page] = damaged(payloads[page], rng)
		}
	}
	return payloads
}

// The inputs are sessions on every curve, signed and as extracts, with faults, odd members and damage anywhere.
func TestTwinReturnsTheSameBytes(t *testing.T) {
	testshort.Slow(t)
	const seed = 38
	inputs := testtier.Sample(t, 800, 3000)
	t.Logf("seed %d", seed)
	var keys []*curve.Simulated
	for _, c := range curve.All {
		keys = append(keys, sim.KeyOn(c, "station"))
	}
	run, codes := compiled(t), map[uint32]int{}
	for i := range uint64(inputs) {
		rng := instrument.NewRand(seed, i)
		var text string
		key := keys[0] // the twin is fastest on P-256
		if rng.IntN(10) == 0 {
			key = keys[rng.IntN(len(keys))]
		}
		switch rng.IntN(8) {
		case 0:
			var err error
			o := sim2.Options{WattHours: 5000, Driver: rng.IntN(2) == 0, Fault: sim2.Faults()[rng.IntN(len(sim2.Faults()))]}
			if text, _, err = sim2.Recording(key, o, rng); err != nil {
				t.Fatal(err)
			}
		case 1, 2:
			result := ocmf2.Read(oddPayloads(rng)...)
			if text = result.Extract(); rng.IntN(2) == 0 {
				text = damaged(text, rng)
			}
		default:
			if text = sim2.Text(key, oddPayloads(rng)...); rng.IntN(20) == 0 {
				text = damaged(text, rng)
			}
		}
		input := inputOf(t, key.Parameters(), text)
		if rng.IntN(30) == 0 {
			input[rng.IntN(abi.InputSize(curve.ParameterCount, 0, 0))] ^= 1 << rng.IntN(8)
		}
		codes[agreed(t, run, input)]++
	}
	t.Logf("codes %v", codes)
	if len(codes) != len(ocmf2.Schema().Refusals)+1 || codes[ocmf2.Valid] < inputs/10 {
		t.Errorf("codes %v: the inputs miss a refusal, or too few are valid", codes)
	}
}

// FuzzModuleAgainstTwin uses the text as a recording, and as payloads that the station signs, one on each line.
func FuzzModuleAgainstTwin(f *testing.F) {
	key, run := sim.KeyOn(curve.P256, "station"), compiled(f)
	for i := range uint64(8) {
		payloads := oddPayloads(instrument.NewRand(1, i))
		result := ocmf2.Read(payloads...)
		f.Add(strings.Join(payloads, "\n"))
		f.Add(sim2.Text(key, payloads...))
		f.Add(result.Extract())
	}
	f.Fuzz(func(t *testing.T, text string) {
		if text == "" || len(text) > ocmf2.MaxText/2 {
			return
		}
		agreed(t, run, inputOf(t, key.Parameters(), text))
		agreed(t, run, inputOf(t, key.Parameters(), sim2.Text(key, strings.SplitN(text, "\n", 4)...)))
	})
}

// BenchmarkModule measures a session of one signed record on each curve.
func BenchmarkModule(b *testing.B) {
	run := compiled(b)
	for _, c := range curve.All {
		key := sim.KeyOn(c, "station")
		text, _, err := sim2.Recording(key, sim2.Options{WattHours: 5000, Pages: 1}, instrument.NewRand(1, 1))
		if err != nil {
			b.Fatal(err)
		}
		input := inputOf(b, key.Parameters(), text)
		b.Run(c.Name, func(b *testing.B) {
			for b.Loop() {
				run(input)
			}
		})
	}
}
