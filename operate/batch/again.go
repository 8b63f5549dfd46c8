package batch

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// Again redrafts statements against the current ledger. It is needed when another statement or a
// measurement was recorded between drafting and signing. It keeps the changes of that other statement, or refuses.
type Again struct {
	Ledger state.View
	// History, if not nil, returns the statements on the subjects up to the head of Ledger, in order and with the
	// times of their blocks. Without it, Draft refuses a statement if Ledger alone does not show what has changed.
	History func(subjects ...string) ([]receipt.Stated, error)
	// Meters provides the time of each meter's last measurement, which a followed ledger does not have.
	Meters    map[string]*ledgerv1.ListedMeter
	NetworkID digest.Digest
	Now       time.Time
	// AtUnixNano is when the changes take effect. Zero keeps each statement's own time if it is still
	// possible.
	AtUnixNano int64
	// Remarks describe how the new draft differs from the old one.
	Remarks []string

	replaced map[string][]byte // digests of the new statements, by those of the old ones
	current  digest.Digest     // of the statement that is being redrafted
	modules  []typeapproval.Module
	// right has the parameters that the file's corrections name. Nothing was recorded that they could be merged with.
	right map[digest.Digest]bool
}

// The reasons to leave a statement out of a redraft.
var (
	errRecorded = errors.New("it is already on the ledger")
	errDecided  = errors.New("another statement with the same effect is already on the ledger")
)

// errOther lists the statement types that cannot be redrafted from the ledger alone, each with the command that drafts
// it.
//
// Ignores modules, oversight, MeterRegistration, MeterStatus, MeterParameters, NationalTable, Correction, Doubt:
// they can be redrafted.
var errOther = map[string]string{
	record.TypeNetworkConfig:    "lacre network change draft",
	record.TypeNodeRegistration: "lacre node register", record.TypeNodeRevocation: "lacre node revoke",
	record.TypeMeterKeyRollover: "lacre meter rollover", record.TypeCanaryCommitment: "lacre canary prepare",
	record.TypeCanaryReveal: "lacre canary reveal", record.TypeRawVectorExpiry: "lacre network expire draft",
	record.TypeEvidenceErasure: "lacre evidence erase", record.TypeMeterReverification: "lacre meter status resealed",
}

