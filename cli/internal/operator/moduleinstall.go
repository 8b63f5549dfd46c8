package operator

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// installedAt is one endorser's answer.
type installedAt struct {
	Endorser  string `json:"endorser"`
	Algorithm string `json:"algorithm"`
}

// NewModuleInstall returns the command "lacre module install".
func NewModuleInstall(a *base.App) *cobra.Command {
	var t base.Target
	var tlsKey string
	c := a.Reading(&cobra.Command{
		Use:   "install FILE",
		Short: "Send an approved module to the endorsers",
		Long: `Sends a module to every active endorser that the network directory lists, and
authenticates with the gateway's key. To send it to a single endorser, give
--server, --spki and the TLS key of a registered gateway (--tls-key).

If the approval withholds the module from the public, only the endorsers that
its policy names receive it. An endorser refuses a module that is not approved,
and records the attempt on the ledger; "lacre events" shows it.`,
		Example: `  lacre module install speed
  lacre module install speed.wasm --server 10.0.0.5:7411 --spki HEX --tls-key gateway-tls.pem`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			module, err := t.ApprovedModule(c.Context(), args[0])
			if err != nil {
				return err
			}
			installed, err := install(c.Context(), &t, tlsKey, module)
			var b strings.Builder
			for _, i := range installed {
				fmt.Fprintf(&b, "installed %s at %s\n", i.Algorithm, i.Endorser)
			}
			return errors.Join(a.Print(installed, b.String()), err)
		},
	})
	t.Flags(c)
	c.Flags().StringVar(&tlsKey, "tls-key", "", "with --server: `file` of the gateway's TLS key")
	base.OnlyWith(c, "server", "tls-key")
	return c
}

func install(ctx context.Context, t *base.Target, tlsKey string, module []byte) ([]installedAt, error) {
	installed := []installedAt{}
	at := func(name, address string, spki identity.SPKI, as *identity.Node) error {
		return t.CallAt(ctx, address, spki, as, func(ctx context.Context, c grpc.ClientConnInterface) error {
			response, err := computev1.NewComputeServiceClient(c).InstallAlgorithm(ctx,
				&computev1.InstallAlgorithmRequest{Module: module})
			if err != nil {
				return fmt.Errorf("install at %s: %w", name, err)
			}
			installed = append(installed, installedAt{name, hex.EncodeToString(response.GetAlgorithm())})
			return nil
		})
	}
	if t.Server != "" {
		if tlsKey == "" {
			return installed, base.Usage("--server needs --tls-key: endorsers accept modules only from registered gateways")
		}
		as, err := identity.Load(tlsKey)
		if err != nil {
			return installed, err
		}
		address, spki, err := t.Endpoint(recordv1.Role_ROLE_ENDORSER)
		if err != nil {
			return installed, err
		}
		return installed, at(address, address, spki, as)
	}
	n, err := t.Required()
	if err != nil {
		return installed, err
	}
	n.Nodes, _ = t.Correct(ctx, n)
	as, err := n.OwnIdentity(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return installed, err
	}
	terms, err := t.Approval(ctx, digest.Plain(module))
	if err != nil {
		return installed, err
	}
	for _, node := range n.ByRole(recordv1.Role_ROLE_ENDORSER) {
		if !typeapproval.MayHold(terms, node.Organisation) {
			continue
		}
		spki, err := digest.Parse(node.SPKI)
		if err == nil {
			err = at(node.ID, node.Address, identity.SPKI(spki), as)
		}
		if err != nil {
			return installed, err
		}
	}
	return installed, nil
}
