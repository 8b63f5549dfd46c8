package operator

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/network/machinebackup"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
)

func newNetworkBackup(a *base.App) *cobra.Command {
	var job machinebackup.Job
	var target base.Target
	var due bool
	c := a.Reading(&cobra.Command{
		Use:   "backup DIR",
		Short: "Back up all of this machine's data that cannot be regenerated",
		Long: `Saves an organisation's directory, and the files and stores that its
configurations name: the ledger, node keys, evidence, modules and time stamps.
Services keep running. The command copies only new data, checks every saved
file, and lists what it leaves out, such as root keys. The backup is not
encrypted, so protect it like the machine.

The previous backup stays intact until the new one is complete. If something is
missing or damaged, the command keeps the earlier copy and saves the rest.
It drops erased evidence, and the keys and ledgers of revoked or removed nodes.
If the new backup does not extend a ledger of the previous one, as after a
recovery that dropped blocks, the previous one is kept whole in kept-NUMBER.

"lacre status" reports a failed backup until the next one succeeds, and a backup
whose configuration is not the one in force. --due checks only the latter, for
a timer, and saves nothing.

Exit code: 0 success, or a backup is due; 1 with --due, no backup is due; 2 with
--due, the ledger could not be read; 3 something was not saved.`,
		Example: `  lacre network backup /var/lib/lacre --out /backup/lacre
  lacre network backup /var/lib/lacre --out /backup/lacre --also /etc/lacre
  lacre network backup /var/lib/lacre --due && systemctl start lacre-backup`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if due {
				return runBackupDue(c.Context(), a, &target, args[0])
			}
			if job.Out == "" {
				return base.Usage("give --out, the directory of the backup")
			}
			job.Dir = args[0]
			return runNetworkBackup(c.Context(), a, &target, job)
		},
	})
	c.Flags().StringVarP(&job.Out, "out", "o", "", "`directory` of the backup")
	c.Flags().StringArrayVar(&job.Also, "also", nil, "another `file` or directory to save (repeat)")
	c.Flags().BoolVar(&job.WithCold, "with-cold", false, "copy the replica's cold storage too")
	c.Flags().BoolVar(&due, "due", false, "only check whether a replica's backup lacks the configuration in force")
	base.IgnoredWith(c, "due", "out", "also", "with-cold")
	target.Patience.Flags(c)
	return c
}

// runBackupDue reports whether a replica in dir needs a backup of the configuration in force.
func runBackupDue(ctx context.Context, a *base.App, target *base.Target, dir string) error {
	if err := makeAbsolute(&dir); err != nil {
		return err
	}
	target.Dir = dir
	_, history, err := target.VerifiedHistory(ctx, new(base.TrustFlags), "")
	if err != nil {
		// Exit code 1 would claim that no backup is due.
		return base.Undecided(ctx, fmt.Errorf("read the configuration in force: %w", err))
	}
	replicas := machinebackup.Due(dir, history.InForce())
	if len(replicas) > 0 { // a revoked replica may still be in the configuration, but is never saved
		facts, err := backupFacts(ctx, target)
		if err != nil {
			return base.Undecided(ctx, fmt.Errorf("read the nodes on the ledger: %w", err))
		}
		replicas = slices.DeleteFunc(replicas, func(id string) bool { return slices.Contains(facts.Ended, id) })
	}

	result := struct {
		Due      bool     `json:"due"`
		Replicas []string `json:"replicas,omitempty"`
	}{len(replicas) > 0, replicas}
	if !result.Due {
		return a.Conclude(result, "no backup is due\n", base.ExitRefuted)
	}
	return a.Print(result, "a backup is due: none is known to have the configuration in force for "+
		strings.Join(replicas, ", ")+"\n")
}

func runNetworkBackup(ctx context.Context, a *base.App, target *base.Target, job machinebackup.Job) error {
	if _, err := target.Limit(); err != nil {
		return err
	}
	paths := []*string{&job.Dir, &job.Out}
	for i := range job.Also {
		paths = append(paths, &job.Also[i])
	}
	if err := makeAbsolute(paths...); err != nil {
		return err
	}
	book, err := founding.ReadBook(job.Dir)
	if err != nil {
		err = remedy.With(fmt.Errorf("nothing was saved: %w", err),
			`give the directory of "lacre init", and check that its disk is mounted`)
		recordOutcome(a, job.Dir, failureOf(nil, err))
		return err
	}
	recordOutcome(a, job.Dir, &lastbackup.Failure{At: time.Now().UTC(), Unfinished: true})

	job.NetworkID = book.NetworkID
	job.OpenLedger = func(ctx context.Context, from string, held *backup.Manifest) (io.ReadCloser, error) {
		return openBackup(ctx, &target.Patience, from, held)
	}
	target.Dir = job.Dir
	var askErr error
	job.Facts, askErr = backupFacts(ctx, target)
	report, err := machinebackup.Save(ctx, job)
	recordOutcome(a, job.Dir, failureOf(report, err))
	if err != nil {
		return err
	}
	if askErr != nil {
		warnNotCompared(a, report, askErr, `check the replicas with "lacre status", and repeat this command`)
	}
	return concludeBackup(a, report, base.ExitFailed)
}

// failureOf returns why a backup failed or is incomplete, or nil if it is whole. report is used only if saveErr is nil.
func failureOf(report *machinebackup.Report, saveErr error) *lastbackup.Failure {
	failure := &lastbackup.Failure{At: time.Now().UTC()}
	switch {
	case saveErr != nil:
		cause, remedies := remedy.Split(saveErr)
		failure.Cause = cause
		failure.Remedy = strings.Join(remedies, "; ")
	case len(report.Problems) == 0:
		return nil
	case len(report.Problems) == 1:
		failure.Cause = report.Problems[0]
	default:
		failure.Cause = report.Problems[0] + " (and " + plural.Count(len(report.Problems)-1, "other problem") + ")"
	}
	return failure
}