// Draft redrafts the statements of b in order, omitting those that are already on the ledger.
func (a *Again) Draft(b Batch) (Batch, error) {
	if err := a.checkCorrections(b); err != nil {
		return nil, err
	}
	var drafted Batch
	omitted := errors.New("all statements are already on the ledger")
	a.replaced = make(map[string][]byte)
	for i, e := range b {
		subject, err := state.SubjectOf(e)
		if err != nil {
			return nil, fmt.Errorf("statement %d of %d: %w", i+1, len(b), err)
		}
		if command := errOther[e.PayloadType]; command != "" {
			return nil, fmt.Errorf("%s: draft it again with %q", subject, command)
		}
		sequence, predecessor, err := state.NextStatement(a.Ledger, subject)
		if err != nil {
			return nil, err
		}
		place := statement.Place{NetworkID: a.NetworkID, Sequence: sequence, Predecessor: predecessor}
		next, err := a.one(e, subject, place)
		if errors.Is(err, errDecided) {
			omitted = fmt.Errorf("nothing is left to draft: %s: %w", subject, err)
		}
		if errors.Is(err, errRecorded) || errors.Is(err, errDecided) {
			a.remark("%s: left out, because %v", subject, err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", subject, err)
		}
		drafted, a.replaced[string(e.Digest().Bytes())] = append(drafted, next), next.Digest().Bytes()
	}
	if len(drafted) == 0 {
		return nil, omitted
	}
	return drafted, drafted.check()
}

// errCorrectAgain returns the refusal to redraft the correction in b.
func errCorrectAgain(b Batch) error {
	return fmt.Errorf("this correction depends on the meter's history as it was: draft it again with %s",
		timeline.CorrectCommand(b))
}

// checkCorrections refuses a correction of parameters unless only its time needs to change. Merging later changes
// into its right parameters would copy those changes into the past.
func (a *Again) checkCorrections(b Batch) error {
	if b.IsSequence() {
		return errCorrectAgain(b)
	}
	a.right = make(map[digest.Digest]bool)
	byDigest := make(map[string]*envelope.Envelope)
	for _, e := range b {
		byDigest[e.Digest().String()] = e
	}
	for _, m := range b.Messages() {
		// Ignores governance, modules, meters, canaries, retention, oversight, NationalTable:
		// only a doubt or a correction names parameters by their digest.
		switch m := m.(type) {
		case *recordv1.Doubt:
			if byDigest[strings.TrimPrefix(m.GetAbout(), "statement/")] != nil {
				return errCorrectAgain(b)
			}
		case *recordv1.Correction:
			if right := byDigest[hex.EncodeToString(m.GetParameters())]; right != nil {
				if err := a.checkUnchanged(b, m, right); err != nil {
					return err
				}
				a.right[right.Digest()] = true
			}
		}
	}
	return nil
}

// checkUnchanged checks that a meter has had no other parameters, seal or correction since a correction was drafted
// together with its right parameters, and that those need not continue a doubt.
func (a *Again) checkUnchanged(b Batch, c *recordv1.Correction, right *envelope.Envelope) error {
	meter, err := state.GetMeter(a.Ledger, c.GetMeterId())
	if err != nil {
		return err
	}
	place, err := headerOf(right)
	if err != nil {
		return err
	}
	then := asDrafted(meter, place.Sequence)
	continued, err := state.ParametersAt(then, math.MaxInt64)
	if err != nil {
		return err
	}
	doubts, err := state.GetDoubts(a.Ledger, record.SubjectStatement(continued.Statement))
	if err != nil {
		return err
	}
	changed := !proto.Equal(then, meter) && !bytes.Equal(meter.GetLast().GetDigest(), c.GetParameters())
	if changed || len(doubts.GetSpans()) > 0 || meter.GetLastCorrection().GetSequence() >= c.GetHeader().GetSequence() {
		return errCorrectAgain(b)
	}
	return nil
}

func (a *Again) remark(format string, args ...any) {
	a.Remarks = append(a.Remarks, fmt.Sprintf(format, args...))
}

func (a *Again) one(e *envelope.Envelope, subject string, place statement.Place) (*envelope.Envelope, error) {
	a.current = e.Digest()
	if place.Predecessor == a.current {
		return nil, errRecorded
	}
	if e.PayloadType == record.TypeApproval {
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return nil, err
		}
		if err := a.checkNoNewerApproval(subject, terms.Sequence); err != nil {
			return nil, err
		}
		terms.Sequence = place.Sequence
		terms.Predecessor = place.Predecessor
		terms.IssuedAtUnix = a.Now.Unix()
		payload, err := terms.Encode()
		return &envelope.Envelope{PayloadType: record.TypeApproval, Payload: payload}, err
	}
	m, err := statement.Decode(e)
	if err != nil {
		return nil, err
	}
	header := m.ProtoReflect().Descriptor().Fields().ByName("header")
	old, _ := m.ProtoReflect().Get(header).Message().Interface().(*recordv1.StatementHeader) // it has no other type.
	m.ProtoReflect().Set(header, protoreflect.ValueOfMessage(place.Header(subject, a.Now).ProtoReflect()))
	if err := a.renew(m, subject, place, old); err != nil {
		return nil, err
	}
	_, next, err := statement.NewDraft(m)
	if err != nil || !strings.HasPrefix(subject, record.SubjectMeter("")) {
		return next, err
	}
	meter, err := state.GetMeter(a.Ledger, strings.TrimPrefix(subject, record.SubjectMeter("")))
	if err == nil {
		_, err = state.MeterAfter(meter, next, math.MaxInt64) // check that the ledger would accept it
	}
	return next, err
}

// errReplaces refuses a statement that restates its subject in full, if another one has done so meanwhile.
var errReplaces = errors.New("it would replace a statement that was recorded meanwhile: look at that statement, and " +
	"draft this one again with the command or the form that made it")

// checkNoNewerApproval refuses an approval if its module was approved or renewed after it was drafted.
func (a *Again) checkNoNewerApproval(subject string, sequence uint64) error {
	module, err := digest.Parse(strings.TrimPrefix(subject, "algorithm/"))
	if err != nil {
		return err
	}
	algorithm, err := state.GetAlgorithm(a.Ledger, module)
	if err != nil || algorithm == nil {
		return err
	}
	newest, err := approval.Parse(algorithm.GetApprovalPayload())
	if err == nil && newest.Sequence >= sequence {
		return errReplaces
	}
	return err
}

