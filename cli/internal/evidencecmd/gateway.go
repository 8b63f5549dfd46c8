package evidencecmd

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/pflag"
	"google.golang.org/grpc"

	pieces "github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/evidencekey"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// CallGateway calls f with a connection to the gateway, presenting the given identity as the client certificate.
func CallGateway(ctx context.Context, t *base.Target, as *identity.Node,
	f func(context.Context, evidencev1.EvidenceServiceClient) error) error {
	gateways, err := t.InForce(ctx, recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return err
	}
	first := gateways[0]
	return t.CallAt(ctx, first.Address, first.SPKI, as, func(ctx context.Context, c grpc.ClientConnInterface) error {
		return f(ctx, evidencev1.NewEvidenceServiceClient(c))
	})
}

// ReaderFlags identify who reads evidence, with which key, and why.
type ReaderFlags struct {
	KeyFile string // has the authority's private evidence key
	Purpose string // is published on the ledger

	id             string
	passphraseFile string
}

// Register adds the flags to f.
func (r *ReaderFlags) Register(f *pflag.FlagSet) {
	f.StringVar(&r.id, "reader", "reader", "`id` of the reader whose keys are in the network directory")
	f.StringVar(&r.KeyFile, "key", "", "`file` with the authority's private evidence key")
	base.PassphraseVar(f, &r.passphraseFile)
	f.StringVar(&r.Purpose, "purpose", "", "`reason` for the access, such as \"case 17\"; published on the ledger")
}

// Open loads the evidence key and the reader's TLS key.
func (r *ReaderFlags) Open(a *base.App, n *netdir.Network) (*Reader, error) {
	private, err := evidencekey.Open(r.KeyFile, a.Passphrase(r.KeyFile, r.passphraseFile))
	if err != nil {
		return nil, err
	}
	as, err := identity.Load(filepath.Join(n.NodeDir(r.id), "tls.pem"))
	if err != nil {
		return nil, fmt.Errorf("cannot load reader %q, which \"lacre evidence reader\" creates: %w", r.id, err)
	}
	return &Reader{Identity: as, private: private, purpose: r.Purpose}, nil
}

// Reader downloads and decrypts evidence for an authority.
type Reader struct {
	Identity *identity.Node // TLS identity to present to the gateway
	private  *ecdh.PrivateKey
	purpose  string
}

// Read returns the content of a piece of evidence, and the index of the ledger record that logs this access.
func (r *Reader) Read(ctx context.Context, client evidencev1.EvidenceServiceClient, piece digest.Digest,
	where evidence.Context) (content []byte, index uint64, err error) {
	sealed, index, err := pieces.Fetch(ctx, client, piece, r.purpose)
	if errors.As(err, new(*pieces.OtherPieceError)) {
		return nil, 0, &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if err != nil {
		return nil, 0, err
	}
	var plain bytes.Buffer
	if err := evidence.Open(&plain, r.private, where, bytes.NewReader(sealed)); err != nil {
		return nil, 0, err
	}
	return plain.Bytes(), index, nil
}
