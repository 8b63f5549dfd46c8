package evidencecmd

import (
	"bytes"
	"context"
	"encoding/hex"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/identity"
)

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
			a.NoEffect(c, "on an upload, which uses the meter's key", "as")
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
			text := escape.Sprintf("evidence %s\nsize     %d bytes, encrypted\ntype     %s\n",
				piece.Digest, piece.Size, piece.MediaType)
			return a.Print(struct {
				Digest    digest.Digest `json:"digest"`
				Size      uint64        `json:"size"`
				MediaType string        `json:"media_type"`
				Before    bool          `json:"kept_before"`
			}{Digest: piece.Digest, Size: piece.Size, MediaType: piece.MediaType, Before: before}, text)
		},
	})
	p.flags(c)
	base.PublicKeyVar(c.Flags(), &public, "evidence-key",
		"the authority's public evidence key: a file, or hexadecimal")
	return c
}

const uploadChunkBytes = 64 << 10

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
		n := min(len(sealed), uploadChunkBytes)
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
