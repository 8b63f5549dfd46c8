package standing

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	wasm "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// This file runs the model on instruments that are not built in. Their schemas and results are generated, and may be
// nonsense. A raw vector contains one result for each set of parameters, and the module returns the selected one.

// generated is the name of those instruments. In the name that a test passes to found, a seed or a key of
// fixedSchemas follows it.
const generated = "pump"

const (
	selector = "result" // the parameter that selects one of the results in a raw vector
	slots    = 3        // the number of those results
)

func anyGenerated(seed uint64) string { return fmt.Sprint(generated, " ", seed) }

// anyInstrument returns a built-in instrument for half of the seeds, and a generated one for the others.
func anyInstrument(seed uint64) string {
	if diceFor(seed).oneIn(2) {
		return instruments[seed%3]
	}
	return anyGenerated(seed)
}

// dice is a source of random choices.
type dice struct{ *rand.Rand }

func diceFor(seed ...any) dice {
	return dice{rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendln(nil, seed...))))}
}

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func oneOf[T any](d dice, list ...T) T { return list[d.IntN(len(list))] }

// instrumentNamed returns a built-in or a generated instrument.
func instrumentNamed(name string) *instrument.Instrument {
	key, isGenerated := strings.CutPrefix(name, generated+" ")
	if !isGenerated {
		return instrument.Named(name)
	}
	random := diceFor(name)
	d := schema.Definition{Name: generated, Version: "1.0.0", Refusals: []schema.Refusal{{Code: 1, Name: "BACKFLOW"}},
		Parameters: random.fields([]string{selector, "offset", "rate", "K"}[:2+random.IntN(3)]...),
		Values:     fixedSchemas[key]}
	if d.Values == nil {
		d.Values = random.values()
	}
	bytes := moduleOf(d)
	module := instrument.Module{Definition: d, Bytes: func() []byte { return bytes }, Digest: sha256.Sum256(bytes),
		FuelLimit: 1000, Typical: make([]int64, len(d.Parameters)), Twin: twinOf(d)}
	return &instrument.Instrument{Name: generated, Modules: []instrument.Module{module}, Channels: 1,
		SampleRateMillihertz: 10_000}
}

// fields returns fields with the given names, in any order and with any unit and scale.
func (d dice) fields(names ...string) (fields []schema.Field) {
	for _, i := range d.Perm(len(names)) {
		fields = append(fields, schema.Field{Name: names[i], Unit: oneOf(d, units...).name, Scale: -d.IntN(7)})
	}
	return fields
}

// values returns the values of a schema. The first is the measured one.
func (d dice) values() []schema.Field {
	fields := d.fields("volume", "Wärme", "net mass", "speed")[:1+d.IntN(3)]
	if !d.oneIn(6) {
		fields = append(fields, d.uncertaintyOf(fields[0]))
	}
	if len(fields) > 2 && d.oneIn(4) {
		fields = append(fields, schema.Field{Name: fields[1].Name + uncertaintySuffix, Unit: fields[1].Unit})
	}
	if d.oneIn(4) {
		fields = append(fields, schema.Field{Name: "key", Unit: schema.Bits})
	}
	if d.oneIn(6) {
		fields = append(fields, schema.Field{Name: oneOf(d, schema.SignaturesChecked, schema.Intervals), Unit: "1"})
	}
	if d.oneIn(4) {
		fields = append(fields, d.times()...)
	}
	rest := fields[1:]
	d.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return fields
}

// uncertaintyOf returns a field in which a manufacturer might state the uncertainty of a value.
func (d dice) uncertaintyOf(value schema.Field) schema.Field {
	f := value
	f.Name += uncertaintySuffix
	switch d.IntN(12) {
	case 0: // as the manual says
	case 1, 2, 3:
		f.Scale += oneOf(d, -7, -3, -1, 1, 2, 4)
	case 4:
		f.Scale = oneOf(d, -18, 12, 18)
	case 5, 6, 7, 8, 9: // another unit of the same quantity, with steps of about the same size
		other := d.unitLike(value.Unit)
		f.Unit = other.name
		f.Scale = max(-18, f.Scale+unitNamed(value.Unit).power-other.power+d.IntN(5)-2)
	case 10:
		f.Unit = oneOf(d, "%", "1", "mm")
	default:
		f.Name = oneOf(d, value.Name+"_uncertainty", value.Name+"_Expanded_Uncertainty", "UNCERTAİNTY",
			strings.ToUpper(value.Name)+uncertaintySuffix, f.Name+" ")
	}
	return f
}

