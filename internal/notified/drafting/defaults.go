package drafting

import (
	"cmp"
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
// user entered a field, by its flag's name. The caller demands the fields of [statement.FactsOf].
func (d *Desk) fillDefaults(m *statement.Meter, schema *approval.Schema, given func(string) bool) (warnings []string) {
	of, _ := instrument.For(schema.Definition())
	m.Site = proto.CloneOf(cmp.Or(m.Site, &recordv1.Site{})) // the caller's stays unchanged
	if !given("lane") && onRoad(schema) {
		m.Site.Lane = 1
	} else if !given("lane") {
		m.Site.Lane = 0
	}

	if !given("channels") {
		m.Channels = uint32(of.Channels)
	}
	if !given("rate") {
		m.SampleRateMillihertz = of.SampleRateMillihertz
	}

	if d.Simulated {
		fillSimulated(m, of, given)
		return nil
	}
	flags := slices.DeleteFunc([]string{"model", "type-approval", "site", "seal", "certificate"}, given)
	if len(flags) > 0 {
		return []string{"the registration omits --" + strings.Join(flags, ", --")}
	}
	return nil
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

// onRoad reports whether a module belongs to an instrument whose meters have lanes.
func onRoad(schema *approval.Schema) bool {
	_, module := instrument.For(schema.Definition())
	return module.OnRoad()
}

// hasSpacing reports whether a module has the distance between loops as a parameter.
func hasSpacing(schema *approval.Schema) bool {
	return slices.ContainsFunc(schema.Parameters, func(f approval.Field) bool { return f.Name == statement.Spacing })
}
