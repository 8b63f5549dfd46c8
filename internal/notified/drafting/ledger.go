package drafting

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/parallel"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// A MeterLife is a meter on the certified ledger, with every statement about it.
type MeterLife struct {
	ID        string
	Meter     *statev1.Meter
	Snapshot  *follower.Snapshot
	Chronicle *history.Chronicle // also has the network's configurations
}

// MeterLife reads a registered meter from the certified ledger.
func (d *Desk) MeterLife(ctx context.Context, id string) (*MeterLife, error) {
	c := history.NewChronicle(history.NoRecord, append(history.SubjectsAbout(id), record.SubjectNetwork)...)
	if err := CheckMeterID(id); err != nil {
		return nil, err
	}
	snapshot, err := d.Network.Certified(ctx, d.NetworkID, c)
	if err != nil {
		return nil, err
	}
	meter, err := state.GetMeter(snapshot, id)
	if err != nil {
		return nil, err
	}
	if meter == nil {
		return nil, fmt.Errorf("meter %s is not registered (as of block %d)", id, snapshot.Head().Height)
	}
	return &MeterLife{ID: id, Meter: meter, Snapshot: snapshot, Chronicle: c}, nil
}

// Stated returns all statements about the meter.
func (l *MeterLife) Stated() []receipt.Stated {
	return l.Chronicle.About(l.ID, l.Snapshot.Head().Height)
}

// timeline returns the meter's timeline as it would be after the given statements.
func (l *MeterLife) timeline(pending ...*envelope.Envelope) (*timeline.Timeline, error) {
	stated := l.Stated()
	for i, e := range pending {
		stated = append(stated, receipt.Stated{Index: l.Snapshot.Head().Size + uint64(i), Envelope: e})
	}
	return timeline.New(stated)
}

// Settings returns the numbers of the statements in which an examiner set the meter's parameters, each with the time
// from which it applies. The first is the registration, with the time 0. Cancelled statements are left out.
func (l *MeterLife) Settings() (numbers []uint64, fromUnixNano []int64, _ error) {
	t, err := l.timeline()
	if err != nil {
		return nil, nil, err
	}
	for _, v := range t.Settings() {
		numbers = append(numbers, v.Number)
		fromUnixNano = append(fromUnixNano, v.From)
	}
	return numbers, fromUnixNano, nil
}

// placeOn returns the position of the next statement on a subject. A draft must take it from the ledger that its
// contents come from: with a newer position, it would replace a statement that its drafter never saw.
func placeOn(ledger *follower.Snapshot, subject string) (statement.Place, error) {
	sequence, predecessor, err := state.NextStatement(ledger, subject)
	return statement.Place{NetworkID: ledger.Config().NetworkID, Sequence: sequence, Predecessor: predecessor}, err
}

// listed returns a replica's listing of the statements' meters, and of other meters with the same certificates.
func (d *Desk) listed(ctx context.Context, messages ...proto.Message) *batch.Known {
	if d.NoReplica {
		return &batch.Known{}
	}
	ids, certificates := batch.MetersOf(messages, d.NoCertificate)
	known := &batch.Known{Source: "what a replica lists now"}
	err := d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		known.Meters, err = register.Find(ctx, client, time.Now(), ids, certificates)
		return err
	})
	if err != nil {
		d.note(warn.NotChecked+"not compared with the other meters, because no replica lists them: %v", err)
		return &batch.Known{}
	}
	return known
}

// onLedger returns the certified state of the statements' meters, combined with a replica's listing.
func (d *Desk) onLedger(ctx context.Context, ledger *follower.Snapshot,
	messages ...proto.Message) (*batch.Known, error) {
	known := d.listed(ctx, messages...)
	known.Ledger, known.Source = ledger, fmt.Sprintf("the certified block %d", ledger.Head().Height)
	return known, loadFor(ctx, ledger, messages)
}

