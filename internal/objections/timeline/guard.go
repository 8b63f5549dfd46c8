package timeline

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// This file judges new parameters before they are submitted. The ledger itself accepts parameters that lose a doubt.

// A Register is the certified state at one block.
type Register interface {
	state.View
	Head() state.BlockRef
	Config() *state.Config
	// Load fetches keys together, so that reading each needs no round trip.
	Load(ctx context.Context, ranges ...state.KeyRange) error
}

// A History returns every statement on the subjects up to the head of a Register, in order and with its block's time.
type History func(ctx context.Context, subjects []string) ([]receipt.Stated, error)

// AtRisk returns the meters on which the given parameters may end a doubt, by ID: the version that they replace has had
// a doubt, or the meter has had a correction. The histories of all other meters need not be read.
func AtRisk(ctx context.Context, register Register, all []*recordv1.MeterParameters) (map[string]*statev1.Meter,
	error) {
	return call{}.atRisk(ctx, register, all)
}

// PendingAtRisk returns the parameters and corrections among pending statements that Guard must judge. For parameters,
// it is like AtRisk, but also counts the pending doubts and corrections.
func PendingAtRisk(ctx context.Context, register Register, pending []*envelope.Envelope) (map[*envelope.Envelope]bool,
	error) {
	c := sortOut(pending)
	meters, err := c.atRisk(ctx, register, c.messages())
	if err != nil {
		return nil, err
	}
	atRisk := make(map[*envelope.Envelope]bool)
	for _, p := range c.parameters {
		if meters[p.Message.GetMeterId()] != nil {
			atRisk[p.Statement] = true
		}
	}

	corrected, err := c.correctionsAtRisk(ctx, register)
	if err != nil {
		return nil, err
	}
	for id := range corrected {
		atRisk[c.corrections[id]] = true
	}
	return atRisk, nil
}

// MayLoseDoubt reports whether a statement is of a kind that Guard judges: parameters, or a correction of parameters.
func MayLoseDoubt(e *envelope.Envelope) bool {
	c := sortOut([]*envelope.Envelope{e})
	return len(c.parameters) > 0 || len(c.ofParameters) > 0
}

// atRisk is like AtRisk, but also counts the call's doubts and corrections.
func (c call) atRisk(ctx context.Context, register Register,
	all []*recordv1.MeterParameters) (map[string]*statev1.Meter, error) {
	var keys []state.KeyRange
	for _, p := range all {
		keys = append(keys, state.OneKey(state.MeterKey(p.GetMeterId())))
	}
	if err := register.Load(ctx, keys...); err != nil {
		return nil, fmt.Errorf("read the meters: %w", err)
	}

	meters := make([]*statev1.Meter, len(all))
	replaced := make([]string, len(all))
	for i, p := range all {
		var err error
		if meters[i], err = state.GetMeter(register, p.GetMeterId()); err != nil {
			return nil, err
		}
		replaced[i] = subjectBefore(meters[i], p.GetHeader().GetSequence())
		keys[i] = state.OneKey(state.DoubtKey(replaced[i]))
	}
	if err := register.Load(ctx, keys...); err != nil {
		return nil, fmt.Errorf("read the doubts: %w", err)
	}

	atRisk := make(map[string]*statev1.Meter)
	for i, p := range all {
		if meters[i] == nil {
			continue
		}
		doubted, err := c.hasHadDoubt(register, replaced[i])
		if err != nil {
			return nil, err
		}
		corrected := meters[i].GetLastCorrection() != nil || c.corrections[p.GetMeterId()] != nil
		if doubted || corrected {
			atRisk[p.GetMeterId()] = meters[i]
		}
	}
	return atRisk, nil
}

// hasHadDoubt reports whether the ledger or the call has a doubt about a subject, even one that was lifted.
func (c call) hasHadDoubt(register Register, about string) (bool, error) {
	doubts, err := state.GetDoubts(register, about)
	return doubts != nil || c.doubts[record.SubjectDoubt(about)] != nil, err
}

// subjectBefore returns the subject of the last version that precedes a sequence number and is not a carrier.
func subjectBefore(meter *statev1.Meter, sequence uint64) string {
	var statement digest.Digest
	copy(statement[:], meter.GetRegistration())
	for _, v := range meter.GetParameters() {
		m := StatementOf(v)
		if role, _ := RoleOf(m.GetReason()); role != CarrierRole && m.GetHeader().GetSequence() < sequence {
			copy(statement[:], v.GetStatement())
		}
	}
	return record.SubjectStatement(statement)
}

// A Candidate is a statement of new parameters, with its meter's timeline as it would be once it is recorded.
type Candidate struct {
	Statement *envelope.Envelope
	Message   *recordv1.MeterParameters
	Timeline  *Timeline
	Handover  Handover
}

