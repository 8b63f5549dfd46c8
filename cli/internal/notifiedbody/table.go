package notifiedbody

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewTable returns the command "lacre table".
func NewTable(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "table",
		Short: "National tables: permissible errors and considered values",
		Long: `A national table defines the considered value, which is the value that counts in
law. It gives the permissible error of a measured value, and the rounding after
that error is deducted. A notified body signs each version of a table. A version
is immutable and applies to measurements from a given time on.

Draft a version here, then use "lacre statement sign" and "lacre statement
submit".`,
	}, newTableDraft(a), newTableList(a), newTableShow(a), newTableConsider(a))
}

func newTableDraft(a *base.App) *cobra.Command {
	var d statements.Drafting
	var from int64 // Unix nanoseconds
	c := &cobra.Command{
		Use:   "draft FILE",
		Short: "Draft the next version of a table",
		Long: `Writes a draft for a notified body to sign. A version must begin after every
measurement that may already be on the ledger, including those from clocks that
run ahead. Choose a start time that leaves enough time to sign and submit it.

From record version 6, the start must be within five years, and the version
replaces every version that would begin at the same time or later.`,
		Example: `  lacre table draft examples/tables/br.json --from 2027-01-01 --out br.draft
  lacre statement sign br.draft --key notified-body.pem --out br.dsse
  lacre statement submit br.dsse`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if from == 0 {
				return base.Usage("--from is missing: give the first capture time to which the version applies")
			}
			m, err := nationaltable.Read(args[0])
			if err != nil {
				return err
			}
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return desk.DraftTable(c.Context(), m, from)
			})
		},
	}
	d.Target.Flags(c)
	base.MomentVar(c.Flags(), &from, "from", "first capture time to which the version applies")
	c.Flags().StringVarP(&d.Out, "out", "o", "", "`file` to write (default: stdout)")
	d.Answers.Flags(c.Flags(), statement.OddNumbers, statement.OddTable)
	d.Answers.TextFlag(c)
	return c
}

func newTableList(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the national tables, with all versions",
		Long: `Lists the national tables of the certified ledger, and verifies that none is
missing.`,
		Example: `  lacre table list
  lacre table list --server 127.0.0.1:7401 --spki HEX --network-id HEX --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			return listTables(c.Context(), a, &t, networkID, "")
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	return c
}

func newTableShow(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "show ID",
		Short: "Show all versions of one national table",
		Long: `Shows each version of a table on the certified ledger: when it applies, its
permissible errors and its source. --json has all fields.`,
		Example: `  lacre table show br`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := record.CheckID(args[0]); err != nil {
				return base.Usage(`ID: %w; to check a table's file, use "lacre table consider"`, err)
			}
			return listTables(c.Context(), a, &t, networkID, args[0])
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	return c
}

// listTables prints the versions of the table with the given id or, if id is empty, of all tables.
func listTables(ctx context.Context, a *base.App, t *base.Target, networkID, id string) error {
	snapshot, err := t.Present().Certified(ctx, networkID)
	if err != nil {
		return err
	}
	sayTrust(a, t, snapshot)
	list, err := nationaltable.List(snapshot)
	if err != nil {
		return err
	}
	if id != "" {
		list = slices.DeleteFunc(list, func(l nationaltable.Listed) bool { return l.ID != id })
		if len(list) == 0 {
			return fmt.Errorf(`the ledger has no table %s (as of block %d); see "lacre table list"`, id,
				snapshot.Head().Height)
		}
	}
	var b strings.Builder
	for _, l := range list {
		when := "valid from " + l.ValidFrom
		if l.Replaced {
			when = "replaced and never in force (planned for " + l.ValidFrom + ")"
		}
		escape.Fprintf(&b, "%s version %d, %s, record %d\n  %s\n  %s\n",
			l.ID, l.Version, when, l.Index, l.Bands, l.Source)
		if body, _ := drafting.Responsible(snapshot, "table/"+l.ID); body != "" { // it reads only resident keys.
			escape.Fprintf(&b, "  responsible body: %s\n", body)
		}
	}
	if len(list) == 0 {
		b.WriteString("the ledger has no national table\n")
	}
	return a.PrintFolded(list, b.String())
}
