package evidencecmd

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/evidence"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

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
			text := escape.Sprintf("wrote    %s (%d bytes)\nthe access is on the ledger as record %d\n",
				out, len(content), index)
			return a.Print(struct {
				File   string `json:"file"`
				Size   int    `json:"size"`
				Record uint64 `json:"record_index"`
			}{File: out, Size: len(content), Record: index}, text)
		},
	})
	p.flags(c)
	flags.Register(c.Flags())
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write the content to, created with mode 0600")
	return c
}