// recordOutcome stores a backup's failure in the directory of each node, for "lacre status" and "lacre doctor". If
// failure is nil, it clears the record.
func recordOutcome(a *base.App, dir string, failure *lastbackup.Failure) {
	configs, _ := fs.Glob(os.DirFS(dir), "nodes/*/config.yaml") // the pattern is valid
	for _, config := range configs {
		nodeDir := filepath.Join(dir, filepath.Dir(config))
		err := safepath.Check(nodeDir)
		switch {
		case err != nil:
		case failure == nil:
			err = lastbackup.ClearFailure(nodeDir)
		default:
			err = lastbackup.RecordFailure(nodeDir, *failure)
		}
		if err != nil {
			a.Say(warn.Operation+`"lacre status" will not show the outcome of this backup: %v`, err)
		}
	}
}

// warnNotCompared notes in the report that the ledger could not be read, and prints the cause.
func warnNotCompared(a *base.App, r *machinebackup.Report, cause error, advice string) {
	r.Notes = append(r.Notes, "keys and erasure orders were not compared with the ledger")
	a.Say("cannot read the ledger: %v\nRemedy: %s", cause, advice)
}

func makeAbsolute(paths ...*string) (err error) {
	for _, path := range paths {
		if *path == "" {
			return base.Usage("a path is empty; check the shell's variables")
		}
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	return nil
}

// backupFacts reads the nodes and the erasure orders from the certified ledger.
func backupFacts(ctx context.Context, target *base.Target) (machinebackup.Facts, error) {
	var none machinebackup.Facts
	list, err := ledgerNodes(ctx, target.History(), new(base.TrustFlags))
	if err != nil {
		return none, err
	}
	_, history, err := target.VerifiedHistory(ctx, new(base.TrustFlags), "")
	if err != nil {
		return none, err
	}
	snapshot, err := target.History().Certified(ctx, "")
	if err != nil {
		return none, err
	}
	facts := machinebackup.Facts{Keys: map[string]map[string][]byte{}, Erasures: map[string][][]byte{}}
	facts.Configuration = history.InForce().Digest
	for _, n := range list.Nodes {
		node, err := state.GetNode(snapshot, n.ID)
		if err != nil {
			return none, err
		}
		configurations := beforeLapse(history.Configurations, snapshot.Config().Lapsed(node))
		if node.GetRevoked() || change.Removed(configurations, n.ID, n.Record) {
			facts.Ended = append(facts.Ended, n.ID)
			continue
		}
		if !n.InForce {
			facts.Lapsed = append(facts.Lapsed, n.ID)
		}
		replica := snapshot.Config().Replica(n.ID)
		facts.Keys[n.ID] = map[string][]byte{
			"tls_key": node.GetTlsSpki(), "signing_key": node.GetKey(),
			"cosigner_key": replica.GetCosignerKey(), "log_key": replica.GetLogKey(),
		}
	}
	err = snapshot.Scan(ctx, state.WithPrefix(state.PrefixEvidence), func(key string, _ []byte) error {
		piece, err := digest.Parse(strings.TrimPrefix(key, state.PrefixEvidence))
		if err != nil {
			return err
		}
		orders, err := state.GetErasedEvidence(snapshot, piece)
		facts.Erasures[piece.String()] = orders.GetKeys()
		return err
	})
	return facts, err
}

// beforeLapse returns the configurations that precede a node's lapse, if it has one. A replica that is not kept under a
// new root key leaves the quorum with that change, but it can be reinstated, so it must not count as removed.
func beforeLapse(configurations []governance.Configuration, lapse *state.NodeEnd) []governance.Configuration {
	return slices.DeleteFunc(slices.Clone(configurations), func(c governance.Configuration) bool {
		return lapse != nil && c.Index >= lapse.Index
	})
}

// concludeBackup prints a report with the verdict on the backup. failure is the exit code if it is not whole.
func concludeBackup(a *base.App, r *machinebackup.Report, failure int) error {
	text := backupText(r)
	switch {
	case len(r.Problems) > 0:
		return a.Conclude(r, text+"The backup is INCOMPLETE: "+plural.Count(len(r.Problems), "problem")+".\n", failure)
	case r.NeedsCold:
		return a.Print(r, text+"The backup is intact, but its ledger depends on the cold storage.\n")
	}
	return a.Print(r, text+"The backup is whole.\n")
}

func backupText(r *machinebackup.Report) string {
	var b strings.Builder
	row := func(label string, value any) { escape.Fprintf(&b, "%-13s %v\n", label, value) }
	row("backup of", r.Began.Format(time.RFC3339))
	for _, dir := range r.Ledgers {
		row("ledger", base.ShortPath(dir))
	}
	for _, id := range slices.Sorted(maps.Keys(r.Configurations)) {
		row("configuration", r.Configurations[id]+" of "+id)
	}
	row("keys", r.Keys)
	row("evidence", r.Evidence)
	row("modules", r.Modules)
	row("time stamps", r.Stamps)
	row("other files", r.Others)
	for i, omission := range r.LeftOut {
		row("left out", omission.What)
		if i+1 == len(r.LeftOut) || r.LeftOut[i+1].Why != omission.Why {
			row("", "("+omission.Why+")")
		}
	}
	for _, note := range r.Notes {
		row("note", note)
	}
	for _, problem := range r.Problems {
		row("PROBLEM", problem)
	}
	return base.Plain(b.String())
}
