package receipt

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Standing is a measurement's status according to the statements on its module and meter. It gives the status at the
// time of recording and the status after all known statements.
type Standing struct {
	// Against lists the objections to the value. A correction that changes no value is not among them.
	Against    []string    `json:"against,omitempty"`
	Objections []Objection `json:"-"`                  // Against in structured form, and the other corrections
	Marks      []Mark      `json:"marks,omitempty"`    // the corrections and doubts among the objections
	Recorded   string      `json:"recorded,omitempty"` // time of the measurement's block, if known
	// standing of the module, the meter and the certificate
	Subjects   []SubjectStanding `json:"subjects"`
	Seal       string            `json:"seal"`       // physical seal number in the parameters in force
	Parameters uint32            `json:"parameters"` // parameter version in force at the capture time
	// Certificate names the verification that covers the capture according to all statements. If none does any longer,
	// it names the one under which the measurement was recorded, and Subjects shows that one as not valid.
	Certificate   string `json:"certificate"`
	VerifiedFrom  string `json:"verifiedFrom"`  // start of the verification's validity, in RFC 3339
	VerifiedUntil string `json:"verifiedUntil"` // end of the verification's validity, exclusive
	// AtMeasurement is the meter's standing at the capture, according to the statements before the measurement.
	AtMeasurement string `json:"atMeasurement"`
	// AtCheckpoint is the meter's standing for a capture at Checkpoint, according to all statements.
	AtCheckpoint string `json:"atCheckpoint"`
	Checkpoint   string `json:"checkpoint"` // time up to which the statements are known
	// Whole reports that no statement on the meter or module is missing between the recording and Checkpoint.
	Whole      bool             `json:"whole"`
	Statements []ListedStanding `json:"statements"`
	Limit      string           `json:"limit"` // describes what these statements cannot show
	// CorrectedSite is the meter's location according to a later correction. It is empty if there is no such
	// correction.
	CorrectedSite     string `json:"correctedSite,omitempty"`
	CorrectedSiteName string `json:"-"` // without the lane and the coordinates
	// Changes lists what corrections changed in the measurement's parameters. It is empty if they were undone.
	Changes []Change `json:"changes,omitempty"`
	// EquivocationsUnproven is the cause of CaveatEquivocationsUnproven.
	EquivocationsUnproven bool `json:"-"`
}

// SubjectStanding is the standing of the module, meter or certificate that a measurement depends on.
type SubjectStanding struct {
	Of   string `json:"of"` // "module", "meter" or "certificate"
	Name string `json:"name"`
	// standing at the capture time, according to all known statements; a withdrawal or a broken seal appears in Now
	// and Against instead
	AtCapture string `json:"atCapture"`
	// Now is the standing that a capture would have at the time in Standing.Checkpoint. If the standing is good both
	// at that time and at the real capture time, Now is "unchanged" instead, or "not known" if other statements may
	// have followed.
	Now string `json:"now"`
}

const valid = "valid" // the standing of a certificate at the capture time

// text describes the standing as of the given time.
func (s *SubjectStanding) text(at string) string {
	good := s.AtCapture == string(state.InForce) || s.AtCapture == string(state.MeterInService) || s.AtCapture == valid
	switch {
	case s.Now == unchanged:
		return fmt.Sprintf("%s %s: %s at the capture, and nothing stated up to %s changes that", s.Of, s.Name, s.AtCapture,
			at)
	case s.Now == notKnown && good:
		return fmt.Sprintf("%s %s: %s when this measurement was recorded; whether that changed since is not known here",
			s.Of, s.Name, s.AtCapture)
	}
	if s.Now == s.AtCapture {
		return fmt.Sprintf("%s %s: %s at the capture, and still as of %s", s.Of, s.Name, s.Now, at)
	}
	return fmt.Sprintf("%s %s: %s at the capture; %s as of %s", s.Of, s.Name, s.AtCapture, s.Now, at)
}

// ListedStanding describes one statement.
type ListedStanding struct {
	Of     string `json:"of"`               // "meter", "module" or "corrections"
	Number uint64 `json:"number"`           // sequence number in the subject's chain of statements
	Index  uint64 `json:"index"`            // index in the log
	Stated string `json:"stated,omitempty"` // time of the statement's block, if known
	Says   string `json:"says"`
}

// limit is the value of Standing.Limit when further statements may have followed.
const limit = "The links show that no statement between these is missing. They do not show whether later statements " +
	"exist."

// standing returns the measurement's standing, or nil without a verified history.
func standing(r *Receipt, c *Contents) *Standing {
	if c.Lives == nil {
		return nil
	}
	s, err := standingOf(r.Measurement, r.Proof.Index, c.Lives, c.Approval)
	if err != nil {
		return nil
	}
	if c.Approval != nil {
		s.Subjects[0].Name = approvedName(c.Approval)
	}
	if c.Register != nil && c.RegisterError != nil {
		s.Limit = fmt.Sprintf("Statements were left out: %v.", c.RegisterError)
	}
	return s
}

