package interval_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	wasm "github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/internal/campaign"
)

// module runs the module without the sandbox. It returns nil for an input that does not fit.
func module(t testing.TB) func(input []byte) []byte {
	t.Helper()
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().WithCoreFeatures(wasm.CoreFeaturesV1))
	t.Cleanup(func() { _ = runtime.Close(ctx) })
	instance, err := runtime.Instantiate(ctx, interval.Module())
	if err != nil {
		t.Fatal(err)
	}
	call := func(name string, arguments ...uint64) uint32 {
		out, err := instance.ExportedFunction(name).Call(ctx, arguments...)
		if err != nil {
			panic(err)
		}
		return uint32(out[0])
	}
	in, room, out := call("input_ptr"), call("input_cap"), call("output_ptr")
	return func(input []byte) []byte {
		if len(input) > int(room) || !instance.Memory().Write(in, input) {
			return nil
		}
		result, _ := instance.Memory().Read(out, call("measure", uint64(len(input))))
		return bytes.Clone(result)
	}
}

func encode(t testing.TB, parameters []int64, channels [][]int16) []byte {
	t.Helper()
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: parameters,
		Samples: channels})
	if err != nil {
		t.Fatal(err)
	}
	return input
}

// randomInput returns an input with numbers of every magnitude, often at the limits of their ranges.
func randomInput(t testing.TB, rng *rand.Rand) []byte {
	p := interval.TypicalParameters()
	for i, r := range interval.Ranges(nil) {
		p[i] = []int64{p[i], r.Least, r.Most, r.Most, r.Least + rng.Int64N(r.Most-r.Least)>>rng.IntN(30)}[rng.IntN(5)]
	}
	s := interval.Sample{StartMinute: rng.Uint32(), Intervals: make([]interval.Counts, rng.IntN(26)),
		Registers: [2]uint64{rng.Uint64() >> rng.IntN(64), rng.Uint64() >> rng.IntN(200)}}
	if rng.IntN(20) > 0 {
		s.StartMinute -= s.StartMinute % uint32(p[interval.ParameterLength])
	}
	shift := rng.IntN(33)
	for i := range s.Intervals {
		c := &s.Intervals[i]
		c.Energy, c.Status = [2]uint32{rng.Uint32() >> shift, math.MaxUint32 >> shift}, interval.Status(rng.IntN(2))
		if rng.IntN(100) == 0 {
			c.Status = 1 << rng.IntN(4)
		}
	}
	channels := s.Channels()
	if back, code := interval.SampleOf(channels); code == interval.Valid && !reflect.DeepEqual(back, s) {
		t.Fatalf("%+v was decoded as %+v", s, back)
	}
	input := encode(t, p, channels[:len(channels)-rng.IntN(50)/49])
	if rng.IntN(20) == 0 { // damaged
		input[rng.IntN(72)] ^= 1 << rng.IntN(8)
		input = input[:len(input)-rng.IntN(2)]
	}
	return input
}

func TestTwinGivesTheSameBytes(t *testing.T) {
	const seed, inputs = 43, 20_000
	run, codes := module(t), map[uint32]int{}
	for i := range inputs {
		input := randomInput(t, instrument.NewRand(seed, uint64(i)))
		got, want := run(input), interval.Measure(input)
		if !bytes.Equal(got, want) {
			t.Fatalf("input %d of seed %d: module %x, twin %x", i, seed, got, want)
		}
		codes[binary.LittleEndian.Uint32(got)]++
	}
	if len(codes) != len(interval.Schema().Refusals)+1 || codes[interval.Valid] < inputs/4 {
		t.Errorf("codes %v: want every code, and a quarter of the results valid", codes)
	}
}

func FuzzModule(f *testing.F) {
	for i := range 8 {
		f.Add(randomInput(f, instrument.NewRand(1, uint64(i))))
	}
	run := module(f)
	f.Fuzz(func(t *testing.T, input []byte) {
		want := interval.Measure(input)
		result, err := abi.DecodeOutput(want)
		if err != nil {
			t.Fatal(err)
		}
		interval.Explain(input, result)
		if _, err := abi.DecodeInput(input); err != nil {
			return // the host never builds such an input
		}
		if got := run(input); got != nil && !bytes.Equal(got, want) {
			t.Fatalf("module %x, twin %x", got, want)
		}
	})
}

// A count is 312.885625 mWh here. Rounding each interval down on its own would lose 0.89 mWh every time.
func TestRoundingIsCarriedToTheNextInterval(t *testing.T) {
	p := []int64{3200, 1234, 0, 15, 100_000}
	s := interval.Sample{StartMinute: 15, Registers: [2]uint64{1, 0}}
	for range 9 {
		s.Intervals = append(s.Intervals, interval.Counts{Energy: [2]uint32{1, 0}})
	}
	s.Intervals[2].Status = interval.PowerWasCut
	input := encode(t, p, s.Channels())
	out, err := abi.DecodeOutput(module(t)(input))
	if err != nil {
		t.Fatal(err)
	}
	want := []int64{2816, 314, 0, 314, 900, 9000, 9, 4, 312, 0, 313, 313, 313, 313, 313, 313, 313, 312, 313, 0}
	if got := out.Values[:len(want)]; out.Code != interval.Valid || !reflect.DeepEqual(got, want) {
		t.Errorf("code %d, values %v; want %v", out.Code, got, want)
	}
	if sum := interval.Explain(input, out).ByHand[0].Quantities; sum["counts"].Text != "9" ||
		sum["factor"].Text != "1.001234" || sum["energy"].Text != "0.002816" {
		t.Errorf("the explanation has %v", sum)
	}
}

func TestTypeTestPassesTheModuleAndFailsABiasedOne(t *testing.T) {
	run := module(t)
	biased := func(input []byte) []byte {
		result := run(input)
		result[abi.OutputSize(interval.ValueImports)] &^= 1
		return result
	}
	for want, measure := range map[bool]func([]byte) []byte{true: run, false: biased} {
		f, err := campaign.Run(t.Context(), instrument.TestOptions{Passes: 3}, instrument.Twin(measure))
		if err != nil || f.Held() != want {
			t.Errorf("want passed = %v, got %+v, %v", want, f, err)
		}
	}
	for name, exists := range map[string]bool{"year/7": true, "spike/0": true, "year/1460": false, "other/1": false} {
		if _, _, err := campaign.Repeat(name, 0, instrument.Twin(run)); (err == nil) != exists {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPageHasEveryRefusalAndParameter(t *testing.T) {
	page, err := os.ReadFile("../../docs/energy.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range interval.Schema().Refusals {
		if !strings.Contains(string(page), fmt.Sprintf("\n| %d | %#q | ", r.Code, r.Name)) {
			t.Errorf("no row for %d, %s", r.Code, r.Name)
		}
	}
	for _, p := range interval.Schema().Parameters {
		if !strings.Contains(string(page), "\n| `"+p.Name+"` | ") {
			t.Errorf("no row for %s", p.Name)
		}
	}
}
