package drafting

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file checks a submission against the work of other examiners. The ledger orders the statements on one subject,
// but a meter's parameters, its corrections and each doubt have separate subjects. conflict.go defines what is checked.

const (
	// maxCatchUp and catchUpDelay bound the wait for a replica that lacks the block of a submission.
	maxCatchUp   = 50
	catchUpDelay = 200 * time.Millisecond
)

// guarded calls send, which submits b or only tries it, and returns the certified height. It checks for conflicts
// before, and again afterwards: of two files that pass the first check at once, the later one fails the second.
func (d *Desk) guarded(ctx context.Context, b batch.Batch, dryRun bool, send func() (uint64, error)) error {
	messages := atRisk(b)
	if len(messages) == 0 {
		_, err := send()
		return err
	}
	if d.NoReplica && d.Replicas == nil && !b.IsSequence() {
		return d.guardedWithoutReplica(ctx, messages, dryRun, send, errors.New("no replica is known"))
	}

	before, err := d.conflicts(ctx, b, messages, true, 0)
	if err != nil && b.IsSequence() {
		return notCompared(unsent, err)
	}
	if err != nil {
		return d.guardedWithoutReplica(ctx, messages, dryRun, send, err)
	}
	if dryRun && len(before) > 0 || slices.ContainsFunc(before, func(c conflict) bool { return c.pending }) {
		return joinConflicts(before)
	}

	// A file that was overtaken may be partly recorded.
	height, sendErr := send()
	if dryRun || sendErr != nil && !Overtaken(sendErr) {
		return sendErr
	}
	after, err := d.conflicts(ctx, b, messages, false, height)
	if err != nil && sendErr == nil {
		return &UncheckedError{notCompared(sent, err)}
	}
	return errors.Join(sendErr, joinConflicts(after))
}

// The outcomes with which the error of notCompared begins.
const (
	unsent = "nothing was submitted, as the file"
	sent   = "the file is recorded, but it"
)

// An UncheckedError reports that the ledger accepts a file, but that it is unknown whether the file conflicts with the
// work of another examiner.
type UncheckedError struct{ error }

func (e *UncheckedError) Unwrap() error { return e.error }

// notCompared returns the error for a check that could not be made.
func notCompared(outcome string, cause error) error {
	return remedy.With(fmt.Errorf("%s could not be compared with the work of other examiners: %w", outcome, cause),
		"submit the same file again with --network DIR once a replica answers")
}

// checkConflicts refuses a draft whose submission would fail because of a conflict.
func (d *Desk) checkConflicts(ctx context.Context, b batch.Batch) error {
	messages := atRisk(b)
	if len(messages) == 0 {
		return nil
	}
	found, err := d.conflicts(ctx, b, messages, true, 0)
	return errors.Join(err, joinConflicts(found))
}

// atRisk returns the statements of a file that may have a conflict.
func atRisk(b batch.Batch) []proto.Message {
	return slices.DeleteFunc(b.Messages(), func(m proto.Message) bool { return !mayConflict(m) })
}

// mayConflict reports whether the effect of a statement depends on statements about other subjects.
func mayConflict(m proto.Message) bool {
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, NationalTable: they neither copy parameters nor depend on which version holds them.
	switch m := m.(type) {
	case *recordv1.MeterParameters:
		return true
	case *recordv1.Correction:
		return timeline.CorrectsParameters(m)
	case *recordv1.Doubt:
		_, ok := doubtedStatement(m)
		return ok
	}
	return false
}

// doubtedStatement returns the statement that a doubt is about, and reports whether it is about one.
func doubtedStatement(m *recordv1.Doubt) (digest.Digest, bool) {
	text, ok := strings.CutPrefix(m.GetAbout(), "statement/")
	statement, err := digest.Parse(text)
	return statement, ok && err == nil
}

// conflicts returns the conflicts of a file on the ledger at or after a height. With pending, it includes those that
// the statements which are not recorded yet would have. messages are the file's statements that may conflict.
func (d *Desk) conflicts(ctx context.Context, b batch.Batch, messages []proto.Message, pending bool,
	height uint64) ([]conflict, error) {
	network, err := batch.NetworkOf(b[0])
	if err != nil {
		return nil, err
	}
	ledger, err := d.certifiedSince(ctx, network, height)
	if err != nil {
		return nil, err
	}
	meters, err := metersAtRisk(ctx, ledger, messages)
	if err != nil || len(meters) == 0 {
		return nil, err
	}

	var subjects []string
	for id := range meters {
		subjects = append(subjects, history.SubjectsAbout(id)...)
	}
	chronicle := history.NewChronicle(history.NoRecord, subjects...)
	if ledger, err = d.certifiedSince(ctx, network, ledger.Head().Height, chronicle); err != nil {
		return nil, err
	}

	found, err := d.unsignedDoubts(ctx, ledger, b)
	if err != nil {
		return nil, err
	}
	height = ledger.Head().Height
	for _, id := range slices.Sorted(maps.Keys(meters)) {
		recorded := chronicle.OnAny(height, subjectsOn(id, chronicle.On(record.SubjectMeter(id), height), meters[id])...)
		own, err := conflictsOn(id, recorded, meters[id], pending)
		if err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
		found = append(found, own...)
	}
	return found, nil
}

