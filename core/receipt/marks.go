package receipt

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Corrections and doubts annotate a measurement but never change it. The certified record remains, and is displayed
// together with the later statements about it.

// Mark is a correction or a doubt that concerns a measurement.
type Mark struct {
	Kind   string `json:"kind"`             // CORRECTED or DOUBTFUL
	Index  uint64 `json:"index"`            // log index of the statement
	Stated string `json:"stated,omitempty"` // time of the statement's block, if known
	Says   string `json:"says"`
}

// The kinds of marks.
const (
	MarkCorrected = "CORRECTED"
	MarkDoubtful  = "DOUBTFUL"
)

// SubjectsOfMarks returns the subjects of the corrections and doubts that can concern the measurements that a meter
// made with a module. A subject that ends in a slash is a prefix.
func SubjectsOfMarks(meter string, module digest.Digest) []string {
	return []string{
		record.SubjectCorrection(meter),
		record.SubjectDoubt(record.SubjectMeter(meter)), record.SubjectDoubt(record.SubjectAlgorithm(module)),
		record.SubjectDoubt("statement/"),
	}
}

// marks adds the objections from corrections and doubts. meter is the state after all statements.
func (b *rangeBuilder) marks(meter *statev1.Meter, lives *Lives) error {
	if len(lives.Corrections) == 0 {
		return nil
	}
	h, err := historyOf(lives.onMeter())
	if err != nil {
		return err
	}
	versions, err := versionsOf(meter, lives)
	if err != nil {
		return err
	}
	first := len(b.ranges)
	for _, v := range versions {
		for _, c := range v.corrections {
			b.add(markRange(c.Stated, MarkCorrected, "the parameters used for this measurement were corrected",
				Objection{ID: ParametersCorrected, Why: c.GetReason(), SameValue: v.keepsValue()}), always, v.captures)
		}
	}
	replaced := map[string]bool{} // each doubt replaces the previous one about its subject
	for _, st := range slices.Backward(lives.Corrections) {
		// Refuses governance, modules, meters, canaries, retention, oversight, NationalTable:
		// decodeMark fails for them.
		switch message, err := decodeMark(st.Envelope); m := message.(type) {
		case nil:
			return err
		case *recordv1.Correction:
			if textOnly(m) {
				b.add(markRange(st, MarkCorrected, "the meter's registration was corrected",
					Objection{ID: RegistrationCorrected, Why: m.GetReason()}), always, always)
			}
		case *recordv1.Doubt:
			for _, span := range m.GetSpans() {
				if !replaced[m.GetAbout()] {
					b.doubt(st, m, spanOf(span), h, versions)
				}
			}
			replaced[m.GetAbout()] = true
		}
	}
	b.sortFrom(first)
	return nil
}

// doubt adds the objections from one span of a doubt. They apply to a capture or a period that touches the span.
func (b *rangeBuilder) doubt(st Stated, d *recordv1.Doubt, span Span, h *MeterHistory, versions []version) {
	// add doubts the given times within the span, for measurements with the given records and capture times.
	add := func(id ObjectionID, of, what string, records, captures, times Span) {
		o := Objection{ID: id, Of: of, From: timeText(span.From), Why: d.GetReason()}
		if span.Until != always.Until {
			o.Until = timeText(span.Until)
		}
		r := markRange(st, MarkDoubtful, fmt.Sprintf("%s from %s %s are in doubt", what, o.From, untilText(span)), o)
		b.add(r, records, captures.And(times.And(span)))
		b.addPeriod(r, records, captures, times.And(span))
	}
	about, module := d.GetAbout(), b.module.Short()
	switch about {
	case record.SubjectMeter(b.meter):
		add(MeterDoubted, b.meter, "captures of meter "+b.meter, always, always, always)
		return
	case record.SubjectAlgorithm(b.module):
		add(ModuleDoubted, module, "captures measured with module "+module, always, always, always)
		return
	}
	// A recalculated value depends on the corrected parameters, so a doubt about those applies too.
	var doubted []Span
	for _, v := range versions {
		if about == record.SubjectStatement(v.Statement) ||
			v.right != nil && about == record.SubjectStatement(v.right.Statement) {
			doubted = append(doubted, v.captures)
			add(ParametersDoubted, "", "captures measured with these parameters", always, v.captures, always)
		}
	}
	// A verification concerns the times that it covers now, and those that it covered when a measurement was recorded.
	covers := func(below uint64) Span {
		for _, g := range h.verifications(below) {
			if about == record.SubjectStatement(g.by) {
				return g.covers
			}
		}
		return Span{}
	}
	const what = "captures under this verification"
	now := covers(math.MaxUint64)
	for _, captures := range always.without(doubted...) { // a registration has both, and is objected to only once
		add(VerificationDoubted, "", what, always, captures, now)
		for i := 1; i < len(h.Statements); i++ {
			stage := Span{int64(h.Statements[i-1].Index), int64(h.Statements[i].Index)}
			for _, then := range covers(h.Statements[i].Index).without(now) {
				add(VerificationDoubted, "", what, stage, captures, then)
			}
		}
	}
}

// markRange returns a range for a correction or a doubt.
func markRange(st Stated, kind, says string, o Objection) Range {
	o = st.objection(o)
	mark := &Mark{Kind: kind, Index: st.Index, Stated: o.Stated, Says: says + because(o.Why)}
	o.Text = mark.Text()
	return Range{Objection: o, mark: mark}
}

func untilText(s Span) string {
	if s.Until == always.Until {
		return "on"
	}
	return "until " + timeText(s.Until)
}