// Candidates returns the parameters among pending statements that replace a version in doubt. The pending doubts count
// as recorded first, and so does a pending correction that does not depend on the parameters. Candidates leaves out
// parameters that are not the next statement on their meter.
func Candidates(ctx context.Context, register Register, history History, pending []*envelope.Envelope) ([]Candidate,
	error) {
	call := sortOut(pending)
	meters, err := call.atRisk(ctx, register, call.messages())
	if err != nil || len(meters) == 0 {
		return nil, err
	}
	subjects := make(map[string][]string)
	for _, c := range call.parameters {
		if id := c.Message.GetMeterId(); meters[id] != nil {
			subjects[id] = append(subjects[id], c.subjects(meters[id])...)
		}
	}
	recorded, err := readMeters(ctx, history, subjects)
	if err != nil {
		return nil, fmt.Errorf("read the history of the meters: %w", err)
	}

	var found []Candidate
	for _, c := range call.parameters {
		id := c.Message.GetMeterId()
		if meters[id] == nil {
			continue
		}
		added := call.upTo(c, meters[id], register.Head().Size)
		if added == nil {
			continue // the ledger refuses it, or has it already
		}
		if c.Timeline, err = New(slices.Concat(recorded[id], added)); err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
		c.Handover = c.Timeline.HandoverTo(c.Timeline.Versions[len(c.Timeline.Versions)-1])
		if len(c.Handover.Spans) > 0 {
			found = append(found, c)
		}
	}
	return found, nil
}

// A call is the pending statements that can change what is in doubt.
type call struct {
	parameters   []Candidate
	doubts       map[string]*envelope.Envelope // the first on each subject
	corrections  map[string]*envelope.Envelope // the first of each meter, by ID
	ofParameters map[string]bool               // the IDs of the meters whose correction is about parameters
}

// sortOut returns the parameters, doubts and corrections among statements.
func sortOut(statements []*envelope.Envelope) call {
	c := call{
		doubts:       make(map[string]*envelope.Envelope),
		corrections:  make(map[string]*envelope.Envelope),
		ofParameters: make(map[string]bool),
	}
	for _, e := range statements {
		m, _ := receipt.DecodeOnMeter(e) // any other statement, or a malformed one, ends no doubt.
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus,
		// MeterKeyRollover, MeterReverification, NationalTable: they neither copy parameters nor doubt them.
		switch m := m.(type) {
		case *recordv1.MeterParameters:
			if record.CheckID(m.GetMeterId()) == nil {
				c.parameters = append(c.parameters, Candidate{Statement: e, Message: m})
			}
		case *recordv1.Doubt:
			subject := record.SubjectDoubt(m.GetAbout())
			c.doubts[subject] = cmp.Or(c.doubts[subject], e)
		case *recordv1.Correction:
			id := m.GetMeterId()
			if record.CheckID(id) != nil || c.corrections[id] != nil {
				continue
			}
			c.corrections[id] = e
			if CorrectsParameters(m) {
				c.ofParameters[id] = true
			}
		}
	}
	return c
}

func (c call) messages() (all []*recordv1.MeterParameters) {
	for _, p := range c.parameters {
		all = append(all, p.Message)
	}
	return all
}

// upTo returns the pending statements of a meter's timeline, ending with a candidate and numbered from the index next.
// It returns nil if the candidate is not the meter's next statement.
func (c call) upTo(candidate Candidate, meter *statev1.Meter, next uint64) []receipt.Stated {
	stated := c.doubtsOn(candidate.subjects(meter), next)
	next += uint64(len(stated))
	if correction := c.corrections[candidate.Message.GetMeterId()]; correction != nil {
		if corrected, err := state.MeterAfter(meter, correction, next); err == nil {
			meter = corrected
			stated = append(stated, asPending(correction, next))
			next++
		}
	}
	if _, err := state.MeterAfter(meter, candidate.Statement, next); err != nil {
		return nil
	}
	return append(stated, asPending(candidate.Statement, next))
}

// doubtsOn returns the pending doubts on the subjects, numbered from the index next.
func (c call) doubtsOn(subjects []string, next uint64) (stated []receipt.Stated) {
	for _, subject := range subjects {
		if doubt := c.doubts[subject]; doubt != nil {
			stated = append(stated, asPending(doubt, next))
			next++
		}
	}
	return stated
}

// subjects returns the subjects of the meter's timeline once it has the candidate.
func (c *Candidate) subjects(meter *statev1.Meter) []string {
	own := record.SubjectDoubt(record.SubjectStatement(c.Statement.Digest()))
	return append(Subjects(c.Message.GetMeterId(), meter), own)
}

// Subjects returns the subjects of the statements that make up a meter's timeline.
func Subjects(id string, meter *statev1.Meter) []string {
	subjects := []string{record.SubjectMeter(id), record.SubjectCorrection(id)}
	for _, about := range versionSubjects(meter) {
		subjects = append(subjects, record.SubjectDoubt(about))
	}
	return subjects
}

