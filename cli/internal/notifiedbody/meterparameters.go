package notifiedbody

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// parameterFlags are the flags that give new parameters.
type parameterFlags struct {
	at                        int64 // Unix nanoseconds; 0: not given
	module, site, seal, table string
	rate                      float64 // Hz
	values                    []int64
	parameters                []string // NAME=VALUE
	latitude, longitude       float64  // degrees
	lane                      uint32
}

// NewMeterParameters returns the command "lacre meter parameters".
func NewMeterParameters(a *base.App) *cobra.Command {
	var d statements.Drafting
	var p parameterFlags
	var reason string
	c := &cobra.Command{
		Use:   "parameters METER",
		Short: "Draft a change of a meter's parameters",
		Long: `Reads the meter's newest parameters from the ledger, changes those that you give
as flags, and writes a draft for the notified body to sign ("lacre statement
sign") and submit ("lacre statement submit").

With --module, each parameter keeps its quantity, by name. Use --parameter for
those that are new, or that the new module cannot hold exactly.

The new parameters apply to measurements captured from --at on. --at may be in
the past, but not before the meter's newest measurement on the ledger when the
statement is recorded. The default is now. For a meter in service that measured
in the last 24 hours, it is a full hour one to two hours ahead, which leaves time
to sign. Without a terminal, the default stays now, with a warning: give --at.

If the old parameters are in doubt, a change of only the site or the seal
carries the doubt. For any other change, say whether it ends the doubt
(--ends-doubt) or keeps it (--carry-doubts).`,
		Example: `  lacre meter parameters my-meter --seal 4712 --reason "loops replaced" --out parameters.json
  lacre meter parameters my-meter --parameter "channel_spacing=3 m" --reason "loops moved" --out parameters.json
  lacre meter parameters my-meter --module "speed 3.0.0" --parameter "channel_delay=0.5 ms" --out parameters.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			change, err := p.change(args[0], reason, c.Flags().Changed)
			if err != nil {
				return err
			}
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return desk.DraftParameters(c.Context(), change)
			})
		},
	}
	d.Flags(c)
	f := c.Flags()
	f.StringVar(&reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
	p.declare(f)
	d.Answers.Flags(f, statements.AboutParameters...)
	d.Answers.DoubtFlags(c)
	base.RareExcept(c, "reason", "at", "module", "parameter", "site", "seal", "table", "carry-doubts", "out", "network")
	return c
}

func (p *parameterFlags) declare(f *pflag.FlagSet) {
	base.MomentVar(f, &p.at, "at", "first capture time to which the parameters apply (default: now or, for an "+
		"active meter, in one to two hours)")
	f.StringVar(&p.module, "module", "", "approved `module` that computes the results: "+approvedNames)
	f.Float64Var(&p.rate, "rate", 0, "sample rate of each channel, in Hz")
	f.StringArrayVar(&p.parameters, "parameter", nil,
		"module parameter to change, as `NAME=VALUE` with its unit, such "+
			"as \"channel_spacing=2.5 m\" (repeat)")
	f.Int64SliceVar(&p.values, "values", nil,
		"all parameters, in the order in which \"lacre statement show\" lists them for the module")
	f.StringVar(&p.site, "site", "", "`name` of the meter's site")
	f.Float64Var(&p.latitude, "latitude", 0, "degrees north")
	f.Float64Var(&p.longitude, "longitude", 0, "degrees east")
	f.Uint32Var(&p.lane, "lane", 0, "number of the lane")
	f.StringVar(&p.seal, "seal", "", "`number` on the physical seal")
	f.StringVar(&p.table, "table", "", "`id` of the national table that applies to the meter's values, or none")
}

// change returns the change that the flags describe.
func (p *parameterFlags) change(id, reason string, given func(flag string) bool) (drafting.Parameters, error) {
	if err := checkTable(p.table, given); err != nil {
		return drafting.Parameters{}, err
	}
	named, err := base.NamedValues(p.parameters)
	return drafting.Parameters{
		Meter: id, Reason: reason, AtUnixNano: p.at, Named: named, Values: p.values,
		Module:               ifGiven(given("module"), p.module),
		SampleRateMillihertz: ifGiven(given("rate"), base.Millihertz(p.rate)),
		Site:                 ifGiven(given("site"), p.site),
		Seal:                 ifGiven(given("seal"), p.seal),
		NationalTable:        ifGiven(given("table"), p.table),
		LatitudeE7:           ifGiven(given("latitude"), base.DegreesE7(p.latitude)),
		LongitudeE7:          ifGiven(given("longitude"), base.DegreesE7(p.longitude)),
		Lane:                 ifGiven(given("lane"), p.lane),
	}, err
}

// checkTable refuses an empty --table, which an unset shell variable gives.
func checkTable(table string, given func(flag string) bool) error {
	if given("table") && table == "" {
		return base.Usage("--table is empty: give the id of a national table, or --table none")
	}
	return nil
}
