package receipt

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// MeterHistory is the meter's state as derived from a bundle's statements. The links between the statements show
// that the chain has no gap. They cannot show that no statement followed the last one.
type MeterHistory struct {
	Statements    []MeterStatement // in order, the registration first
	AtMeasurement *statev1.Meter   // the meter's state after the statements that precede the measurement
	AtCheckpoint  *statev1.Meter   // the meter's state after all statements
}

// MeterStatement is one statement on a meter.
type MeterStatement struct {
	Index    uint64 // index in the log
	Message  StatementOnMeter
	envelope *envelope.Envelope
}

// StatementOnMeter is a MeterRegistration, MeterParameters, MeterStatus,
// MeterKeyRollover, MeterReverification, or the Correction of one of these.
type StatementOnMeter interface {
	proto.Message
	GetHeader() *recordv1.StatementHeader
}

// Certificate returns the newest verification that covers a capture, or nil if there is none. It considers only
// statements and corrections whose log index is less than the given limit.
func (h *MeterHistory) Certificate(capturedAtUnixNano int64, below uint64) *recordv1.Verification {
	_, v := h.certificate(capturedAtUnixNano, below)
	return v
}

// certificate is like Certificate but also returns the digest of the statement that issued the verification.
func (h *MeterHistory) certificate(capturedAtUnixNano int64, below uint64) (digest.Digest, *recordv1.Verification) {
	for _, g := range h.verifications(below) {
		if g.covers.Contains(capturedAtUnixNano) {
			return g.by, g.Verification
		}
	}
	return digest.Zero, nil
}

// given is a verification, as corrected.
type given struct {
	*recordv1.Verification
	by     digest.Digest // the statement that issued it
	covers Span
}

// verifications returns the verifications according to the statements below an index. As in the state, a verification
// ends where the next one begins, and stays ended if that one is removed or postponed.
func (h *MeterHistory) verifications(below uint64) (all []given) {
	for _, s := range h.Statements {
		holder, ok := s.Message.(interface {
			GetVerification() *recordv1.Verification
		})
		if !ok || s.Index >= below {
			continue
		}
		v := holder.GetVerification()
		next := given{v, s.envelope.Digest(), Span{v.GetValidFromUnixNano(), v.GetValidUntilUnixNano()}}
		if c, ok := s.Message.(*recordv1.Correction); ok {
			next.by = wrongStatement(c)
			switch i := slices.IndexFunc(all, func(g given) bool { return g.by == next.by }); {
			case i >= 0 && v != nil:
				all[i] = next
			case i > 0 && len(c.GetParameters()) == 0: // the first verification cannot be removed
				all = slices.Delete(all, i, i+1)
			}
		} else if v != nil {
			all = append(all, next)
		}
		for i := 1; i < len(all); i++ {
			all[i-1].covers.Until = min(all[i-1].covers.Until, all[i].covers.From)
		}
	}
	return all
}

// parameters returns the parameters that the claim names: those of the registration, or a later version.
func (c *checker) parameters(reg *recordv1.MeterRegistration,
	registration *envelope.Envelope) (*claim.Parameters, string, error) {
	named := c.receipt.Claim.Registration
	item := c.bundle.GetParameters()
	if item == nil {
		if err := sameDigest("registration", registration.Digest(), named); err != nil {
			return nil, "", err
		}
		p, err := claim.FirstParameters(reg, registration.Digest())
		return p, "", err
	}
	m, s := new(recordv1.MeterParameters), c.receipt.Sample
	e, err := openMessage(item, "parameters", m, c.checkpoint)
	if err != nil {
		return nil, "", err
	}
	if err := sameDigest("parameters", e.Digest(), named); err != nil {
		return nil, "", err
	}
	if err := checkHeader(m.GetHeader(), s.NetworkID, record.SubjectMeter(s.MeterID)); err != nil {
		return nil, "", fmt.Errorf("parameters: %w", err)
	}
	if from := m.GetEffectiveAtUnixNano(); from > s.CapturedAtUnixNano {
		return nil, "", fmt.Errorf("parameters are effective from %s, but the sample was captured %s", timeText(from),
			timeText(s.CapturedAtUnixNano))
	}
	signer, err := c.notifiedBody(e, "")
	if err != nil {
		return nil, "", fmt.Errorf("parameters: %w", err)
	}
	p, err := claim.LaterParameters(reg, m, e.Digest())
	return p, fmt.Sprintf("; parameters of version %d, at index %d, %s", m.GetVersion(), item.GetIndex(), signer), err
}

