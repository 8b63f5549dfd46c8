package receipt

// Objection is a statement after the recording that speaks against the value: in one English line, and in parts with a
// stable id, so that a page can say it in its reader's language.
type Objection struct {
	ID   ObjectionID `json:"id"`
	Text string      `json:"text"`
	Of   string      `json:"of,omitempty"` // the meter, the module, or the certificate that replaces another
	// RFC 3339; empty where there is none.
	From     string `json:"from,omitempty"`
	Until    string `json:"until,omitempty"`
	Stated   string `json:"stated,omitempty"`
	Recorded string `json:"recorded,omitempty"` // of the measurement's own block
	Record   uint64 `json:"record"`             // of the statement, in the log
	Why      string `json:"why,omitempty"`      // in the words of who stated it
	// SameValue is set for corrected parameters that differ only in site or seal, so that the value stands.
	SameValue bool `json:"sameValue,omitempty"`
}

// ObjectionID says what was stated. The names never change.
type ObjectionID string

// What speaks against a value.
const (
	MeterSuspended        ObjectionID = "meterSuspended"
	MeterDecommissioned   ObjectionID = "meterDecommissioned"
	MeterSealBroken       ObjectionID = "meterSealBroken"
	MeterKeyCompromised   ObjectionID = "meterKeyCompromised"
	MeterCorrected        ObjectionID = "meterCorrected"
	MeterChanged          ObjectionID = "meterChanged" // in another way
	VerificationReplaced  ObjectionID = "verificationReplaced"
	ModuleSuspended       ObjectionID = "moduleSuspended"
	ModuleWithdrawn       ObjectionID = "moduleWithdrawn"
	ModuleSuperseded      ObjectionID = "moduleSuperseded"
	ModuleValidityChanged ObjectionID = "moduleValidityChanged"
	ModuleChanged         ObjectionID = "moduleChanged" // in another way
	ParametersCorrected   ObjectionID = "parametersCorrected"
	RegistrationCorrected ObjectionID = "registrationCorrected"
	MeterDoubted          ObjectionID = "meterDoubted"
	ModuleDoubted         ObjectionID = "moduleDoubted"
	ParametersDoubted     ObjectionID = "parametersDoubted"
	VerificationDoubted   ObjectionID = "verificationDoubted"
)

// ObjectionIDs are all of them.
var ObjectionIDs = []ObjectionID{
	MeterSuspended, MeterDecommissioned, MeterSealBroken, MeterKeyCompromised, MeterCorrected, MeterChanged,
	VerificationReplaced, ModuleSuspended, ModuleWithdrawn, ModuleSuperseded, ModuleValidityChanged, ModuleChanged,
	ParametersCorrected, RegistrationCorrected, MeterDoubted, ModuleDoubted, ParametersDoubted, VerificationDoubted,
}

// object takes up objections, and their lines.
func (s *Standing) object(list ...Objection) {
	s.Objections = append(s.Objections, list...)
	for _, o := range list {
		s.Against = append(s.Against, o.Text)
	}
}
