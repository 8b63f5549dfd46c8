package command

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func newTable(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "table",
		Short: "National tables: the permissible error, and the value that counts in law",
		Long: `A national table says which value counts in law: how large the permissible error
of a measured value is, and how the rest is rounded. A notified body signs each
version of a table. A version never changes, and applies to measurements from a
given time on.

Draft a version here, then use "lacre approval sign" and "lacre approval
submit".`,
	}, newTableDraft(a), newTableList(a), newTableConsider(a))
}

func newTableDraft(a *app) *cobra.Command {
	var t target
	var from int64 // Unix nanoseconds
	var out string
	c := &cobra.Command{
		Use:   "draft FILE",
		Short: "Draft the next version of a table",
		Long: `Writes the text that a notified body will sign. A version must begin after every
measurement that the ledger may already have, which includes those of clocks
that run ahead. So choose a beginning that leaves enough time to sign and submit
it.`,
		Example: `  lacre table draft examples/tables/br.json --from 2027-01-01 --out br.draft
  lacre approval sign br.draft --key notified-body.pem --out br.dsse
  lacre approval submit br.dsse`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if from == 0 {
				return usage("--from is missing: the first capture time to which the version applies")
			}
			m, err := nationaltable.Read(args[0])
			if err != nil {
				return err
			}
			if band := nationaltable.Unlikely(m); band != "" {
				a.say("warning: the table permits an error of %s: are its numbers in steps of %s?", band,
					approval.Field{Unit: m.GetUnit(), Scale: int(m.GetScale())}.Step())
			}
			return a.draftTable(c.Context(), &t, m, from, out)
		},
	}
	t.flags(c)
	momentVar(c.Flags(), &from, "from", "first capture time to which the version applies")
	alias(c.Flags(), "from", "valid-from")
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	return c
}

func (a *app) draftTable(ctx context.Context, t *target, m *recordv1.NationalTable, validFromUnixNano int64,
	out string) error {
	subject := record.SubjectTable(m.GetTableId())
	err := t.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		place, err := statement.PlaceOf(ctx, client, subject)
		if err != nil {
			return err
		}
		m.Header, m.Version, m.ValidFromUnixNano = place.Header(subject,
			time.Now()), uint32(place.Sequence), validFromUnixNano
		values, err := typeapproval.Values(ctx, client)
		if why, _ := nationaltable.Unmeasured(m, values); err == nil && why != "" {
			a.say("warning: no approved module measures %s", why)
		}
		return err
	})
	if err != nil {
		return err
	}
	a.say("table %s version %d, valid from %s", m.GetTableId(), m.GetVersion(), timeOf(validFromUnixNano))
	return a.writeNoted(ctx, t, out, &batch.Known{}, m)
}

// timeOf is a time for people.
func timeOf(unixNano int64) string { return notation.Second(unixNano) }

func newTableList(a *app) *cobra.Command {
	var t target
	var networkID string
	c := a.reading(&cobra.Command{
		Use:   "list",
		Short: "List the national tables, with all versions",
		Long:  `Lists the national tables of the certified ledger, and verifies that none is missing.`,
		Example: `  lacre table list
  lacre table list --server 127.0.0.1:7401 --spki HEX --network-id HEX --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			snapshot, err := t.certified(c.Context(), networkID)
			if err != nil {
				return err
			}
			list, err := nationaltable.List(snapshot)
			if err != nil {
				return err
			}
			var b strings.Builder
			for _, l := range list {
				fmt.Fprintf(&b, "%s version %d, valid from %s, record %d\n  %s\n  %s\n", l.ID, l.Version, l.ValidFrom,
					l.Index, l.Bands, l.Source)
			}
			if len(list) == 0 {
				b.WriteString("the ledger has no national table\n")
			}
			return a.print(list, b.String())
		},
	})
	t.flags(c)
	digestVar(c.Flags(), &networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	return c
}
