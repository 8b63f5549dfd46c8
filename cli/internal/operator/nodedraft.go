package operator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// nodeDraft holds the flags shared by the commands that make a statement about a node. With a key they sign and submit
// it; with --draft they write a draft for others to sign.
type nodeDraft struct {
	base.Target
	base.Signing
	answers                     statements.Answered
	networkID, predecessor, out string
	sequence                    uint64
}

func (d *nodeDraft) flags(c *cobra.Command) {
	d.Target.Flags(c)
	d.Signing.Flags(c)
	d.answers.TextFlag(c)
	f := c.Flags()
	base.DigestVar(f, &d.networkID, "network-id", "network id, for drafting offline")
	f.Uint64Var(&d.sequence, "sequence", 1, "with --network-id: number of this statement about the node")
	base.DigestVar(f, &d.predecessor, "predecessor", "with --network-id: digest of the previous statement")
	f.StringVar(&d.out, "draft", "", "write the unsigned statement to this new file, and submit nothing")
	base.Rare(c, "network-id", "sequence", "predecessor")
	base.OnlyWith(c, "network-id", "sequence", "predecessor")
	base.IgnoredWith(c, "draft", "passphrase-file")
}

// signs reports whether the command itself signs and submits.
func (d *nodeDraft) signs() bool { return len(d.Keys)+len(d.Programs) > 0 }

func (d *nodeDraft) check() error {
	switch {
	case d.signs() == (d.out != ""):
		return base.Usage("give either --key FILE, the organisation's root key, to sign and submit, or --draft FILE, to " +
			"write a draft for others to sign")
	case d.signs() && d.networkID != "":
		return base.Usage("--network-id drafts without a connection, and --key submits: give one of them")
	}
	return nil
}

// place returns the position of the next statement about a node.
func (d *nodeDraft) place(ctx context.Context, a *base.App, id string) (statement.Place, error) {
	if err := d.check(); err != nil {
		return statement.Place{}, err
	}
	if err := record.CheckID(id); err != nil {
		return statement.Place{}, base.Usage("%w", err)
	}
	desk, err := statements.OfflineDesk(a, &d.Target, statements.Answered{}, d.networkID, d.sequence, d.predecessor)
	if err != nil {
		return statement.Place{}, err
	}
	return desk.Place(ctx, record.SubjectNode(id))
}

// conclude writes the draft of a statement, or signs and submits it. If nodeKey is a file name, that key also signs.
func conclude(ctx context.Context, a *base.App, d *nodeDraft, m proto.Message, nodeKey string) error {
	if !d.signs() {
		e, err := d.answers.CreateDraft(a, d.out, m)
		if err != nil {
			return err
		}
		a.Say("next, sign it: \"lacre statement sign %s --key ROOT.pem\"; for a registration, add --key "+
			"nodes/NODE/signing.pem", shell.Path(d.out))
		return printChange(ctx, a, e, nil)
	}
	e, err := d.showAndSign(ctx, a, m, nodeKey)
	if err != nil {
		return err
	}
	return statements.SubmitSigned(ctx, a, &d.Target, e)
}

// showAndSign prints a statement and signs it. If nodeKey is a file name, that key also signs.
func (d *nodeDraft) showAndSign(ctx context.Context, a *base.App, m proto.Message,
	nodeKey string) (*envelope.Envelope, error) {
	if err := d.answers.AskAboutControls(a, m); err != nil {
		return nil, err
	}
	_, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	text, err := statement.Text(e)
	if err != nil {
		return nil, err
	}
	a.Say("%s\n%s", escape.Block(drafting.Brief(ctx, e, nil)), escape.Block(strings.TrimRight(text, "\n")))
	with := d.Signing
	if nodeKey != "" {
		with.Keys = append(slices.Clone(with.Keys), nodeKey)
	}
	if err := with.Sign(ctx, a, nil, e); err != nil {
		return nil, err
	}
	return e, nil
}

// nodeRegistration registers a member file's entry, with the given TLS key digest or else the one in the file.
func nodeRegistration(ctx context.Context, a *base.App, d *nodeDraft, path string, m *founding.Member,
	n *founding.MemberNode, spki *identity.SPKI) error {
	at, err := d.place(ctx, a, n.ID)
	if err != nil {
		return err
	}
	if at.Sequence > 1 && spki == nil {
		return fmt.Errorf("%w: to register node %s again, with its TLS key or a new one, run \"lacre node renew-tls %s %s --tls-key FILE\"",
			errRegistered, n.ID, shell.Path(path), n.ID)
	}
	registration, err := m.Registration(n)
	if err != nil {
		return err
	}
	registration.Header = at.Header(record.SubjectNode(n.ID), time.Now())
	if spki != nil {
		registration.TlsSpki = spki[:]
	}
	return conclude(ctx, a, d, registration, founding.SigningKeyFile(n, filepath.Dir(path), d.Dir))
}

