package drafting

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file has the defaults of a new meter, whether a command, a table or a form describes it.

// fillDefaults fills in the fields that the user left out, and returns warnings about them. given reports whether the
// user entered a field, by its flag's name.
func (d *Desk) fillDefaults(m *statement.Meter, schema *approval.Schema, given func(string) bool) (warnings []string) {
	of, _ := instrument.For(schema.Definition())
	m.Site = proto.CloneOf(cmp.Or(m.Site, &recordv1.Site{})) // the caller's stays unchanged
	if !given("lane") && onRoad(schema) {
		m.Site.Lane = 1
	} else if !given("lane") {
		m.Site.Lane = 0
	}

	if !given("channels") {
		m.Channels = cmp.Or(uint32(of.Channels), 2)
	}
	if !given("rate") {
		m.SampleRateMillihertz = cmp.Or(of.SampleRateMillihertz, m.SampleRateMillihertz)
	}
	if of.Name == "" {
		warnings = warnOfGuesses(m, given)
	}

	if d.Simulated {
		fillSimulated(m, of, given)
		return warnings
	}
	return append(warnings, warnOfLeftOut(of, schema, given)...)
}

// fillSimulated marks the texts that the user left out as simulated.
func fillSimulated(m *statement.Meter, of *instrument.Instrument, given func(string) bool) {
	fill := func(field string, into *string, text string) {
		if !given(field) {
			*into = text
		}
	}
	fill("model", &m.Model, cmp.Or(of.Model, "simulated"))
	fill("site", &m.Site.Name, cmp.Or(of.Site, "simulated"))
	fill("type-approval", &m.TypeApproval, netdir.SimulatedNone)
	fill("seal", &m.Seal, netdir.SimulatedNone)
	fill("certificate", &m.Verification.Certificate, netdir.SimulatedCertificate)
}

// warnOfGuesses warns about the defaults of a meter whose instrument is not built in.
func warnOfGuesses(m *statement.Meter, given func(string) bool) (warnings []string) {
	if !given("channels") {
		warnings = append(warnings, fmt.Sprintf("--channels is not given, so the meter is registered with %d: this "+
			"cannot be changed later, and recordings with another number are refused", m.Channels))
	}
	if !given("rate") {
		warnings = append(warnings, fmt.Sprintf("--rate is not given, so the meter is registered for %s Hz, and "+
			"recordings at another rate are refused", approval.ShortDecimal(int64(m.SampleRateMillihertz), -3)))
	}
	return warnings
}

// warnOfLeftOut warns about omitted fields that a notified body usually certifies.
func warnOfLeftOut(of *instrument.Instrument, schema *approval.Schema, given func(string) bool) (warnings []string) {
	leftOut := func(fields ...string) string { return strings.Join(slices.DeleteFunc(fields, given), ", --") }
	if flags := leftOut("model", "type-approval", "site", "seal", "certificate"); flags != "" {
		warnings = append(warnings, "the registration omits --"+flags)
	}

	var typical []string
	if recordsSignals := !of.Intervals && of.Session == nil; recordsSignals && of.Name != "" {
		typical = append(typical, "rate", "channels")
	}
	if hasSpacing(schema) && onRoad(schema) {
		typical = append(typical, "spacing")
	}
	if flags := leftOut(typical...); flags != "" {
		warnings = append(warnings, "using defaults, so check the values; not given: --"+flags)
	}
	return warnings
}

// onRoad reports whether a module belongs to an instrument whose meters have lanes.
func onRoad(schema *approval.Schema) bool {
	_, module := instrument.For(schema.Definition())
	return module.OnRoad()
}

// hasSpacing reports whether a module has the distance between loops as a parameter.
func hasSpacing(schema *approval.Schema) bool {
	return slices.ContainsFunc(schema.Parameters, func(f approval.Field) bool { return f.Name == statement.Spacing })
}
