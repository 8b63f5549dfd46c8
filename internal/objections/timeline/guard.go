package timeline

import (
	"cmp"
	"context"
	"fmt"
	"math"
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

// PendingAtRisk returns the parameters among pending statements that Guard must judge. It is like AtRisk, but also
// counts the pending doubts and corrections.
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
	return atRisk, nil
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
		doubts, err := state.GetDoubts(register, replaced[i])
		if err != nil {
			return nil, err
		}
		doubted := doubts != nil || c.doubts[record.SubjectDoubt(replaced[i])] != nil
		corrected := meters[i].GetLastCorrection() != nil || c.corrections[p.GetMeterId()] != nil
		if doubted || corrected {
			atRisk[p.GetMeterId()] = meters[i]
		}
	}
	return atRisk, nil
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
	recorded, err := readMeters(ctx, history, meters, call.parameters)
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
	parameters  []Candidate
	doubts      map[string]*envelope.Envelope // the first on each subject
	corrections map[string]*envelope.Envelope // the first of each meter, by ID
}

// sortOut returns the parameters, doubts and corrections among statements.
func sortOut(statements []*envelope.Envelope) call {
	c := call{doubts: make(map[string]*envelope.Envelope), corrections: make(map[string]*envelope.Envelope)}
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
			c.corrections[m.GetMeterId()] = cmp.Or(c.corrections[m.GetMeterId()], e)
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
func (c call) upTo(candidate Candidate, meter *statev1.Meter, next uint64) (stated []receipt.Stated) {
	add := func(e *envelope.Envelope) {
		// Its block is later than the drafting of every pending statement.
		stated = append(stated, receipt.Stated{Index: next, BlockTimeUnixNano: math.MaxInt64, Envelope: e})
		next++
	}
	id := candidate.Message.GetMeterId()
	for _, subject := range candidate.subjects(meter) {
		if doubt := c.doubts[subject]; doubt != nil {
			add(doubt)
		}
	}
	if correction := c.corrections[id]; correction != nil {
		if corrected, err := state.MeterAfter(meter, correction, next); err == nil {
			meter = corrected
			add(correction)
		}
	}
	if _, err := state.MeterAfter(meter, candidate.Statement, next); err != nil {
		return nil
	}
	add(candidate.Statement)
	return stated
}

// subjects returns the subjects of the meter's timeline once it has the candidate.
func (c *Candidate) subjects(meter *statev1.Meter) []string {
	return append(Subjects(c.Message.GetMeterId(), meter), doubtSubject(c.Statement.Digest().Bytes()))
}

// Subjects returns the subjects of the statements that make up a meter's timeline.
func Subjects(id string, meter *statev1.Meter) []string {
	subjects := []string{record.SubjectMeter(id), record.SubjectCorrection(id), doubtSubject(meter.GetRegistration())}
	for _, v := range meter.GetParameters() {
		subjects = append(subjects, doubtSubject(v.GetStatement()))
	}
	return subjects
}

func doubtSubject(statement []byte) string {
	return record.SubjectDoubt(record.SubjectStatement(digest.Digest(statement)))
}

// readMeters returns the recorded statements of each meter's timeline, and the doubts about its candidates.
func readMeters(ctx context.Context, history History, meters map[string]*statev1.Meter,
	candidates []Candidate) (map[string][]receipt.Stated, error) {
	owners := make(map[string]string) // the meters, by subject
	var subjects []string
	for _, c := range candidates {
		id := c.Message.GetMeterId()
		if meters[id] == nil {
			continue
		}
		for _, subject := range c.subjects(meters[id]) {
			if owners[subject] == "" {
				owners[subject] = id
				subjects = append(subjects, subject)
			}
		}
	}
	stated, err := history(ctx, subjects)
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

// Guard returns the refusals of the parameters that would lose a doubt, by the digest of their statement. The ledger
// must accept all the pending statements, because Guard verifies no signature.
func Guard(ctx context.Context, register Register, history History,
	pending []*envelope.Envelope) (map[digest.Digest]*reason.Error, error) {
	candidates, err := Candidates(ctx, register, history, pending)
	if err != nil {
		return nil, err
	}
	refusals := make(map[digest.Digest]*reason.Error)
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