// lines prints the standing by calling the given function for each line.
func (s *Standing) lines(line func(name, format string, args ...any)) {
	if s == nil {
		line("standing", "of module, meter and certificate since the capture: not known here")
		return
	}
	for _, text := range s.Against {
		line("against", "%s", text)
	}
	for _, o := range s.Objections {
		if o.keepsValue() {
			line("remark", "%s", o.Text)
		}
	}
	for _, c := range s.Changes {
		line("corrected", "%s", c.String())
	}
	if s.CorrectedSite != "" {
		line("site", "%s, according to the correction", s.CorrectedSite)
	}
	if s.Certificate != "" {
		line("verification", "%s, from %s until %s", s.Certificate, s.VerifiedFrom, s.VerifiedUntil)
	}
	line("parameters", "version %d, seal %s", s.Parameters, s.Seal)
	if s.Recorded != "" {
		line("recorded", "%s, by the time of its block", s.Recorded)
	}
	for _, subject := range s.Subjects {
		line("standing", "%s", subject.text(s.Checkpoint))
	}
	for _, l := range s.Statements {
		when := ""
		if l.Stated != "" {
			when = " of " + l.Stated
		}
		line("statement", "%d on the %s, record %d%s: %s", l.Number, l.Of, l.Index, when, l.Says)
	}
	line("standing", "%s", s.Limit)
}

// Say returns a short description of a statement on a meter or a module.
func Say(e *envelope.Envelope) (string, error) {
	// Default for meters, Correction, Doubt: described below.
	// Refuses governance, canaries, retention, oversight, NationalTable: not about a meter or a module.
	switch e.PayloadType {
	case record.TypeApproval:
		a, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("approved by %s, valid from %s until %s", a.NotifiedBody, timeText(a.NotBeforeUnix*second),
			timeText(a.NotAfterUnix*second)), nil
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := wire.Decode(e.Payload, m); err != nil {
			return "", err
		}
		text := words(m.GetAction().String(), "ALGORITHM_ACTION_")
		if at := m.GetEffectiveAtUnixNano(); at != 0 {
			text += " from " + timeText(at)
		}
		if s := m.GetSuccessor(); len(s) > 0 {
			text += " by module " + shortDigest(s)
		} else if m.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE {
			text = "supersession cancelled"
		}
		return text + because(m.GetReason()), nil
	}
	if m, err := decodeMark(e); err == nil {
		return describeMark(m), nil
	}
	m, err := DecodeOnMeter(e)
	if err != nil {
		return "", err
	}
	return SayMeter(m), nil
}

func shortDigest(b []byte) string {
	d, err := digest.FromBytes(b)
	if err != nil {
		return notKnown
	}
	return d.Short()
}

// SayMeter returns a short description of a statement on a meter.
func SayMeter(statement StatementOnMeter) string {
	// Default for governance, modules, canaries, retention, oversight, NationalTable:
	// DecodeOnMeter never returns them.
	switch m := statement.(type) {
	case *recordv1.MeterRegistration:
		return fmt.Sprintf("registered, model %s, seal %s, verified until %s by %s",
			m.GetModel(), m.GetSeal(), timeText(m.GetVerification().GetValidUntilUnixNano()),
			m.GetVerification().GetCertificate())
	case *recordv1.MeterParameters:
		return fmt.Sprintf("parameters of version %d from %s, seal %s%s", m.GetVersion(),
			timeText(m.GetEffectiveAtUnixNano()), m.GetSeal(), because(m.GetReason()))
	case *recordv1.Correction, *recordv1.Doubt:
		return describeMark(m)
	case *recordv1.MeterKeyRollover:
		return fmt.Sprintf("new key from counter %d", m.GetFirstCounter())
	case *recordv1.MeterReverification:
		v, key := m.GetVerification(), ""
		if len(m.GetKey()) > 0 {
			key = fmt.Sprintf(", new key from counter %d", m.GetFirstCounter())
		}
		return fmt.Sprintf("re-verified from %s until %s by %s, new seal %s%s%s", timeText(v.GetValidFromUnixNano()),
			timeText(v.GetValidUntilUnixNano()), v.GetCertificate(), m.GetSeal(), key, because(m.GetReason()))
	case *recordv1.MeterStatus:
		text := words(m.GetAction().String(), "METER_ACTION_")
		if at := m.GetEffectiveAtUnixNano(); at != 0 && m.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN {
			text += ", last seen intact at " + timeText(at)
		} else if at != 0 {
			text += " from " + timeText(at)
		}
		if v := m.GetVerification(); v != nil {
			text += fmt.Sprintf(" from %s until %s by %s", timeText(v.GetValidFromUnixNano()),
				timeText(v.GetValidUntilUnixNano()), v.GetCertificate())
		}
		return text + because(m.GetReason())
	}
	return fmt.Sprintf("%T", statement)
}

// because formats a signer's reason as a suffix, collapsing white space so that it stays on one line.
func because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + strings.Join(strings.Fields(reason), " ")
}
