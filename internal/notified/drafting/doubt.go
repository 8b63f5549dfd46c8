package drafting

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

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
	subjects, chronicle, ledger, err := d.doubted(ctx, doubt)
	if err != nil {
		return nil, err
	}
	_, issued, err := readUntil(ledger)
	if err != nil {
		return nil, err
	}
	var messages []proto.Message
	var who []string
	for i, about := range subjects {
		subject := record.SubjectDoubt(about)
		place, err := placeOn(ledger, subject)
		if err != nil {
			return nil, err
		}
		reason := doubt.Reason
		if i > 0 && !doubt.None {
			reason = timeline.WithRole(reason, timeline.ContinuationRole, doubt.Statement)
		}
		m, err := correct.Doubt(about, chronicle.On(subject, ledger.Head().Height), span, reason, place, issued)
		if err != nil {
			return nil, err
		}
		signers, err := correct.SignersOf(ledger, m)
		if err != nil {
			return nil, err
		}
		messages = append(messages, m)
		who = append(who, signers...)
	}
	slices.Sort(who)
	d.note("to be signed by %s", strings.Join(slices.Compact(who), " and "))
	return d.Noted(ctx, &batch.Known{}, messages...)
}

// doubted returns the subjects that a doubt is about, a chronicle with the earlier doubts about them, and the ledger.
func (d *Desk) doubted(ctx context.Context, doubt Doubt) ([]string, *history.Chronicle, *follower.Snapshot, error) {
	if doubt.Meter == "" {
		about := record.SubjectAlgorithm(doubt.Module)
		c := history.NewChronicle(history.NoRecord, record.SubjectDoubt(about))
		ledger, err := d.Network.Certified(ctx, d.NetworkID, c)
		if err != nil {
			return nil, nil, nil, err
		}
		known, err := state.GetAlgorithm(ledger, doubt.Module)
		if err == nil && known == nil {
			err = fmt.Errorf("module %s was never approved on this network (see \"lacre approval list\")", doubt.Module)
		}
		return []string{about}, c, ledger, err
	}
	life, err := d.MeterLife(ctx, doubt.Meter)
	if err != nil {
		return nil, nil, nil, err
	}
	subjects := []string{record.SubjectMeter(doubt.Meter)}
	if doubt.Statement != 0 {
		subjects, err = d.doubtedStatements(life, doubt)
	}
	return subjects, life.Chronicle, life.Snapshot, err
}

// doubtedStatements returns the subjects of a doubted statement and of the later versions that copy it. To lift a
// doubt, it returns those that are in doubt because of that statement, or else only the statement's own.
func (d *Desk) doubtedStatements(life *MeterLife, doubt Doubt) ([]string, error) {
	st, err := correct.Numbered(life.Stated(), doubt.Meter, doubt.Statement)
	if err != nil {
		return nil, err
	}
	t, err := life.timeline()
	if err != nil {
		return nil, err
	}
	named := []string{record.SubjectStatement(st.Envelope.Digest())}
	v := t.Numbered(doubt.Statement)
	if v == nil || v.Carrier {
		return named, nil
	}
	if !doubt.None {
		copies, err := d.copiesWithin(t, v, doubt.UntilUnixNano)
		return append(named, copies...), err
	}

	later, kept := liftedWith(t, v)
	if kept != nil {
		d.note(warn.Remaining+"statement %d stays in doubt, because it has a separate doubt", kept.Number)
	}
	var inDoubt []string
	for _, lifted := range append([]*timeline.Version{v}, later...) {
		if len(t.DoubtAbout(lifted).GetSpans()) > 0 {
			inDoubt = append(inDoubt, lifted.Subject())
		}
	}
	if len(inDoubt) == 0 {
		return named, nil
	}
	return inDoubt, nil
}

// OnlyThis confirms that a doubt is not meant for the next version of the parameters, which has other values.
const OnlyThis statement.Answer = "only-this"

// copiesWithin returns the subjects of the copies of v that begin before the end of a doubt, which may be 0. It notes
// each of them, and asks about the first version that the doubt does not cover.
func (d *Desk) copiesWithin(t *timeline.Timeline, v *timeline.Version,
	untilUnixNano int64) (subjects []string, _ error) {
	until := cmp.Or(untilUnixNano, math.MaxInt64)
	for next := t.Next(v); next != nil && next.From < until; next = t.Next(next) {
		if !t.Copies(next) {
			return subjects, d.User.Ask([]statement.Question{{Answer: OnlyThis, Text: fmt.Sprintf(
				"the doubt does not cover statement %d, which changes the parameters from %s on; if that "+
					"statement keeps the doubted value, doubt it too", next.Number, notation.Second(next.From))}})
		}
		d.note("the doubt also covers statement %d, which copies the values of statement %d", next.Number, v.Number)
		subjects = append(subjects, next.Subject())
	}
	return subjects, nil
}

// liftedWith returns the later versions whose doubts end together with those about v. kept is the first version that
// has a separate doubt, or nil. A doubt lists only periods, so that version keeps all of them, and so do later ones.
func liftedWith(t *timeline.Timeline, v *timeline.Version) (later []*timeline.Version, kept *timeline.Version) {
	for next := t.Next(v); next != nil; next = t.Next(next) {
		doubt := t.DoubtAbout(next)
		if doubt.Envelope == nil && !t.Copies(next) {
			break
		}
		if len(doubt.GetSpans()) > 0 && next.Setting != v.Setting && !t.OnlyCarried(next) {
			return later, next
		}
		later = append(later, next)
	}
	return later, nil
}
