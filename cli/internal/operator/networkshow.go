package operator

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func newNetworkShow(a *base.App) *cobra.Command {
	var t base.Target
	c := a.Reading(&cobra.Command{
		Use:   "show [DRAFT]",
		Short: "Show the network in use, or check and show the draft of one",
		Long: `Without DRAFT, it shows the network that other commands use, and the addresses
in its directory. It opens no connection and verifies nothing. With DRAFT, it
checks the draft and shows what each organisation will sign.`,
		Example: `  lacre network show
  lacre network show draft`,
		Args: func(c *cobra.Command, args []string) error {
			return base.Exactly(min(len(args), 1))(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return showNetwork(a, &t)
			}
			a.NoEffect(c, "with a draft", "network")
			d, err := readNetworkDraft(args[0])
			if err != nil {
				return err
			}
			return printDraft(a, d)
		},
	})
	base.NetworkVar(c, &t.Dir, base.NetworkUsage)
	return c
}

func showNetwork(a *base.App, target *base.Target) error {
	n, err := target.Required()
	if err != nil {
		return err
	}
	var t table.Text
	t.Row("network", n.Name+", ordered by "+n.Ordering.Title())
	t.Row("id", n.NetworkID)
	t.Row("directory", base.ShortPath(n.Dir))
	t.Row("")
	t.Row("NODE", "ORGANISATION", "ROLE", "ADDRESS")
	for _, node := range n.Nodes {
		t.Row(node.ID, node.Organisation, founding.RoleName(node.Role).String(), node.Address)
	}
	return a.Print(struct {
		founding.Book
		Dir string `json:"dir"`
	}{n.Book, n.Dir}, t.String())
}

func newNetworkList(a *base.App) *cobra.Command {
	var t base.Target
	var trusted base.TrustFlags
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the organisations of the network",
		Long: `Lists the organisations and their replicas in the quorum. It reads the
configuration in force from a replica, and verifies it with the trust bundle.`,
		Example: `  lacre network list --network institute`,
		Args:    base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			_, verified, err := t.VerifiedHistory(c.Context(), &trusted, "")
			if err != nil {
				return err
			}
			a.SayTrust(&trusted)
			return printOrganisations(a, verified.InForce().Message)
		},
	})
	t.Flags(c)
	trusted.Flags(c)
	return c
}

func printOrganisations(a *base.App, inForce *recordv1.NetworkConfig) error {
	type organisation struct {
		ID       string   `json:"id"`
		Replicas []string `json:"replicas"`
	}
	var list []organisation
	var t table.Text
	t.Row("ORGANISATION", "REPLICAS")
	for _, o := range inForce.GetOrganisations() {
		replicas := []string{}
		for _, r := range inForce.GetReplicas() {
			if r.GetOrganisation() == o.GetId() {
				replicas = append(replicas, r.GetNodeId())
			}
		}
		list = append(list, organisation{ID: o.GetId(), Replicas: replicas})
		t.Row(o.GetId(), cmp.Or(strings.Join(replicas, ", "), "none"))
	}
	return a.Print(list, t.String())
}
