// Package command is the root of the command line `lacre`. It builds the command tree from one package for each role
// or job: try, metering, receiptcmd, noticecmd, evidencecmd, measurementcmd, ocmfcheck, body, statements, operator and
// auditor. Package base holds what they share. A command only translates between the command line and the packages
// that do the work (operate, audit, meter, testbed).
//
// The tests here run the whole tree.
//
// Source: github.com/spf13/cobra; sysexits.h for the exit code of a wrong command line.
//
// Invariants:
//   - A command's result goes to stdout; progress, hints and errors go
//     to stderr. So stdout can be piped.
//   - Every reading command has --json: one JSON value on stdout.
//   - Every exit code is defined in base/exit.go.
//   - Human-readable output contains no terminal control characters (base.Plain), except the colours of a summary.
//   - Every command follows docs/reference/commands.md (TestConventions).
//   - A check that could not be made is never reported as passed.
package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/auditor"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/evidencecmd"
	"github.com/lacre-metrology/lacre/cli/internal/noticecmd"
	"github.com/lacre-metrology/lacre/cli/internal/notifiedbody"
	"github.com/lacre-metrology/lacre/cli/internal/operator"
	"github.com/lacre-metrology/lacre/cli/internal/receiptcmd"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/cli/internal/try"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Main runs the command line until it finishes or receives SIGINT or SIGTERM, and returns the exit code.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	return Run(ctx, args, stdin, stdout, stderr)
}

// Run is like Main, but the end of ctx takes the place of a signal.
func Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &base.App{In: stdin, Out: stdout, Err: stderr, Interrupted: ctx.Done()}
	root := newRoot(a)
	root.SetArgs(args)
	c, err := root.ExecuteContextC(ctx)
	code := a.Finish(stderr, explainGuess(c, err))
	a.Err = stderr // Finish has flushed any queue
	a.SuggestMeter(ctx, c, err, code)
	return code
}

// Tree returns the root of all commands, for tests that must cover each of them.
func Tree() *cobra.Command { return newRoot(&base.App{}) }

func init() {
	// Run the root's hook for every command, even if an intermediate command has a hook.
	cobra.EnableTraverseRunHooks = true
	cobra.EnableCommandSorting = false // help lists commands in the order of use
}

func newRoot(a *base.App) *cobra.Command {
	root := base.Group(&cobra.Command{
		Use:   "lacre",
		Short: "Measurements that anyone can check: signed, recomputed, certified",
		Long: `Lacre certifies measurements, so that anyone can check them offline.
Run "lacre demo" first, then "lacre dev" for a network to try commands on.

Meters sign raw data, independent organisations compute the measured value from
it with approved software, and a replicated ledger keeps the record.

At a terminal, a command prints a summary. --details or a pipe gives the whole
report, and --json gives it to programs. LACRE_NETWORK and LACRE_TRUST supply
the defaults of --network and --trust. ` + screen.NoColourVariable + ` turns colours off.`,
		Example: `  lacre demo
  lacre dev
  lacre --version
  lacre receipt verify receipt.tlog --trust trust`,
		Version:       version.String(),
		SilenceErrors: true, // finish prints them
		SilenceUsage:  true,
	},
		newVersion(a),
		&cobra.Command{Use: "exit-codes", Short: "What the exit codes mean", Long: base.ExitCodes},
		operator.NewPorts(),
		base.NewNotation(),
		newMan(),
	)
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	for _, u := range users(a) {
		root.AddGroup(&cobra.Group{ID: u.id, Title: u.title})
		for _, c := range u.commands {
			c.GroupID = u.id
			if !slices.Contains(firstCommands, c.Name()) {
				base.RareCommand(c)
			}
			root.AddCommand(c)
		}
	}
	base.CompleteMeters(root)
	a.AddZones(root)
	applyConventions(a, root)
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if c.Name() == cobra.ShellCompRequestCmd {
			if err := base.CompleteFlags(root); err != nil {
				return err
			}
		}
		if err := checkSystem(c, runtime.GOOS); err != nil {
			return err
		}
		if err := base.CheckGiven(c); err != nil { // first, because ResolveDates sets flags again
			return err
		}
		if err := base.ResolveDates(c); err != nil {
			return err
		}
		if err := a.ApplyEnvironment(c); err != nil {
			return err
		}
		a.WarnOfUnusedFlags(c)
		return nil
	}
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(base.WrongFlag)
	root.SetHelpCommand(newHelp())
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { c.Print(shortHelp(c)) })
	return root
}

// firstCommands are the commands that "lacre --help" describes. It only names the others.
var firstCommands = []string{
	"demo", "dev", "meter", "receipt", "bundle", "office", "module", "approval", "statement",
	"init", "network", "status", "doctor", "trust", "audit", "monitor",
}

// user is a kind of user, with the commands that the help lists for it.
type user struct {
	id, title string
	commands  []*cobra.Command
}

// users returns the groups of "lacre --help", in order.
func users(a *base.App) []user {
	return []user{
		{"try", "Try it on this machine:", []*cobra.Command{try.NewDemo(a), try.NewDev(a), try.NewAttack(a),
			try.NewBench(a)}},
		{"meter", "Run a meter, or check one of your measurements:", []*cobra.Command{
			newMeter(a), receiptcmd.NewReceipt(a), receiptcmd.NewBundle(a), evidencecmd.NewEvidence(a),
			noticecmd.NewNotice(a), newOCMF(a),
		}},
		{"body", "Approve and test, as a notified body:", []*cobra.Command{
			notifiedbody.NewOffice(a), newModule(a), newApproval(a), notifiedbody.NewTable(a),
			notifiedbody.NewCanary(a), notifiedbody.NewAffected(a), notifiedbody.NewResponsibility(a),
		}},
		{"signer", "Sign and submit, as a notified body or an operator:", []*cobra.Command{newStatement(a)}},
		{"operator", "Run a network, as an operator:", []*cobra.Command{
			operator.NewInit(a), operator.NewNetwork(a), operator.NewNode(a), newKey(a), operator.NewCertificate(a),
			operator.NewConfig(a), operator.NewStatus(a), operator.NewDoctor(a),
			operator.NewLedger(a), operator.NewRecovery(a), operator.NewWitness(a),
		}},
		{"auditor", "Check a whole ledger, as an auditor:", []*cobra.Command{
			auditor.NewTrust(a), auditor.NewAudit(a), auditor.NewAccount(a), auditor.NewDaily(a), auditor.NewCounterproof(a),
			auditor.NewEvents(a), auditor.NewCompleteness(a),
			auditor.NewMonitor(a),
		}},
	}
}