// checkNoLaterTable refuses a table that would cancel a version that was recorded after it was drafted.
func (a *Again) checkNoLaterTable(m *recordv1.NationalTable, overtaken bool) error {
	table, err := state.GetTable(a.Ledger, m.GetTableId())
	if err != nil {
		return err
	}
	versions := table.GetVersions()
	if overtaken && len(versions) > 0 && versions[len(versions)-1].GetFromUnixNano() >= m.GetValidFromUnixNano() {
		return errReplaces
	}
	return nil
}

// renew updates the contents of a statement.
func (a *Again) renew(m proto.Message, subject string, place statement.Place, old *recordv1.StatementHeader) error {
	overtaken := place.Sequence > old.GetSequence()
	// Ignores Approval: only its position and time of issue are renewed.
	// Ignores governance, canaries, retention, MeterKeyRollover, MeterReverification:
	// Draft has refused them; see errOther.
	switch m := m.(type) {
	case *recordv1.MeterRegistration:
		if place.Sequence > 1 {
			return errors.New("the meter is already registered: change it with \"lacre meter parameters\" or \"lacre meter " +
				"status\"")
		}
	case *recordv1.MeterStatus:
		if a.AtUnixNano != 0 && statement.ChosenMeterBegin(m.GetAction()) {
			m.EffectiveAtUnixNano = a.AtUnixNano
		}
		return a.checkMeterStatus(m, old)
	case *recordv1.AlgorithmStatus:
		if a.AtUnixNano != 0 && m.GetEffectiveAtUnixNano() != 0 {
			m.EffectiveAtUnixNano = a.AtUnixNano
		}
		return a.checkModuleStatus(m, old)
	case *recordv1.Responsibility:
		if overtaken {
			return a.checkResponsibility(m, old)
		}
	case *recordv1.NationalTable:
		m.Version = uint32(place.Sequence)
		if a.AtUnixNano != 0 {
			m.ValidFromUnixNano = a.AtUnixNano
		}
		if m.GetValidFromUnixNano() <= a.Now.UnixNano() {
			return fmt.Errorf("its start time %s has passed: give a later time with "+
				"--at", notation.Moment(m.GetValidFromUnixNano()))
		}
		return a.checkNoLaterTable(m, overtaken)
	case *recordv1.Doubt, *recordv1.Surveillance: // each lists all periods or keys, including the earlier ones
		if overtaken {
			return errReplaces
		}
	case *recordv1.MeterParameters:
		return a.parameters(m, subject, old)
	case *recordv1.Correction:
		if overtaken {
			if err := a.checkNotCorrected(m, old); err != nil {
				return err
			}
		}
		if right, ok := a.replaced[string(m.GetParameters())]; ok {
			m.Parameters = right
		}
	}
	return nil
}

// checkNotCorrected refuses a correction if one that overtook it is about the same statement.
func (a *Again) checkNotCorrected(m *recordv1.Correction, old *recordv1.StatementHeader) error {
	l, err := a.lineageOf(old)
	if err != nil {
		return err
	}
	for _, st := range l.stated[max(old.GetSequence(), 1)-1:] {
		other := new(recordv1.Correction)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, other); err != nil {
			return err
		}
		if other.GetCorrected().GetIndex() == m.GetCorrected().GetIndex() {
			return fmt.Errorf("a newer correction is about the same statement: look at it, and draft this one again with %s",
				timeline.CorrectCommand(Batch{st.Envelope}))
		}
	}
	return nil
}

// parameters merges a draft with the meter's recorded values, and moves the effective time past the meter's newest
// measurement.
func (a *Again) parameters(m *recordv1.MeterParameters, subject string, old *recordv1.StatementHeader) error {
	meter, err := state.GetMeter(a.Ledger, m.GetMeterId())
	if err != nil {
		return err
	}
	if meter == nil {
		return errors.New("the meter is not registered")
	}
	if err := a.merge(m, old, meter); err != nil {
		return err
	}
	m.Version = state.NextVersion(meter)
	earliest := a.Meters[m.GetMeterId()].GetNewestCapturedAtUnixNano()
	if versions := meter.GetParameters(); len(versions) > 0 {
		earliest = max(earliest, versions[len(versions)-1].GetFromUnixNano())
	}
	switch {
	case a.AtUnixNano != 0:
		m.EffectiveAtUnixNano = a.AtUnixNano
	case m.GetEffectiveAtUnixNano() <= earliest:
		took := a.Now.Sub(time.Unix(0, old.GetIssuedAtUnixNano()))
		m.EffectiveAtUnixNano = max(Postponed(a.Meters[m.GetMeterId()], a.Now, took), earliest+1)
		a.remark("%s: begins on %s, because the ledger has measurements or parameters up to %s", subject,
			notation.Second(m.GetEffectiveAtUnixNano()), notation.Second(earliest))
	}
	if m.GetEffectiveAtUnixNano() <= earliest {
		return fmt.Errorf("--at is %s, but the ledger already has a measurement or a parameter change dated %s: give a "+
			"later time",
			notation.Second(m.GetEffectiveAtUnixNano()), notation.Second(earliest))
	}
	return nil
}

