package notifiedbody

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file has what the commands "list" and "show" of several nouns share.

// networkIDFlag declares the --network-id of a command that reads the certified ledger.
func networkIDFlag(c *cobra.Command, id *string) {
	base.DigestVar(c.Flags(), id, "network-id",
		"digest of the genesis configuration; needed without a network directory")
}

// printShown prints the result of a command whose summary is its whole text, even in a pipe.
func printShown(a *base.App, value any, s base.Summary) error {
	if a.JSON {
		return a.Print(value, "")
	}
	return a.PrintSummary(s)
}

// trustOf describes what a certified ledger was verified against: the bundle in LACRE_TRUST, or else the network's
// id. The warning is not empty if that bundle does not accept the ledger.
func trustOf(t *base.Target, ledger *follower.Snapshot) (basis, warning string) {
	basis = fmt.Sprintf("verified against network id %s, without a trust file", ledger.Config().NetworkID.Short())
	trust := base.TrustFlags{File: os.Getenv(base.TrustVariable)}
	if trust.File == "" || t.Dir != os.Getenv(base.NetworkVariable) { // --network wins over the variable
		return basis, ""
	}
	bundle, err := trust.Read(nil)
	if err != nil {
		return basis, err.Error()
	}
	if !blocks.Current(bundle, ledger.Certificate()) {
		return basis, trust.Source() + " does not accept this ledger: the file is for another network, " +
			"or the file or the replica is out of date"
	}
	return trust.Source(), ""
}

// addTrust adds to s what its ledger was verified against, and any reason to distrust that ledger.
func addTrust(a *base.App, s *base.Summary, t *base.Target, ledger *follower.Snapshot) {
	warnOfDevelopment(s, ledger.Config().Origin())
	basis, warning := trustOf(t, ledger)
	s.Add("Trust", basis)
	if warning == "" {
		return
	}
	s.Verdict += "; not confirmed by " + base.TrustVariable
	s.Problems = append(s.Problems, warning)
	if s.Tone == screen.Good {
		s.Tone = screen.Caution
	}
	if a.JSON {
		a.Say("warning: %s", warning)
	}
}

// sayTrust is like addTrust for a command without a summary. It prints to stderr.
func sayTrust(a *base.App, t *base.Target, ledger *follower.Snapshot) {
	basis, warning := trustOf(t, ledger)
	if a.Brief() {
		a.Say("trust: %s", basis)
	}
	if warning != "" {
		a.Say("%s", escape.Block(base.FoldProse(screen.Of(a.Err), "warning: "+escape.Line(warning))))
	}
}

// nextOn returns a command for the target's network directory as a next step. It returns no step with --server,
// because the command may then need flags that the user has not given.
func nextOn(t *base.Target, command string) []string {
	if t.Server != "" {
		return nil
	}
	return []string{command + t.NetworkFlag()}
}

// warnOfDevelopment adds a warning to s if origin is that of a development network.
func warnOfDevelopment(s *base.Summary, origin string) {
	if warning := tlog.Development(origin); warning != "" {
		s.Warnings = append(s.Warnings, warning)
	}
}

// A doubtedPeriod is a period of capture times that a notified body has put in doubt.
type doubtedPeriod struct {
	About string `json:"about"` // a meter, a module or a statement
	From  string `json:"from"`
	Until string `json:"until,omitempty"` // empty means until further notice
}

func (p doubtedPeriod) String() string {
	return fmt.Sprintf("in doubt from %s until %s: %s", p.From, cmp.Or(p.Until, "further notice"),
		shortSubject(p.About))
}

// doubtsAbout returns the periods that are in doubt for any of the subjects.
func doubtsAbout(ledger *follower.Snapshot, subjects ...string) ([]doubtedPeriod, error) {
	periods := []doubtedPeriod{}
	for _, subject := range subjects {
		doubts, err := state.GetDoubts(ledger, subject)
		if err != nil {
			return nil, err
		}
		for _, span := range doubts.GetSpans() {
			period := doubtedPeriod{About: subject, From: notation.Second(span.GetFromUnixNano())}
			if until := span.GetUntilUnixNano(); until != 0 {
				period.Until = notation.Second(until)
			}
			periods = append(periods, period)
		}
	}
	return periods, nil
}

// addDoubts adds doubts to s as problems.
func addDoubts(s *base.Summary, doubts []doubtedPeriod) {
	for _, doubt := range doubts {
		s.Problems = append(s.Problems, doubt.String())
	}
	if len(doubts) > 0 && s.Tone == screen.Good {
		s.Tone = screen.Caution
		s.Verdict += ", with measurements in doubt"
	}
}

// shortSubject abbreviates the digest in a module's subject. Commands accept the result.
func shortSubject(subject string) string {
	if id, ok := strings.CutPrefix(subject, history.AllModules); ok {
		return fmt.Sprintf("module/%.12s", id)
	}
	return subject
}

// dateOf returns the date of an RFC 3339 time.
func dateOf(moment string) string {
	date, _, _ := strings.Cut(moment, "T")
	return date
}
