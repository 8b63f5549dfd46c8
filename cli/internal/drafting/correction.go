package drafting

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// DraftCorrection drafts the correction of a mistaken statement about a meter. If the statement is a verification, the
// given certificate is the one that it should have named. The order's Verification is ignored.
func (d *Desk) DraftCorrection(ctx context.Context, order correct.Order, right Certificate) (_ *Draft, err error) {
	d, order.Verification = d.online(), nil
	switch given := right != (Certificate{}); {
	case order.Number == 0:
		return nil, wrong("statement", "give --statement N, the number of the wrong statement in \"lacre meter "+
			"history %s\"", order.Meter)
	case order.Reason == "":
		return nil, wrong("reason", "give --reason: it is the only explanation of the correction on the ledger")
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
	m, err := d.correction(ctx, life, order)
	if err != nil {
		return nil, err
	}
	after, err := correct.After(life.Meter, m)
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
	return d.Noted(ctx, &batch.Known{}, m)
}

// Settings returns the numbers of the statements that set the meter's parameters, each with the time from which it
// applies. The first is the registration, with the time 0. Annulled statements are left out.
func (l *MeterLife) Settings() (numbers []uint64, fromUnixNano []int64) {
	numbers, fromUnixNano = []uint64{1}, []int64{0}
	for _, v := range l.Meter.GetParameters() {
		numbers = append(numbers, uint64(slices.Index(l.Meter.GetStatements(), v.GetIndex())+1))
		fromUnixNano = append(fromUnixNano, v.GetFromUnixNano())
	}
	return numbers, fromUnixNano
}

// DraftCorrectedParameters returns one file with two statements: the right parameters, which the given draft contains,
// and the correction that names them. number is that of the wrong statement, or 0 for the meter's newest parameters.
func (d *Desk) DraftCorrectedParameters(ctx context.Context, right *Draft, number uint64) (*Draft, error) {
	p, _ := right.Messages[0].(*recordv1.MeterParameters) // DraftParameters and DraftBatch return no other type.
	if p.GetReason() == "" {
		return nil, wrong("reason", "give --reason: it is the only explanation of the correction on the ledger")
	}
	life, err := d.MeterLife(ctx, p.GetMeterId())
	if err != nil {
		return nil, err
	}
	numbers, _ := life.Settings()
	newest := numbers[len(numbers)-1]
	if number = cmp.Or(number, newest); !slices.Contains(numbers, number) {
		return nil, wrong("statement", "--statement is %d, but only the statements %v set parameters", number, numbers)
	}
	if len(numbers) > 1 {
		d.note("warning: only statement %d is corrected, and values that you did not enter are those of statement %d. If "+
			"another has the same mistake, correct it afterwards with --right %d", number, newest, p.GetHeader().GetSequence())
	}
	m, err := d.correction(ctx, life, correct.Order{Meter: life.ID, Number: number, Reason: p.GetReason()})
	if err != nil {
		return nil, err
	}
	m.Parameters = right.Digest.Bytes()
	return d.online().Noted(ctx, &batch.Known{Ledger: life.Snapshot, Source: "the certified ledger"}, p, m)
}

// correction returns the next correction of a meter.
func (d *Desk) correction(ctx context.Context, l *MeterLife, o correct.Order) (m *recordv1.Correction, _ error) {
	place, err := d.online().Place(ctx, record.SubjectCorrection(o.Meter))
	if err != nil {
		return nil, err
	}
	err = d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		m, err = correct.Draft(ctx, client, o, l.Chronicle, l.Stated(), place, time.Now())
		return err
	})
	return m, err
}

// A Doubt puts the measurements of a meter or of a module in doubt, or ends all such doubts.
type Doubt struct {
	Meter     string        // empty for a doubt about Module
	Statement uint64        // if not 0, only measurements that depend on this statement about Meter
	Module    digest.Digest // used if Meter is empty
	Reason    string
	// The capture times in doubt. An end of 0 means until further notice.
	FromUnixNano, UntilUnixNano int64
	None                        bool // lifts all doubts
}

// DraftDoubt drafts a doubt, and notes which notified bodies must sign it.
func (d *Desk) DraftDoubt(ctx context.Context, doubt Doubt) (*Draft, error) {
	d = d.online()
	var span *recordv1.CaptureSpan
	switch from, until := doubt.FromUnixNano, doubt.UntilUnixNano; {
	case doubt.Reason == "":
		return nil, wrong("reason", "give --reason: it is the only explanation of the doubt on the ledger")
	case doubt.None && (from != 0 || until != 0):
		return nil, wrong("none", "--none ends all doubts; it takes neither --from nor --until")
	case !doubt.None && from == 0:
		return nil, wrong("from", "give --from, the first capture time that is in doubt, or --none")
	case !doubt.None:
		if err := CheckPeriod(from, until); err != nil {
			return nil, err
		}
		span = &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: until}
	}
	about, chronicle, ledger, err := d.doubted(ctx, doubt)
	if err != nil {
		return nil, err
	}
	subject := record.SubjectDoubt(about)
	place, err := d.Place(ctx, subject)
	if err != nil {
		return nil, err
	}
	m, err := correct.Doubt(about, chronicle.On(subject, ledger.Head().Height), span, doubt.Reason, place, time.Now())
	if err != nil {
		return nil, err
	}
	who, err := correct.SignersOf(ledger, m)
	if err != nil {
		return nil, err
	}
	d.note("to be signed by %s", strings.Join(who, " and "))
	return d.Noted(ctx, &batch.Known{}, m)
}

// doubted returns the subject that a doubt is about, a chronicle with the earlier doubts about it, and the ledger.
func (d *Desk) doubted(ctx context.Context, doubt Doubt) (string, *history.Chronicle, *follower.Snapshot, error) {
	if doubt.Meter == "" {
		about := record.SubjectAlgorithm(doubt.Module)
		c := history.NewChronicle(history.NoRecord, record.SubjectDoubt(about))
		ledger, err := d.Network.Certified(ctx, d.NetworkID, c)
		if err != nil {
			return "", nil, nil, err
		}
		known, err := state.GetAlgorithm(ledger, doubt.Module)
		if err == nil && known == nil {
			err = fmt.Errorf("module %s was never approved on this network (see \"lacre approval list\")", doubt.Module)
		}
		return about, c, ledger, err
	}
	life, err := d.MeterLife(ctx, doubt.Meter)
	if err != nil {
		return "", nil, nil, err
	}
	about := record.SubjectMeter(doubt.Meter)
	if doubt.Statement != 0 {
		st, err := correct.Numbered(life.Stated(), doubt.Meter, doubt.Statement)
		if err != nil {
			return "", nil, nil, err
		}
		about = record.SubjectStatement(st.Envelope.Digest())
	}
	return about, life.Chronicle, life.Snapshot, nil
}
