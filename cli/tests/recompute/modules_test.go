package recompute

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	station "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const fuelLimit = 50_000

func TestGeneratedModules(t *testing.T) {
	testtier.Integration(t)
	c, rng, count := newComparison(t), rand.New(rand.NewPCG(testseed.New(t), 0)), 200
	if *long {
		count = 10_000
	}
	random := func(most int) []byte {
		b := make([]byte, 1+rng.IntN(most))
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		return b
	}
	for range count {
		module, input := w.Generate(random(600)), random(200)
		if a := c.add("generated", module, fuelLimit, input); a.Outcome == "completed" {
			c.add("exactly enough fuel", module, a.FuelUsed, input)
			c.add("one unit too little", module, a.FuelUsed-1, input)
		}
		for range 4 {
			c.add("mutated", w.Mutate(module, random(8)), fuelLimit, input)
		}
	}
	c.compare("completed", "trapped", "out_of_fuel", refused)
}

// TestEveryInstruction tries each byte as an opcode, and each operation on the edges of its operands' ranges.
func TestEveryInstruction(t *testing.T) {
	testtier.Integration(t)
	c := newComparison(t)
	edges := []int64{0, 1, -1, -7, 33, 64, w.InputPtr + 8, profile.PageBytes - 2, 1<<31 - 1, -1 << 31,
		1<<63 - 1, -1 << 63}
	var inputs [][]byte
	for _, a := range edges {
		for _, b := range edges {
			input, err := binary.Append(nil, binary.LittleEndian, []int64{a, b})
			c.must(err)
			inputs = append(inputs, input)
		}
	}
	load := func(kind profile.ValueType, operand int) []byte {
		opcode := map[profile.ValueType]byte{profile.I32: 0x28, profile.I64: 0x29}[kind]
		return w.Cat(w.I32Const(w.InputPtr), w.Store(opcode, 0, uint32(8*operand)))
	}
	for b := range 256 {
		op := profile.Opcode(b)
		skipped := w.WithMeasure(nil, w.I32Const(8), w.Op(0x0f, byte(b), 0, 0, 0), w.End)
		if c.add("after a return: "+op.String(), skipped.Encode(), fuelLimit, inputs[0]); op.Operands() == nil {
			continue
		}
		var code []byte
		for i, kind := range op.Operands() {
			code = append(code, load(kind, i)...)
		}
		if code = append(code, byte(b)); op.Width() > 0 {
			code = append(code, 0, 0) // alignment and offset
		}
		if op.Result() == profile.I32 {
			code = append(code, 0xad)
		} else if op.Kind() == profile.Store {
			code = w.Cat(code, w.I32Const(0), w.Store(0x29, 0, 0))
		}
		c.add(op.String(), w.WithMeasure(nil, w.I32Const(w.OutputPtr), w.I64Const(1<<32), w.Store(0x37, 0, 0),
			w.I32Const(w.OutputPtr), code, w.Store(0x37, 0, 8), w.I32Const(16), w.End).Encode(), fuelLimit, inputs...)
	}
	c.compare("completed", "trapped", refused)
}

// TestLimits runs modules at the limits that an interpreter is likely to share with its host, and just beyond them.
func TestLimits(t *testing.T) {
	c := newComparison(t)
	for beyond := range 2 {
		var loops []byte
		for range profile.MaxNesting - 1 + beyond {
			loops = w.Block(0x03, w.Void, loops, w.Get(0), w.Idx(0x0d, 0))
		}
		c.add("nested loops", w.WithMeasure(nil, loops, w.I32Const(8), w.End).Encode(), fuelLimit, []byte{})

		chain := w.WithMeasure(nil, w.Call(w.Measure+1), w.I32Const(8), w.End)
		for len(chain.Functions) < profile.MaxFunctions-1+beyond {
			chain.AddFunction(w.TypeVoid, nil, w.Call(len(chain.Functions)+1), w.End)
		}
		chain.AddFunction(w.TypeVoid, nil, w.End)
		c.add("a chain of calls", chain.Encode(), fuelLimit, []byte{})

		sum := w.I32Const(8)
		for range profile.MaxOperands - 1 + beyond {
			sum = w.Cat(w.Get(0), sum, w.Op(0x6a))
		}
		c.add("a deep expression", w.WithMeasure(nil, sum, w.End).Encode(), fuelLimit, []byte{}, []byte{0})

		padded := func(n int) []byte {
			return w.WithMeasure(nil, w.I32Const(8), w.Op(0x0f), make([]byte, n), w.End).Encode()
		}
		overhead := len(padded(60_000)) - 60_000
		c.add("a large module", padded(profile.MaxModuleBytes-overhead+beyond), 1<<53-1, []byte{})
		c.add("a large input", w.Minimal().Encode(), fuelLimit, make([]byte, w.InputCap+beyond))
	}
	c.compare("completed", "malformed_output", "input_too_large", refused)
}

func TestBuiltInModules(t *testing.T) {
	c := newComparison(t)
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			name := m.Name + " " + m.Version
			c.add(name+" without a header", m.Bytes(), m.FuelLimit, []byte{1})
			for n, samples := range c.recordings(i, &m) {
				input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: i.SampleRateMillihertz,
					Parameters: m.Typical, Samples: samples})
				c.must(err)
				a := c.add(fmt.Sprint(name, ", recording ", n), m.Bytes(), m.FuelLimit, input)
				t.Logf("%s, %d x %d samples: code %d, fuel %d", name, len(samples), len(samples[0]), a.Result[0], a.FuelUsed)
				if a.Result[0] != 0 && (n == 0 || i.Name == ocmf.Name) {
					t.Errorf("%s refuses a sound recording", name)
				}
			}
		}
	}
	c.compare("completed")
}

// recordings returns a sound recording for a module, followed by those of the long run.
func (c *comparison) recordings(i *instrument.Instrument, m *instrument.Module) (list [][][]int16) {
	faults := []string{""}
	if i.Name == ocmf.Name { // an extract needs no signature check, which is slow in Python
		begun := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		session := station.Session{Station: "m-1", Page: 1, Begin: 1000, End: 8400, BegunAt: begun,
			EndedAt: begun.Add(time.Hour)}
		extract := ocmf.Extract(session.Payloads()[0])
		if read := ocmf2.Read(session.Payloads()[0]); m.Version != ocmf.ModuleVersion {
			extract = read.Extract()
		}
		samples, err := ocmf.Samples(extract)
		c.must(err)
		if list = append(list, samples); !*long {
			return list
		}
	} else if *long {
		faults = append(faults, i.Simulator.Faults...)
	}
	for n, fault := range faults {
		r, err := i.Simulator.Record(instrument.Conditions{Parameters: m.Typical, Channels: i.Channels,
			SampleRateMillihertz: i.SampleRateMillihertz, Varied: i.Simulator.Usual[0], Fault: fault, Severity: 1},
			instrument.NewRand(1, uint64(n)))
		c.must(err)
		list = append(list, r.Samples)
	}
	return list
}