// unitLike returns another unit of the same physical quantity.
func (d dice) unitLike(name string) unit {
	quantity := func(u unit) string { return strings.Fields(u.kind)[0] }
	return oneOf(d, slices.DeleteFunc(slices.Clone(units), func(u unit) bool {
		return u.name == name || quantity(u) != quantity(unitNamed(name))
	})...)
}

// times returns the fields of a period, which may be unreadable.
func (d dice) times() []schema.Field {
	fields := []schema.Field{{Name: oneOf(d, schema.BegunAt, schema.StartsAt), Unit: schema.UnixTime},
		{Name: oneOf(d, schema.EndedAt, schema.EndsAt), Unit: schema.UnixTime}}
	switch i := d.IntN(2); d.IntN(10) {
	case 0:
		fields[i].Scale = oneOf(d, -3, 1)
	case 1:
		fields[0].Scale = -3
		fields[1].Scale = -3
	case 2:
		return fields[i : i+1]
	case 3:
		fields[i].Unit = "s"
	case 4: // these are no times at all
		fields[0].Unit = "s"
		fields[1].Unit = "s"
	case 5:
		fields[0].Unit = oneOf(d, "ms since 1970", "s since 2000")
		fields[1].Unit = fields[0].Unit
	}
	return fields
}

// extremes lists the ends of the range of int64, and their neighbours.
var extremes = []int64{math.MinInt64, math.MinInt64 + 1, math.MaxInt64 - 1, math.MaxInt64}

// invent returns a recording for a meter's next counter. The module refuses variant 4.
func (w *world) invent(m *meter, variant int, period span) *recording {
	d := diceFor(w.instrument.Current().Values, m.ID, m.Counter, variant)
	p := cmp.Or(w.parametersAt(m.ID, w.now()), &statement{values: w.settings(0)})
	aim := cmp.Or(w.tableAt(p.table, w.now()), &statement{deduct: 7000})

	begun := period.from / statetest.Second
	ended := period.until / statetest.Second
	unusable := d.oneIn(5)
	if unusable {
		begun = oneOf(d, 0, -1, schema.Earliest-1, ended+1, math.MinInt64+1, math.MaxInt64-1)
	}
	var outputs []output
	for set := range int64(slots) {
		usual := []int64{60, 80, 99, 138, -1}[variant] * (1013 - 90*set)
		o := d.output(w.instrument.Current().Values, usual, aim)
		for i, f := range o.fields {
			if isStart(f) {
				o.numbers[i] = begun
			} else if isEnd(f) {
				o.numbers[i] = ended
			}
		}
		// The ledger refuses a result with another number of values, so only a recalculation can have one.
		if variant == 4 || d.oneIn(20) {
			o.code = 1
		} else if !slices.Equal(w.settings(set), p.values) && d.oneIn(8) {
			o.numbers = append(o.numbers, 1)[:oneOf(d, 0, len(o.fields)-1, len(o.fields)+1)]
		}
		outputs = append(outputs, o)
	}
	r := w.recordingOf(outputs...)
	if slices.ContainsFunc(outputs[0].fields, isStart) && slices.ContainsFunc(outputs[0].fields, isEnd) {
		if r.unusable = unusable; !unusable {
			r.period = period
		}
	}
	return r
}

// output returns a result whose first value is often the usual one. Its uncertainties aim at the table's limit.
func (d dice) output(fields []schema.Field, usual int64, aim *statement) output {
	o := output{fields: fields, numbers: []int64{usual}}
	if d.oneIn(4) {
		o.numbers[0] = oneOf(d, append([]int64{0, 1, -1, -usual, largest, largest + 1}, extremes...)...)
	}
	for _, f := range fields[1:] {
		number := d.Int64N(3)
		switch {
		case f.Unit == schema.Bits, d.oneIn(20):
			number = oneOf(d, append([]int64{-1}, extremes...)...)
		case strings.Contains(strings.ToLower(f.Name), "uncertainty"):
			scale, _ := convertedScale(f, fields[0].Unit)
			limit := new(big.Rat).Mul(aim.permissible(max(0, o.numbers[0])), exactly(1, fields[0].Scale-scale))
			at := int64(math.MaxInt64 - 2)
			if steps := floor(limit); steps.Cmp(big.NewInt(at)) < 0 {
				at = steps.Int64()
			}
			// Multiplied by any power of ten from 100, 1<<62 overflows to 0.
			number = oneOf(d, 0, at/2, at/2, at, at, at, at+1, at+1, 1<<62, -1)
		}
		o.numbers = append(o.numbers, number)
	}
	return o
}

