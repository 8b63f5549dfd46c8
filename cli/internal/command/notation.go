package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/config"
)

// A flag for a time, a duration or the like is made by one of these, so that each kind is written in one way in all
// commands. TestFlagsAreWrittenInOneWay finds those that are not.

// timeVar makes a flag for a time; the zero time stays if it is not given.
func timeVar(f *pflag.FlagSet, into *time.Time, name, usage string) {
	f.Var(&datedValue{Value: notation.TimeFlag(into)}, name, usage)
}

// momentVar is timeVar for a time on the ledger, in nanoseconds since 1970; 0 stays if it is not given.
func momentVar(f *pflag.FlagSet, intoUnixNano *int64, name, usage string) {
	f.Var(&datedValue{Value: notation.MomentFlag(intoUnixNano)}, name, usage)
}

func durationVar(f *pflag.FlagSet, into *time.Duration, name string, byDefault time.Duration, usage string) {
	*into = byDefault
	f.Var(notation.DurationFlag(into), name, usage)
}

// digestVar makes a flag for a digest, which it gives as programs write it; "" if it is not given.
func digestVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.DigestFlag(into), name, usage)
}

// publicKeyVar is digestVar for a public key in hexadecimal.
func publicKeyVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.KeyFlag(into), name, usage)
}

// policyVar makes a flag for an endorsement policy, which it gives as policies are printed; "" if it is not given.
func policyVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.TextFlag(into, notation.KindPolicy, func(text string) (string, error) {
		p, err := policy.Parse(text)
		return p.String(), err
	}), name, usage)
}

func shareVar(f *pflag.FlagSet, into *float64, name string, byDefault float64, usage string) {
	*into = byDefault
	f.Var(notation.ShareFlag(into), name, usage)
}

// sizeVar makes a flag for a size in a unit of so many bytes; what is in it already is the default.
func sizeVar(f *pflag.FlagSet, into *float64, unitBytes float64, name, usage string) {
	f.Var(notation.SizeFlag(into, unitBytes), name, usage)
}

// orderingVar makes the flag for the engine that orders a new network's ledger, and lets shells complete it.
func orderingVar(c *cobra.Command, into *notation.Engine) {
	c.Flags().Var(notation.EngineFlag(into), "ordering",
		"what orders the ledger: raft (the default), or bft, which goes on while a replica lies (experimental)")
	if err := c.RegisterFlagCompletionFunc("ordering", cobra.FixedCompletions(notation.Engines(),
		cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the flag is there
	}
}

// chosen is the engine of that flag; nil if it was not given, and a network that exists keeps its own.
func chosen(c *cobra.Command, engine *notation.Engine) *notation.Engine {
	if c.Flags().Changed("ordering") {
		return engine
	}
	return nil
}

// addressVar makes a flag for where a node answers; "" if it is not given.
func addressVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.TextFlag(into, notation.KindAddress, nodeAddress), name, usage)
}

// nodeAddress reads HOST:PORT, also as the URL that some tools show.
func nodeAddress(text string) (string, error) {
	plain := strings.TrimSpace(text)
	for _, scheme := range []string{"https://", "grpc://", "grpcs://"} {
		plain = strings.TrimPrefix(plain, scheme)
	}
	plain = strings.TrimSuffix(plain, "/")
	err := config.CheckAddress(plain)
	if err == nil || config.CheckAddress(plain+":1") != nil {
		return plain, err
	}
	var usual []string
	for _, p := range serviceconfig.Ports {
		if p.Key == "server.listen" {
			usual = append(usual, fmt.Sprintf("%d (%s)", p.Number, p.Service))
		}
	}
	return "", fmt.Errorf("%q has no port: want HOST:PORT; the usual ports are %s", text, strings.Join(usual, ", "))
}

// orNow is a time of the command line, or else the present, to the millisecond: people read it in
// what they sign.
func orNow(unixNano int64) int64 {
	if unixNano == 0 {
		return time.Now().Truncate(time.Millisecond).UnixNano()
	}
	return unixNano
}

// checkPeriod refuses --from and --until that have nothing between them; 0 is a bound that was not given.
func checkPeriod(fromUnixNano, untilUnixNano int64) error {
	if untilUnixNano == 0 || untilUnixNano > fromUnixNano {
		return nil
	}
	from, until := notation.Moment(fromUnixNano), notation.Moment(untilUnixNano)
	if day := time.Unix(0, untilUnixNano).UTC(); untilUnixNano == fromUnixNano && day.Equal(day.Truncate(24*time.Hour)) {
		return usage("--from and --until are both %s, and --until is not included: for this one day give --until %s", until,
			day.AddDate(0, 0, 1).Format(time.DateOnly))
	}
	return usage("--until %s is not after --from %s", until, from)
}

// wrongFlag says which flag has a wrong value; the value stands in what its parser says.
func wrongFlag(_ *cobra.Command, err error) error {
	wrong, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return usage("%w", err)
	}
	flag := wrong.GetFlag()
	if isNotation(flag) {
		return usage("--%s: %w", flag.Name, errors.Unwrap(wrong))
	}
	if number, ok := errors.AsType[*strconv.NumError](err); ok && number.Func != "ParseBool" {
		_, means := pflag.UnquoteUsage(flag)
		return usage("--%s is %q; want a number without a unit: %s", flag.Name, wrong.GetValue(), means)
	}
	return usage("%w", err)
}

// isNotation reports whether a flag's value is of one of the kinds of package notation.
func isNotation(f *pflag.Flag) bool {
	for _, form := range notation.Forms {
		if f.Value.Type() == form.Kind {
			return true
		}
	}
	return false
}

// newNotation is a help topic.
func newNotation() *cobra.Command {
	var b strings.Builder
	b.WriteString("How values are written, in every command, configuration file and output:\n")
	for _, f := range notation.Forms {
		fmt.Fprintf(&b, "\n  %-9s %s\n            %s\n", f.Kind, f.Means, strings.Join(f.Examples, "   "))
	}
	b.WriteString(`
The end of a period is not included: --from 2026-01-01 --until 2026-02-01 is January. With
--zone America/Sao_Paulo a date is the start of that day there. CSV and JSON have UTC.
`)
	return &cobra.Command{Use: "notation", Short: "How times, durations, sizes and addresses are written", Long: b.String()}
}
