package evidencecmd

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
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

// NewEvidence returns the command "lacre evidence".
func NewEvidence(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use: "evidence",
		Long: `A meter can attach evidence to a measurement, such as a picture of the vehicle.
Each piece of evidence is encrypted for one authority and stored by the gateway.
The ledger contains only its digest, and records who read it, for what purpose,
and when it was erased.`,
		Short: "Manage the encrypted pictures and videos of measurements",
	}, newEvidenceKey(a), newEvidenceReader(a), newEvidencePut(a), newEvidenceGet(a),
		newEvidenceErase(a), newEvidenceList(a))
}

// pieceFlags identify the meter and media type that a piece of evidence is bound to.
type pieceFlags struct {
	base.Target
	meter, mediaType string
}

func (p *pieceFlags) flags(c *cobra.Command) {
	p.Flags(c)
	c.Flags().StringVar(&p.meter, "meter", "", "id of the meter that recorded the evidence")
	c.Flags().StringVar(&p.mediaType, "media-type", "image/jpeg",
		"media type of the content, as given in the sample's header")
}

func (p *pieceFlags) context(n *netdir.Network) (evidence.Context, error) {
	id, err := digest.Parse(n.NetworkID)
	return evidence.Context{NetworkID: id, MeterID: p.meter, MediaType: p.mediaType}, err
}

// piece resolves text to the digest of a piece of evidence. With --meter, a unique prefix is enough.
func (p *pieceFlags) piece(ctx context.Context, text string) (digest.Digest, error) {
	id, err := digest.ParseTyped(text)
	if err == nil {
		return id, nil
	}
	if p.meter == "" {
		return id, base.Usage("%w", err)
	}
	list, _, failed := namedEvidence(ctx, &p.Target, p.meter)
	if failed != nil {
		return id, failed
	}
	found := map[digest.Digest]bool{}
	for _, e := range list {
		if e.Digest.Begins(text) {
			id, found[e.Digest] = e.Digest, true
		}
	}
	if len(found) != 1 {
		return id,
			base.Usage("the prefix %q matches %d pieces of evidence of meter %s; \"lacre evidence list %s\" shows them",
				text, len(found), p.meter, p.meter)
	}
	return id, nil
}

// CallGateway calls f with a connection to the gateway, presenting the given identity as the client certificate.
func CallGateway(ctx context.Context, t *base.Target, as *identity.Node,
	f func(context.Context, evidencev1.EvidenceServiceClient) error) error {
	address, spki, err := t.Endpoint(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return err
	}
	return t.CallAt(ctx, address, spki, as, func(ctx context.Context, c grpc.ClientConnInterface) error {
		return f(ctx, evidencev1.NewEvidenceServiceClient(c))
	})
}

func newEvidencePut(a *base.App) *cobra.Command {
	var p pieceFlags
	var public string
	c := a.Reading(&cobra.Command{
		Use:   "put FILE",
		Short: "Encrypt a file for an authority and upload it as a meter would",
		Long: `Encrypts FILE with the authority's public key and uploads it, using the meter's
TLS key from the network directory. The plaintext never leaves this machine. The
command prints the digest, size and media type to put in the sample's header.

This command is meant for experiments. A real meter calls meter.AddEvidence in
the SDK.`,
		Example: `  lacre evidence put plate.jpg --meter my-meter --evidence-key HEX`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			n, err := p.Required()
			if err != nil {
				return err
			}
			key, err := hex.DecodeString(public)
			if err != nil {
				return base.Usage("--evidence-key: %w", err)
			}
			as, err := identity.Load(filepath.Join(n.MeterDir(p.meter), "tls.pem"))
			if err != nil {
				return err
			}
			where, err := p.context(n)
			if err != nil {
				return err
			}
			content, err := base.OpenEvidence(args[0])
			if err != nil {
				return err
			}
			defer content.Close() //nolint:errcheck // the file was only read.
			var sealed bytes.Buffer
			piece, err := evidence.Seal(&sealed, key, where, content)
			if err != nil {
				return err
			}
			before := false
			err = CallGateway(c.Context(), &p.Target, as,
				func(ctx context.Context, client evidencev1.EvidenceServiceClient) (err error) {
					before, err = upload(ctx, client, piece.Digest, sealed.Bytes())
					return err
				})
			if err != nil {
				return err
			}
			return a.Print(struct {
				Digest    digest.Digest `json:"digest"`
				Size      uint64        `json:"size"`
				MediaType string        `json:"media_type"`
				Before    bool          `json:"kept_before"`
			}{piece.Digest, piece.Size, piece.MediaType, before}, fmt.Sprintf("evidence %s\nsize     %d bytes, "+
				"encrypted\ntype     %s\n", piece.Digest, piece.Size, piece.MediaType))
		},
	})
	p.flags(c)
	base.PublicKeyVar(c.Flags(), &public, "evidence-key",
		"the authority's public evidence key in hexadecimal")
	return c
}

