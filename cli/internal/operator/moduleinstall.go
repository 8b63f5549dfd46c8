package operator

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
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
--server, --spki and the TLS key of a registered gateway (--tls-key). The name
of a built-in module selects each version that is approved and not withdrawn.

If the approval withholds the module from the public, only the endorsers that
its policy names receive it. An endorser refuses a module that is not approved,
and records the attempt on the ledger; "lacre events" shows it.`,
		Example: `  lacre module install speed
  lacre module install speed.wasm --server 10.0.0.5:7411 --spki HEX --tls-key gateway-tls.pem`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			modules, err := modulesToInstall(c.Context(), &t, tlsKey, args[0])
			if err != nil {
				return err
			}
			installed, err := installAll(c.Context(), &t, tlsKey, modules)
			var b strings.Builder
			for _, i := range installed {
				escape.Fprintf(&b, "installed %s at %s\n", i.Algorithm, i.Endorser)
			}
			return errors.Join(a.Print(installed, b.String()), err)
		},
	})
	t.Flags(c)
	c.Flags().StringVar(&tlsKey, "tls-key", "", "with --server: `file` of the gateway's TLS key")
	base.OnlyWith(c, "server", "tls-key")
	return c
}

// modulesToInstall returns the module that name selects. For an instrument, it returns the versions that endorsers
// accept, newest first, or else the current one.
func modulesToInstall(ctx context.Context, t *base.Target, tlsKey, name string) (modules [][]byte, _ error) {
	if of := instrument.Named(name); of != nil && len(of.Modules) > 1 {
		for _, m := range of.Modules {
			ok, err := installable(ctx, t, tlsKey, m.Digest)
			if err != nil {
				return nil, err
			}
			if ok {
				modules = append(modules, m.Bytes())
			}
		}
	}
	if len(modules) > 0 {
		return modules, nil
	}
	module, err := drafting.ReadModule(name)
	return [][]byte{module}, err
}

// installable reports whether a module is approved and not withdrawn.
func installable(ctx context.Context, t *base.Target, tlsKey string, module digest.Digest) (bool, error) {
	if t.Server == "" {
		var approved []typeapproval.Module
		err := t.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
			approved, err = typeapproval.Modules(ctx, client, time.Now())
			return err
		})
		return slices.ContainsFunc(approved, func(m typeapproval.Module) bool {
			return m.Digest == module && m.Standing != state.Withdrawn
		}), err
	}
	// Only the endorser can be asked. It looks up the approval before it reads a sample, so an empty sample gets the
	// answer. A trial installation would be recorded as a security event.
	err := callEndorser(ctx, t, tlsKey, func(ctx context.Context, c grpc.ClientConnInterface) error {
		_, err := computev1.NewComputeServiceClient(c).Endorse(ctx,
			&computev1.EndorseRequest{Algorithm: module[:], Samples: []*computev1.SignedSample{{}}})
		return err
	})
	switch reason.Of(err) {
	case reason.UnknownAlgorithm, reason.AlgorithmNotInForce:
		return false, nil
	case reason.NotInstalled:
		return true, nil
	}
	return err == nil, err
}

// callEndorser calls f with a connection to the endorser that --server names.
func callEndorser(ctx context.Context, t *base.Target, tlsKey string,
	f func(context.Context, grpc.ClientConnInterface) error) error {
	if tlsKey == "" {
		return base.Usage("--server needs --tls-key: endorsers accept modules only from registered gateways")
	}
	as, err := identity.Load(tlsKey)
	if err != nil {
		return err
	}
	address, spki, err := t.Endpoint(recordv1.Role_ROLE_ENDORSER)
	if err != nil {
		return err
	}
	return t.CallAt(ctx, address, spki, as, f)
}

func installAll(ctx context.Context, t *base.Target, tlsKey string, modules [][]byte) ([]installedAt, error) {
	all := []installedAt{}
	for _, module := range modules {
		installed, err := install(ctx, t, tlsKey, module)
		all = append(all, installed...)
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

func install(ctx context.Context, t *base.Target, tlsKey string, module []byte) ([]installedAt, error) {
	var installed []installedAt
	sendTo := func(name string) func(context.Context, grpc.ClientConnInterface) error {
		return func(ctx context.Context, c grpc.ClientConnInterface) error {
			response, err := computev1.NewComputeServiceClient(c).InstallAlgorithm(ctx,
				&computev1.InstallAlgorithmRequest{Module: module})
			if err != nil {
				return fmt.Errorf("install at %s: %w", name, err)
			}
			installed = append(installed, installedAt{name, hex.EncodeToString(response.GetAlgorithm())})
			return nil
		}
	}
	if t.Server != "" {
		err := callEndorser(ctx, t, tlsKey, sendTo(t.Server))
		return installed, err
	}
	n, err := t.Required()
	if err != nil {
		return installed, err
	}
	n.Nodes, _ = t.Correct(ctx, n)
	as, err := n.OwnIdentity(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return installed, remedy.With(err,
			"this command needs a gateway's key, so run it at the organisation that runs a gateway")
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
			err = t.CallAt(ctx, node.Address, identity.SPKI(spki), as, sendTo(node.ID))
		}
		if err != nil {
			return installed, err
		}
	}
	return installed, nil
}