// slotBytes returns the size of one result in a raw vector. It has room for one value too many.
func slotBytes(d schema.Definition) int { return abi.OutputSize(len(d.Values) + 1) }

// recordingOf returns the recording for which the module returns the given outputs, one for each set of parameters.
func (w *world) recordingOf(outputs ...output) *recording {
	var samples []int16
	for _, o := range outputs {
		slot := make([]byte, slotBytes(w.instrument.Current().Definition))
		copy(slot, statetest.Result(o.code, o.numbers...))
		for word := range slices.Chunk(slot, 2) {
			samples = append(samples, int16(binary.LittleEndian.Uint16(word)))
		}
	}
	return w.encoded(&recording{channels: [][]int16{samples}})
}

func selectorIndex(d schema.Definition) int {
	return slices.IndexFunc(d.Parameters, func(f schema.Field) bool { return f.Name == selector })
}

// moduleOf returns a module that copies the selected result from its raw vector.
func moduleOf(d schema.Definition) []byte {
	const (
		load32, load64, store64 = 0x28, 0x29, 0x37
		add, multiply           = 0x6a, 0x6c
		slot                    = 1 // the local with the offset of the selected result
	)
	parameters := uint32(wasm.InputPtr + 32)
	samples := parameters + uint32(8*len(d.Parameters))
	body := wasm.Cat(wasm.I32Const(0), wasm.Store(load32, 0, parameters+uint32(8*selectorIndex(d))),
		wasm.I32Const(int32(slotBytes(d))), wasm.Op(multiply), wasm.Set(slot))
	for at := uint32(0); at < uint32(slotBytes(d)); at += 8 {
		body = wasm.Cat(body, wasm.I32Const(wasm.OutputPtr), wasm.Get(slot), wasm.Store(load64, 0, samples+at),
			wasm.Store(store64, 0, at))
	}
	size := wasm.Cat(wasm.Get(slot), wasm.Store(load32, 0, samples+4), wasm.I32Const(8), wasm.Op(multiply),
		wasm.I32Const(8), wasm.Op(add))
	m := wasm.WithMeasure([]byte{wasm.I32}, body, size, wasm.End)
	m.Identity = d.Name + " " + d.Version
	return m.Encode()
}

// twinOf computes what the module of moduleOf does.
func twinOf(d schema.Definition) func([]byte) []byte {
	return func(encoded []byte) []byte {
		input, err := abi.DecodeInput(encoded)
		if err != nil {
			panic(err)
		}
		samples := encoded[len(encoded)-2*len(input.Samples[0]):]
		slot := samples[slotBytes(d)*int(input.Parameters[selectorIndex(d)]):]
		return slices.Clone(slot[:abi.OutputSize(int(binary.LittleEndian.Uint32(slot[4:])))])
	}
}

// upgraded returns the schema of the next version, whose fields are in reverse order and ten times finer.
func upgraded(d schema.Definition) schema.Definition {
	finer := func(old []schema.Field) (fields []schema.Field) {
		for _, f := range slices.Backward(old) {
			f.Scale = max(-18, f.Scale-1)
			fields = append(fields, f)
		}
		return fields
	}
	d.Parameters = finer(d.Parameters)
	d.Values = finer(d.Values)
	return d
}

// moduleFlag returns the flag that gives a generated module to a command. A world has no endorser to fetch it from.
func (s *served) moduleFlag(command string) string {
	needs := strings.HasPrefix(command, "bundle get ") || strings.HasPrefix(command, "notice ")
	if s.instrument.Name != generated || !needs || strings.Contains(command, "--module") {
		return ""
	}
	return " --module " + s.write("module.wasm", s.instrument.Current().Bytes())
}

func TestCoreAgreesOnGeneratedInstruments(t *testing.T) {
	classes := testtier.Sample(t, []string{"contested", "use recalculated"}, resultClasses())
	exploreWith(t, anyGenerated, testtier.Sample(t, 100, 500), openCore).require(t, 300, usual, classes)
}

func TestSurfacesAgreeOnGeneratedInstruments(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	exploreWith(t, anyGenerated, 3, openSurfaces).require(t, 30, usual)
}