// history checks that the statements on the meter form a chain without gaps or duplicates.
func (c *checker) history() (string, error) {
	if c.contents.Registration == nil {
		return "", lack("the meter's registration, which begins its history, is not verified")
	}
	statements, err := c.statements()
	if err != nil {
		return "", err
	}
	if first := statements[0]; first.Index >= c.receipt.Proof.Index {
		return "", fmt.Errorf("the registration is record %d and the measurement is record %d, but the registration "+
			"must come first", first.Index, c.receipt.Proof.Index)
	}
	for i := range statements {
		if err := c.link(statements, i); err != nil {
			return "", err
		}
	}
	c.contents.everTabled = slices.ContainsFunc(statements, namesTable)
	detail := fmt.Sprintf("%d statements on the meter, linked without a gap", len(statements))
	if c.bundle.GetStanding() == nil {
		detail += "; a bundle cannot show whether a later statement exists"
	}
	corrections, err := c.corrections()
	if err != nil {
		return "", err
	}
	corrected, err := historyOf(correctionsOf(corrections))
	if err != nil {
		return "", err
	}
	if err := c.inForce(statements, corrected.Statements); err != nil {
		return "", err
	}
	if n := len(corrected.Statements); n > 0 {
		detail += fmt.Sprintf(", %d of them corrected", n)
	}
	all := slices.Concat(statements, corrected.Statements)
	slices.SortStableFunc(all, byPlace)
	if c.contents.History, err = fold(all, c.receipt.Proof.Index); err != nil {
		// Each statement is proven to be on the ledger. The ledger can have accepted them in this order only if one
		// of them was corrected.
		detail += "; one of them was corrected, and only the standing file or a replica has that correction"
		return detail, nil //nolint:nilerr // the chain itself is verified.
	}
	if err := c.sealInForce(); err != nil {
		return "", err
	}
	c.contents.Lives = &Lives{KnownUnixNano: c.receipt.Proof.Certificate.MedianTimeUnixNano(), Corrections: corrections}
	for _, st := range statements {
		c.contents.Lives.Meter = append(c.contents.Lives.Meter, Stated{Index: st.Index, Envelope: st.envelope})
	}
	return detail, nil
}

