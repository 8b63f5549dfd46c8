package notifiedbody

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// NewResponsibility returns the command "lacre responsibility".
func NewResponsibility(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "responsibility",
		Short: "Several notified bodies: who decides about a meter, module or table",
		Long: `From record version 6, only the responsible notified body decides about a meter,
a module or a table. Any other body can record a doubt. Draft a change here,
then use "lacre statement sign" and "lacre statement submit".`,
	}, newResponsibilityList(a), newResponsibilityShow(a), newResponsibilityClaim(a), newResponsibilityTransfer(a),
		newSurveillance(a))
}

func newResponsibilityClaim(a *base.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "claim [SUBJECT...] --notified-body ID",
		Short: "Draft a body's claim to what it recorded before record version 6",
		Long: `A body can claim an unassigned subject whose first statement it signed. SUBJECT
is meter/ID, module/NAME or table/ID. The default is everything that the body
may claim, about 20,000 subjects at a time. That body signs the draft.`,
		Example: `  lacre responsibility claim --notified-body north --out claim.json`,
		Args:    cobra.ArbitraryArgs,
	}
	bindResponsibilityRequest(a, c, "notified-body", drafting.ResponsibilityRequest{Claim: true})
	return c
}

func newResponsibilityTransfer(a *base.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "transfer SUBJECT... --to ID",
		Short: "Draft the transfer of responsibility to a notified body",
		Long: `SUBJECT is meter/ID, module/NAME, table/ID, body/ID for everything that this
body is responsible for, or "unassigned". A majority of the root keys signs the
draft.`,
		Example: `  lacre responsibility transfer body/north --to south --reason merger --out transfer.json`,
		Args:    base.AtLeastOne,
	}
	bindResponsibilityRequest(a, c, "to", drafting.ResponsibilityRequest{})
	return c
}

// bindResponsibilityRequest makes c fill in request from its flags and arguments, and draft it. bodyFlag is the name of
// the flag for the body that becomes responsible.
func bindResponsibilityRequest(a *base.App, c *cobra.Command, bodyFlag string, request drafting.ResponsibilityRequest) {
	var d statements.Drafting
	d.Flags(c)
	c.Flags().StringVar(&request.Body, bodyFlag, "", "`id` of the notified body that becomes responsible")
	c.Flags().StringVar(&request.Reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
	c.RunE = func(c *cobra.Command, args []string) error {
		if request.Body == "" {
			return base.Usage("give --%s ID, the notified body that becomes responsible", bodyFlag)
		}
		request.Subjects = args
		return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
			return desk.DraftResponsibility(c.Context(), request)
		})
	}
}