// Text returns the mark as one human-readable line.
func (m *Mark) Text() string {
	when := fmt.Sprintf("record %d", m.Index)
	if m.Stated != "" {
		when = m.Stated
	}
	return fmt.Sprintf("%s, as stated on %s", m.Says, when)
}

// wrongStatement returns the digest of the statement that c corrects, or zero if c holds no statement.
func wrongStatement(c *recordv1.Correction) digest.Digest {
	e := wrongEnvelope(c)
	if e == nil {
		return digest.Zero
	}
	return e.Digest()
}

// textOnly reports whether c corrects only the descriptive text of a registration.
func textOnly(c *recordv1.Correction) bool {
	e := wrongEnvelope(c)
	return e != nil && e.PayloadType == record.TypeMeterRegistration && c.GetVerification() == nil &&
		len(c.GetParameters()) == 0
}

func wrongEnvelope(c *recordv1.Correction) *envelope.Envelope {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil || r.GetStatement() == nil {
		return nil
	}
	return record.ToEnvelope(r.GetStatement())
}

// correctionsOf returns the corrections in list, without the doubts.
func correctionsOf(list []Stated) []Stated {
	return slices.DeleteFunc(slices.Clone(list), func(st Stated) bool {
		return st.Envelope.PayloadType != record.TypeCorrection
	})
}

// decodeMark decodes a Correction or a Doubt. It returns nil and an error for any other statement.
func decodeMark(e *envelope.Envelope) (StatementOnMeter, error) {
	// Refuses governance, modules, meters, canaries, retention, oversight, NationalTable:
	// they neither correct a statement nor raise a doubt.
	if e.PayloadType != record.TypeCorrection && e.PayloadType != record.TypeDoubt {
		return nil, fmt.Errorf("a statement of type %q is neither a correction nor a doubt", e.PayloadType)
	}
	m, err := DecodeOnMeter(e)
	if err != nil {
		return nil, err
	}
	return m, nil
}

// describeMark returns a short description of a correction or a doubt.
func describeMark(m StatementOnMeter) string {
	// Ignores governance, modules, meters, canaries, retention, oversight, NationalTable: callers pass only marks.
	switch m := m.(type) {
	case *recordv1.Correction:
		text := "corrects a statement"
		if e := wrongEnvelope(m); e != nil {
			if wrong, err := DecodeOnMeter(e); err == nil {
				text = fmt.Sprintf("corrects statement %d (%s)", wrong.GetHeader().GetSequence(), SayMeter(wrong))
			}
		}
		return text + ": " + describeCorrection(m)
	case *recordv1.Doubt:
		if len(m.GetSpans()) == 0 {
			return "no capture of " + m.GetAbout() + " is in doubt any more" + because(m.GetReason())
		}
		var spans []string
		for _, s := range m.GetSpans() {
			spans = append(spans, "from "+timeText(s.GetFromUnixNano())+" "+untilText(spanOf(s)))
		}
		return "captures of " + m.GetAbout() + " " + strings.Join(spans, " and ") + " are in doubt" + because(m.GetReason())
	}
	return ""
}

// describeCorrection describes what a correction substitutes for the wrong statement.
func describeCorrection(c *recordv1.Correction) string {
	v := c.GetVerification()
	switch {
	case v != nil:
		return fmt.Sprintf("the correct certificate is %s, valid from %s until %s%s", v.GetCertificate(),
			timeText(v.GetValidFromUnixNano()), timeText(v.GetValidUntilUnixNano()), because(c.GetReason()))
	case len(c.GetParameters()) > 0:
		return "the correct parameters are those of statement " + shortDigest(c.GetParameters()) + because(c.GetReason())
	}
	if textOnly(c) {
		return "the correct information" + because(c.GetReason())
	}
	return "it should not have been made" + because(c.GetReason())
}

// corrections opens a bundle's corrections and doubts. Those on each subject must form a chain without gaps, and
// each must be signed by a notified body.
func (c *checker) corrections() ([]Stated, error) {
	items := c.bundle.GetStanding().GetCorrections()
	list := make([]Stated, len(items))
	last := map[string]digest.Digest{} // newest statement on each subject
	number := map[string]uint64{}
	for i := range items {
		if err := c.ascending(items, i); err != nil {
			return nil, err
		}
	}
	for i, p := range items {
		what := fmt.Sprintf("correction or doubt at index %d", p.GetIndex())
		e, err := openEnvelope(p, what, c.checkpoint)
		if err != nil {
			return nil, err
		}
		m, err := decodeMark(e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		h := m.GetHeader()
		subject := record.SubjectCorrection(c.receipt.Sample.MeterID)
		if d, ok := m.(*recordv1.Doubt); ok {
			subject = record.SubjectDoubt(d.GetAbout())
		}
		if err := checkHeader(h, c.receipt.Sample.NetworkID, subject); err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		before := last[subject]
		if number[subject]++; h.GetSequence() > number[subject] {
			return nil, lack("the bundle has no statement %d on %s", number[subject], subject)
		} else if h.GetSequence() < number[subject] || number[subject] > 1 && !bytes.Equal(h.GetPredecessor(), before[:]) {
			return nil, fmt.Errorf("%s: it is statement %d on %s after %x, want %d after %s", what, h.GetSequence(), subject,
				h.GetPredecessor(), number[subject], before)
		}
		if err := c.accepted(e, p.GetIndex()); err != nil {
			return nil, fmt.Errorf("%s: %w", what, err)
		}
		last[subject] = e.Digest()
		list[i] = Stated{Index: p.GetIndex(), Envelope: e}
	}
	return list, nil
}
