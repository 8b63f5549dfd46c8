// Package ranges compares a meter's setting with the limits that a built-in module declares.
//
// Source: the registry in algorithms/instrument, whose limits are tested against each module's twin.
//
// Invariant: a module refuses every recording of a meter that has an Excess.
package ranges

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
)

// A Setting holds the properties that all recordings of a meter share.
type Setting struct {
	Module               digest.Digest
	Channels             uint32 // 0 if the number is unknown
	SampleRateMillihertz uint64
	Parameters           []int64 // nil if they are unknown
}

// A Statement is a meter's registration or its new parameters.
type Statement interface {
	GetAlgorithm() []byte
	GetSampleRateMillihertz() uint64
	GetParameters() []int64
}

// Stated returns the setting that a statement gives to a meter with that number of channels.
func Stated(m Statement, channels uint32) Setting {
	module, _ := digest.FromBytes(m.GetAlgorithm()) // a malformed digest is not that of a built-in module.
	return Setting{module, channels, m.GetSampleRateMillihertz(), m.GetParameters()}
}

// Recorded returns the setting of parameters on a ledger.
func Recorded(p *claim.Parameters) Setting {
	return Setting{p.Algorithm, p.Channels, p.SampleRateMillihertz, p.Values}
}

// An Excess is a value outside a module's limits.
type Excess struct {
	Field     string // "rate", "channels" or "parameter", like the flag that sets the value
	Parameter string // the parameter's name, if the value is one
	Text      string // states the value and the limits
}

// Refusal explains why the value is not drafted.
func (e Excess) Refusal() string {
	return e.Text + ", so it would refuse every recording: check the value and its unit"
}

// Exceeded returns the values of s that are outside the limits. It returns nil if the module is not built in.
func Exceeded(s Setting) (list []Excess) {
	of, m := instrument.ByModule(s.Module)
	if m == nil {
		return nil
	}

	hertz := func(rate int64) string { return approval.ShortDecimal(rate, -3) + " Hz" }
	if rate := int64(s.SampleRateMillihertz); m.Rates.Most != 0 && outside(rate, m.Rates) {
		list = append(list, Excess{Field: "rate", Text: describe("the sample rate", rate, m.Rates, hertz)})
	}

	if text := channelsExceeded(of, m, int64(s.Channels)); text != "" {
		list = append(list, Excess{Field: "channels", Text: text})
	}

	if m.Ranges == nil || len(s.Parameters) != len(m.Parameters) {
		return list
	}
	fields := approval.SchemaOf(m.Definition).Parameters
	for i, r := range m.Ranges(s.Parameters) {
		if f := fields[i]; outside(s.Parameters[i], r) {
			readable := func(n int64) string { return f.Value(n).Readable() }
			text := describe("the parameter "+f.Name, s.Parameters[i], r, readable)
			list = append(list, Excess{Field: "parameter", Parameter: f.Name, Text: text})
		}
	}
	return list
}

// Introduced is like Exceeded, but omits what the meter exceeded before, so that its other values can be changed.
func Introduced(s, before Setting) []Excess {
	old := Exceeded(before)
	return slices.DeleteFunc(Exceeded(s), func(e Excess) bool { return slices.Contains(old, e) })
}

// channelsExceeded describes a number of channels that a module refuses. It returns "" for any other number.
func channelsExceeded(of *instrument.Instrument, m *instrument.Module, channels int64) string {
	limits := m.Recordings.Channels
	if of.Intervals { // the channels are the columns of a table
		limits = instrument.Range{Least: int64(of.Channels), Most: int64(of.Channels)}
	}
	unpaired := m.Recordings.Paired && channels%2 != 0
	if channels == 0 || limits.Most == 0 || !outside(channels, limits) && !unpaired {
		return ""
	}

	text := describe("the number of channels", channels, limits, func(n int64) string { return fmt.Sprint(n) })
	if m.Recordings.Paired {
		text += ", in pairs"
	}
	return text
}

func outside(value int64, r instrument.Range) bool { return value < r.Least || value > r.Most }

func describe(name string, value int64, r instrument.Range, format func(int64) string) string {
	needed := format(r.Least)
	if r.Most != r.Least {
		needed += " to " + format(r.Most)
	}
	return fmt.Sprintf("%s is %s, but the module needs %s", name, format(value), needed)
}