func newSurveillance(a *base.App) *cobra.Command {
	var d statements.Drafting
	var end bool
	m := new(recordv1.Surveillance)
	c := &cobra.Command{
		Use:   "surveillance ID[=KEYS[:M]]",
		Short: "Draft a market surveillance authority's permission to suspend",
		Long: `Lets an authority suspend meters and modules with M of its public keys, and
replaces its earlier permission. A majority of the root keys signs the draft,
and so does each of the authority's keys. The responsible body ends a
suspension.`,
		Example: `  lacre responsibility surveillance market=KEY,KEY:2 --notified-body north --out market.json
  lacre responsibility surveillance market --end --out end.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := setAuthority(a, m, args[0], end); err != nil {
				return err
			}
			m.NotifiedBodies = slices.Compact(slices.Sorted(slices.Values(m.NotifiedBodies)))
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return desk.DraftSurveillance(c.Context(), m)
			})
		},
	}
	d.Flags(c)
	c.Flags().StringArrayVar(&m.NotifiedBodies, "notified-body", nil, "only this body's meters and modules (repeat)")
	c.Flags().BoolVar(&end, "end", false, "end the permission")
	c.Flags().StringVar(&m.Reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
	return c
}

// setAuthority fills in m from arg, which is ID=KEYS[:M] to grant a permission or, if end is set, only the ID.
func setAuthority(a *base.App, m *recordv1.Surveillance, arg string, end bool) error {
	hasKeys := strings.Contains(arg, "=")
	switch {
	case strings.Contains(arg, "@"): // founding.ParseBody accepts it, but only for a notified body
		return base.Usage(`an authority has the form ID[=KEYS[:M]], without "@"`)
	case !end && !hasKeys:
		return base.Usage("give ID=KEY to grant a permission, or only ID and --end to end all of it")
	case end && hasKeys:
		return base.Usage("--end takes only the authority's ID, without keys")
	case end && m.NotifiedBodies != nil:
		return base.Usage("--end ends all of a permission, so it cannot be combined with --notified-body")
	}
	if end {
		m.AuthorityId = arg
		return nil
	}
	authority, err := a.ParseBody(arg)
	if err != nil {
		return base.Usage("authority %.40s: %w", arg, err)
	}
	m.AuthorityId = authority.ID
	m.Keys = authority.Message().GetKeys()
	m.Threshold = authority.Threshold
	return nil
}

func newResponsibilityList(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List who is responsible for each subject, and who may suspend",
		Long: `Lists the subjects of the certified ledger. These states need action:
  unassigned  any body can decide about it, until a claim or a transfer
  unreserved  any body can publish this table, which a meter names; transfer it
              by name
  body left   no body can decide about it, until a transfer`,
		Example: `  lacre responsibility list --json`,
		Args:    base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			desk := &drafting.Desk{Network: t.Present(), NetworkID: networkID}
			ledger, err := desk.LedgerWithAssignments(c.Context())
			if err != nil {
				return err
			}
			list, err := listResponsibility(c.Context(), ledger)
			if err != nil {
				return err
			}
			return a.Print(list, escape.Fields(list).text(a.Brief()))
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	a.Summarising(c)
	return c
}

// responsibilityList is the output of "lacre responsibility list". An empty list is [] in JSON, never null.
type responsibilityList struct {
	Authorities     []listedAuthority `json:"authorities"`
	CertifiedHeight uint64            `json:"certified_height"`
	NotifiedBodies  []string          `json:"notified_bodies"`
	Subjects        []listedSubject   `json:"subjects"`
}

type listedAuthority struct {
	ID             string   `json:"id"`
	Keys           []string `json:"keys"`
	NotifiedBodies []string `json:"notified_bodies"` // empty for all
	Threshold      uint32   `json:"threshold"`
}

type listedSubject struct {
	NotifiedBody string `json:"notified_body"`
	State        string `json:"state"`
	Subject      string `json:"subject"`
}

func listResponsibility(ctx context.Context, ledger *follower.Snapshot) (*responsibilityList, error) {
	subjectsByBody, err := drafting.Subjects(ctx, ledger)
	if err != nil {
		return nil, err
	}
	permissions, err := state.SurveillanceAuthorities(ledger)
	if err != nil {
		return nil, err
	}

	list := responsibilityList{
		Authorities:     []listedAuthority{},
		CertifiedHeight: ledger.Head().Height,
		NotifiedBodies:  []string{},
		Subjects:        []listedSubject{},
	}
	for _, body := range slices.Sorted(maps.Keys(subjectsByBody)) {
		for _, subject := range subjectsByBody[body] {
			listed := listedSubject{NotifiedBody: body, State: assignmentState(ledger, subject, body), Subject: subject}
			list.Subjects = append(list.Subjects, listed)
		}
	}
	for _, body := range ledger.Config().Message.GetNotifiedBodies() {
		list.NotifiedBodies = append(list.NotifiedBodies, body.GetId())
	}
	for _, permission := range permissions {
		list.Authorities = append(list.Authorities, newListedAuthority(permission))
	}
	return &list, nil
}

// assignmentState returns the column STATE for subject. body is its responsible body, or "" if it has none.
func assignmentState(ledger *follower.Snapshot, subject, body string) string {
	unpublished := drafting.Unpublished(ledger, subject)
	switch {
	case body == "" && unpublished:
		return "unreserved"
	case body == "":
		return "unassigned"
	case ledger.Config().NotifiedBody(body) == nil:
		return "body left"
	case unpublished:
		return "reserved"
	default:
		return "assigned"
	}
}

func newListedAuthority(permission *recordv1.Surveillance) listedAuthority {
	authority := listedAuthority{
		ID:             permission.GetAuthorityId(),
		NotifiedBodies: append([]string{}, permission.GetNotifiedBodies()...),
		Threshold:      permission.GetThreshold(),
	}
	for _, tagged := range permission.GetKeys() {
		key := tagged[1:] // the first byte gives the kind of key
		authority.Keys = append(authority.Keys, fmt.Sprintf("%x", key))
	}
	return authority
}

// text formats the list. If brief is set, it abbreviates the digests of modules.
func (l *responsibilityList) text(brief bool) string {
	rows := new(table.Text)
	rows.Row("STATE", "BODY", "SUBJECT")
	for _, s := range l.Subjects {
		if brief {
			s.Subject = shortSubject(s.Subject)
		}
		rows.Row(s.State, cmp.Or(s.NotifiedBody, "-"), s.Subject)
	}
	var text strings.Builder
	text.WriteString(rows.String())
	escape.Fprintf(&text, "notified bodies at block %d: %s\n", l.CertifiedHeight, strings.Join(l.NotifiedBodies, ", "))
	for _, authority := range l.Authorities {
		scope := cmp.Or(strings.Join(authority.NotifiedBodies, ", "), "all bodies")
		escape.Fprintf(&text, "authority %s may suspend the meters and modules of %s, with %d of %s\n",
			authority.ID, scope, authority.Threshold, plural.Count(len(authority.Keys), "key"))
	}
	return text.String()
}
