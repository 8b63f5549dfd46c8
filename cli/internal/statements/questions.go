package statements

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// answerUsage has the help text of each flag that answers a question.
var answerUsage = map[statement.Answer]string{
	statement.OddDates:          "continue even if dates look wrong",
	statement.OddDelay:          "continue even if the channel delay is too long for the sample rate",
	statement.OddNumbers:        "continue even if a number, a unit or a key looks wrong",
	statement.OddTable:          "continue even if the national table is not published or does not suit the module",
	statement.OddText:           "continue even if a text contains a line break or another control character",
	statement.SharedCertificate: "continue even if another meter has the same verification certificate",
	statement.Unseen: "continue even if a verified meter's site and seal are unknown, confirming that you " +
		"inspected them",
	drafting.EndsDoubt: "confirm that the new parameters remove the cause of the doubt that they end",
	drafting.NotBilled: "state that no customer is billed by this meter; every module but speed needs it",
	drafting.OnlyThis:  "continue even if later parameters, which the doubt does not cover, may keep the doubted value",
	drafting.UncheckedReport: "continue even if the test report is absent, or cannot be checked as a type test of " +
		"this module",
	drafting.UntestedAccuracy: "continue even if the type test had no reference values",
	drafting.FailedTest:       "continue with a renewal even if the module has not passed its type test",
	drafting.LowFuel:          "continue even if the fuel limit is too low for an input of the type test",
	foldersync.SignOwn:        "sign what this command drafts without asking",
	foldersync.RevokeGateway:  "revoke a replaced gateway, confirming that its meters know another one",
}

// The answers to the questions about each subject.
var (
	AboutVerification = []statement.Answer{statement.OddDates, statement.SharedCertificate, statement.Unseen}
	AboutParameters   = []statement.Answer{statement.OddDates, statement.OddDelay, statement.OddNumbers,
		statement.OddTable}
	AboutReport = []statement.Answer{drafting.UncheckedReport, drafting.UntestedAccuracy, drafting.FailedTest,
		drafting.LowFuel}
	AboutOwnDrafts = []statement.Answer{foldersync.SignOwn, foldersync.RevokeGateway}
)

// Answered holds the flags that answer questions in advance.
type Answered struct {
	flags       *pflag.FlagSet // of the command; nil if it has no answers
	carryDoubts bool
}

// Flags declares the flags of the answers, unless they are already declared.
func (q *Answered) Flags(f *pflag.FlagSet, answers ...statement.Answer) {
	q.flags = f
	for _, answer := range answers {
		if q.flag(answer) == nil {
			f.Bool(string(answer), false, answerUsage[answer])
		}
	}
}

// flag returns the command's flag for an answer, which may have the form NAME=VALUE, or nil if it has none.
func (q *Answered) flag(answer statement.Answer) *pflag.Flag {
	if q.flags == nil {
		return nil
	}
	name, _, _ := strings.Cut(string(answer), "=")
	return q.flags.Lookup(name)
}

// Ask asks the questions of a command that has no desk.
func (q *Answered) Ask(a *base.App, questions ...statement.Question) error {
	return terminal{a, *q}.Ask(questions)
}

// TextFlag declares the answer that every command needs whose draft has a free text.
func (q *Answered) TextFlag(c *cobra.Command) {
	q.Flags(c.Flags(), statement.OddText)
	base.Rare(c, string(statement.OddText))
}

// DoubtFlags declares the two flags with which the drafter of a meter's parameters ends a doubt or keeps it.
func (q *Answered) DoubtFlags(c *cobra.Command) {
	q.Flags(c.Flags(), drafting.EndsDoubt)
	c.Flags().BoolVar(&q.carryDoubts, "carry-doubts", false,
		"keep a doubt about the old parameters in force, even if the change affects the values")
	base.IgnoredWith(c, "carry-doubts", string(drafting.EndsDoubt))
}

// Limits on the number of open questions, and of answered ones of each kind, that are shown. The rest are only counted.
const (
	mostQuestions = 20
	mostAnswered  = 1000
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

// Ask asks questions on the terminal, except those that a flag has answered. Without a terminal, it fails and names
// all the missing flags.
func (t terminal) Ask(questions []statement.Question) error {
	open := t.unanswered(questions)
	if len(open) == 0 {
		return nil
	}
	var lines []string
	for _, question := range open[:min(len(open), mostQuestions)] {
		lines = append(lines, escape.Line(question.String()))
	}
	if more := len(open) - mostQuestions; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	text := strings.Join(lines, "\n  ")

	if t.Unattended() {
		return remedy.With(escape.LaidOut(base.Usage("%s", text)), t.remedy(open))
	}
	yes, err := t.app.AskYes("\n  " + text + "\nIs all of this intended? Type yes to continue: ")
	if err != nil {
		return err
	}
	if !yes {
		return base.Usage("nothing was done: correct the input, or answer yes")
	}
	return nil
}

// unanswered prints the questions that a flag has answered, and returns the others.
func (t terminal) unanswered(questions []statement.Question) (open []statement.Question) {
	answered := make(map[statement.Answer]int)
	for _, question := range questions {
		if flag := t.answers.flag(question.Answer); flag == nil || flag.Value.String() != "true" {
			open = append(open, question)
			continue
		}
		answered[question.Answer]++
		if answered[question.Answer] <= mostAnswered {
			t.app.Say("confirmed by --%s: %s", question.Answer, question)
		}
	}
	for _, answer := range slices.Sorted(maps.Keys(answered)) {
		if more := answered[answer] - mostAnswered; more > 0 {
			t.app.Say("confirmed by --%s: %d more", answer, more)
		}
	}
	return open
}

// remedy returns how a script answers the questions.
func (t terminal) remedy(open []statement.Question) string {
	var flags []string
	for _, question := range open {
		if t.answers.flag(question.Answer) == nil {
			return "correct the input or, if this is intended, run the command at a terminal"
		}
		if flag := "--" + string(question.Answer); !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	return "if this is intended, add " + strings.Join(flags, " ")
}
