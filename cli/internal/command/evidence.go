package command

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pieces "github.com/lacre-metrology/lacre/audit/evidence"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/evidencekey"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func newEvidence(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use: "evidence",
		Long: `A meter can attach evidence to a measurement, such as a picture of the vehicle.
The evidence is encrypted for one authority, and kept by the gateway; the ledger
has only its digest. The ledger also records who read a piece of evidence and
why, and when one was erased.`,
		Short: "Pictures and videos of measurements, encrypted for an authority",
	}, newEvidenceKey(a), newEvidenceReader(a), newEvidencePut(a), newEvidenceGet(a),
		newEvidenceErase(a), newEvidenceList(a))
}

// pieceFlags say what a piece is bound to.
type pieceFlags struct {
	target
	meter, mediaType string
}

func (p *pieceFlags) flags(c *cobra.Command) {
	p.target.flags(c)
	c.Flags().StringVar(&p.meter, "meter", "", "id of the meter that the evidence is from")
	c.Flags().StringVar(&p.mediaType, "media-type", "image/jpeg", "type of the content, as in the sample's header")
}

func (p *pieceFlags) context(n *devnet.Network) (evidence.Context, error) {
	id, err := digest.Parse(n.NetworkID)
	return evidence.Context{NetworkID: id, MeterID: p.meter, MediaType: p.mediaType}, err
}

// piece is the evidence that a person means: by its digest or, of a meter, by the beginning of that.
func (p *pieceFlags) piece(ctx context.Context, text string) (digest.Digest, error) {
	id, err := digest.ParseTyped(text)
	if err == nil {
		return id, nil
	}
	if p.meter == "" {
		return id, usage("%w", err)
	}
	list, _, failed := namedEvidence(ctx, &p.target, p.meter)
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
		return id, usage("%q is the beginning of %d pieces of evidence of meter %s; \"lacre evidence list %s\" shows them",
			text, len(found), p.meter, p.meter)
	}
	return id, nil
}

// callGateway connects to the gateway under an identity.
func (t *target) callGateway(ctx context.Context, as *identity.Node,
	f func(context.Context, evidencev1.EvidenceServiceClient) error) error {
	address, spki, err := t.endpoint(recordv1.Role_ROLE_GATEWAY)
	if err != nil {
		return err
	}
	return t.callAt(ctx, address, spki, as, func(ctx context.Context, c grpc.ClientConnInterface) error {
		return f(ctx, evidencev1.NewEvidenceServiceClient(c))
	})
}

func newEvidencePut(a *app) *cobra.Command {
	var p pieceFlags
	var public string
	c := a.reading(&cobra.Command{
		Use:   "put FILE",
		Short: "Encrypt a file for an authority, and upload it as a meter does",
		Long: `Encrypts FILE with the authority's public key, and uploads it with the TLS key
of the meter in the network directory. Prints the digest, size and media type
that belong in the sample's header. This command is for trying out; a meter uses
meter.AddEvidence of the SDK. The unencrypted content never leaves this machine.`,
		Example: `  lacre evidence put plate.jpg --meter my-meter --evidence-key HEX`,
		Args:    exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			n, err := p.required()
			if err != nil {
				return err
			}
			key, err := hex.DecodeString(public)
			if err != nil {
				return usage("--evidence-key: %w", err)
			}
			as, err := identity.Load(filepath.Join(n.MeterDir(p.meter), "tls.pem"))
			if err != nil {
				return err
			}
			where, err := p.context(n)
			if err != nil {
				return err
			}
			content, err := openEvidence(args[0])
			if err != nil {
				return err
			}
			defer content.Close() //nolint:errcheck // it was only read.
			var sealed bytes.Buffer
			piece, err := evidence.Seal(&sealed, key, where, content)
			if err != nil {
				return err
			}
			before := false
			err = p.callGateway(c.Context(), as,
				func(ctx context.Context, client evidencev1.EvidenceServiceClient) (err error) {
					before, err = upload(ctx, client, piece.Digest, sealed.Bytes())
					return err
				})
			if err != nil {
				return err
			}
			return a.print(struct {
				Digest    digest.Digest `json:"digest"`
				Size      uint64        `json:"size"`
				MediaType string        `json:"media_type"`
				Before    bool          `json:"kept_before"`
			}{piece.Digest, piece.Size, piece.MediaType, before}, fmt.Sprintf("evidence %s\nsize     %d bytes, "+
				"encrypted\ntype     %s\n", piece.Digest, piece.Size, piece.MediaType))
		},
	})
	p.flags(c)
	publicKeyVar(c.Flags(), &public, "evidence-key",
		"public key of the authority that may open the evidence, in hexadecimal")
	return c
}