var errRegistered = errors.New("it is registered already")

func newNodeRegister(a *base.App) *cobra.Command {
	var d nodeDraft
	c := a.Reading(&cobra.Command{
		Use:   "register MEMBERFILE [ID]",
		Short: "Register nodes of your organisation",
		Long: `Registers the keys of nodes on the ledger. Each registration is signed by the
organisation's root key and by the node's signing key, which must be next to the
member file. Without ID, all unregistered nodes in the file are registered.

If the root key is on another machine, --draft writes the registration of one
node instead, for "lacre statement sign" and "lacre statement submit".`,
		Example: `  lacre node register county/county.member --key county/keys/county.pem --network institute
  lacre node register county.member replica-county --network institute --draft register.json
  lacre statement sign register.json --key county.pem --key nodes/replica-county/signing.pem --out register.dsse
  lacre statement submit register.dsse --network institute`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 2 {
				return nil
			}
			return base.Exactly(1)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			m, _, err := founding.ReadMember(args[0])
			if err != nil {
				return err
			}
			if len(args) == 1 && len(m.Nodes) > 1 && d.signs() {
				return registerAll(c.Context(), a, &d, args[0], m)
			}
			n, err := m.Node(strings.Join(args[1:], ""))
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			return nodeRegistration(c.Context(), a, &d, args[0], m, n, nil)
		},
	})
	d.flags(c)
	return c
}

// registerAll registers the nodes of a member file that are not registered yet.
func registerAll(ctx context.Context, a *base.App, d *nodeDraft, path string, m *founding.Member) error {
	known := 0
	for i := range m.Nodes {
		err := nodeRegistration(ctx, a, d, path, m, &m.Nodes[i], nil)
		if errors.Is(err, errRegistered) {
			a.Say("node %s is registered already", m.Nodes[i].ID)
			known++
		} else if err != nil {
			return fmt.Errorf("node %s: %w", m.Nodes[i].ID, err)
		}
	}
	if known == len(m.Nodes) {
		return fmt.Errorf("all %d nodes of %s are registered already", known, path)
	}
	return nil
}

func newNodeRevoke(a *base.App) *cobra.Command {
	var d nodeDraft
	var cause string
	var inQuorum bool
	c := a.Reading(&cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a node permanently",
		Long: `Revokes a node with the organisation's root key. A revoked id can never be
registered again.

Remove a replica from the quorum ("lacre network change draft --remove-replica")
before revoking it. Other nodes do not answer a revoked replica, so it would
never learn of its removal. If its key is compromised, however, revoke it
immediately with --in-quorum and remove it afterwards.

When an organisation leaves, its nodes end automatically and need not be
revoked.`,
		Example: `  lacre node revoke endorser-institute --reason "key was copied" --key institute.pem --network institute
  lacre node revoke endorser-institute --reason "key was copied" --network institute --draft revoke.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			at, err := d.place(c.Context(), a, args[0])
			if err != nil {
				return err
			}
			if at.Sequence == 1 {
				return errors.New("node " + args[0] + " is not registered")
			}
			if !inQuorum && d.networkID == "" && cosigns(c.Context(), &d.Target, args[0]) {
				why := fmt.Sprintf("replica %s still belongs to the quorum, which would be one short: first remove it with "+
					"\"lacre network change draft --remove-replica %[1]s\", unless its key was copied",
					shell.Quoted(args[0]))
				if d.signs() {
					return base.Usage("%s; then give --in-quorum", why)
				}
				a.Say("%s", why)
			}
			return conclude(c.Context(), a, &d, &recordv1.NodeRevocation{
				Header: at.Header(record.SubjectNode(args[0]), time.Now()), NodeId: args[0], Reason: cause}, "")
		},
	})
	d.flags(c)
	c.Flags().StringVar(&cause, "reason", "", "the `reason`, recorded on the ledger")
	c.Flags().BoolVar(&inQuorum, "in-quorum", false, "revoke a replica that is still in the quorum, because its key is "+
		"compromised")
	base.IgnoredWith(c, "network-id", "in-quorum")
	return c
}

// cosigns reports whether a node is a replica of the configuration in force. It returns false if no replica responds,
// so that an outage cannot delay the revocation of a compromised key.
func cosigns(ctx context.Context, t *base.Target, id string) (member bool) {
	_ = t.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		member = slices.ContainsFunc(status.GetCosigners(), func(r *ledgerv1.Cosigner) bool { return r.GetNodeId() == id })
		return err
	})
	return member
}