// subjectsOn returns the subjects of a meter's chain and corrections, of the doubts about the statements of that chain,
// and of the file's own statements.
func subjectsOn(id string, chain []receipt.Stated, own []proto.Message) []string {
	subjects := []string{record.SubjectMeter(id), record.SubjectCorrection(id)}
	for _, st := range chain {
		subjects = append(subjects, record.SubjectDoubt(record.SubjectStatement(st.Envelope.Digest())))
	}
	for _, m := range own {
		subjects = append(subjects, headerOf(m).GetSubject())
	}
	return subjects
}

// certifiedSince is like Network.Certified, but waits until the replica has the block at a height.
func (d *Desk) certifiedSince(ctx context.Context, network digest.Digest, height uint64,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	for tries := 1; ; tries++ {
		ledger, err := cmp.Or(d.Replicas, d.Network).Certified(ctx, network.String(), seen...)
		if err != nil || ledger.Head().Height >= height {
			return ledger, err
		}
		if tries == maxCatchUp {
			return nil, fmt.Errorf("the replica is at block %d, before block %d", ledger.Head().Height, height)
		}
		if err := sleep.For(ctx, catchUpDelay); err != nil {
			return nil, err
		}
	}
}

// metersAtRisk returns the messages by meter, for the meters on which they may have a conflict. New parameters have
// none unless [timeline.AtRisk] finds their meter, so the histories of a large fleet need not be read.
func metersAtRisk(ctx context.Context, ledger *follower.Snapshot,
	messages []proto.Message) (map[string][]proto.Message, error) {
	if err := loadFor(ctx, ledger, messages); err != nil {
		return nil, err
	}
	owners, err := ownersOfDoubted(ctx, ledger, messages)
	if err != nil {
		return nil, err
	}
	byMeter := make(map[string][]proto.Message)
	for _, m := range messages {
		id := owners[headerOf(m).GetSubject()]
		if about, ok := m.(interface{ GetMeterId() string }); ok {
			id = about.GetMeterId()
		}
		byMeter[id] = append(byMeter[id], m)
	}
	delete(byMeter, "") // doubts about statements that set no parameters

	doubtedOrCorrected, err := timeline.AtRisk(ctx, ledger, parametersAmong(messages))
	if err != nil {
		return nil, err
	}
	for id, own := range byMeter {
		meter, err := state.GetMeter(ledger, id)
		if err != nil {
			return nil, err
		}
		p, _ := own[0].(*recordv1.MeterParameters)
		role, _ := timeline.RoleOf(p.GetReason())
		onlyChange := len(own) == 1 && p != nil && role == ""
		harmless := onlyChange && doubtedOrCorrected[id] == nil
		if meter == nil || harmless {
			delete(byMeter, id)
		}
	}
	return byMeter, nil
}

// ownersOfDoubted returns, by the subject of each doubt, the meter whose parameters the doubt is about. The ledger has
// no index for that, so it searches all meters unless the messages contain those parameters.
func ownersOfDoubted(ctx context.Context, ledger *follower.Snapshot,
	messages []proto.Message) (map[string]string, error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, NationalTable, Correction: neither a doubt nor a continuation.
	unknown := make(map[digest.Digest]string) // the subjects of the doubts
	for _, m := range messages {
		if doubt, ok := m.(*recordv1.Doubt); ok {
			statement, _ := doubtedStatement(doubt)
			unknown[statement] = doubt.GetHeader().GetSubject()
		}
	}
	owners := make(map[string]string)
	for _, m := range messages {
		if p, ok := m.(*recordv1.MeterParameters); ok && len(unknown) > 0 {
			statement := envelopeOf(p).Digest()
			owners[unknown[statement]] = p.GetMeterId()
			delete(unknown, statement)
		}
	}
	if len(unknown) == 0 {
		return owners, nil
	}

	err := ledger.Scan(ctx, state.WithPrefix(state.PrefixMeter), func(key string, value []byte) error {
		meter := new(statev1.Meter)
		if err := proto.Unmarshal(value, meter); err != nil {
			return err
		}
		for statement, subject := range unknown {
			sets := func(v *statev1.Version) bool { return bytes.Equal(v.GetStatement(), statement[:]) }
			if bytes.Equal(meter.GetRegistration(), statement[:]) || slices.ContainsFunc(meter.GetParameters(), sets) {
				owners[subject] = strings.TrimPrefix(key, state.PrefixMeter)
			}
		}
		return nil
	})
	return owners, err
}
