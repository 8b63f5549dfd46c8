package receipt

// Objection is a statement or an Equivocation that contests or corrects a measurement's value. It has a line of
// English text, and also structured fields with a stable ID so that a page can show it in any language.
type Objection struct {
	ID   ObjectionID `json:"id"`
	Text string      `json:"text"`
	Of   string      `json:"of,omitempty"` // the meter, the module, the canary test, or a new certificate
	// The times are in RFC 3339, or empty if absent.
	From     string `json:"from,omitempty"`
	Until    string `json:"until,omitempty"`
	Stated   string `json:"stated,omitempty"`
	Recorded string `json:"recorded,omitempty"` // time of the measurement's block
	Record   uint64 `json:"record"`             // log index of the statement
	Why      string `json:"why,omitempty"`      // the signer's reason, verbatim
	// SameValue is set if the corrected parameters differ only in site or seal, so the measured value remains valid.
	SameValue bool `json:"sameValue,omitempty"`
}

// ObjectionID identifies the kind of an objection. The names never change.
type ObjectionID string

// The kinds of objection.
const (
	MeterSuspended        ObjectionID = "meterSuspended"
	MeterDecommissioned   ObjectionID = "meterDecommissioned"
	MeterSealBroken       ObjectionID = "meterSealBroken"
	MeterKeyCompromised   ObjectionID = "meterKeyCompromised"
	MeterCorrected        ObjectionID = "meterCorrected"
	MeterChanged          ObjectionID = "meterChanged" // any other change to the meter
	VerificationReplaced  ObjectionID = "verificationReplaced"
	ModuleSuspended       ObjectionID = "moduleSuspended"
	ModuleWithdrawn       ObjectionID = "moduleWithdrawn"
	ModuleSuperseded      ObjectionID = "moduleSuperseded"
	ModuleValidityChanged ObjectionID = "moduleValidityChanged"
	ModuleChanged         ObjectionID = "moduleChanged" // any other change to the module
	ParametersCorrected   ObjectionID = "parametersCorrected"
	RegistrationCorrected ObjectionID = "registrationCorrected"
	MeterDoubted          ObjectionID = "meterDoubted"
	ModuleDoubted         ObjectionID = "moduleDoubted"
	ParametersDoubted     ObjectionID = "parametersDoubted"
	VerificationDoubted   ObjectionID = "verificationDoubted"
	MeterUnverified       ObjectionID = "meterUnverified" // during part of the period; Record is the registration
	CanaryRevealed        ObjectionID = "canaryRevealed"
	MeterEquivocated      ObjectionID = "meterEquivocated" // Record is a security event
)

// ObjectionIDs lists every ObjectionID.
var ObjectionIDs = []ObjectionID{
	MeterSuspended, MeterDecommissioned, MeterSealBroken, MeterKeyCompromised, MeterCorrected, MeterChanged,
	VerificationReplaced, ModuleSuspended, ModuleWithdrawn, ModuleSuperseded, ModuleValidityChanged, ModuleChanged,
	ParametersCorrected, RegistrationCorrected, MeterDoubted, ModuleDoubted, ParametersDoubted, VerificationDoubted,
	MeterUnverified, CanaryRevealed, MeterEquivocated,
}

// keepsValue reports whether o is a correction that changes no value, and therefore no objection to it.
func (o *Objection) keepsValue() bool { return o.ID == RegistrationCorrected || o.SameValue }

// object adds list to s.Objections. It adds to s.Against the texts of those that contest or change the value.
func (s *Standing) object(list ...Objection) {
	s.Objections = append(s.Objections, list...)
	for _, o := range list {
		if !o.keepsValue() {
			s.Against = append(s.Against, o.Text)
		}
	}
}
