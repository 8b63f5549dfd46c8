package operator

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

func newLedgerVerify(a *base.App) *cobra.Command {
	var options datadir.ArchiveOptions
	c := a.Reading(&cobra.Command{
		Use:   "verify DIR",
		Short: "Check every byte of a data directory or backup",
		Long: `Re-hashes every record and raw vector, and checks the tree, the header chain and
the index. This shows that the directory is complete and undamaged. To check
that its content is valid and certified, use "lacre audit --ledger DIR". Stop
the replica first.

To check raw vectors and records in cold storage, give --cold the value of
cold.store from the replica's configuration. --without-cold skips them and
reports how many were skipped. Raw vectors dropped by a decision on the ledger
are counted, but are not reported as damage.

Exit code: 0 nothing is missing or damaged; 1 data is missing or damaged; 4 the
index is also damaged.`,
		Example: `  lacre ledger verify /backup/replica-institute
  lacre ledger verify /var/lib/lacre/ledger --json
  lacre ledger verify /var/lib/lacre/ledger --cold /mnt/cold/replica-institute`,
		Args: oneLedger,
		RunE: func(c *cobra.Command, args []string) error {
			if options.Cold != "" && options.SkipCold {
				return base.Usage("give --cold or --without-cold, not both")
			}
			archive, err := datadir.OpenArchiveWith(args[0], options)
			if err != nil {
				return err
			}
			bar := progress.New(a.Err, "blocks")
			report, err := archive.Verify(c.Context(), func(done, of uint64) { bar.Set(int(done), int(of)) })
			bar.Stop()
			if err := errors.Join(err, archive.Close()); err != nil {
				return base.WithoutCold(err, options.Cold)
			}
			verdict := base.Exit(base.RefutedIf(len(report.Problems) > 0))
			return cmp.Or(a.Answer(report, archiveText(report), summariseArchive(report)), verdict)
		},
	})
	c.Flags().StringVar(&options.Cold, "cold", "", "cold `storage` of the replica, as its configuration names it")
	c.Flags().BoolVar(&options.SkipCold, "without-cold", false, "do not check raw vectors and records in cold storage")
	a.Summarising(c)
	return c
}

// archiveText returns the whole report.
func archiveText(r *datadir.ArchiveReport) string {
	parts := append([]string{archiveSize(r)}, archiveSkipped(r)...)
	if r.Expired > 0 {
		parts = append(parts, archiveExpiry(r))
	}
	verdict := "whole"
	if len(r.Problems) > 0 {
		verdict = plural.Count(len(r.Problems), "problem") + "\n  " + string(escape.Join(r.Problems, "\n  "))
	}
	return strings.Join(parts, "; ") + ": " + verdict + "\n"
}

func archiveSize(r *datadir.ArchiveReport) string {
	text := fmt.Sprintf("%s, %s, %s, %.1f MB re-hashed", plural.Count(r.Blocks, "block"),
		plural.Count(r.Records, "record"), plural.Count(r.RawVectors, "raw vector"), float64(r.Bytes)/1e6)
	if r.Cold > r.Skipped {
		text += ", " + plural.Count(r.Cold, "raw vector") + " of them in cold storage"
	}
	if r.ColdRecords > 0 {
		text += ", " + plural.Count(r.ColdRecords, "record") + " of them in cold storage"
	}
	return text
}

func archiveSkipped(r *datadir.ArchiveReport) []string {
	var texts []string
	if r.SkippedRecords > 0 {
		texts = append(texts, plural.Phrase(r.SkippedRecords, "record in cold storage and its raw vector",
			"records in cold storage and their raw vectors")+" were not checked")
	}
	if r.Skipped > 0 {
		texts = append(texts, plural.Phrase(r.Skipped, "raw vector in cold storage was",
			"raw vectors in cold storage were")+" not checked")
	}
	return texts
}

func archiveExpiry(r *datadir.ArchiveReport) string {
	return fmt.Sprintf(`%s of blocks %d to %d expired by decisions on the ledger ("lacre ledger info" lists them)`,
		plural.Count(r.Expired, "raw vector"), r.ExpiredFrom, r.ExpiredTo)
}
