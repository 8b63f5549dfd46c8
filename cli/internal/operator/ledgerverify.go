package operator

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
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
		Args: base.Exactly(1),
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
			text := fmt.Sprintf("%d blocks, %d records, %d raw vectors, %.1f MB re-hashed", report.Blocks, report.Records,
				report.RawVectors, float64(report.Bytes)/1e6)
			if report.Cold > report.Skipped {
				text += fmt.Sprintf(", %d raw vectors of them in cold storage", report.Cold)
			}
			if report.ColdRecords > 0 {
				text += fmt.Sprintf(", %d records of them in cold storage", report.ColdRecords)
			}
			if report.SkippedRecords > 0 {
				text += fmt.Sprintf("; %d records in cold storage and their raw vectors were not checked",
					report.SkippedRecords)
			}
			if report.Skipped > 0 {
				text += fmt.Sprintf("; %d raw vectors in cold storage were not checked", report.Skipped)
			}
			if report.Expired > 0 {
				text += fmt.Sprintf("; %d raw vectors of blocks %d to %d expired by decisions on the ledger (\"lacre ledger "+
					"info\" lists them)", report.Expired, report.ExpiredFrom, report.ExpiredTo)
			}
			text += ": "
			if len(report.Problems) == 0 {
				text += "whole\n"
			} else {
				text += fmt.Sprintf("%d problems\n  %s\n", len(report.Problems), strings.Join(report.Problems, "\n  "))
			}
			return a.Conclude(report, text, base.RefutedIf(len(report.Problems) > 0))
		},
	})
	c.Flags().StringVar(&options.Cold, "cold", "", "cold storage of the replica, as its configuration names it")
	c.Flags().BoolVar(&options.SkipCold, "without-cold", false, "do not check raw vectors and records in cold storage")
	return c
}
