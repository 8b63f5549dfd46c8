package statements

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Answered holds the flags that answer confirmation questions in advance.
type Answered struct {
	oddDates, oddDelay, sharedCertificate, unseen, carryDoubts, notBilled bool
	uncheckedReport, untestedAccuracy, failedTest, lowFuel                bool
	signOwn, revokeGateway                                                bool
}

// Flags declares the flags that answer questions in advance.
func (q *Answered) Flags(f *pflag.FlagSet) {
	f.BoolVar(&q.oddDates, string(statement.OddDates), false, "continue even if dates look wrong")
	f.BoolVar(&q.sharedCertificate, string(statement.SharedCertificate), false,
		"continue even if another meter has the same verification certificate")
	f.BoolVar(&q.unseen, string(statement.Unseen), false,
		"continue even if a verified meter's site and seal are unknown, confirming that you inspected them")
}

// DelayFlag declares the flag with which the drafter of a meter's parameters confirms an unlikely channel delay.
func (q *Answered) DelayFlag(f *pflag.FlagSet) {
	f.BoolVar(&q.oddDelay, string(drafting.OddDelay), false,
		"continue even if the channel delay is too long for the sample rate")
}

// CarryFlag declares the flag with which the drafter of a meter's parameters keeps a doubt that they would end.
func (q *Answered) CarryFlag(f *pflag.FlagSet) {
	f.BoolVar(&q.carryDoubts, "carry-doubts", false,
		"keep a doubt about the old parameters in force, even if the change affects the values")
}

// NotBilledFlag declares the flag with which an examiner states that a meter's measurements reach no bill.
func (q *Answered) NotBilledFlag(f *pflag.FlagSet) {
	f.BoolVar(&q.notBilled, string(drafting.NotBilled), false,
		"state that no customer is billed by this meter; every module but speed needs it")
}

// Ask asks the questions that the flags have not answered.
func (q *Answered) Ask(a *base.App, questions ...statement.Question) error {
	return terminal{a, *q}.Ask(questions)
}

// ReportFlags declares the flags that answer the questions about an approval's test report.
func (q *Answered) ReportFlags(f *pflag.FlagSet) {
	f.BoolVar(&q.uncheckedReport, string(drafting.UncheckedReport), false,
		"continue even if the test report is absent, or cannot be checked as a type test of this module")
	f.BoolVar(&q.untestedAccuracy, string(drafting.UntestedAccuracy), false,
		"continue even if the type test had no reference values")
	f.BoolVar(&q.failedTest, string(drafting.FailedTest), false,
		"continue with a renewal even if the module has not passed its type test")
	f.BoolVar(&q.lowFuel, string(drafting.LowFuel), false,
		"continue even if the fuel limit is too low for an input of the type test")
}

// OperatorFlags declares the flags that answer the questions about an organisation's own drafts.
func (q *Answered) OperatorFlags(f *pflag.FlagSet) {
	f.BoolVar(&q.signOwn, string(foldersync.SignOwn), false, "sign what this command drafts without asking")
	f.BoolVar(&q.revokeGateway, string(foldersync.RevokeGateway), false,
		"revoke a replaced gateway, confirming that its meters know another one")
}

func (q *Answered) given(a statement.Answer) bool {
	return map[statement.Answer]bool{statement.OddDates: q.oddDates, statement.SharedCertificate: q.sharedCertificate,
		statement.Unseen: q.unseen, drafting.OddDelay: q.oddDelay, drafting.UncheckedReport: q.uncheckedReport,
		drafting.UntestedAccuracy: q.untestedAccuracy, drafting.FailedTest: q.failedTest, drafting.LowFuel: q.lowFuel,
		foldersync.SignOwn: q.signOwn, foldersync.RevokeGateway: q.revokeGateway, drafting.NotBilled: q.notBilled}[a]
}

// Limits on the number of questions, and of warnings of each kind, that are shown. The rest are only counted.
const (
	mostQuestions = 20
	mostWarnings  = 1000
)

// terminal implements [drafting.User] on stderr and stdin.
type terminal struct {
	app     *base.App
	answers Answered
}

func (t terminal) Show(text string) {
	t.app.Say("%s", escape.Block(foldSummary(screen.Of(t.app.Err), text)))
}
func (t terminal) Note(text string) { t.app.Say("%s", escape.Block(text)) }

// Unattended reports whether a script runs the command.
func (t terminal) Unattended() bool { return !t.app.OnTerminal() }

// onlyWarns reports whether a kind of question is printed as a warning instead of being asked.
func (t terminal) onlyWarns(kind statement.Answer) bool {
	switch kind {
	case statement.Assumed, drafting.EndsDoubt:
		// A script that inherits a terminal and hides stderr must not wait for an answer.
		return t.Unattended() || !screen.Of(t.app.Err).Terminal
	case statement.OddNumbers:
		return t.Unattended()
	}
	return t.answers.given(kind)
}

// Ask asks questions on the terminal. A question that a flag has already answered is printed as a warning instead. If
// there is no terminal, the error names the flags to use.
func (t terminal) Ask(questions []statement.Question) error {
	a := t.app
	var open, flags []string
	warnings := make(map[statement.Answer]int)
	for _, question := range questions {
		if question.Answer == statement.Assumed {
			question.Text += " (use --parameter NAME=VALUE, or a column of a table)"
		}
		if t.onlyWarns(question.Answer) {
			warnings[question.Answer]++
			if warnings[question.Answer] <= mostWarnings {
				a.Say("warning: %s", question)
			}
			continue
		}
		open = append(open, escape.Line(question.String()))
		if flag := "--" + string(question.Answer); !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	for _, answer := range slices.Sorted(maps.Keys(warnings)) {
		if more := warnings[answer] - mostWarnings; more > 0 {
			a.Say("warning: and %d more of the kind %s", more, answer)
		}
	}
	if len(open) == 0 {
		return nil
	}
	if more := len(open) - mostQuestions; more > 0 {
		open = append(open[:mostQuestions], fmt.Sprintf("and %d more", more))
	}
	text := strings.Join(open, "\n  ")
	if !a.OnTerminal() {
		return remedy.With(escape.LaidOut(base.Usage("%s", text)), "if this is intended, add "+strings.Join(flags, " "))
	}
	yes, err := a.AskYes("\n  " + text + "\nIs all of this intended? Type yes to continue: ")
	if err != nil {
		return err
	}
	if !yes {
		return base.Usage("nothing was done: correct the input, or answer yes")
	}
	return nil
}
