package command

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// meterParameters is the command line of `meter parameters`.
type meterParameters struct {
	drafting
	at                        int64 // Unix nanoseconds; 0: not given
	module, site, seal, table string
	rate                      float64 // Hz
	values                    []int64
	parameters                []string // NAME=VALUE
	latitude, longitude       float64  // degrees
	lane                      uint32
}

func newMeterParameters(a *app) *cobra.Command {
	var p meterParameters
	c := &cobra.Command{
		Use:   "parameters METER",
		Short: "Draft a change of a meter's parameters",
		Long: `Reads the meter's newest parameters from the ledger, changes those that you give
as flags, and writes a draft for the notified body to sign ("lacre approval
sign") and submit ("lacre approval submit").

The new parameters apply to measurements captured from --at on. --at may be in
the past, but not before the newest measurement that the ledger already has of
this meter.`,
		Example: `  lacre meter parameters my-meter --seal 4712 --reason "loops replaced" --out parameters.json
  lacre meter parameters my-meter --parameter "channel_spacing=3 m" --reason "loops moved" --out parameters.json
  lacre meter parameters my-meter --module "speed 2.0.0" --at 2026-06-01T00:00:00Z --out parameters.json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runMeterParameters(c.Context(), &p, args[0], c.Flags().Changed)
		},
	}
	p.target.flags(c)
	f := c.Flags()
	digestVar(f, &p.networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	f.StringVar(&p.out, "out", "", "file to write (default: stdout)")
	momentVar(f, &p.at, "at", "first capture time to which they apply (default: now)")
	f.StringVar(&p.module, "module", "", "approved module that computes the results: "+approvedNames)
	f.Float64Var(&p.rate, "rate", 0, "sample rate of each channel, in Hz")
	f.StringArrayVar(&p.parameters, "parameter", nil, "parameter of the module as NAME=VALUE with its unit, such as "+
		"\"channel_spacing=2.5 m\"; the others stay (repeat for more)")
	f.Int64SliceVar(&p.values, "values", nil,
		"all parameters, in the order in which \"lacre approval show\" lists them for the module")
	f.StringVar(&p.site, "site", "", "place of the meter")
	f.Float64Var(&p.latitude, "latitude", 0, "degrees north")
	f.Float64Var(&p.longitude, "longitude", 0, "degrees east")
	f.Uint32Var(&p.lane, "lane", 0, "number of the lane")
	f.StringVar(&p.seal, "seal", "", "number on the physical seal")
	f.StringVar(&p.table, "table", "", "id of the national table that applies to the meter's values; empty for none")
	f.StringVar(&p.reason, "reason", "", "why, at most 256 bytes; goes on the ledger")
	return c
}

func (a *app) runMeterParameters(ctx context.Context, p *meterParameters, id string,
	given func(flag string) bool) error {
	at := orNow(p.at)
	l, err := p.meterLife(ctx, p.networkID, id)
	if err != nil {
		return err
	}
	p.networkID = "" // the place comes from the approval service
	m, err := p.next(a, l, given)
	if err != nil {
		return err
	}
	m.MeterId, m.EffectiveAtUnixNano = id, at
	if m.Header, err = p.header(ctx, id); err != nil {
		return err
	}
	a.say("meter %s: version %d of the parameters, for measurements from %s on", id, m.GetVersion(),
		timeOf(m.GetEffectiveAtUnixNano()))
	known, err := p.onLedger(ctx, a, l.snapshot, m)
	if err != nil {
		return err
	}
	if err := checkDrafts(ctx, l.snapshot, known, m); err != nil {
		return err
	}
	a.sayMeasuring(known.Meters[id].GetNewestCapturedAtUnixNano(), at)
	if err := a.put(statement.OddParameters(m, known.Schemas(statement.BuiltIn)), &answered{}); err != nil {
		return err
	}
	return a.writeNoted(ctx, &p.target, p.out, known, m)
}

// lately is how long ago a meter measured that measures now.
const lately = 24 * time.Hour

// sayMeasuring warns of parameters that a meter overtakes while they are signed.
func (a *app) sayMeasuring(newestUnixNano, atUnixNano int64) {
	now := time.Now()
	if atUnixNano > now.UnixNano() || now.Sub(time.Unix(0, newestUnixNano)) > lately {
		return
	}
	a.say("the meter is measuring. If it measures again before the ledger has these parameters, they are refused: give a "+
		"later --at, such as %s, if they are signed elsewhere", now.UTC().AddDate(0, 0, 3).Format(time.DateOnly))
}

// next is the next version, with what the flags give, whose values it shows.
func (p *meterParameters) next(a *app, l *meterLife, given func(flag string) bool) (*recordv1.MeterParameters, error) {
	named, err := namedValues(p.parameters)
	if err != nil {
		return nil, err
	}
	if len(named) > 0 && p.values != nil {
		return nil, usage("--values gives all parameters, --parameter some: give one of them")
	}
	var module digest.Digest
	if given("module") {
		if module, err = moduleOn(l.snapshot, p.module, time.Unix(0, orNow(p.at))); err != nil {
			return nil, usage("--module: %w", err)
		}
	}
	m, terms, err := parameters.Next(l.snapshot, l.meter, named, func(m *recordv1.MeterParameters) {
		m.Reason = p.reason
		for flag, set := range map[string]func(){
			"module": func() { m.Algorithm = module.Bytes() },
			"rate":   func() { m.SampleRateMillihertz = millihertz(p.rate) }, "values": func() { m.Parameters = p.values },
			"site": func() { m.Site.Name = p.site }, "lane": func() { m.Site.Lane = p.lane },
			"latitude":  func() { m.Site.LatitudeE7 = degreesE7(p.latitude) },
			"longitude": func() { m.Site.LongitudeE7 = degreesE7(p.longitude) },
			"seal":      func() { m.Seal = p.seal }, "table": func() { m.NationalTable = p.table },
		} {
			if given(flag) {
				set()
			}
		}
	})
	if wrong := (*parameters.ValuesError)(nil); errors.As(err, &wrong) {
		return nil, usage("%w", err)
	}
	if err != nil {
		return nil, err
	}
	if terms == nil {
		a.say("warning: module %s is not approved, so the ledger will refuse these parameters",
			digest.Digest(m.GetAlgorithm()))
		return m, nil
	}
	for _, v := range approval.Values(terms.Schema.Parameters, m.GetParameters()) {
		a.say("  %s: %s", v.Name, v.Readable())
	}
	return m, nil
}
