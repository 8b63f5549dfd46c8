package evidencecmd

import (
	"context"
	"crypto"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// statementFlags holds the flags of the commands with which an organisation signs a statement about evidence.
type statementFlags struct {
	base.Target
	key               base.RootKey
	organisation, out string
}

func (o *statementFlags) flags(c *cobra.Command) {
	o.Flags(c)
	c.Flags().StringVar(&o.organisation, "organisation", "", "`id` of your organisation")
	o.key.Flags(c.Flags())
	c.Flags().StringVarP(&o.out, "out", "o", "",
		"write the signed statement to this `file`, to submit later with \"lacre statement submit\"")
	base.IgnoredWith(c, "out", "json")
}

// sign drafts the next statement on a subject and signs it with the root key and with cosigners. It
// then submits the statement or writes it to a file.
func (o *statementFlags) sign(ctx context.Context, a *base.App, subject string,
	draft func(*recordv1.StatementHeader) proto.Message, cosigners ...crypto.Signer) error {
	return o.key.Use(ctx, a, func(root crypto.Signer) error {
		return o.submit(ctx, a, subject, draft, append([]crypto.Signer{root}, cosigners...))
	})
}

func (o *statementFlags) submit(ctx context.Context, a *base.App, subject string,
	draft func(*recordv1.StatementHeader) proto.Message, by []crypto.Signer) error {
	return o.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		place, err := statement.PlaceOf(ctx, client, subject)
		if err != nil {
			return err
		}
		signed, err := record.NewStatement(draft(place.Header(subject, time.Now())), by...)
		if err != nil {
			return err
		}
		a.Say("%s", escape.Block(drafting.Brief(ctx, signed, nil)))
		if o.out != "" {
			file, err := signed.Encode()
			if err != nil {
				return err
			}
			return a.WriteFile(o.out, append(file, '\n'))
		}
		answer, err := statement.Submit(ctx, client, signed)
		if err != nil {
			return err
		}
		return a.Print(struct {
			Subject string `json:"subject"`
			Index   uint64 `json:"index"`
		}{subject, answer.GetIndex()}, escape.Sprintf("%s: the ledger has the statement as record "+
			"%d\n", subject, answer.GetIndex()))
	})
}

func newEvidenceErase(a *base.App) *cobra.Command {
	var o statementFlags
	var rule, public string
	c := a.Reading(&cobra.Command{
		Use:   "erase DIGEST",
		Short: "Erase a piece of evidence; the ledger records the order",
		Long: `Signs an erasure order with the organisation's root key and submits it. Once the
order is certified, the gateway deletes the piece permanently. Its digest
remains in the sample's header, so receipts stay valid.

Only the organisation for which a piece was encrypted can erase it.
--evidence-key must be the public key that the piece was encrypted with, as
printed by "lacre evidence key FILE". With any other key, the order is recorded
on the ledger but nothing is erased.`,
		Example: `  lacre evidence erase HEX --organisation authority --key keys/authority.pem --evidence-key HEX --rule "two-year retention period ended"`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			piece, err := digest.ParseTyped(args[0])
			if err != nil {
				return base.Usage("%w", err)
			}
			if rule == "" {
				return base.Usage("--rule is missing: give the legal rule that requires or allows the erasure")
			}
			key, err := hex.DecodeString(public)
			if err != nil || len(key) != evidence.KeySize {
				return base.Usage("--evidence-key HEX is missing or invalid: give the public key " +
					"that the piece was encrypted with")
			}
			return o.sign(c.Context(), a, record.SubjectEvidence(piece),
				func(h *recordv1.StatementHeader) proto.Message {
					return &recordv1.EvidenceErasure{Header: h, Evidence: piece.Bytes(), Organisation: o.organisation,
						Rule: rule, EvidenceKey: key}
				})
		},
	})
	o.flags(c)
	base.PublicKeyVar(c.Flags(), &public, "evidence-key",
		"public key that the piece was encrypted with: a file, or hexadecimal")
	c.Flags().StringVar(&rule, "rule", "",
		"legal `rule` that requires or allows the erasure; published on the ledger")
	return c
}

func newEvidenceReader(a *base.App) *cobra.Command {
	var o statementFlags
	c := a.Reading(&cobra.Command{
		Use:   "reader ID",
		Short: "Register a key that an authority uses to download evidence",
		Long: `Creates a new identity in the network directory and registers it on the ledger
with the role "authority". "lacre evidence get" uses this identity to
authenticate to the gateway. A reader does not run a service.`,
		Example: `  lacre evidence reader reader --organisation authority --key keys/authority.pem`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			id := args[0]
			if err := record.CheckID(id); err != nil {
				return base.Usage("%w", err)
			}
			n, err := o.Required()
			if err != nil {
				return err
			}
			if err := os.MkdirAll(n.NodeDir(id), 0o700); err != nil {
				return err
			}
			tlsFile := filepath.Join(n.NodeDir(id), "tls.pem")
			signingFile := filepath.Join(n.NodeDir(id), "signing.pem")
			tls, err := identity.Generate(tlsFile)
			if err != nil {
				return err
			}
			signing, err := statement.GenerateKey(signingFile, statement.Ed25519)
			if err != nil {
				return err
			}
			registration, err := statement.Node(id, o.organisation, recordv1.Role_ROLE_AUTHORITY, signing.Public(),
				tls.SPKI())
			if err != nil {
				return err
			}
			err = o.sign(c.Context(), a, record.SubjectNode(id), func(h *recordv1.StatementHeader) proto.Message {
				registration.Header = h
				return registration
			}, signing)
			if rpcerror.IsPermanent(err) { // the keys were not registered, and the next attempt creates new ones
				err = errors.Join(err, os.Remove(tlsFile), os.Remove(signingFile))
			}
			return err
		},
	})
	o.flags(c)
	return c
}
