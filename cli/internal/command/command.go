// Package command is the command line `lacre`: each file holds one command or
// one family, and only translates between the command line and the packages
// that do the work (operate, audit, meter, testbed).
//
// Source: github.com/spf13/cobra; sysexits.h for the exit code of a wrong command line.
//
// Invariants:
//   - What a command is asked for goes to stdout; progress, hints and errors go
//     to stderr. So stdout can be piped.
//   - Every reading command has --json: one JSON value on stdout.
//   - The exit code is one of exit.go, which says what each means.
//   - Text for people holds nothing that a terminal would act on (plain).
//   - A check that could not be made is never reported as passed.
package command

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/platform/version"
)

// app is what the commands of one invocation share.
type app struct {
	in       io.Reader
	out, err io.Writer
	json     bool     // --json of the command that runs
	zone     zoneFlag // --zone of a command that takes a time
}

// Main runs the command line until it ends or SIGINT or SIGTERM comes, and
// returns the exit code.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	root := newRoot(&app{in: stdin, out: stdout, err: stderr})
	root.SetArgs(args)
	return finish(stderr, root.ExecuteContext(ctx))
}

func init() {
	// the root's hook runs for every command, also where a command between them has its own
	cobra.EnableTraverseRunHooks = true
	cobra.EnableCommandSorting = false // help lists commands in the order in which one needs them
}

func newRoot(a *app) *cobra.Command {
	root := group(&cobra.Command{
		Use:   "lacre",
		Short: "Measurements that anyone can check: signed, recomputed, certified",
		Long: `Try "lacre demo" first: it measures once on this machine and checks every step.
"lacre dev" starts a network that keeps running, and prints commands to try on it.

Lacre is a distributed measuring system. Meters sign raw data, independent
organisations compute the measured value from it with approved software, and a
replicated ledger keeps the record. Anyone can check a measurement offline.`,
		Example: `  lacre demo
  lacre dev
  lacre receipt verify receipt.tlog --trust trust`,
		Version:       version.String(),
		SilenceErrors: true, // finish prints them
		SilenceUsage:  true,
	},
		newVersion(a),
		&cobra.Command{Use: "exit-codes", Short: "What the exit codes mean", Long: exitCodes},
		newPorts(),
		newNotation(),
		newMan(),
	)
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	for _, u := range users(a) {
		root.AddGroup(&cobra.Group{ID: u.id, Title: u.title})
		for _, c := range u.commands {
			c.GroupID = u.id
			root.AddCommand(c)
		}
	}
	completeMeters(root)
	a.addZones(root)
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if err := resolveAliases(c); err != nil {
			return err
		}
		if err := resolveDates(c); err != nil {
			return err
		}
		return checkGiven(c)
	}
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	root.SetFlagErrorFunc(wrongFlag)
	root.SetUsageTemplate(root.UsageTemplate() + `{{if and .Runnable .HasAvailableLocalFlags (not .HasAvailableSubCommands)}}
"lacre notation" shows how times, durations, digests and addresses are written.
{{end}}`)
	return root
}

// user is who needs a group of commands.
type user struct {
	id, title string
	commands  []*cobra.Command
}

// users are the groups of "lacre --help", in its order.
func users(a *app) []user {
	return []user{
		{"try", "Try it on this machine:", []*cobra.Command{newDemo(a), newDev(a), newAttack(a), newLoadBench(a)}},
		{"meter", "Run a meter, or check a measurement of your own:", []*cobra.Command{
			newMeter(a), newReceipt(a), newBundle(a), newEvidence(a), newOCMF(a),
		}},
		{"body", "Approve and test, as a notified body:", []*cobra.Command{
			newModule(a), newApproval(a), newTable(a), newCanary(a), newAffected(a),
		}},
		{"operator", "Run a network, as an operator:", []*cobra.Command{
			newInit(a), newNetwork(a), newNode(a), newKey(a), newCertificate(a), newConfig(a), newStatus(a), newDoctor(a),
			newLedger(a), newRecovery(a), newWitness(a),
		}},
		{"auditor", "Check a whole ledger, as an auditor:", []*cobra.Command{
			newTrust(a), newAudit(a), newAccount(a), newDaily(a), newCounterproof(a), newEvents(a), newCompleteness(a),
			newMonitor(a),
		}},
	}
}

// group is a command that only holds others.
func group(c *cobra.Command, children ...*cobra.Command) *cobra.Command {
	c.AddCommand(children...)
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		hint := ""
		for _, s := range c.SuggestionsFor(args[0]) {
			hint += fmt.Sprintf("; did you mean %q?", s)
		}
		return usage("%s has no command %q%s", c.CommandPath(), args[0], hint)
	}
	c.SuggestionsMinimumDistance = 2
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	return c
}

// exactly wants n arguments, named as the command's usage line names them.
func exactly(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != n {
			return usage("%q takes %s, not %d; usage: %s", c.CommandPath(), arguments(n), len(args), c.UseLine())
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

// atLeastOne wants an argument or more.
func atLeastOne(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return usage("%q takes at least one argument; usage: %s", c.CommandPath(), c.UseLine())
	}
	return nil
}

// reading gives a command --json.
func (a *app) reading(c *cobra.Command) *cobra.Command {
	c.Flags().BoolVar(&a.json, "json", false, "print JSON instead of text")
	return c
}

// print writes a value as JSON, or the text.
func (a *app) print(value any, text string) error {
	if !a.json {
		_, err := io.WriteString(a.out, plain(text))
		return err
	}
	encoder := json.NewEncoder(a.out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// say prints a line for people to stderr.
func (a *app) say(format string, args ...any) {
	io.WriteString(a.err, plain(fmt.Sprintf(format+"\n", args...))) //nolint:errcheck // a hint that nobody reads changes nothing.
}
