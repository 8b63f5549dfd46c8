package base

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// App holds the state that the commands of one invocation share.
type App struct {
	In       io.Reader
	Out, Err io.Writer
	JSON     bool     // --json flag of the running command
	Details  bool     // --details flag of the running command
	Zone     ZoneFlag // --zone of a command that takes a time

	Strict      bool // --strict, its variable, or the command's default
	StrictGiven bool // the flag or the variable decided Strict

	// Interrupted is closed when a signal interrupts the command, which cancels its prompts. It may be nil.
	Interrupted <-chan struct{}

	log *logqueue.Log // the queue of Err, once a long-running command has asked for it
}

// Group makes c a command that only groups subcommands.
func Group(c *cobra.Command, children ...*cobra.Command) *cobra.Command {
	c.AddCommand(children...)
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return UnknownCommand(c, args[0])
	}
	c.SuggestionsMinimumDistance = 2
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	return c
}

// Exactly requires n arguments. Its error quotes the command's usage line.
func Exactly(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) > n && c.Flags().Changed("fingerprint") {
			return Usage("too many arguments: put the fingerprint in quotes, because it contains spaces")
		}
		if len(args) != n {
			return Usage("%q takes %s, not %d; usage: %s", c.CommandPath(), arguments(n), len(args), c.UseLine())
		}
		return nil
	}
}

func arguments(n int) string {
	switch n {
	case 0:
		return "no argument"
	case 1:
		return "one argument"
	}
	return fmt.Sprintf("%d arguments", n)
}

// AtLeastOne requires at least one argument.
func AtLeastOne(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return Usage("%q takes at least one argument; usage: %s", c.CommandPath(), c.UseLine())
	}
	return nil
}

// Reading adds --json to a command.
func (a *App) Reading(c *cobra.Command) *cobra.Command {
	c.Flags().BoolVar(&a.JSON, "json", false, "print JSON instead of text")
	return c
}

// Print writes value as JSON if --json is set, and writes text otherwise.
func (a *App) Print(value any, text string) error {
	if !a.JSON {
		_, err := io.WriteString(a.Out, Plain(text))
		return err
	}
	encoder := escape.NewEncoder(a.Out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// Say prints a human-readable line to stderr. It formats as [escape.Sprintf] does.
func (a *App) Say(format string, args ...any) {
	text := escape.Sprintf(format, args...)
	io.WriteString(a.Err, Plain(text)+"\n") //nolint:errcheck // a lost hint does not affect the result.
}