// loadFor is loadMeters for the meters that statements are about.
func loadFor(ctx context.Context, ledger *follower.Snapshot, messages []proto.Message) error {
	ids, _ := batch.MetersOf(messages)
	for _, m := range messages {
		if id, ok := strings.CutPrefix(headerOf(m).GetSubject(), record.SubjectResponsibility("meter/")); ok {
			ids = append(ids, id)
		}
	}
	return loadMeters(ctx, ledger, ids)
}

// loadMeters fetches meters together, so that reading each from the snapshot needs no round trip.
func loadMeters(ctx context.Context, ledger *follower.Snapshot, ids []string) error {
	var keys []state.KeyRange
	for _, id := range ids {
		keys = append(keys, state.OneKey(state.MeterKey(id)))
		if assigns(ledger) {
			keys = append(keys, state.OneKey(state.PrefixAssignment+record.SubjectMeter(id)))
		}
	}
	return ledger.Load(ctx, keys...)
}

// checked is like onLedger, but also refuses statements that the ledger would refuse.
func (d *Desk) checked(ctx context.Context, ledger *follower.Snapshot, messages ...proto.Message) (*batch.Known,
	error) {
	known, err := d.onLedger(ctx, ledger, messages...)
	if err != nil {
		return nil, err
	}
	return known, checkDrafts(ctx, ledger, known, messages...)
}

// checkIfPossible is checkDrafts for a draft that needs only the approval service. It checks nothing without a
// replica, and only warns if none answers.
func (d *Desk) checkIfPossible(ctx context.Context, known *batch.Known, m proto.Message) error {
	if ledger := d.ledgerIfPossible(ctx, known); ledger != nil {
		return checkDrafts(ctx, ledger, known, m)
	}
	return nil
}

// checkRedraft is checkDrafts for the parameters of a redrafted file, which may have taken other values from the
// ledger. It does not check a sequence, whose statements depend on each other.
func checkRedraft(ctx context.Context, ledger *follower.Snapshot, known *batch.Known, b batch.Batch) error {
	if b.IsSequence() {
		return nil
	}
	var messages []proto.Message
	for _, p := range parametersAmong(b.Messages()) {
		messages = append(messages, p)
	}
	return checkDrafts(ctx, ledger, known, messages...)
}

// checkDrafts rejects statements about meters that the ledger would refuse, before they are signed. It accepts a
// module that is not approved yet, because its approval may be signed together with the statements.
func checkDrafts(ctx context.Context, ledger *follower.Snapshot, known *batch.Known, messages ...proto.Message) error {
	var ranges []state.KeyRange
	for _, m := range messages {
		ranges = append(ranges, state.MeterDraftRanges(m)...)
	}
	if err := ledger.Load(ctx, ranges...); err != nil {
		return err
	}
	return inParallel(messages, func(_ int, m proto.Message) error {
		about, ok := m.(interface{ GetMeterId() string })
		if !ok {
			return nil
		}
		if err := checkDraft(ledger, known, m); err != nil {
			return fmt.Errorf("nothing was drafted, because the ledger would refuse the statement on meter %s: %w",
				about.GetMeterId(), err)
		}
		return nil
	})
}

// checkDraft returns the error with which the ledger would refuse a statement, unless that is an unapproved module.
func checkDraft(ledger *follower.Snapshot, known *batch.Known, m proto.Message) error {
	var chain *statev1.MeterChain
	if about, ok := m.(interface{ GetMeterId() string }); ok && known.Meters[about.GetMeterId()] != nil {
		listed := known.Meters[about.GetMeterId()]
		chain = &statev1.MeterChain{NewestCounter: listed.GetNewestCounter(),
			NewestCapturedAtUnixNano: listed.GetNewestCapturedAtUnixNano()}
	}
	err := state.CheckMeterDraft(ledger, m, chain, time.Now().UnixNano())
	if reason.Of(err) == reason.UnknownAlgorithm {
		return nil
	}
	return err
}

// inParallel calls f for each item on all cores, and returns the error of the first item that has one.
func inParallel[T any](items []T, f func(i int, item T) error) error {
	errs := make([]error, len(items))
	parallel.Each(len(items), runtime.GOMAXPROCS(0), func(i int) { errs[i] = f(i, items[i]) })
	return cmp.Or(errs...)
}
