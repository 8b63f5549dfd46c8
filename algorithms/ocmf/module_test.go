package ocmf_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	wasm "github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// module runs the module on wazero's compiler, the shortest way: the sandbox has its own, with fuel and a validator.
func module(t testing.TB) func(input []byte) []byte {
	t.Helper()
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigCompiler().WithCoreFeatures(wasm.CoreFeaturesV1))
	t.Cleanup(func() { _ = runtime.Close(ctx) })
	instance, err := runtime.Instantiate(ctx, ocmf.Module())
	if err != nil {
		t.Fatal(err)
	}
	call := func(name string, arguments ...uint64) uint32 {
		out, err := instance.ExportedFunction(name).Call(ctx, arguments...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return uint32(out[0])
	}
	in, out := call("input_ptr"), call("output_ptr")
	return func(input []byte) []byte {
		if !instance.Memory().Write(in, input) {
			t.Fatalf("%d bytes do not fit", len(input))
		}
		result, _ := instance.Memory().Read(out, call("measure", uint64(len(input))))
		return bytes.Clone(result)
	}
}

func encode(t testing.TB, parameters []int64, text string) []byte {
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

// TestTwinGivesTheSameBytes compares module and twin on 10,000 inputs: records of all kinds, whole and as extracts,
// with faults, with characters changed anywhere, other keys, and damaged headers.
func TestTwinGivesTheSameBytes(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	const seed, inputs = 12, 10_000
	t.Logf("seed %d", seed)
	run, codes := module(t), map[uint32]int{}
	for i := range inputs {
		input := randomInput(t, instrument.NewRand(seed, uint64(i)))
		got, want := run(input), ocmf.Measure(input)
		if !bytes.Equal(got, want) {
			t.Fatalf("input %d, %q: module %x, twin %x", i, input[96:], got, want)
		}
		codes[binary.LittleEndian.Uint32(got)]++
	}
	t.Logf("codes %v", codes)
	if len(codes) != len(ocmf.Schema().Refusals)+1 || codes[ocmf.Valid] < inputs/10 {
		t.Errorf("codes %v: the inputs cover less than they say", codes)
	}
}

func randomInput(t testing.TB, rng *rand.Rand) []byte {
	fault := ""
	if rng.IntN(3) == 0 {
		fault = sim.Faults()[rng.IntN(len(sim.Faults()))]
	}
	text, _, err := sim.Recording(rng.Int64N(100_000), fault, rng)
	if err != nil {
		t.Fatal(err)
	}
	if rng.IntN(4) > 0 { // without signatures, so that what follows them is reached
		for from := strings.Index(text, `{"SD"`); from >= 0; from = strings.Index(text, `{"SD"`) {
			end := strings.IndexByte(text[from:], '}')
			if end < 0 {
				break
			}
			text = text[:from] + "{" + text[from+end:]
		}
	}
	changed := []byte(text)
	const interesting = `"{}[],:|\. 0123456789EBCXGTSkWh-+` + "\n\t\x00"
	for range rng.IntN(4) * rng.IntN(2) {
		at := rng.IntN(len(changed))
		switch c := interesting[rng.IntN(len(interesting))]; rng.IntN(4) {
		case 0:
			changed = append(changed[:at:at], changed[at+1:]...)
		case 1:
			changed = append(changed[:at:at], append([]byte{c}, changed[at:]...)...)
		case 2:
			changed[at] = byte(rng.IntN(256))
		default:
			changed[at] = c
		}
	}
	parameters := sim.Parameters(sim.Key(sim.Station))
	switch rng.IntN(50) {
	case 0:
		parameters = sim.Parameters(sim.Key("another"))
	case 1:
		parameters[rng.IntN(len(parameters))]++
	}
	input := encode(t, parameters, string(changed))
	if rng.IntN(50) == 0 {
		input[rng.IntN(96)] ^= 1 << rng.IntN(8)
	}
	return input
}

// A signature is good or not for the module as it is for Go's library, also at the edges of what r and s may be.
func TestSignaturesAtTheEdges(t *testing.T) {
	run := module(t)
	text, _, err := sim.Recording(5000, "", instrument.NewRand(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	const order = "ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551"
	at := strings.Index(text, `"SD":"`) + 6
	r, s := text[at:at+64], text[at+64:at+128]
	zero, one := strings.Repeat("0", 64), strings.Repeat("0", 63)+"1"
	valid := 0
	for _, signature := range []string{r + s, strings.ToUpper(r + s), s + r, zero + s, r + zero, zero + zero,
		order + s, r + order, one + one, r + one, order[:63] + "0" + s, strings.Repeat("f", 128), strings.Repeat("g", 128)} {
		for _, key := range []string{sim.Station, "another"} {
			input := encode(t, sim.Parameters(sim.Key(key)), text[:at]+signature+text[at+128:])
			got, want := run(input), ocmf.Measure(input)
			if !bytes.Equal(got, want) {
				t.Errorf("%s with the key of %s: module %x, twin %x", signature, key, got, want)
			}
			if binary.LittleEndian.Uint32(got) == ocmf.Valid {
				valid++
			}
		}
	}
	if valid != 2 {
		t.Errorf("%d are accepted, want the right one in small and in capital letters", valid)
	}
}

func BenchmarkModule(b *testing.B) {
	run := module(b)
	text, _, err := sim.Recording(5000, "", instrument.NewRand(1, 1))
	if err != nil {
		b.Fatal(err)
	}
	input := encode(b, sim.Parameters(sim.Key(sim.Station)), text)
	b.Logf("%d records", strings.Count(text, "OCMF|"))
	for b.Loop() {
		run(input)
	}
}