// versionSubjects returns the subjects by which doubts refer to the versions of a meter, which may be nil.
func versionSubjects(meter *statev1.Meter) []string {
	if meter == nil {
		return nil
	}
	subjects := []string{record.SubjectStatement(digest.Digest(meter.GetRegistration()))}
	for _, v := range meter.GetParameters() {
		subjects = append(subjects, record.SubjectStatement(digest.Digest(v.GetStatement())))
	}
	return subjects
}

// readMeters returns the recorded statements on the subjects of each meter, by ID.
func readMeters(ctx context.Context, read History, meters map[string][]string) (map[string][]receipt.Stated, error) {
	owners := make(map[string]string) // the meters, by subject
	for id, subjects := range meters {
		for _, subject := range subjects {
			owners[subject] = id
		}
	}
	subjects := slices.Sorted(maps.Keys(owners))
	stated, err := read(ctx, subjects)
	if err != nil {
		return nil, err
	}
	byMeter := make(map[string][]receipt.Stated)
	for _, st := range stated {
		subject, err := state.SubjectOf(st.Envelope)
		if err != nil {
			return nil, err
		}
		byMeter[owners[subject]] = append(byMeter[owners[subject]], st)
	}
	return byMeter, nil
}

// Doubters returns the notified bodies that signed the doubts of a handover, in the order of the configuration. The
// list is empty below record version 4, and if those bodies have left. Any body may then sign and lift the doubts.
func (h Handover) Doubters(register Register) (bodies []string, _ error) {
	signed := make(map[string]bool)
	for _, d := range h.Doubts {
		doubts, err := state.GetDoubts(register, d.GetAbout())
		if err != nil {
			return nil, err
		}
		for _, by := range doubts.GetByBody() {
			reaches := func(s *statev1.Span) bool { return s.GetUntilUnixNano() == 0 || s.GetUntilUnixNano() > h.To.From }
			if slices.ContainsFunc(by.GetSpans(), reaches) {
				signed[by.GetNotifiedBody()] = true
			}
		}
	}
	for _, body := range register.Config().Message.GetNotifiedBodies() {
		if signed[body.GetId()] {
			bodies = append(bodies, body.GetId())
		}
	}
	return bodies, nil
}

// Guard returns the refusals of the parameters and corrections that would lose a doubt, by the digest of their
// statement. The ledger must accept all the pending statements, because Guard verifies no signature.
func Guard(ctx context.Context, register Register, history History,
	pending []*envelope.Envelope) (map[digest.Digest]*reason.Error, error) {
	candidates, err := Candidates(ctx, register, history, pending)
	if err != nil {
		return nil, err
	}
	restorations, err := sortOut(pending).restorations(ctx, register, history)
	if err != nil {
		return nil, err
	}

	refusals := make(map[digest.Digest]*reason.Error)
	for correction, why := range restorations {
		refusals[correction.Digest()] = why
	}
	for _, c := range candidates {
		h := c.Handover
		if len(h.Lost) > 0 {
			refusals[c.Statement.Digest()] = h.Refusal(c.Message.GetMeterId())
			continue
		}
		// Released programs let the body that corrects a meter sign the doubts that the correction continues.
		if role, _ := RoleOf(c.Message.GetReason()); role != "" || len(h.Required) == 0 {
			continue
		}
		missing, err := c.missingDoubter(register)
		if err != nil {
			return nil, err
		}
		if missing != "" {
			refusals[c.Statement.Digest()] = reason.New(reason.EndsDoubt, "notified body %s raised the doubt about "+
				"statement %d of meter %s, but has not signed the doubt that carries it to these parameters", missing,
				h.From.Number, c.Message.GetMeterId())
		}
	}
	return refusals, nil
}

// Refusal returns the error for parameters of a meter that would lose a doubt.
func (h Handover) Refusal(meter string) *reason.Error {
	return reason.New(reason.EndsDoubt, "the parameters would end the doubt about statement %d of meter %s (%q) for "+
		"captures %s, but their statement %s", h.From.Number, meter, h.Reason(), h.Lost, h.Cause())
}

// missingDoubter returns a body that raised a doubt of the handover but has signed no doubt about the candidate, or "".
func (c *Candidate) missingDoubter(register Register) (string, error) {
	bodies, err := c.Handover.Doubters(register)
	if err != nil {
		return "", err
	}
	for _, id := range bodies {
		body := register.Config().NotifiedBody(id)
		signed := func(d Doubt) bool { return signedBy(d.Envelope, body) }
		if !slices.ContainsFunc(c.Timeline.doubts[c.Handover.To.Subject()], signed) {
			return id, nil
		}
	}
	return "", nil
}

// signedBy reports whether an envelope lists signatures by enough keys of a body.
func signedBy(e *envelope.Envelope, body *recordv1.NotifiedBody) bool {
	var have uint32
	for _, tagged := range body.GetKeys() {
		key, err := signature.ParseKey(tagged)
		if err == nil && slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool { return s.KeyID == key.ID() }) {
			have++
		}
	}
	return have >= max(body.GetThreshold(), 1)
}