// sealInForce replaces the seal in the bundle's parameters if a re-verification before the measurement gave a new
// one.
func (c *checker) sealInForce() error {
	meter := c.contents.History.AtMeasurement
	if len(meter.GetReverifications()) == 0 {
		return nil
	}
	p, err := state.ParametersAt(meter, c.receipt.Sample.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	c.contents.Parameters.Seal = p.Seal
	return nil
}

// inForce checks that the claim names the parameters that were in force at the capture. A version that a correction
// dropped counts as never having been in force.
func (c *checker) inForce(statements, corrections []MeterStatement) error {
	// Default for MeterRegistration: it is the first of statements.
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover, MeterReverification,
	// NationalTable, Doubt: they add or drop no version of the parameters.
	dropped := map[digest.Digest]bool{}
	for _, st := range corrections {
		if k, ok := st.Message.(*recordv1.Correction); ok && len(k.GetParameters()) == 0 {
			dropped[wrongStatement(k)] = true
		}
	}
	named := c.receipt.Claim.Registration
	var inForce digest.Digest
	known := false // whether the named statement is in the list
	for i, st := range statements {
		m, later := st.Message.(*recordv1.MeterParameters)
		if !later && i > 0 {
			continue
		}
		statement := st.envelope.Digest()
		known = known || statement == named
		if i == 0 || m.GetEffectiveAtUnixNano() <= c.receipt.Sample.CapturedAtUnixNano && !dropped[statement] {
			inForce = statement
		}
	}
	switch {
	case inForce == named:
		return nil
	case known && len(corrections) == 0 && c.contents.Config.GetRecordVersion() >= 3:
		return lack("the parameters of statement %s were in force at capture time unless they were corrected, which this "+
			"bundle does not show",
			inForce.Short())
	}
	return fmt.Errorf("at the capture the parameters of statement %s were in force, but the claim names %s",
		inForce, named)
}

// link checks that statement i directly follows the previous one and was signed by a notified body.
func (c *checker) link(statements []MeterStatement, i int) error {
	st, want := statements[i], uint64(i)+1
	h := st.Message.GetHeader()
	switch got := h.GetSequence(); {
	case got > want:
		return lack("the bundle has no statement %d on the meter, although it has statement %d at index %d",
			want, got, st.Index)
	case got != want:
		return fmt.Errorf("statement %d on the meter is at index %d, but the next must be statement %d", got, st.Index, want)
	case i == 0 && len(h.GetPredecessor()) == 0:
		return nil // the registration step checked its signer
	case i == 0:
		return fmt.Errorf("the registration follows statement %x, but a meter's first statement has no predecessor",
			h.GetPredecessor())
	}
	if before := statements[i-1].envelope.Digest(); !bytes.Equal(h.GetPredecessor(), before[:]) {
		return fmt.Errorf("statement %d on the meter follows %x, but the previous statement is %s",
			want, h.GetPredecessor(), before)
	}
	if err := c.accepted(st.envelope, st.Index); err != nil {
		return fmt.Errorf("statement %d on the meter: %w", want, err)
	}
	return nil
}

// fold applies the statements as the ledger did.
func fold(statements []MeterStatement, measurement uint64) (*MeterHistory, error) {
	h := &MeterHistory{Statements: statements}
	for _, st := range statements {
		after, err := state.MeterAfter(h.AtCheckpoint, st.envelope, st.Index)
		if err != nil {
			return nil, fmt.Errorf("statement at index %d: %w", st.Index, err)
		}
		h.AtCheckpoint = after
		if st.Index < measurement {
			h.AtMeasurement = after
		}
	}
	return h, nil
}

// statements returns the statements on the meter, in log order.
func (c *checker) statements() ([]MeterStatement, error) {
	items := slices.Concat([]*recordv1.ProvenRecord{c.bundle.GetRegistration()}, c.bundle.GetRollovers(),
		c.bundle.GetHistory())
	if p := c.bundle.GetParameters(); p != nil {
		items = append(items, p)
	}
	ordinary := 1 + len(c.bundle.GetRollovers()) // index of the first history item
	s := c.receipt.Sample
	list := make([]MeterStatement, len(items))
	for i, p := range items {
		what := fmt.Sprintf("statement at index %d", p.GetIndex())
		e, err := openEnvelope(p, what, c.checkpoint)
		if err != nil {
			return nil, err
		}
		m := meterMessage(e.PayloadType)
		if m == nil {
			return nil, fmt.Errorf("%s is of type %q, which is not about a meter", what, e.PayloadType)
		}
		if _, rollover := m.(*recordv1.MeterKeyRollover); rollover != (i > 0 && i < ordinary) {
			return nil, fmt.Errorf("%s is of type %q; key rollovers, and only key rollovers, belong in the rollover field",
				what, e.PayloadType)
		}
		if err := wire.Decode(e.Payload, m); err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		if err := checkHeader(m.GetHeader(), s.NetworkID, record.SubjectMeter(s.MeterID)); err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		list[i] = MeterStatement{Index: p.GetIndex(), Message: m, envelope: e}
	}
	for i, p := range c.bundle.GetHistory() {
		if i > 0 && p.GetIndex() <= c.bundle.GetHistory()[i-1].GetIndex() {
			return nil, fmt.Errorf("record %d follows record %d in the history: want ascending ones", p.GetIndex(),
				c.bundle.GetHistory()[i-1].GetIndex())
		}
	}
	slices.SortStableFunc(list, byPlace)
	return list, nil
}

func byPlace(a, b MeterStatement) int { return cmp.Compare(a.Index, b.Index) }

// DecodeOnMeter decodes a statement on a meter, a correction of such a statement, or a doubt.
func DecodeOnMeter(e *envelope.Envelope) (StatementOnMeter, error) {
	m := meterMessage(e.PayloadType)
	// Default for meters: meterMessage knows them.
	// Refuses governance, modules, canaries, retention, oversight, NationalTable: not about a meter.
	switch e.PayloadType {
	case record.TypeCorrection:
		m = new(recordv1.Correction)
	case record.TypeDoubt:
		m = new(recordv1.Doubt)
	}
	if m == nil {
		return nil, fmt.Errorf("a statement of type %q is not about a meter", e.PayloadType)
	}
	return m, wire.Decode(e.Payload, m)
}

// meterMessage returns an empty message for a payload type that concerns meters, or nil for any other type.
func meterMessage(payloadType string) StatementOnMeter {
	// Ignores governance, modules, canaries, retention, oversight, NationalTable, Correction, Doubt:
	// not in a meter's chain.
	for _, m := range []StatementOnMeter{
		new(recordv1.MeterRegistration), new(recordv1.MeterParameters), new(recordv1.MeterStatus),
		new(recordv1.MeterKeyRollover), new(recordv1.MeterReverification),
	} {
		if record.TypeOf(m) == payloadType {
			return m
		}
	}
	return nil
}
