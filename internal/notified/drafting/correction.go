package drafting

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/platform/shell"
)

var errNoReason = wrong("reason", "give --reason: it is the only explanation of the correction on the ledger")

// DraftCorrection drafts the correction of a mistaken statement about a meter. If the statement is a verification, the
// given certificate is the one that it should have named. The order's Verification is ignored.
func (d *Desk) DraftCorrection(ctx context.Context, order correct.Order, right Certificate) (_ *Draft, err error) {
	d, order.Verification = d.online(), nil
	switch given := right != (Certificate{}); {
	case order.Number == 0:
		return nil, wrong("statement", "give --statement N, the number of the wrong statement in \"lacre meter "+
			"history %s\"", shell.Quoted(order.Meter))
	case order.Reason == "":
		return nil, errNoReason
	case order.Right == 0 && len(d.Neighbours.Also)+len(d.Neighbours.Keep) > 0:
		return nil, wrong("", "--also and --keep-statement are only for a correction that gives the right parameters")
	case given && !right.complete():
		return nil, wrong("", "a verification needs --certificate, --from and --until")
	case given:
		if order.Verification, err = right.verification(); err != nil {
			return nil, err
		}
	}
	life, err := d.MeterLife(ctx, order.Meter)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	m, err := d.correction(ctx, life, order, nil)
	if err != nil {
		return nil, err
	}
	after, err := correct.After(life.Meter, m)
	if err != nil {
		return nil, err
	}
	messages, err := d.withContinuations(ctx, life, order, m)
	if err != nil {
		return nil, err
	}
	d.note("meter %s now: %s", order.Meter, correct.Text(life.Meter, now))
	d.note("with the correction: %s", correct.Text(after, now))
	shortened, err := correct.Shortened(after, life.Stated(), m)
	if err != nil {
		return nil, err
	}
	for _, v := range shortened {
		d.note("certificate %s then still ends at %s, where the wrong one began. To restore its original end, restate it "+
			"once this correction is recorded:\n  lacre meter correct %s --statement %d --certificate %s --from %s --until "+
			"%s --reason TEXT",
			v.GetCertificate(), notation.Second(v.UntilUnixNano), order.Meter, v.Number, shell.Quoted(v.GetCertificate()),
			notation.Second(v.GetValidFromUnixNano()), notation.Second(v.GetValidUntilUnixNano()))
	}
	if order.Right != 0 {
		var b batch.Batch
		for _, m := range messages {
			b = append(b, envelopeOf(m))
		}
		if err := d.askAboutNeighbours(life, order.Number, b); err != nil {
			return nil, err
		}
	}
	return d.Noted(ctx, &batch.Known{}, messages...)
}

// withContinuations returns the correction m, followed by the same correction of each version that continues its
// statement, and of the neighbours that have the same mistake. It refuses to cancel parameters on which other versions
// depend.
func (d *Desk) withContinuations(ctx context.Context, life *MeterLife, order correct.Order,
	m *recordv1.Correction) ([]proto.Message, error) {
	t, err := life.timeline()
	if err != nil {
		return nil, err
	}
	messages := []proto.Message{m}
	if order.Right == 0 {
		return messages, checkCancellation(t, order)
	}
	named := order.Number
	var numbers []uint64
	for _, first := range append([]uint64{named}, d.Neighbours.Also...) {
		for _, number := range append([]uint64{first}, t.Continuations(first)...) {
			if number == order.Right {
				break
			}
			if number != named && !slices.Contains(numbers, number) {
				numbers = append(numbers, number)
			}
		}
	}
	for _, order.Number = range numbers {
		if m, err = d.correction(ctx, life, order, messages); err != nil {
			return nil, err
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// checkCancellation refuses to cancel a version that a later one continues, a carrier that has ended, and the version
// that ends a carrier.
func checkCancellation(t *timeline.Timeline, order correct.Order) error {
	i := slices.Index(t.Versions, t.Numbered(order.Number))
	if i <= 0 { // the statement sets no parameters, or is the registration
		return nil
	}
	const remedy = "Give the right values instead, or record a doubt (lacre meter doubt)"
	if later := t.Continuations(order.Number); len(later) > 0 {
		return wrong("statement", "statement %d cannot be cancelled, because statement %d continues it. %s",
			order.Number, later[0], remedy)
	}
	if v := t.Versions[i]; v.Carrier && i < len(t.Versions)-1 {
		return wrong("statement", "statement %d cannot be cancelled, because it holds the corrected values of statement "+
			"%d. %s", order.Number, v.Setting, remedy)
	}
	if previous := t.Versions[i-1]; previous.Carrier {
		return wrong("statement", "statement %d cannot be cancelled, because the old parameters in statement %d would "+
			"come into force. %s", order.Number, previous.Number, remedy)
	}
	return nil
}

// correction returns the correction of a meter that follows the recorded ones and the drafted ones.
func (d *Desk) correction(ctx context.Context, l *MeterLife, o correct.Order,
	drafted []proto.Message) (m *recordv1.Correction, _ error) {
	place, err := placeOn(l.Snapshot, record.SubjectCorrection(o.Meter))
	if err != nil {
		return nil, err
	}
	err = d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		m, err = correct.Draft(ctx, client, o, l.Chronicle, l.Stated(), place, time.Now())
		return err
	})
	if err == nil && len(drafted) > 0 {
		m.Header = headerAfter(drafted[len(drafted)-1])
	}
	return m, err
}