// maxEvidenceBytes is far above the 64 MiB that gateways take by default; a piece is
// sealed in memory.
const maxEvidenceBytes = 512 << 20

// openEvidence opens a photograph or a video.
func openEvidence(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = userfile.Check(path, info, maxEvidenceBytes)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// upload hands sealed bytes to a gateway.
func upload(ctx context.Context, client evidencev1.EvidenceServiceClient, piece digest.Digest,
	sealed []byte) (before bool, err error) {
	stream, err := client.Put(ctx)
	if err != nil {
		return false, err
	}
	first := &evidencev1.Piece{Digest: piece.Bytes(), Size: uint64(len(sealed))}
	request := &evidencev1.PutRequest{Part: &evidencev1.PutRequest_Piece{Piece: first}}
	for stream.Send(request) == nil && len(sealed) > 0 { // a failed Send: CloseAndRecv says why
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

func newEvidenceGet(a *app) *cobra.Command {
	var p pieceFlags
	var reader, key, passphraseFile, purpose, out string
	c := a.reading(&cobra.Command{
		Use:   "get DIGEST",
		Short: "Download a piece of evidence and decrypt it; the ledger records this",
		Long: `Downloads a piece of evidence with the key of a reader (see "lacre evidence
reader"), checks it against its digest, and decrypts it on this machine with the
authority's private key.

Before the gateway hands out the evidence, it records on the ledger who reads it
and why. Anyone can read this record, so the purpose should name a case and
never a person. --meter and --media-type must be those of the sample's header;
otherwise the evidence cannot be decrypted. Of DIGEST the beginning is enough.`,
		Example: `  lacre evidence get 9f86d081 --meter my-meter --key authority.pem --purpose "case 17" --out plate.jpg`,
		Args:    exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			piece, err := p.piece(c.Context(), args[0])
			if err != nil {
				return err
			}
			if out == "" {
				return usage("--out FILE is missing: where to write the content")
			}
			n, err := p.required()
			if err != nil {
				return err
			}
			where, err := p.context(n)
			if err != nil {
				return err
			}
			private, err := evidencekey.Open(key, a.passphrase(key, passphraseFile))
			if err != nil {
				return err
			}
			as, err := identity.Load(filepath.Join(n.NodeDir(reader), "tls.pem"))
			if err != nil {
				return err
			}
			var sealed []byte
			var index uint64
			err = p.callGateway(c.Context(), as,
				func(ctx context.Context, client evidencev1.EvidenceServiceClient) (err error) {
					sealed, index, err = pieces.Fetch(ctx, client, piece, purpose)
					return err
				})
			if other := (*pieces.OtherPieceError)(nil); errors.As(err, &other) {
				return &exitError{code: ExitRefuted, err: err}
			}
			if err != nil {
				return err
			}
			var content bytes.Buffer
			if err := evidence.Open(&content, private, where, bytes.NewReader(sealed)); err != nil {
				return err
			}
			if err := os.WriteFile(out, content.Bytes(), 0o600); err != nil {
				return err
			}
			return a.print(struct {
				File   string `json:"file"`
				Size   int    `json:"size"`
				Record uint64 `json:"record_index"`
			}{out, content.Len(), index}, fmt.Sprintf("wrote    %s (%d bytes)\nthe ledger has this reading as "+
				"record %d\n", out, content.Len(), index))
		},
	})
	p.flags(c)
	f := c.Flags()
	f.StringVar(&reader, "reader", "reader", "id of the reader whose keys are in the network directory")
	f.StringVar(&key, "key", "", "file of the authority's private evidence key")
	passphraseVar(f, &passphraseFile)
	f.StringVar(&purpose, "purpose", "", "why you read it, such as \"case 17\"; goes on the ledger")
	f.StringVar(&out, "out", "", "file for the content; it is made with mode 0600")
	return c
}

// now is when a statement is issued; it decides nothing.
func now() time.Time { return time.Now() }
