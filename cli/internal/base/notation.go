package base

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/config"
)

// These functions declare all flags for times, durations and similar values, so that every command uses the same
// notation. TestFlagsAreWrittenInOneWay finds flags that bypass them.

// TimeVar declares a flag for a time. The default is the zero time.
func TimeVar(f *pflag.FlagSet, into *time.Time, name, usage string) {
	f.Var(&datedValue{Value: notation.TimeFlag(into)}, name, usage)
}

// MomentVar is like TimeVar for a ledger time in Unix nanoseconds. The default is 0.
func MomentVar(f *pflag.FlagSet, intoUnixNano *int64, name, usage string) {
	f.Var(&datedValue{Value: notation.MomentFlag(intoUnixNano)}, name, usage)
}

// DurationVar declares a flag for a duration.
func DurationVar(f *pflag.FlagSet, into *time.Duration, name string, byDefault time.Duration, usage string) {
	*into = byDefault
	f.Var(notation.DurationFlag(into), name, usage)
}

// DigestVar declares a flag for a digest, stored in canonical form. The default is "".
func DigestVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.DigestFlag(into), name, usage)
}

// PolicyVar declares a flag for an endorsement policy, stored in canonical form. The default is "".
func PolicyVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.TextFlag(into, notation.KindPolicy, func(text string) (string, error) {
		p, err := policy.Parse(text)
		return p.String(), err
	}), name, usage)
}

// ShareVar declares a flag for a share, such as 5%.
func ShareVar(f *pflag.FlagSet, into *float64, name string, byDefault float64, usage string) {
	*into = byDefault
	f.Var(notation.ShareFlag(into), name, usage)
}

// SizeVar declares a flag for a size in units of unitBytes. The current value of the target variable is the default.
func SizeVar(f *pflag.FlagSet, into *float64, unitBytes float64, name, usage string) {
	f.Var(notation.SizeFlag(into, unitBytes), name, usage)
}

// OrderingVar declares the flag that selects a new network's ordering engine, with shell completion.
func OrderingVar(c *cobra.Command, into *notation.Engine) {
	c.Flags().Var(notation.EngineFlag(into), "ordering",
		"ordering engine: raft (the default), or bft, which tolerates a Byzantine replica")
	annotate(c, completionKey, engineNames, []string{"ordering"})
}

// Chosen returns the engine given by --ordering, or nil if the flag is not set. An existing network then keeps its
// engine.
func Chosen(c *cobra.Command, engine *notation.Engine) *notation.Engine {
	if c.Flags().Changed("ordering") {
		return engine
	}
	return nil
}

// addressVar declares a flag for a node's address. The default is "".
func addressVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(notation.TextFlag(into, notation.KindAddress, nodeAddress), name, usage)
}

// nodeAddress parses HOST:PORT. It also accepts the URL form that some tools print.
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

// numeric matches the types of the flags that take a number or a list of numbers.
var numeric = regexp.MustCompile(`^(u?int|float)\d*(Slice)?$`)

// WrongFlag rewrites a flag parsing error to name the flag. The parser's message already quotes the value. For an
// unknown flag, WrongFlag suggests similar ones.
func WrongFlag(c *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return Usage("%w%s", err, didYouMean(similarFlags(c, unknown)))
	}
	wrong, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return Usage("%w", err)
	}
	flag := wrong.GetFlag()
	if value := wrong.GetValue(); redact.Text(value) != value { // a parser may quote any part of the value
		return Usage("--%s does not take a URL with a password", flag.Name)
	}
	if isNotation(flag) {
		return Usage("--%s: %w", flag.Name, errors.Unwrap(wrong))
	}
	if numeric.MatchString(flag.Value.Type()) {
		_, means := pflag.UnquoteUsage(flag)
		return Usage("--%s is %q; want a number without a unit: %s", flag.Name, wrong.GetValue(), means)
	}
	return Usage("%w", err)
}

// isNotation reports whether a flag's value has one of the types defined in package notation.
func isNotation(f *pflag.Flag) bool {
	for _, form := range notation.Forms {
		if f.Value.Type() == form.Kind {
			return true
		}
	}
	return false
}

// NewNotation returns the help topic on notation.
func NewNotation() *cobra.Command {
	var b strings.Builder
	b.WriteString("Notation of values in all commands, configuration files and output:\n")
	for _, f := range notation.Forms {
		escape.Fprintf(&b, "\n  %-9s %s\n            %s\n", f.Kind, f.Means, strings.Join(f.Examples, "   "))
	}
	b.WriteString(`
The end of a period is exclusive: --from 2026-01-01 --until 2026-02-01 is
January. With --zone America/Sao_Paulo, a date means the start of that day in
that zone. CSV and JSON use UTC.`)
	return &cobra.Command{Use: "notation", Short: "How times, durations, sizes and addresses are written", Long: b.String()}
}

// DegreesE7 converts degrees to units of 1e-7 degrees.
func DegreesE7(degrees float64) int32 { return int32(math.Round(degrees * 1e7)) }

// Millihertz converts hertz to millihertz.
func Millihertz(hz float64) uint64 { return uint64(math.Round(hz * 1000)) }
