package statements

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// CreateDraft writes an unsigned statement to a new file.
func CreateDraft(a *base.App, path string, m proto.Message) (*envelope.Envelope, error) {
	file, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	return e, a.CreateFile(path, file)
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
	desk.NetworkID, desk.Offline = networkID, &place
	return desk, err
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

// Drafting holds the flags that give the position and the output file of a statement about a meter.
type Drafting struct {
	base.Target
	NetworkID, predecessor, Reason, Out string
	sequence                            uint64
}

// Flags declares --out, the flags of base.Target, and those for drafting offline.
func (d *Drafting) Flags(c *cobra.Command) {
	d.Target.Flags(c)
	f := c.Flags()
	base.DigestVar(f, &d.NetworkID, "network-id", "network id (digest of the genesis configuration), for drafting "+
		"offline")
	f.Uint64Var(&d.sequence, "sequence", 2, "with --network-id: number of this statement about the meter")
	base.DigestVar(f, &d.predecessor, "predecessor", "with --network-id: digest of the previous statement")
	f.StringVar(&d.Out, "out", "", "file to write (default: stdout)")
}

// Desk returns the desk that the flags describe.
func (d *Drafting) Desk(a *base.App, answers Answered) (*drafting.Desk, error) {
	return OfflineDesk(a, &d.Target, answers, d.NetworkID, d.sequence, d.predecessor)
}
