package operator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/view"
)

func newNodeShow(a *base.App) *cobra.Command {
	var t base.Target
	var trusted base.TrustFlags
	c := a.Reading(&cobra.Command{
		Use:     "show NAME",
		Short:   "Show a node's certified registration, and whether it is in force",
		Example: `  lacre node show gateway`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			list, err := ledgerNodes(c.Context(), t.Present(), &trusted)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(list.Nodes, func(n history.Node) bool { return n.ID == args[0] })
			if i < 0 {
				return fmt.Errorf(`node %q is not registered; "lacre node list" lists the nodes`, args[0])
			}
			s := summariseNode(list, list.Nodes[i])
			a.NameTrust(&s, &trusted)
			return a.Answer(list.Nodes[i], s.Format(screen.Of(a.Out)), s)
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	trusted.Flags(c)
	return c
}

func summariseNode(list *history.Nodes, n history.Node) base.Summary {
	s := base.Summary{Verdict: "Node " + n.ID + ": " + nodeStatus(n)}
	s.Add("Organisation", n.Organisation)
	s.Add("Role", n.Role)
	s.Add("Registered", fmt.Sprintf("%s, in record %d", n.RegisteredAt, n.Record))
	s.Add("TLS key", n.TLSSPKI)
	addNodeHistory(&s, n)
	s.Add("As of", certifiedBlock(list))
	return s
}

// printNodeTable prints the short form of "lacre node list".
func printNodeTable(a *base.App, list *history.Nodes, trusted *base.TrustFlags) error {
	var s base.Summary
	s.Verdict = fmt.Sprintf("%s, %d in force", plural.Count(len(list.Nodes), "node"), len(list.InForce()))
	var t table.Text
	t.Row("NODE", "ORGANISATION", "ROLE", "TLS KEY", "STATUS")
	for _, n := range list.Nodes {
		t.Row(n.ID, n.Organisation, n.Role, fmt.Sprintf("%.16s", n.TLSSPKI), nodeStatus(n))
		addNodeHistory(&s, n)
	}
	s.Add("As of", certifiedBlock(list))
	a.NameTrust(&s, trusted)
	return errors.Join(a.Print(list, t.String()), a.PrintSummary(s))
}

func nodeStatus(n history.Node) string {
	if n.InForce {
		return "in force"
	}
	return "ended"
}

// addNodeHistory adds why a node has ended, or why an operator should review it.
func addNodeHistory(s *base.Summary, n history.Node) {
	switch {
	case !n.InForce:
		s.Add("Ended", fmt.Sprintf("%s, on %s: it %s", n.ID, n.EndedAt, n.Ended))
	case n.RootKeyReplacedAt != "":
		s.Tone = screen.Caution
		s.Warn(fmt.Sprintf("%s was registered with a root key that %s replaced on %s. Revoke it if it is "+
			"not that organisation's node.", n.ID, n.Organisation, n.RootKeyReplacedAt))
	}
}

func certifiedBlock(list *history.Nodes) string {
	return fmt.Sprintf("certified block %d of %s", list.CertifiedHeight, list.CertifiedTime)
}
