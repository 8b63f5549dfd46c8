package body

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/table"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// NewResponsibility returns the command "lacre responsibility".
func NewResponsibility(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "responsibility",
		Short: "Several notified bodies: who decides about a meter, module or table",
		Long: `From record version 6, only the responsible notified body decides about a meter,
a module or a table. Any other body can record a doubt. Draft a change here, then
use "lacre statement sign" and "lacre statement submit".`,
	}, newResponsibilityList(a), assigning(a, "notified-body", &cobra.Command{
		Use:   "claim [SUBJECT...] --notified-body ID",
		Short: "Draft a body's claim to what it recorded before record version 6",
		Long: `A body can claim an unassigned subject whose first statement it signed. SUBJECT is
meter/ID, module/NAME or table/ID. The default is everything that the body may
claim, about 20,000 subjects at a time. That body signs the draft.`,
		Example: `  lacre responsibility claim --notified-body north --out claim.json`,
		Args:    cobra.ArbitraryArgs,
	}), assigning(a, "to", &cobra.Command{
		Use:   "transfer SUBJECT... --to ID",
		Short: "Draft the transfer of responsibility to a notified body",
		Long: `SUBJECT is meter/ID, module/NAME, table/ID, body/ID for everything that this body
is responsible for, or "unassigned". A majority of the root keys signs the draft.`,
		Example: `  lacre responsibility transfer body/north --to south --reason merger --out transfer.json`,
		Args:    base.AtLeastOne,
	}), newSurveillance(a))
}

// assigning completes the command for a claim or a transfer. The given flag names the new responsible body.
func assigning(a *base.App, flag string, c *cobra.Command) *cobra.Command {
	var d statements.Drafting
	d.Flags(c)
	body := c.Flags().String(flag, "", "id of the notified body that becomes responsible")
	why := c.Flags().String("reason", "", "reason to record on the ledger, at most 256 bytes")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *body == "" {
			return base.Usage("give --%s ID, the notified body that becomes responsible", flag)
		}
		return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
			return desk.DraftResponsibility(c.Context(), c.Name() == "claim", *body, *why, args)
		})
	}
	return c
}

func newSurveillance(a *base.App) *cobra.Command {
	var d statements.Drafting
	var end bool
	m := new(recordv1.Surveillance)
	c := &cobra.Command{
		Use:   "surveillance ID[=KEYS[:M]]",
		Short: "Draft a market surveillance authority's permission to suspend",
		Long: `Lets an authority suspend meters and modules with M of its public keys, and
replaces its earlier permission. A majority of the root keys signs the draft, and
so does each of the authority's keys. The responsible body ends a suspension.`,
		Example: `  lacre responsibility surveillance market=KEY,KEY:2 --notified-body north --out market.json
  lacre responsibility surveillance market --end --out end.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			m.AuthorityId = args[0]
			if end == strings.Contains(args[0], "=") || strings.Contains(args[0], "@") ||
				end && m.NotifiedBodies != nil {
				return base.Usage("give ID=KEY to grant a permission, or only ID and --end to end all of it")
			} else if !end {
				b, err := founding.ParseBody(args[0])
				if err != nil {
					return base.Usage("authority %.40s: %w", args[0], err)
				}
				m.AuthorityId = b.ID
				m.Keys = b.Message().GetKeys()
				m.Threshold = b.Threshold
			}
			m.NotifiedBodies = slices.Compact(slices.Sorted(slices.Values(m.NotifiedBodies)))
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) { return desk.DraftSurveillance(c.Context(), m) })
		},
	}
	d.Flags(c)
	c.Flags().StringArrayVar(&m.NotifiedBodies, "notified-body", nil, "only this body's meters and modules (repeat)")
	c.Flags().BoolVar(&end, "end", false, "end the permission")
	c.Flags().StringVar(&m.Reason, "reason", "", "reason to record on the ledger, at most 256 bytes")
	return c
}

func newResponsibilityList(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List who is responsible for each subject, and who may suspend",
		Long: `Lists the subjects of the certified ledger. These states need action:

  unassigned  any body can decide about it, until a claim or a transfer
  unreserved  any body can publish this table, which a meter names; transfer it by name
  body left   no body can decide about it, until a transfer`,
		Example: `  lacre responsibility list --json`,
		Args:    base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			return listResponsibility(c.Context(), a, &drafting.Desk{Network: &t, NetworkID: networkID})
		},
	})
	t.Flags(c)
	base.DigestVar(c.Flags(), &networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	return c
}

func listResponsibility(ctx context.Context, a *base.App, desk *drafting.Desk) error {
	ledger, err := desk.Assigning(ctx)
	if err != nil {
		return err
	}
	by, err := drafting.Subjects(ctx, ledger)
	permissions, failed := state.SurveillanceAuthorities(ledger)
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	type object = map[string]any
	subjects := []object{}
	authorities := []object{}
	bodies := []string{}
	rows := new(table.Text)
	rows.Row("STATE", "BODY", "SUBJECT")
	for _, body := range slices.Sorted(maps.Keys(by)) {
		for _, subject := range by[body] {
			is := map[bool]string{false: "assigned", true: "reserved"}[drafting.Unpublished(ledger, subject)]
			if body == "" {
				is = "un" + is
			} else if ledger.Config().NotifiedBody(body) == nil {
				is = "body left"
			}
			rows.Row(is, cmp.Or(body, "-"), subject)
			subjects = append(subjects, object{"subject": subject, "notified_body": body, "state": is})
		}
	}
	for _, n := range ledger.Config().Message.GetNotifiedBodies() {
		bodies = append(bodies, n.GetId())
	}
	text := fmt.Sprintf("%snotified bodies at block %d: %s\n", rows, ledger.Head().Height, strings.Join(bodies, ", "))
	for _, p := range permissions {
		var keys []string
		for _, tagged := range p.GetKeys() {
			keys = append(keys, fmt.Sprintf("%x", tagged[1:]))
		}
		authorities = append(authorities, object{"id": p.GetAuthorityId(), "keys": keys, "threshold": p.GetThreshold(),
			"notified_bodies": append([]string{}, p.GetNotifiedBodies()...)})
		text += fmt.Sprintf("authority %s may suspend the meters and modules of %s, with %d of %d keys\n", p.GetAuthorityId(),
			cmp.Or(strings.Join(p.GetNotifiedBodies(), ", "), "all bodies"), p.GetThreshold(), len(keys))
	}
	return a.Print(object{"certified_height": ledger.Head().Height, "notified_bodies": bodies, "subjects": subjects,
		"authorities": authorities}, text)
}
