// Package drafting drafts, reviews, signs and submits the statements of a notified body. It holds every decision of
// those steps, so that the command line and a web page accept and refuse the same things. It parses no flags and
// prints nothing.
//
// A front end fills in a [Desk] and calls, in this order:
//
//  1. one of its Draft methods, such as [Desk.DraftMeterStatus], which returns a file for the signers;
//  2. [Desk.Review], which shows that file with old and new values, and checks it;
//  3. [Review.Confirm] with the digest that the signer received separately, then [Review.Sign] with each key;
//  4. [Desk.Submit], or [Desk.SubmitAll] for a file with many statements.
//
// Messages name an input by its flag on the command line. [usererr.InputError.Field] has the same name, for a form.
package drafting

import (
	"cmp"
	"context"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Network connects to the nodes of one network.
type Network interface {
	// Approver calls f with an approval service.
	Approver(ctx context.Context, f func(context.Context, approvalv1.ApprovalServiceClient) error) error
	// Replica calls f with a replica.
	Replica(ctx context.Context, f func(context.Context, ledgerv1.LedgerServiceClient) error) error
	// Certified returns the verified state at the newest certified block, and fills the chronicles up to that block.
	// An empty networkID means the network's own.
	Certified(ctx context.Context, networkID string, seen ...*history.Chronicle) (*follower.Snapshot, error)
	// Unreached reports whether err means that a node did not answer.
	Unreached(err error) bool
}

// User is the person who drafts or signs. The texts may contain other people's words: a front end must escape them.
type User interface {
	// Show presents the text of statements. Changes are marked as OLD -> NEW.
	Show(text string)
	// Note presents a remark or a warning.
	Note(text string)
	// Ask presents likely mistakes, if there are any. It returns an error unless the user accepts all of them.
	Ask(questions []statement.Question) error
}

// A Desk drafts, reviews and submits statements for one user on one network.
type Desk struct {
	Network Network
	User    User
	// NetworkID is the digest of the genesis configuration in hexadecimal. It may be empty if Network knows it.
	NetworkID string
	// NoReplica is set if Network leads to a single node of unknown role, or to none. Optional comparisons with the
	// ledger are then left out.
	NoReplica bool
	// Replicas, if not nil, replaces Network for the checks of a submission, which need the replicas' newest state.
	Replicas Network
	// Present, if not nil, replaces Network for answers that an old ledger could make wrong. A draft is not among
	// them, because the network refuses one that does not follow the newest statement.
	Present Network
	// Offline, if not nil, is the position of the next statement. Approvals, changes of status and key rollovers are
	// then drafted without a connection.
	Offline *statement.Place
	// NoCertificate is a certificate number that many meters may share, such as that of simulated meters.
	NoCertificate string
	// Simulated is set on a development network. Only there do the facts about an instrument have defaults, and the
	// texts that a registration omits are marked as simulated.
	Simulated bool
	// Submitting is set if the front end submits immediately after signing, so the user needs no advice on that.
	Submitting bool
	// CarryDoubts keeps a doubt about a meter's parameters in force although a change on which a value depends replaces
	// them.
	CarryDoubts bool
	// Neighbours has the examiner's decisions for a correction of parameters.
	Neighbours Neighbours
	// Authority determines who may sign.
	Authority Authority
}

// AtPresent returns a copy of the desk that reads only a recent ledger.
func (d *Desk) AtPresent() *Desk {
	present := *d
	present.Network = cmp.Or(d.Present, d.Network)
	return &present
}

func (d *Desk) note(format string, args ...any) { d.User.Note(escape.Sprintf(format, args...)) }

func (d *Desk) warn(warnings []string) {
	for _, text := range warnings {
		d.note(warn.Omitted+"%s", text)
	}
}

// attended reports whether a person uses the desk, and not a script.
func (d *Desk) attended() bool {
	script, ok := d.User.(interface{ Unattended() bool })
	return !ok || !script.Unattended()
}

// Place returns the position of the next statement on a subject.
func (d *Desk) Place(ctx context.Context, subject string) (p statement.Place, err error) {
	if d.Offline != nil {
		return *d.Offline, nil
	}
	err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		p, err = statement.PlaceOf(ctx, client, subject)
		return err
	})
	return p, err
}

// Header returns the header of the next statement on a subject.
func (d *Desk) Header(ctx context.Context, subject string) (*recordv1.StatementHeader, error) {
	place, err := d.Place(ctx, subject)
	return place.Header(subject, time.Now()), err
}

// online returns a copy of d for a statement that cannot be drafted offline.
func (d *Desk) online() *Desk {
	connected := *d
	connected.Offline = nil
	return &connected
}

// on returns a copy of d for the network of a ledger, which a file may have named.
func (d *Desk) on(ledger *follower.Snapshot) *Desk {
	named := *d
	named.NetworkID = ledger.Config().NetworkID.String()
	return &named
}