// merge gives a draft the changes that were recorded since it was made.
func (a *Again) merge(m *recordv1.MeterParameters, old *recordv1.StatementHeader, meter *statev1.Meter) error {
	if a.right[a.current] {
		return nil
	}
	if _, err := record.Digest32("algorithm", m.GetAlgorithm()); err != nil {
		return err
	}
	ancestors, recorded, err := a.versionsFor(m, old, meter)
	if err != nil {
		return err
	}
	sums := []digest.Digest{digest.Digest(m.GetAlgorithm()), recorded.Algorithm}
	for _, p := range ancestors {
		sums = append(sums, p.Algorithm)
	}
	if err := a.loadModules(sums); err != nil {
		return err
	}

	drafted := ranges.Stated(proto.CloneOf(m), recorded.Channels)
	merged := mergeInto(m, ancestors, recorded, a.modules)
	if len(merged.conflicts) > 0 {
		return errConflicts(merged.conflicts...)
	}
	if len(merged.kept) == 0 {
		return nil
	}
	for _, excess := range ranges.Introduced(ranges.Stated(m, recorded.Channels), ranges.Recorded(recorded)) {
		if !slices.Contains(ranges.Exceeded(drafted), excess) {
			return fmt.Errorf("together with the changes that were recorded meanwhile, %s", excess.Refusal())
		}
	}
	a.remark("%s: the new draft keeps the changes that were recorded meanwhile: %s", old.GetSubject(),
		strings.Join(merged.kept, ", "))
	return nil
}

// loadModules adds the approved ones among the given modules to a.modules.
func (a *Again) loadModules(sums []digest.Digest) error {
	for _, sum := range sums {
		if slices.ContainsFunc(a.modules, func(m typeapproval.Module) bool { return m.Digest == sum }) {
			continue
		}
		terms, err := typeapproval.Approved(a.Ledger, sum)
		if err != nil {
			return err
		}
		if terms != nil {
			a.modules = append(a.modules,
				typeapproval.Module{Digest: sum, Name: terms.ModuleName, Version: terms.ModuleVersion, Schema: terms.Schema})
		}
	}
	return nil
}

// Postponed returns the default time from which a meter's new parameters apply. The ledger refuses them once it has a
// capture from that time on. For a meter in service that measured in the last 24 hours, the time is therefore a full
// hour that leaves the signers twice the time that they took before, from one hour to three days. Otherwise it is now.
func Postponed(meter *ledgerv1.ListedMeter, now time.Time, took time.Duration) (unixNano int64) {
	if meter.GetStanding() != string(state.MeterInService) ||
		now.Sub(time.Unix(0, meter.GetNewestCapturedAtUnixNano())) > 24*time.Hour {
		return now.UnixNano()
	}
	return now.Add(max(2*min(took, 36*time.Hour), time.Hour) + time.Hour).Truncate(time.Hour).UnixNano()
}

// Unsigned encodes the statements as drafts, with notes about the ledger. An approval is written as its
// bare payload, without a note.
func (b Batch) Unsigned(known *Known, configurations []byte, now time.Time) ([]byte, error) {
	var file bytes.Buffer
	left := *known
	for _, e := range b {
		if e.PayloadType == record.TypeApproval {
			file.Write(append(bytes.Clone(e.Payload), '\n'))
			continue
		}
		m, err := statement.Decode(e)
		if err != nil {
			return nil, err
		}
		notes, err := left.NotesFor([]proto.Message{m}, configurations, now)
		if err != nil {
			return nil, err
		}
		line, _, err := DraftWith([]proto.Message{m}, notes)
		if err != nil {
			return nil, err
		}
		file.Write(line)
		configurations, left.Approvals = nil, nil // only the first statement carries them
	}
	return file.Bytes(), nil
}
