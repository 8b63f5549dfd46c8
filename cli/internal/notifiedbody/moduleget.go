package notifiedbody

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// moduleGet is the command line of `module get`.
type moduleGet struct {
	base.Target
	tlsKey, out string
}

// NewModuleGet returns the command "lacre module get".
func NewModuleGet(a *base.App) *cobra.Command {
	var g moduleGet
	c := &cobra.Command{
		Use:   "get MODULE",
		Short: "Download an approved module from an endorser",
		Long: `Downloads a module, given by SHA-256 (or a prefix) or by name and version, and
checks the file's SHA-256.

If its approval withholds the module from the public, only the approval
service's node may download it: give that node's TLS key with --tls-key. The
notified body keeps such a copy so that "lacre audit --module FILE" can
recompute results.`,
		Example: `  lacre module get "speed 1.2.0" --out speed.wasm
  lacre module get radar --tls-key nodes/approval/tls.pem --out escrow.wasm`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			id, err := g.Approved(c.Context(), args[0])
			if err != nil {
				return err
			}
			module, err := g.fetch(c.Context(), id)
			if err != nil {
				return err
			}
			return a.WriteFile(g.out, module)
		},
	}
	g.Flags(c)
	c.Flags().StringVar(&g.tlsKey, "tls-key", "", "TLS key `file` to connect with (default: connect anonymously)")
	c.Flags().StringVarP(&g.out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}

// fetch asks each endorser in turn for the module.
func (g *moduleGet) fetch(ctx context.Context, id digest.Digest) ([]byte, error) {
	var as *identity.Node
	var err error
	if g.tlsKey != "" {
		if as, err = identity.Load(g.tlsKey); err != nil {
			return nil, err
		}
	}
	if g.Server != "" {
		address, spki, err := g.Endpoint(recordv1.Role_ROLE_ENDORSER)
		if err != nil {
			return nil, err
		}
		return getModule(ctx, &g.Target, address, spki, as, id)
	}
	network, err := g.Required()
	if err != nil {
		return nil, err
	}
	var failures []error
	for _, node := range network.ByRole(recordv1.Role_ROLE_ENDORSER) {
		spki, err := digest.Parse(node.SPKI)
		if err != nil {
			return nil, err
		}
		module, err := getModule(ctx, &g.Target, node.Address, identity.SPKI(spki), as, id)
		if err == nil {
			return module, nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", node.ID, err))
	}
	return nil, errors.Join(failures...)
}

func getModule(ctx context.Context, t *base.Target, address string, spki identity.SPKI, as *identity.Node,
	id digest.Digest) (module []byte, err error) {
	err = t.CallAt(ctx, address, spki, as, func(ctx context.Context, c grpc.ClientConnInterface) error {
		module, err = modulefetch.From(ctx, c, id)
		return err
	})
	if mismatch, ok := errors.AsType[*modulefetch.MismatchError](err); ok {
		return nil, &base.ExitError{Code: base.ExitRefuted, Err: mismatch}
	}
	return module, err
}
