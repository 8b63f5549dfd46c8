package metering

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/intake/importer"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewOCMFStations returns the command "lacre ocmf stations".
func NewOCMFStations(a *base.App) *cobra.Command {
	var t base.Target
	var out string
	c := &cobra.Command{
		Use:   "stations FILE|FOLDER|-...",
		Short: "Prefill a registration table from charging records",
		Long: `Writes a CSV table for "lacre meter batch register", with a row for each
unregistered station that signed any of the records. It generates the importer's
keys for each station in the network directory, and puts the public keys in the
table.

A key that arrives with a record may be forged, so the table contains only its
digest. The notified body fills in the column "station key" from the station's
label or the manufacturer's documents, or passes the manufacturer's list with
--station-keys. A row whose key is missing or does not match the digest is
refused when the registration is drafted.`,
		Example: `  lacre ocmf stations records/ --out stations.csv`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return base.Usage("name a file or a folder with records; usage: %s", c.UseLine())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error { return runOCMFStations(c.Context(), a, &t, args, out) },
	}
	t.Flags(c)
	c.Flags().StringVarP(&out, "out", "o", "", "new `file` to write (default: stdout)")
	return c
}

func runOCMFStations(ctx context.Context, a *base.App, t *base.Target, paths []string, out string) error {
	n := &stationNetwork{MeterFlags: MeterFlags{Target: *t}, app: a}
	home, err := n.useAll()
	if err != nil {
		return err
	}
	taken := map[string]bool{}
	survey := importer.Survey{Stdin: a.In, Skip: []string{home}, Taken: func(id string) bool { return taken[id] },
		Network: n, Warn: func(format string, args ...any) { a.Say(warn.Key+format, args...) }}
	err = t.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		listed, _, err := register.Listed(ctx, client, time.Now())
		schemas := map[digest.Digest]*approval.Schema{}
		for _, m := range listed {
			taken[m.GetMeterId()] = true
			if s := n.station(m, schemas); s != nil {
				survey.Registered = append(survey.Registered, s)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	claims, err := survey.Read(ctx, paths)
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(16) // each key waits for the disk
	for _, c := range claims {
		g.Go(func() error {
			dir := n.directory.MeterDir(c.Meter)
			public, tls, err := MeterKeys(dir, c.Meter, true)
			if err == nil && !taken[c.Meter] {
				err = c.Remember(dir)
			}
			if err != nil {
				return fmt.Errorf("meter %s: %w", c.Meter, err)
			}
			key, err := statement.VerifierKey(public)
			c.ImporterKey, c.ImporterTLSKey = hex.EncodeToString(key.Raw()), hex.EncodeToString(tls[:])
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	table := importer.Table(claims)
	a.Say("%s not registered",
		plural.Phrase(len(claims), "station of these records is", "stations of these records are"))
	if base.FileOrStdout(out) == "" {
		return a.WriteFile("", table)
	}
	return a.CreateFile(out, table) // never overwrite a table that was filled in
}
