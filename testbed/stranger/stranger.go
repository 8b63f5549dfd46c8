// Package stranger is another manufacturer's flow meter, for tests. It is not in the registry of instruments.
//
// Its two versions differ in the order, units and scales of their fields, and in their refusal codes. Several names
// are also those of a built-in module, where they mean something else.
package stranger

import (
	"regexp"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// Versions returns the schemas of both versions, for a module with the given name.
func Versions(name string) []schema.Definition {
	threshold := schema.Field{Name: "threshold_rise", Unit: "K", Scale: -1}
	spacing := schema.Field{Name: "channel_spacing", Unit: "mm"}
	peak := schema.Field{Name: "peak_first", Unit: "bar"}
	begun := schema.Field{Name: schema.BegunAt, Unit: schema.UnixTime}
	ended := schema.Field{Name: schema.EndedAt, Unit: schema.UnixTime}
	return []schema.Definition{{
		Name: name, Version: "7.0.0",
		Parameters: []schema.Field{{Name: "pulse_volume", Unit: "mL"}, threshold, spacing},
		Values:     []schema.Field{{Name: "volume", Unit: "L", Scale: -3}, peak, begun, ended},
		Refusals:   []schema.Refusal{{Code: 1, Name: "REVERSAL"}},
	}, {
		Name: name, Version: "8.0.0",
		Parameters: []schema.Field{{Name: "distance", Unit: "m", Scale: -2}, spacing, threshold,
			{Name: "pulse_volume", Unit: "uL"}},
		Values:   []schema.Field{{Name: "volume", Unit: "mL", Scale: -3}, begun, ended, peak},
		Refusals: []schema.Refusal{{Code: 1, Name: "INCOMPLETE"}, {Code: 2, Name: "REVERSAL"}},
	}}
}

// Module returns the module of a version. The volume is the first sample times pulse_volume, and the other values
// are 0. It refuses a negative sample with code 1.
func Module(d schema.Definition) []byte {
	const (
		load64, load16   = 0x29, 0x32
		store32, store64 = 0x36, 0x37
		less, multiply   = 0x53, 0x7e
	)
	input := func(load byte, word int) []byte {
		return w.Cat(w.I32Const(w.InputPtr), w.Store(load, 0, uint32(32+8*word)))
	}
	at := slices.IndexFunc(d.Parameters, func(f schema.Field) bool { return f.Name == "pulse_volume" })
	pulses := input(load16, len(d.Parameters))
	output := w.I32Const(w.OutputPtr)
	m := w.WithMeasure(nil,
		output, pulses, w.I64Const(0), w.Op(less), w.Store(store32, 0, 0),
		output, w.I32Const(int32(len(d.Values))), w.Store(store32, 0, 4),
		output, pulses, input(load64, at), w.Op(multiply), w.Store(store64, 0, 8),
		w.I32Const(int32(8+8*len(d.Values))), w.End)
	m.Identity = d.Name + " " + d.Version
	return m.Encode()
}

var vocabulary = regexp.MustCompile(`(?i).{0,40}(\A|[^\pL\d])(` +
	`loops?|vehicles?|cars?|lorries|speed(s|ing)?|km/h|lanes?|drivers?|radar(es)?|road(s|side)?|traffic|plates?|` +
	`electric(ity)?|charging|laços?|veículos?|carros?|caminhões|velocidades?|faixas?|motoristas?|trânsito|tráfego|` +
	`placas?|eletricidade|recargas?)($|[^\pL\d]).{0,40}`)

// Misplaced returns the passages of a text, in English or Portuguese, that use the words of a built-in instrument.
func Misplaced(text string) []string { return vocabulary.FindAllString(text, -1) }