// upload sends encrypted evidence to a gateway and reports whether the gateway already had it.
func upload(ctx context.Context, client evidencev1.EvidenceServiceClient, piece digest.Digest,
	sealed []byte) (before bool, err error) {
	stream, err := client.Put(ctx)
	if err != nil {
		return false, err
	}
	first := &evidencev1.Piece{Digest: piece.Bytes(), Size: uint64(len(sealed))}
	request := &evidencev1.PutRequest{Part: &evidencev1.PutRequest_Piece{Piece: first}}
	for stream.Send(request) == nil && len(sealed) > 0 { // if Send fails, CloseAndRecv returns the cause
		n := min(len(sealed), 64<<10)
		request = &evidencev1.PutRequest{Part: &evidencev1.PutRequest_Chunk{Chunk: sealed[:n]}}
		sealed = sealed[n:]
		if len(sealed) == 0 {
			stream.Send(request) //nolint:errcheck // as above.
			break
		}
	}
	response, err := stream.CloseAndRecv()
	return response.GetKeptBefore(), err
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
	f.StringVar(&r.id, "reader", "reader", "id of the reader whose keys are in the network directory")
	f.StringVar(&r.KeyFile, "key", "", "file with the authority's private evidence key")
	base.PassphraseVar(f, &r.passphraseFile)
	f.StringVar(&r.Purpose, "purpose", "", "reason for the access, such as \"case 17\"; published on the ledger")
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
	if other := (*pieces.OtherPieceError)(nil); errors.As(err, &other) {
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

func newEvidenceGet(a *base.App) *cobra.Command {
	var p pieceFlags
	var flags ReaderFlags
	var out string
	c := a.Reading(&cobra.Command{
		Use:   "get DIGEST",
		Short: "Download and decrypt a piece of evidence; the ledger records the access",
		Long: `Downloads a piece of evidence, checks it against its digest, and decrypts it on
this machine with the authority's private key. The download requires a
registered reader; see "lacre evidence reader". A unique prefix of DIGEST is
enough. --meter and --media-type must match the sample's header, or decryption
fails.

Before the gateway returns the evidence, it records the reader and the purpose
on the ledger. That record is public, so the purpose should name a case and
never a person.`,
		Example: `  lacre evidence get 9f86d081 --meter my-meter --key authority.pem --purpose "case 17" --out plate.jpg`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			piece, err := p.piece(c.Context(), args[0])
			if err != nil {
				return err
			}
			if out == "" {
				return base.Usage("--out FILE is missing: give a file for the decrypted content")
			}
			n, err := p.Required()
			if err != nil {
				return err
			}
			where, err := p.context(n)
			if err != nil {
				return err
			}
			reader, err := flags.Open(a, n)
			if err != nil {
				return err
			}
			var content []byte
			var index uint64
			err = CallGateway(c.Context(), &p.Target, reader.Identity,
				func(ctx context.Context, client evidencev1.EvidenceServiceClient) (err error) {
					content, index, err = reader.Read(ctx, client, piece, where)
					return err
				})
			if err != nil {
				return err
			}
			if evidence.IsCanary(content) {
				a.Say("warning: this is not a picture, but the mark of a canary test; the measurement is not real")
			}
			if err := os.WriteFile(out, content, 0o600); err != nil {
				return err
			}
			return a.Print(struct {
				File   string `json:"file"`
				Size   int    `json:"size"`
				Record uint64 `json:"record_index"`
			}{out, len(content), index}, fmt.Sprintf("wrote    %s (%d bytes)\nthe access is on the ledger as "+
				"record %d\n", out, len(content), index))
		},
	})
	p.flags(c)
	flags.Register(c.Flags())
	c.Flags().StringVar(&out, "out", "", "file to write the content to, created with mode 0600")
	return c
}
