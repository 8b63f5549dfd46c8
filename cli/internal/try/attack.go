package try

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/testbed/attack"
)

// NewAttack returns the command "lacre attack".
func NewAttack(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "attack",
		Short: "Run attack scenarios against a network on this machine",
	}, newAttackList(a), newAttackShow(a), newAttackRun(a))
}

func newAttackList(a *base.App) *cobra.Command {
	return a.Summarising(a.Reading(&cobra.Command{
		Use:     "list",
		Short:   "List the attacks; --details adds the defence against each",
		Example: `  lacre attack list --details`,
		Args:    base.Exactly(0),
		RunE: func(*cobra.Command, []string) error {
			var b strings.Builder
			for _, s := range attack.All() {
				b.WriteString(scenarioText(s))
			}
			return a.Answer(attack.All(), b.String(), summariseScenarios(attack.All()))
		},
	}))
}

func newAttackShow(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:     "show NAME",
		Short:   "Show an attack, the defence against it, and what the ledger records",
		Example: `  lacre attack show many-collude`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			named, err := attack.Named(args)
			if err != nil {
				return base.Usage("%w", err)
			}
			return a.Answer(named[0], scenarioText(named[0]), summariseScenario(named[0]))
		},
	})
}

func scenarioText(s attack.Scenario) string {
	return escape.Sprintf("%s\n  attack  %s\n  answer  %s\n  record  %s\n", s.Name, s.Attacker, s.Answer, s.Record)
}

func newAttackRun(a *base.App) *cobra.Command {
	var all bool
	var name string
	c := a.Reading(&cobra.Command{
		Use:   "run NAME...",
		Short: "Run attacks against a temporary network",
		Long: `Starts a temporary network of real nodes on this machine, runs each attack
against it, and reports the result. The attacker has the keys shown by
"lacre attack show", and otherwise only public access.

Exit code: 0 if every attack failed; 1 if an attack succeeded; 3 if an attack
could not be run.`,
		Example: `  lacre attack run --all
  lacre attack run many-collude lying-gateway --instrument energy
  lacre attack run many-collude --json`,
		RunE: func(c *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return base.Usage("name at least one attack, or give --all alone; \"lacre attack list\" lists them")
			}
			scenarios := attack.All()
			if !all {
				var err error
				if scenarios, err = attack.Named(args); err != nil {
					return base.Usage("%w", err)
				}
			}
			of := instrument.Default()
			if name != "" {
				of = instrument.Named(name)
			}
			if of == nil {
				return base.Usage("--instrument is %q; want one of %s", name, strings.Join(instrument.Names(), ", "))
			}
			return runAttacks(c.Context(), a, of, scenarios)
		},
	})
	c.Flags().BoolVar(&all, "all", false, "run all attacks")
	c.Flags().StringVar(&name, "instrument", "", "`instrument` whose meters are attacked: "+
		strings.Join(instrument.Names(), ", ")+" (default: "+instrument.Default().Name+")")
	a.Summarising(c)
	return c
}

func runAttacks(ctx context.Context, a *base.App, of *instrument.Instrument, scenarios []attack.Scenario) error {
	dir, err := os.MkdirTemp("", "lacre-attack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // anything left is in the system's temporary directory.
	results, broken := []attack.Result{}, 0
	var b strings.Builder
	err = attack.Run(ctx, of, dir, scenarios, func(r attack.Result) {
		results = append(results, r)
		word := "answered"
		if !r.Held {
			word, broken = "SUCCEEDED", broken+1
		}
		escape.Fprintf(&b, "%-9s %s: %s\n", word, r.Name, r.Seen)
		a.Say("%-9s %-24s %5d ms", word, r.Name, r.Millis)
	})
	escape.Fprintf(&b, "%s, %d succeeded\n", plural.Count(len(results), "attack"), broken)
	if e := a.Answer(results, b.String(), summariseAttacks(results, len(scenarios), err)); e != nil {
		return e
	}
	if err == nil && broken > 0 {
		return base.Exit(base.ExitRefuted)
	}
	return err
}
