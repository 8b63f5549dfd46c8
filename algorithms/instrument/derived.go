package instrument

import "github.com/lacre-metrology/lacre/algorithms/abi/schema"

// For is like Like, but never returns nil. For any other manufacturer's module, it derives the instrument from the
// schema, whatever the module's name is. That instrument has no name and no typical channels or rate, and all of its
// parameters must be determined for each meter.
func For(d schema.Definition) (*Instrument, *Module) {
	if i, m := Like(d); i != nil {
		return i, m
	}
	m := Module{Definition: d}
	for _, f := range d.Parameters {
		m.PerMeter = append(m.PerMeter, f.Name)
	}
	i := &Instrument{Modules: []Module{m}, Simulator: NoSimulator, TypeTest: NoTypeTest}
	return i, &i.Modules[0]
}

// OnRoad reports whether the module measures the speed of traffic, so that its meters belong to lanes.
func (m *Module) OnRoad() bool {
	return len(m.Values) > 0 && (m.Values[0].Unit == "km/h" || m.Values[0].Unit == "mph")
}
