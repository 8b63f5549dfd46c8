package statements

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
)

// FormatFlags returns the names of the flags that describe the format of a --recording, followed by others.
func FormatFlags(others ...string) []string {
	return append([]string{"scale", "offset", "round", "wide", "whole", "separator", "time-column", "decimal-comma"},
		others...)
}

// TrialFlags returns the names of the flags of a base.Fitting.
func TrialFlags() []string { return FormatFlags("recording", "rate", "parameter", "values") }

// EnrolmentFlags declares --makers, --challenge-secret and --accept-expired.
func EnrolmentFlags(f *pflag.FlagSet, t *enrolling.Trust) {
	f.StringVar(&t.Makers, "makers", "", "for enrolments: file with the root certificates of trusted chip makers")
	f.StringVar(&t.Secret, "challenge-secret", "", "for enrolments: file of your own secret for challenges to TPMs")
	f.BoolVar(&t.AcceptExpired, "accept-expired", false,
		"for enrolments: accept expired certificates from a trusted chip maker")
}

// connectsOnlyWith declares that c opens no connection without the given flag.
func connectsOnlyWith(c *cobra.Command, flag string) {
	base.OnlyWith(c, flag, "server", "as", "timeout")
}
