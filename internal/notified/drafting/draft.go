package drafting

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// A Draft is one or more unsigned statements.
type Draft struct {
	File     []byte          // the file to send to the signers
	Digest   digest.Digest   // sent to the signers separately from File
	Messages []proto.Message // the statements; nil for an approval
	// Schemas names the parameters of the meters. Only DraftRegistration and DraftBatch set it.
	Schemas statement.Schemas
}

// Plain returns the draft of a statement without notes about the ledger.
func Plain(m proto.Message) (*Draft, error) {
	file, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	return &Draft{File: file, Digest: e.Digest(), Messages: []proto.Message{m}}, nil
}

// Noted returns the draft of statements with notes for signers who have no connection: the old values that are known,
// the names of parameters, and who may sign. An offline desk adds no notes, and drafts one statement.
func (d *Desk) Noted(ctx context.Context, known *batch.Known, messages ...proto.Message) (*Draft, error) {
	if d.Offline != nil && len(messages) == 1 {
		if err := AskAboutControls(d.User, messages...); err != nil {
			return nil, err
		}
		return Plain(messages[0])
	}
	draft, _, err := d.noted(ctx, known, messages)
	return draft, err
}

func (d *Desk) noted(ctx context.Context, known *batch.Known, messages []proto.Message) (*Draft, batch.Batch, error) {
	if err := AskAboutControls(d.User, messages...); err != nil {
		return nil, nil, err
	}
	file, b, err := batch.Draft(messages)
	if err != nil {
		return nil, nil, err
	}
	if err := d.nameParameters(ctx, known, b); err != nil {
		return nil, nil, err
	}
	notes, err := known.NotesFor(messages, d.configurations(ctx), time.Now())
	if err != nil {
		return nil, nil, err
	}
	ledger := d.ledgerIfPossible(ctx, known)
	if err := d.oversee(ledger, b, notes); err != nil {
		return nil, nil, err
	}
	d.notePeriods(ctx, ledger, b, notes[0])
	if err := d.noteDoubts(ctx, ledger, b, notes); err != nil {
		return nil, nil, fmt.Errorf("read the doubts about the old parameters: %w", err)
	}
	if file, err = batch.Annotate(file, notes); err != nil {
		return nil, nil, err
	}
	return &Draft{File: file, Digest: b.Digest(), Messages: messages}, b, nil
}

// configurations returns all configurations of the network as drafts carry them, or nil if no replica provides them.
func (d *Desk) configurations(ctx context.Context) []byte {
	if d.NoReplica {
		return nil
	}
	var file []byte
	err := d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		all, err := change.Fetch(ctx, client)
		if err == nil {
			file, err = governance.Encode(all)
		}
		return err
	})
	if err != nil {
		d.note(warn.NotChecked+"the draft does not list its required signers, because no replica provided them: %v", err)
		return nil
	}
	return file
}

// nameParameters adds to known the approvals that name the statements' parameters, and those that they replace.
func (d *Desk) nameParameters(ctx context.Context, known *batch.Known, b batch.Batch) error {
	replaced, err := replacedParameters(known.Ledger, b)
	if err != nil {
		return err
	}
	modules, err := slices.Concat(b, replaced).Unnamed()
	if err == nil && len(modules) > 0 {
		known.Approvals = d.Approvals(ctx, modules)
	}
	return err
}

// Approvals returns the payloads of the approvals of modules. If they cannot be fetched, it warns the user.
func (d *Desk) Approvals(ctx context.Context, modules []digest.Digest) (payloads [][]byte) {
	err := d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		payloads, err = typeapproval.Payloads(ctx, client, modules)
		return err
	})
	if err != nil {
		d.note(warn.NotChecked+
			"the draft lacks the names of its parameters; give the signers the module's approval too: %v", err)
	}
	return payloads
}

// Redraft drafts the changes of b again, for the ledger as it is now. They apply from atUnixNano, or, if that is 0, as
// in b or from now.
func (d *Desk) Redraft(ctx context.Context, b batch.Batch, atUnixNano int64) (*Draft, error) {
	network, err := batch.NetworkOf(b[0])
	if err != nil {
		return nil, err
	}
	b, carried := withoutCarried(b)
	old := b
	past, err := d.pastOf(ctx, network, b)
	if err != nil {
		return nil, err
	}
	now := time.Now().Truncate(time.Millisecond)
	if b, err = past.rebase(b); err != nil {
		return nil, err
	}
	ledger := past.ledger
	known, err := d.onLedger(ctx, ledger, b.Messages()...)
	if err != nil {
		return nil, err
	}
	again := batch.Again{Ledger: ledger, Meters: known.Meters, NetworkID: network, Now: now, AtUnixNano: atUnixNano}
	again.History = d.historyOf(ctx, ledger, b)
	drafted, err := again.Draft(b)
	if err != nil {
		return nil, err
	}
	if err := checkRedraft(ctx, ledger, known, drafted); err != nil {
		return nil, err
	}
	if drafted, err = d.carryAgain(ctx, ledger, old, drafted, carried); err != nil {
		return nil, err
	}
	if err := d.checkConflicts(ctx, drafted); err != nil {
		return nil, err
	}

	schemas, err := typeapproval.Schemas("", ledger)
	if err != nil {
		return nil, err
	}
	text, err := drafted.Text(schemas, known)
	if err != nil {
		return nil, err
	}
	d.show(ctx, drafted, ledger, strings.TrimSuffix(text, "\n"))
	for _, remark := range again.Remarks {
		d.User.Note(remark)
	}
	if messages := drafted.Messages(); len(messages) == len(drafted) { // there is no approval
		return d.online().Noted(ctx, known, messages...)
	}
	if err := d.nameParameters(ctx, known, drafted); err != nil {
		return nil, err
	}
	file, err := drafted.Unsigned(known, d.configurations(ctx), time.Now())
	if err != nil {
		return nil, err
	}
	return &Draft{File: file, Digest: drafted.Digest()}, nil
}
