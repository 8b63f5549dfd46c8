package base

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// A Summary replaces a command's whole report at a terminal. It may omit facts and passed checks,
// but no problem. All of its texts may be untrusted.
type Summary struct {
	Tone     screen.Tone
	Verdict  string
	Facts    []Fact
	Problems []string // failed checks and objections
	Warnings []string // limits of the verdict, such as a check that could not be made
	Passed   int      // number of checks that passed
	Next     []string // what to do next; an entry that begins with "lacre " stays on one line, to be copied
}

// A Fact is a labelled line of a Summary.
type Fact struct{ Label, Text string }

// Add appends a fact, unless text is empty.
func (s *Summary) Add(label, text string) {
	if text != "" {
		s.Facts = append(s.Facts, Fact{label, text})
	}
}

// Warn appends a warning, unless text is empty. The verdict is then no longer shown as good.
func (s *Summary) Warn(text string) {
	if text == "" {
		return
	}
	s.Warnings = append(s.Warnings, text)
	if s.Tone != screen.Bad {
		s.Tone = screen.Caution
	}
}

// ToneOf returns the tone that matches a verdict's exit code.
func ToneOf(code int) screen.Tone {
	switch code {
	case ExitOK:
		return screen.Good
	case ExitRefuted:
		return screen.Bad
	}
	return screen.Caution
}

// Format lays out the summary for a screen.
func (s *Summary) Format(on screen.Screen) string {
	var b strings.Builder
	b.WriteString(on.Paint(s.Tone, screen.Wrap("", Plain(s.Verdict), on.Columns)) + "\n")

	width := len("Warning")
	for _, fact := range s.Facts {
		width = max(width, len(fact.Label))
	}
	prefix := func(label string) string { return fmt.Sprintf("  %-*s  ", width, Plain(label)) }
	row := func(label, text string) string { return screen.Wrap(prefix(label), Plain(text), on.Columns) + "\n" }
	painted := func(tone screen.Tone, label, text string) string {
		return strings.Replace(row(label, text), label, on.Paint(tone, label), 1)
	}

	for _, fact := range s.Facts {
		b.WriteString(row(fact.Label, fact.Text))
	}
	if s.Passed > 0 {
		b.WriteString(row("Passed", plural.Count(s.Passed, "check")+"; --details shows the whole report"))
	}
	for _, text := range s.Problems {
		b.WriteString(painted(screen.Bad, "Problem", text))
	}
	for _, text := range s.Warnings {
		b.WriteString(painted(screen.Caution, "Warning", text))
	}
	label := "Next"
	for _, text := range s.Next {
		if strings.HasPrefix(text, "lacre ") && !strings.Contains(text, "\n") {
			b.WriteString(prefix(label) + Plain(text) + "\n")
		} else {
			b.WriteString(row(label, text))
		}
		label = ""
	}
	return b.String()
}

// Summarising adds --details to a command that prints a Summary.
func (a *App) Summarising(c *cobra.Command) *cobra.Command {
	c.Flags().BoolVar(&a.Details, "details", false, "print the whole report, as to a pipe")
	return c
}

// Brief reports whether the command should print a Summary: stdout is a terminal, and the user asked for neither
// --details nor --json.
func (a *App) Brief() bool { return !a.Details && !a.JSON && screen.Of(a.Out).Terminal }

// PrintSummary writes s to stdout.
func (a *App) PrintSummary(s Summary) error {
	_, err := io.WriteString(a.Out, s.Format(screen.Of(a.Out)))
	return err
}

// NameTrust adds the trust file on which a verdict rests to its summary. If the summary will not be printed, NameTrust
// prints the name to stderr, so that stdout stays as scripts know it.
func (a *App) NameTrust(s *Summary, trust *TrustFlags) {
	s.Add("Trust", trust.Source())
	if !a.Brief() {
		a.SayTrust(trust)
	}
}

// SayTrust names the trust file on stderr, for a verdict that has no summary.
func (a *App) SayTrust(trust *TrustFlags) {
	if source := trust.Source(); source != "" {
		a.Say("trust bundle: %s", source)
	}
}

// Answer prints s if the output should be brief, and is otherwise like Print.
func (a *App) Answer(value any, text string, s Summary) error {
	if a.Brief() {
		return a.PrintSummary(s)
	}
	return a.Print(value, text)
}
