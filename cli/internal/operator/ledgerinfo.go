package operator

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

func newLedgerInfo(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:     "info DIR",
		Aliases: []string{"show"},
		Short:   "Show the disk usage of a data directory or backup",
		Long: `Shows the size of the records, raw vectors and index tables, in total and per
measurement. It reads only the index and verifies nothing. Stop the replica
first; for a running replica, see the metric lacre_ledger_disk_bytes.`,
		Example: `  lacre ledger info /backup/replica-institute
  lacre ledger info /var/lib/lacre/ledger --json`,
		Args: oneLedger,
		RunE: func(c *cobra.Command, args []string) error {
			archive, err := datadir.OpenArchive(args[0])
			if err != nil {
				return err
			}
			i, err := archive.Info(c.Context())
			if err := errors.Join(err, archive.Close()); err != nil {
				return err
			}
			var b strings.Builder
			fmt.Fprintf(&b, "blocks          %d\nrecords         %d\nmeasurements    %d\n", i.Blocks, i.Records, i.Measurements)
			fmt.Fprintf(&b, "record bytes    %d\nraw vectors     %d\nindex           %d, of which %d in empty pages\n",
				i.RecordBytes, i.RawBytes, i.IndexBytes, i.FreeBytes)
			for _, t := range i.Tables {
				escape.Fprintf(&b, "  %-14s%s, %d bytes in pages of %d\n", t.Name, plural.Count(t.Keys, "key"),
					t.UsedBytes, t.PagesBytes)
			}
			if p := i.Packed; p.Segments > 0 {
				escape.Fprintf(&b, "packed          %s with %s: record bytes %d, raw vectors %d; "+
					"each takes %d bytes there without its raw vector\n",
					plural.Count(p.Segments, "full segment"), plural.Count(p.Measurements, "measurement"),
					p.RecordBytes, p.RawBytes, p.BytesPerMeasurement)
			}
			if c := i.Cold; c.Records > 0 {
				fmt.Fprintf(&b, "cold records    the oldest %d: %d bytes, stored elsewhere\n", c.Records, c.RecordBytes)
			}
			if c := i.Cold; c.Segments > 0 {
				escape.Fprintf(&b, "cold            raw vectors of %s with %s: %d bytes, stored elsewhere\n",
					plural.Count(c.Segments, "segment"), plural.Count(c.Measurements, "measurement"), c.RawBytes)
			}
			if e := i.Expired; e.Measurements > 0 {
				escape.Fprintf(&b, "expired         raw vectors of %s, %s dropped\n",
					plural.Count(e.Measurements, "measurement"), plural.Count(e.Segments, "segment"))
			}
			for n, d := range i.Expired.Decisions {
				escape.Fprintf(&b, "decision %-7draw vectors below block %d may be dropped: "+
					"record %d of block %d, signed by %s: %s\n",
					n+1, d.BelowHeight, d.Record, d.Height, strings.Join(d.Organisations, ", "), d.Rule)
			}
			fmt.Fprintf(&b, "each measurement: raw vector %d bytes, everything else %d bytes\n", i.RawPerMeasurement,
				i.BytesPerMeasurement)
			return a.Print(i, b.String())
		},
	})
}
