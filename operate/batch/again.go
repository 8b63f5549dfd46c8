package batch

import (
	"bytes"
	"cmp"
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
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Again redrafts statements against the current ledger. It is needed when another statement or a
// measurement was recorded between drafting and signing. It keeps the changes of that other statement, or refuses.
type Again struct {
	Ledger state.View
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
}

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
		if predecessor == e.Digest() {
			a.remark("%s: left out, because it is already on the ledger", subject)
			continue
		}
		place := statement.Place{NetworkID: a.NetworkID, Sequence: sequence, Predecessor: predecessor}
		next, err := a.one(e, subject, place)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", subject, err)
		}
		drafted, a.replaced[string(e.Digest().Bytes())] = append(drafted, next), next.Digest().Bytes()
	}
	if len(drafted) == 0 {
		return nil, errors.New("all statements are already on the ledger")
	}
	return drafted, drafted.check()
}

var errCorrectAgain = errors.New("this correction depends on the meter's history as it was: draft it again with " +
	"\"lacre meter correct\"")

// checkCorrections refuses a correction of parameters unless only its time needs to change. Merging later changes
// into its right parameters would copy those changes into the past.
func (a *Again) checkCorrections(b Batch) error {
	if b.IsSequence() {
		return errCorrectAgain
	}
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
				return errCorrectAgain
			}
		case *recordv1.Correction:
			if right := byDigest[hex.EncodeToString(m.GetParameters())]; right != nil {
				if err := a.checkUnchanged(m, right); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkUnchanged checks that a meter has had no other parameters, seal or correction since a correction was drafted
// together with its right parameters, and that those need not continue a doubt.
func (a *Again) checkUnchanged(c *recordv1.Correction, right *envelope.Envelope) error {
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
		return errCorrectAgain
	}
	return nil
}

// asDrafted returns a meter without the parameters and seals from the statement with a sequence number on.
func asDrafted(meter *statev1.Meter, sequence uint64) *statev1.Meter {
	if sequence == 0 || sequence > uint64(len(meter.GetStatements())) {
		return meter
	}
	first := meter.GetStatements()[sequence-1]
	then := proto.CloneOf(meter)
	then.Parameters = slices.DeleteFunc(then.Parameters, func(v *statev1.Version) bool { return v.GetIndex() >= first })
	then.Reverifications = slices.DeleteFunc(then.Reverifications, func(r *statev1.Reverification) bool {
		return r.GetStatement().GetIndex() >= first
	})
	return then
}

func (a *Again) remark(format string, args ...any) {
	a.Remarks = append(a.Remarks, fmt.Sprintf(format, args...))
}

func (a *Again) one(e *envelope.Envelope, subject string, place statement.Place) (*envelope.Envelope, error) {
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
	// Ignores Approval, Responsibility: only their position and time of issue are renewed.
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
	case *recordv1.AlgorithmStatus:
		if a.AtUnixNano != 0 && m.GetEffectiveAtUnixNano() != 0 {
			m.EffectiveAtUnixNano = a.AtUnixNano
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
		if right, ok := a.replaced[string(m.GetParameters())]; ok {
			m.Parameters = right
		}
	}
	return nil
}

// parameters applies a draft's changes to the ledger's current version of the parameters, and moves the
// effective time past the meter's newest measurement.
func (a *Again) parameters(m *recordv1.MeterParameters, subject string, old *recordv1.StatementHeader) error {
	meter, err := state.GetMeter(a.Ledger, m.GetMeterId())
	if err != nil {
		return err
	}
	if meter == nil {
		return errors.New("the meter is not registered")
	}
	newest, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return err
	}
	before, err := state.ParametersAt(asDrafted(meter, old.GetSequence()), math.MaxInt64)
	if err != nil {
		return err
	}
	if base := m.GetVersion() - 1; base != before.Version {
		return fmt.Errorf("it is based on version %d of the parameters, but the ledger does not have that version: "+
			"draft the change again with the command or the form that made it", base)
	}
	if err := rebase(m, before, newest); err != nil {
		return err
	}
	if newest.Version != before.Version {
		a.remark("%s: version %d of its parameters was recorded meanwhile; the new draft keeps the changes of that "+
			"version", subject, newest.Version)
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

// rebase updates the fields of m that the draft did not change. Each field that is the same in m and in the old
// version (before) gets its value from the newest version.
func rebase(m *recordv1.MeterParameters, before, newest *claim.Parameters) error {
	sameModule := bytes.Equal(m.GetAlgorithm(), before.Algorithm.Bytes()) && len(m.GetParameters()) == len(before.Values)
	switch {
	case before.Algorithm == newest.Algorithm && slices.Equal(before.Values, newest.Values):
	case sameModule && slices.Equal(m.GetParameters(), before.Values):
		m.Algorithm = newest.Algorithm.Bytes()
		m.Parameters = slices.Clone(newest.Values)
	case sameModule && before.Algorithm == newest.Algorithm && len(before.Values) == len(newest.Values):
		for i := range m.GetParameters() {
			follow(&m.Parameters[i], before.Values[i], newest.Values[i])
		}
	default:
		return errors.New("a change of the module cannot be merged with another change of the module or its " +
			"parameters: draft it again with \"lacre meter parameters\"")
	}
	m.Site = cmp.Or(m.GetSite(), new(recordv1.Site))
	follow(&m.SampleRateMillihertz, before.SampleRateMillihertz, newest.SampleRateMillihertz)
	follow(&m.Site.Name, before.Site.GetName(), newest.Site.GetName())
	follow(&m.Site.Lane, before.Site.GetLane(), newest.Site.GetLane())
	follow(&m.Site.LatitudeE7, before.Site.GetLatitudeE7(), newest.Site.GetLatitudeE7())
	follow(&m.Site.LongitudeE7, before.Site.GetLongitudeE7(), newest.Site.GetLongitudeE7())
	follow(&m.Seal, before.Seal, newest.Seal)
	follow(&m.NationalTable, before.NationalTable, newest.NationalTable)
	return nil
}

// follow gives a field the newest value, unless the draft changed it.
func follow[T comparable](field *T, before, newest T) {
	if *field == before {
		*field = newest
	}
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
