package statements

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// CreateDraft writes an unsigned statement to a new file.
func (q *Answered) CreateDraft(a *base.App, path string, m proto.Message) (*envelope.Envelope, error) {
	if err := q.AskAboutControls(a, m); err != nil {
		return nil, err
	}
	file, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	return e, a.CreateFile(path, file)
}

// AskAboutControls asks about the control characters in a statement that is drafted without a desk.
func (q *Answered) AskAboutControls(a *base.App, m proto.Message) error {
	return drafting.AskAboutControls(terminal{a, *q}, m)
}

// Write writes a draft to path, or to stdout, and prints the digest that the signers compare.
func Write(a *base.App, path string, d *drafting.Draft) error {
	a.Say("digest %s: send it to every signer, separately from the file", d.Digest)
	return a.WriteFile(path, d.File)
}

// WriteNoted drafts statements with notes about the ledger, and writes the draft.
func WriteNoted(ctx context.Context, a *base.App, t *base.Target, path string, known *batch.Known,
	messages ...proto.Message) error {
	draft, err := NewDesk(a, t, Answered{}).Noted(ctx, known, messages...)
	if err != nil {
		return err
	}
	return Write(a, path, draft)
}

// NewDesk returns a desk on the target's network that talks to the user on stderr.
func NewDesk(a *base.App, t *base.Target, answers Answered) *drafting.Desk {
	return (&Judging{Target: *t}).Desk(a, answers)
}

// OfflineDesk is like NewDesk, but if networkID is not empty the desk drafts without a connection, at the position
// that the command line gives.
func OfflineDesk(a *base.App, t *base.Target, answers Answered, networkID string, sequence uint64,
	predecessor string) (*drafting.Desk, error) {
	desk := NewDesk(a, t, answers)
	if networkID == "" {
		return desk, nil
	}
	place, err := offlinePlace(networkID, sequence, predecessor)
	desk.Offline = &place
	selectNetwork(desk, t, networkID)
	return desk, err
}

// selectNetwork applies --network-id. A development network's defaults do not apply to a draft for another network.
func selectNetwork(desk *drafting.Desk, t *base.Target, networkID string) {
	desk.NetworkID = networkID
	if network, err := t.Network(); err == nil && network != nil && networkID != "" && networkID != network.NetworkID {
		desk.Simulated = false
	}
}

// offlinePlace parses a statement's position from the command line.
func offlinePlace(networkID string, sequence uint64, predecessor string) (p statement.Place, err error) {
	p.Sequence = sequence
	if p.NetworkID, err = digest.ParseTyped(networkID); err != nil {
		return p, base.Usage("--network-id: %w", err)
	}
	if predecessor != "" {
		if p.Predecessor, err = digest.ParseTyped(predecessor); err != nil {
			return p, base.Usage("--predecessor: %w", err)
		}
	}
	return p, nil
}

// Drafting holds the flags of a command that writes the draft of a notified body's statement.
type Drafting struct {
	base.Target
	Answers        Answered
	NetworkID, Out string

	offline     bool // --network-id selects drafting without a connection
	predecessor string
	sequence    uint64
}

// Flags declares --out, --network-id and the flags of base.Target, for a statement that needs a connection.
func (d *Drafting) Flags(c *cobra.Command) {
	d.flags(c, "digest of the genesis configuration; needed without a network directory")
}

// OfflineFlags is like Flags for a statement that can be drafted offline. subject is the kind of its subject, and
// sequence is the default of --sequence.
func (d *Drafting) OfflineFlags(c *cobra.Command, subject string, sequence uint64) {
	d.flags(c, "network id (digest of the genesis configuration), for drafting offline")
	d.offline = true
	c.Flags().Uint64Var(&d.sequence, "sequence", sequence,
		"with --network-id: number of this statement about the "+subject)
	base.DigestVar(c.Flags(), &d.predecessor, "predecessor", "with --network-id: digest of the previous statement")
	base.OnlyWith(c, "network-id", "sequence", "predecessor")
}

func (d *Drafting) flags(c *cobra.Command, networkIDUsage string) {
	d.Target.Flags(c)
	base.DigestVar(c.Flags(), &d.NetworkID, "network-id", networkIDUsage)
	c.Flags().StringVarP(&d.Out, "out", "o", "", "`file` to write (default: stdout)")
	d.Answers.TextFlag(c)
}

// Desk returns the desk that the flags describe.
func (d *Drafting) Desk(a *base.App) (*drafting.Desk, error) {
	if d.offline {
		return OfflineDesk(a, &d.Target, d.Answers, d.NetworkID, d.sequence, d.predecessor)
	}
	desk := NewDesk(a, &d.Target, d.Answers)
	selectNetwork(desk, &d.Target, d.NetworkID)
	return desk, nil
}

// Run calls f with that desk, and writes the draft that f returns.
func (d *Drafting) Run(a *base.App, f func(*drafting.Desk) (*drafting.Draft, error)) error {
	desk, err := d.Desk(a)
	if err != nil {
		return err
	}
	draft, err := desk.AskingOnce(f)
	if err != nil {
		return err
	}
	return Write(a, d.Out, draft)
}
