package metering

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
)

// NewMeterSimulate returns the command "lacre meter simulate".
func NewMeterSimulate(a *base.App) *cobra.Command {
	m := MeterFlags{summarises: true}
	var passes int
	var values []float64
	var seed uint64
	var fault string
	var severity float64
	var beside Attached
	var timeout, every time.Duration
	c := a.Reading(&cobra.Command{
		Use:   "simulate METER",
		Short: "Simulate measurements and wait for the receipts",
		Long: `Simulates the meter's signals, signs and sends them, and shows each measured
value next to the true value. --fault injects a fault into every signal, which
the module should then refuse. --every spaces out the measurements and keeps the
meter connected between them. An interval meter sends the past, with 24
intervals in each pass. It continues after its newest interval if enough time
has passed; otherwise its last pass ends now. The signals follow the registered
parameters, so a simulation cannot show that those are right.

` + simulators() + "\n\nExit code with --strict:\n" + strictHelp,
		Example: `  lacre meter simulate my-meter --passes 20
  lacre meter simulate my-meter --passes 5 --value 80 --fault saturation --severity 0.8 --seed 7`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if passes < 1 {
				return base.Usage("--passes is %d; want 1 or more", passes)
			}
			if seed == 0 {
				seed = rand.Uint64() //nolint:gosec // a simulator's seed, printed so that the passes can be repeated.
			}
			if every < 0 {
				return base.Usage("--every is %s, want more than 0, such as 1s", every)
			}
			a.Say("seed %d", seed)
			now := time.Now()
			var previous [][]int16
			return SendBeside(c.Context(), a, &m, &beside, args[0], timeout+time.Duration(passes)*every, passes,
				func(s *meter.Registration, i int) (SentSample, [][]int16, error) {
					if i > 0 {
						if err := sleep.For(c.Context(), every); err != nil {
							return SentSample{}, nil, err
						}
					}
					if i == 0 {
						signed, err := m.journalOf(s)
						if err != nil {
							return SentSample{}, nil, err
						}
						previous = signed.before(a, passes, now)
					}
					c := instrument.Conditions{Previous: previous, Until: now, Following: passes - i - 1}
					one, channels, err := simulated(s, c, values, fault, severity, instrument.NewRand(seed, uint64(i)), i)
					previous = channels
					if fault != "" && severity > 0 { // a faulty sample has no valid continuation
						previous = nil
					}
					return one, channels, err
				})
		},
	})
	m.Flags(c)
	m.receiptsFlag(c)
	m.Trust.Flags(c)
	beside.Flags(c)
	f := c.Flags()
	f.IntVar(&passes, "passes", 10, "`number` of measurements")
	f.Float64SliceVar(&values, "value", nil,
		"true `values` to simulate, such as speeds in km/h, used in turn (default: see the full help)")
	f.Uint64Var(&seed, "seed", 0, "`seed` of the simulation (default: a random one, printed)")
	f.StringVar(&fault, "fault", "", "`name` of a fault to inject into every signal")
	f.Float64Var(&severity, "severity", 1, "`severity` of the fault, from 0 (invisible) to 1 (gross)")
	base.DurationVar(f, &every, "every", 0, "time between two measurements (default: all at once)")
	base.DurationVar(f, &timeout, "timeout", time.Minute, "how long to wait for the receipts")
	base.OnlyWith(c, "fault", "severity")
	base.Rare(c, "severity", "timeout", "evidence", "evidence-key")
	m.JudgeDelivery(a, a.StrictOnRequest(c))
	return a.Summarising(c)
}

// simulators returns the help text that lists the simulated instruments and their faults.
func simulators() string {
	var b strings.Builder
	for _, i := range instrument.All() {
		s := i.Simulator
		fmt.Fprintf(&b, "%s: %s of", i.Title, s.Varied.Name)
		for n, v := range s.Usual {
			if n > 0 {
				b.WriteByte(',')
			}
			fmt.Fprintf(&b, " %g", v)
		}
		escape.Fprintf(&b, " %s\n  faults: %s\n", s.Varied.Unit, strings.Join(s.Faults, ", "))
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// simulated returns the nth simulated recording of a meter. place places the recording in time.
func simulated(m *meter.Registration, place instrument.Conditions, values []float64, fault string, severity float64,
	rng *rand.Rand, n int) (SentSample, [][]int16, error) {
	i, c, err := simulate.Simulator(m)
	if err != nil {
		return SentSample{}, nil, err
	}
	s := i.Simulator
	if fault != "" && !slices.Contains(s.Faults, fault) {
		return SentSample{}, nil, base.Usage("--fault is %q; want one of %s", fault, strings.Join(s.Faults, ", "))
	}
	if len(values) == 0 {
		values = s.Usual
	}
	c.Varied = values[n%len(values)]
	c.Fault = fault
	c.Severity = severity
	c.Previous = place.Previous
	c.Until = place.Until
	c.Following = place.Following
	r, err := s.Record(c, rng)
	measured := i.Current().Values[0]
	return SentSample{Truth: &r.Truth, unit: measured.Unit, digits: max(0, -measured.Scale)}, r.Samples, err
}
