package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// listed returns what a replica lists of the statements' meters, and of other meters with the same certificates. It
// returns nothing if the command line does not lead to a replica: --server may be another node.
func (t *target) listed(ctx context.Context, a *app, messages ...proto.Message) *batch.Known {
	if network, err := t.network(); err != nil || network == nil || t.server != "" {
		return &batch.Known{}
	}
	ids, certificates := batch.MetersOf(messages, devnet.SimulatedCertificate)
	known := &batch.Known{Source: "what a replica lists now"}
	err := t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		known.Meters, err = register.Find(ctx, client, time.Now(), ids, certificates)
		return err
	})
	if err != nil {
		a.say("warning: not compared with the other meters, because no replica lists them: %v", err)
		return &batch.Known{}
	}
	return known
}

// onLedger returns what the certified ledger has of the statements' meters, and what a replica lists beside it.
func (t *target) onLedger(ctx context.Context, a *app, ledger *follower.Snapshot,
	messages ...proto.Message) (*batch.Known, error) {
	known := t.listed(ctx, a, messages...)
	known.Ledger, known.Source = ledger, fmt.Sprintf("the certified block %d", ledger.Head().Height)
	return known, loadFor(ctx, ledger, messages)
}

// loadFor is loadMeters for the meters that statements are about.
func loadFor(ctx context.Context, ledger *follower.Snapshot, messages []proto.Message) error {
	ids, _ := batch.MetersOf(messages)
	return loadMeters(ctx, ledger, ids)
}

// loadMeters fetches meters together, so that reading each from the snapshot needs no round trip.
func loadMeters(ctx context.Context, ledger *follower.Snapshot, ids []string) error {
	keys := make([]state.KeyRange, len(ids))
	for i, id := range ids {
		keys[i] = state.OneKey(state.MeterKey(id))
	}
	return ledger.Load(ctx, keys...)
}

// configurations are all of the network's, as drafts carry them; nil where no replica tells them.
func (t *target) configurations(ctx context.Context, a *app) []byte {
	if network, err := t.network(); err != nil || network == nil || t.server != "" {
		return nil
	}
	var file []byte
	err := t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		all, err := change.Fetch(ctx, client)
		if err == nil {
			file, err = governance.Encode(all)
		}
		return err
	})
	if err != nil {
		a.say("warning: the draft does not say who must sign it, because no replica told: %v", err)
		return nil
	}
	return file
}

// naming adds the approvals that name the parameters of statements, for those who read the draft without a
// connection.
func (t *target) naming(ctx context.Context, a *app, known *batch.Known, b batch.Batch) error {
	modules, err := b.Unnamed()
	if err == nil && len(modules) > 0 {
		known.Approvals = t.approvals(ctx, a, modules)
	}
	return err
}

// approvals are the payloads of some modules' approvals.
func (t *target) approvals(ctx context.Context, a *app, modules []digest.Digest) (payloads [][]byte) {
	err := t.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		payloads, err = typeapproval.Payloads(ctx, client, modules)
		return err
	})
	if err != nil {
		a.say("warning: the draft does not name its numbers; give the signers the module's approval too: %v", err)
	}
	return payloads
}

// noted drafts statements with what is known of the ledger.
func (t *target) noted(ctx context.Context, a *app, known *batch.Known, messages []proto.Message) (file []byte,
	b batch.Batch, err error) {
	if file, b, err = batch.Draft(messages); err != nil {
		return nil, nil, err
	}
	if err := t.naming(ctx, a, known, b); err != nil {
		return nil, nil, err
	}
	notes, err := known.NotesFor(messages, t.configurations(ctx, a), time.Now())
	if err != nil {
		return nil, nil, err
	}
	file, err = batch.Annotate(file, notes)
	return file, b, err
}

// writeNoted writes a draft with what is known of the ledger, for those who sign it without a
// connection.
func (a *app) writeNoted(ctx context.Context, t *target, path string, known *batch.Known,
	messages ...proto.Message) error {
	file, b, err := t.noted(ctx, a, known, messages)
	if err != nil {
		return err
	}
	a.readOut(b.Digest())
	return a.writeFile(path, file)
}

// comparing says with what a statement is compared, to mark what changes.
type comparing struct{ previous string }

func (c *comparing) flags(f *pflag.FlagSet) {
	f.StringVar(&c.previous, "previous", "", "file of the statement before, to mark what changes (default: what the "+
		"draft says of the ledger; --online reads the ledger itself)")
}

// known is what a statement is compared with: the followed ledger, a file, or the notes in its own.
func (c *comparing) known(ctx context.Context, a *app, j *judging, ledger *follower.Snapshot, b batch.Batch,
	notes []*batch.Note) (known *batch.Known, err error) {
	known = &batch.Known{}
	if ledger != nil {
		if known, err = j.onLedger(ctx, a, ledger, b.Messages()...); err != nil {
			return nil, err
		}
	}
	known.Notes = notes
	for _, n := range notes {
		if n != nil {
			known.Approvals = append(known.Approvals, n.Approvals...)
		}
	}
	if c.previous != "" {
		known.Previous, err = readDraft(c.previous)
	}
	return known, err
}
