package operator

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/network/machinebackup"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/shell"
)

func newNetworkRestore(a *base.App) *cobra.Command {
	var learner learnCommand
	var check bool
	c := a.Reading(&cobra.Command{
		Use:   "restore BACKUP",
		Short: "Restore a machine from its backup, or check the backup",
		Long: `Puts back the missing files of a "lacre network backup", with their modes and,
if root runs it, their owners. Files from outside the organisation's directory
return to their old paths. It keeps existing files, so you can repeat it.

It compares the keys with the ledger, leaves out erased evidence and retired
keys, and updates the directory as "lacre network learn" does.

Start the nodes only if the old machine is off and all other replicas run with
their own data. A restored replica does not sign at heights that it may have
signed before. If every replica was lost, keep the nodes stopped, and recover
the network with "lacre network sync --lost".

Exit code: 0 success; 1 --check found a problem; 2 restored, but no replica
answered or the backup was incomplete; 3 something was not restored, or a key
has changed since the backup.`,
		Example: `  lacre network restore /backup/lacre --out /var/lib/lacre
  lacre network restore /backup/lacre --check`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if check == (learner.from.Dir != "") {
				return base.Usage("give either --out, the organisation's directory, or --check")
			}
			if !check {
				return runNetworkRestore(c.Context(), a, &learner, args[0])
			}
			report, err := machinebackup.Check(c.Context(), args[0])
			if err != nil {
				return err
			}
			return concludeBackup(a, report, base.ExitRefuted)
		},
	})
	c.Flags().StringVarP(&learner.from.Dir, "out", "o", "", "the organisation's `directory`")
	c.Flags().BoolVar(&check, "check", false, "only compare every file of the backup with its digest")
	learner.from.Patience.Flags(c)
	return c
}

// allLostAdvice is for a restored replica that cannot tell whether any other replica has survived.
const allLostAdvice = "start the replica only while the other replicas run with their own data. If every replica was " +
	"lost, keep all services stopped, because restored replicas would sign a second history with their old keys. " +
	`Follow docs/operate/incidents.md#all-machines-are-lost, which uses "lacre network sync --lost"`

// syncAdvice returns the remedy for a directory that lacks the address of a node.
func syncAdvice(dir string) string {
	return `run "lacre network sync ` + shell.Path(dir) +
		` --folder FOLDER" with the folder that the organisations share`
}

func runNetworkRestore(ctx context.Context, a *base.App, learner *learnCommand, from string) error {
	if _, err := learner.from.Limit(); err != nil {
		return err
	}
	if err := makeAbsolute(&from, &learner.from.Dir); err != nil {
		return err
	}
	var askErr error
	report, err := machinebackup.Restore(ctx, from, learner.from.Dir, func() (facts machinebackup.Facts) {
		facts, askErr = backupFacts(ctx, &learner.from)
		return facts
	})
	if err != nil {
		return err
	}
	if askErr != nil {
		warnNotCompared(a, report, askErr, "check that the other replicas run; if they have moved, get a current "+
			`network.json from another member, run "lacre network learn network.json --network `+
			shell.Path(learner.from.Dir)+`", and repeat this command`)
	} else if lesson, err := learner.learn(ctx, a, nil); err != nil {
		report.Problems = append(report.Problems, "the directory was not updated: "+err.Error())
	} else {
		for _, node := range lesson.Unplaced {
			report.Notes = append(report.Notes, "the address of "+node.ID+" is unknown: "+syncAdvice(learner.from.Dir))
		}
	}

	when := "When all other replicas are running, start the services:\n"
	if askErr != nil && len(report.Ledgers) > 0 {
		report.Notes = append(report.Notes, allLostAdvice)
		when = "Only while the other replicas run with their own data, start the services:\n"
	}
	text := backupText(report) + when +
		"  systemctl enable --now " + strings.Join(report.Units, " ") + " lacre-backup.timer\n"
	switch {
	case len(report.Problems) > 0:
		text += "The restore is INCOMPLETE: " + plural.Count(len(report.Problems), "problem") + ".\n"
		return a.Conclude(report, text, base.ExitFailed)
	case report.FromIncomplete:
		text += "The saved files are restored, but the backup was INCOMPLETE: see the notes.\n"
		return a.Conclude(report, text, base.ExitUndecidable)
	case askErr != nil:
		return a.Conclude(report, text+"The files are restored, but the keys may be outdated.\n", base.ExitUndecidable)
	}
	return a.Print(report, text+"The backup is restored.\n")
}
