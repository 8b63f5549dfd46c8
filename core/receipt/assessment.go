package receipt

import (
	"cmp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Outcome answers whether a measurement's value may be used. The names never change.
type Outcome string

// The outcomes, in order of precedence.
const (
	OutcomeForged       Outcome = "forged"       // a check of the record fails
	OutcomeUncheckable  Outcome = "uncheckable"  // an input that a check needs is missing
	OutcomeRefused      Outcome = "refused"      // the module gave no value, or an invalid result
	OutcomeLate         Outcome = "late"         // recorded after the lateness bound
	OutcomeCanary       Outcome = "canary"       // a notified body has revealed it as a test signal
	OutcomeContested    Outcome = "contested"    // a statement objects to the value
	OutcomeCorrected    Outcome = "corrected"    // the value was computed with parameters that were later corrected
	OutcomeUnknown      Outcome = "unknown"      // statements or a table may be missing, or see CaveatSignersReplaced
	OutcomeUnchallenged Outcome = "unchallenged" // genuine, and no statement objects; see Assessment.Use
)

// ValueKind selects one of a measurement's values.
type ValueKind string

// The kinds of value.
const (
	NoValue           ValueKind = "none"
	CertifiedValue    ValueKind = "certified"
	RecalculatedValue ValueKind = "recalculated" // computed with the corrected parameters; not endorsed
)

// Caveat is a fact to show alongside any outcome. The names never change.
type Caveat string

// The caveats.
const (
	CaveatDevelopment           Caveat = "developmentNetwork"
	CaveatClock                 Caveat = "clockNotSynchronised"
	CaveatStatusFlags           Caveat = "statusFlags" // the sample has no value to use
	CaveatImporterOnly          Caveat = "importerOnly"
	CaveatCountsOnly            Caveat = "countsOnly"
	CaveatRegistrationCorrected Caveat = "registrationCorrected"
	CaveatPeriodUnknown         Caveat = "periodUnknown"
	CaveatLedgerUnconfirmed     Caveat = "ledgerUnconfirmed"
	CaveatSignersReplaced       Caveat = "signersReplaced"
	CaveatToleranceUnknown      Caveat = "toleranceUnknown"
	CaveatTooUncertain          Caveat = "tooUncertain" // only together with CaveatToleranceUnknown
	CaveatBeyondEpoch           Caveat = "signedBeyondEpoch"
	CaveatEquivocationsUnproven Caveat = "equivocationsUnproven"
)

var caveatTexts = map[Caveat]string{
	CaveatDevelopment:           "This record is from a development network and has no legal effect.",
	CaveatEquivocationsUnproven: "Whether the meter's key signed a counter twice rests on one replica's word.",
	CaveatClock:                 "The meter's clock was not synchronised.",
	CaveatStatusFlags:           "The meter reported error flags, so there is no value to use.",
	CaveatImporterOnly:          "Only the importer has checked the charging station's signature.",
	CaveatRegistrationCorrected: "A later correction of the meter's registered data changes no value.",
	CaveatLedgerUnconfirmed:     "It could not be confirmed that today's ledger contains this record.",
	CaveatSignersReplaced: "Anyone who obtained the retired keys could have forged this record. To settle this, run " +
		"\"lacre receipt renew\" on the file, verify it with --today, or fetch it again.",
	CaveatBeyondEpoch: "The signatures are valid, but the ledger retired those keys before this block. Keep this file " +
		"as evidence, and request the measurement again: the ledger may still have it.",
	CaveatToleranceUnknown: "A national table applies or may apply, but its tolerance could not be deducted, so there " +
		"is no value to use.",
	CaveatTooUncertain: "The measurement's uncertainty is larger than the tolerance, so no penalty may be based on it.",
	CaveatPeriodUnknown: "The times in the record are unusable, so objections were checked only for the time of " +
		"signing.",
	CaveatCountsOnly: "Only the conversion of counts to energy can be recomputed. The meter is trusted to have " +
		"counted correctly, and to have dated its intervals.",
}

// Text returns the caveat as an English sentence.
func (c Caveat) Text() string { return caveatTexts[c] }

// Facts are the inputs of Assess. FactsOf collects them from a receipt or a bundle.
type Facts struct {
	// Verdict is the result of verifying the record. Unless it is Verified, Problem holds the cause and the facts
	// after BeyondEpoch are ignored.
	Verdict     Verdict
	Problem     string
	BeyondEpoch bool // see Report.BeyondEpoch

	Refusal string // name of the module's refusal code; empty if the module gave a value
	Late    bool

	// Objections are the known statements that concern the measurement.
	Objections []Objection
	// AsOf is the time up to which all later statements are known, in RFC 3339; empty if some may be missing.
	AsOf string
	// Recalculated reports whether the caller has a value that was computed with the corrected parameters.
	Recalculated bool

	Caveats []Caveat

	certified, recalculated tolerance // of the two results
}

// Assessment states whether a value may be used and, if not, why. Every command, page and report displays the
// Assessment instead of making this decision. An Assessment states facts and leaves the legal decision to the
// authority.
type Assessment struct {
	Outcome Outcome   `json:"outcome"`
	Also    []Outcome `json:"also,omitempty"` // the other outcomes that apply, in order of precedence
	// Headline is the result of HeadlineIn with dates in UTC.
	Headline string `json:"headline"`
	// Use selects the value to use. Only that value is allowed to appear first or in large type.
	Use ValueKind `json:"use"`
	// Show selects the value that is allowed to be displayed. If Show differs from Use, the value must appear in
	// normal type. If Show does not select the certified value, that value must be omitted, struck out or labelled as
	// not to be used.
	Show ValueKind `json:"show"`

	Problem string `json:"problem,omitempty"` // why the record is forged or uncheckable
	Refusal string `json:"refusal,omitempty"` // name of the refusal code
	// objections that contest the value, then the reveals of canary tests, then the corrections
	Objections []Objection `json:"objections,omitempty"`
	AsOf       string      `json:"asOf,omitempty"` // see Facts
	Caveats    []Caveat    `json:"caveats,omitempty"`
	// Missing names the files that a fuller answer needs: "standing", "register", "table", or "bundle" for one with
	// its raw vector. Only a caller that verifies files sets it.
	Missing []string `json:"missing,omitempty"`

	tolerance tolerance // of the value that would otherwise be used
}

// Assess decides the outcome of a measurement. A caller that has a Summary uses Summary.Assess.
func Assess(f Facts) Assessment {
	a := Assessment{Outcome: OutcomeUncheckable, Use: NoValue, Show: NoValue, Problem: f.Problem}
	if f.BeyondEpoch {
		a.Caveats = []Caveat{CaveatBeyondEpoch}
		f.Caveats = slices.Concat(a.Caveats, f.Caveats)
	}
	switch f.Verdict {
	case Verified:
		a = assessGenuine(f)
	case Refuted:
		a.Outcome = OutcomeForged
	case Undecidable:
	}
	a.Headline = a.HeadlineIn(time.UTC)
	return a
}

func assessGenuine(f Facts) Assessment {
	a := Assessment{Use: NoValue, Show: CertifiedValue, Refusal: f.Refusal, AsOf: f.AsOf,
		Caveats: slices.Clone(f.Caveats)}
	if a.Unsettled() {
		a.AsOf = ""
	}
	var contesting, revealing, correcting []Objection
	for _, o := range f.Objections {
		switch {
		case o.ID == CanaryRevealed:
			revealing = append(revealing, o)
		case o.ID == ParametersCorrected && !o.keepsValue():
			correcting = append(correcting, o)
		case !o.keepsValue():
			contesting = append(contesting, o)
		case !slices.Contains(a.Caveats, CaveatRegistrationCorrected): // it changes no value
			a.Caveats = append(a.Caveats, CaveatRegistrationCorrected)
		}
	}
	slices.Reverse(correcting) // the newest correction takes precedence
	a.Objections = slices.Concat(contesting, revealing, correcting)

	a.selectShown(f, len(contesting) > 0, len(revealing) > 0, len(correcting) > 0)

	var outcomes []Outcome
	for _, rule := range []struct {
		outcome Outcome
		applies bool
	}{
		{OutcomeRefused, f.Refusal != ""},
		{OutcomeLate, f.Late},
		{OutcomeCanary, len(revealing) > 0},
		{OutcomeContested, len(contesting) > 0},
		{OutcomeCorrected, len(correcting) > 0},
		{OutcomeUnknown, a.AsOf == "" || a.TableUnproven()},
	} {
		if rule.applies {
			outcomes = append(outcomes, rule.outcome)
		}
	}
	a.Outcome = OutcomeUnchallenged
	if len(outcomes) > 0 {
		a.Outcome, a.Also = outcomes[0], outcomes[1:]
	}
	a.Use = a.usable()
	return a
}

// selectShown sets Show, and examines the tolerance of that value unless an objection already rules the value out.
func (a *Assessment) selectShown(f Facts, contested, canary, corrected bool) {
	deduction := f.certified
	switch {
	case f.Refusal != "", canary, corrected && !f.Recalculated:
		a.Show = NoValue
	case corrected:
		a.Show = RecalculatedValue
		deduction = f.recalculated
	}
	switch {
	case a.Show == NoValue, f.Late, contested, a.Unsettled():
	case deduction != toleranceSettled:
		a.tolerance = deduction
		a.Caveats = append(a.Caveats, CaveatToleranceUnknown)
		if deduction == toleranceExceeded {
			a.Caveats = append(a.Caveats, CaveatTooUncertain)
		}
	}
}

// usable returns the value to use. It is the only place that decides this (rule S12).
func (a *Assessment) usable() ValueKind {
	switch {
	case a.Applies(OutcomeUnknown), a.obstacle() != "":
		return NoValue
	case a.Outcome == OutcomeUnchallenged, a.Outcome == OutcomeCorrected:
		return a.Show
	}
	return NoValue
}

// obstacle returns a headline if a caveat rules the value out, whatever the statements are. Otherwise it returns "".
func (a *Assessment) obstacle() string {
	switch {
	case slices.Contains(a.Caveats, CaveatStatusFlags):
		return "No value to use: the meter reported error flags"
	case slices.Contains(a.Caveats, CaveatTooUncertain):
		return "No value to use: the measurement is too uncertain"
	case slices.Contains(a.Caveats, CaveatToleranceUnknown):
		return "No value to use: the tolerance could not be deducted"
	}
	return ""
}

// WhyNoValue returns the reason why Use is NoValue, as one English line. It returns "" if there is a value to use.
func (a *Assessment) WhyNoValue() string {
	switch {
	case a.Use != NoValue:
		return ""
	case a.Outcome != OutcomeCorrected, a.Show == NoValue:
		return a.Headline
	case a.Applies(OutcomeUnknown):
		return a.Line(OutcomeUnknown, time.UTC)
	}
	return a.obstacle()
}

// Assess decides the outcome of the measurement, given the report on its record. It releases the considered value
// that may be used, and withholds any other. Call it again after a change to the summary or the report.
func (s *Summary) Assess(report *Report) Assessment {
	a := Assess(FactsOf(report, s))
	if s == nil {
		return a
	}
	whyNot := func(kind ValueKind) string {
		if a.Use == kind {
			return ""
		}
		return cmp.Or(a.WhyNoValue(), a.Headline+"; use the "+string(a.Use)+" value")
	}
	s.Considered.restrict(whyNot(CertifiedValue))
	if s.Recalculated != nil {
		s.Recalculated.Considered.restrict(whyNot(RecalculatedValue))
	}
	return a
}

// TableUnproven reports whether Assess withheld a value because the national table in force is not proven.
func (a *Assessment) TableUnproven() bool { return a.tolerance == toleranceUnproven }

// Applies reports whether an outcome is the assessment's Outcome or among the others that apply.
func (a *Assessment) Applies(o Outcome) bool { return a.Outcome == o || slices.Contains(a.Also, o) }

// Unsettled reports whether retired keys may have forged the record (rule B6). OutcomeUnknown then applies,
// unless the record is forged or uncheckable.
func (a *Assessment) Unsettled() bool {
	return slices.Contains(a.Caveats, CaveatSignersReplaced) || a.BeyondEpoch()
}

// BeyondEpoch reports whether a retired quorum signed the record beyond its epoch (see Report.BeyondEpoch).
func (a *Assessment) BeyondEpoch() bool { return slices.Contains(a.Caveats, CaveatBeyondEpoch) }

// HeadlineBeyondEpoch is the headline for a file that a retired quorum signed beyond its epoch.
const HeadlineBeyondEpoch = "Not usable: either a recovery dropped this file's block, or retired keys were misused"

// HeadlineIn returns the outcome and its reason as one English line without a final period. Dates are in the given
// time zone.
func (a *Assessment) HeadlineIn(zone *time.Location) string { return a.Line(a.Outcome, zone) }

// Line is like HeadlineIn for any outcome that applies.
func (a *Assessment) Line(o Outcome, zone *time.Location) string {
	if a.BeyondEpoch() && (o == OutcomeForged || o == OutcomeUncheckable || o == OutcomeUnknown) {
		return HeadlineBeyondEpoch
	}
	switch o {
	case OutcomeForged:
		return "This record is not genuine"
	case OutcomeUncheckable:
		return "This record cannot be checked" + because(a.Problem)
	case OutcomeRefused:
		if a.Refusal == approval.InvalidResult {
			return "No value: the software's result is impossible"
		}
		return "No value: the software refused to measure (" + words(a.Refusal, "") + ")"
	case OutcomeLate:
		return "No legal effect: the measurement arrived after the deadline"
	case OutcomeCanary:
		return "Test signal: this is not a real measurement"
	case OutcomeContested:
		return "Contested: " + a.Objections[0].ID.reason()
	case OutcomeCorrected:
		if a.Show != RecalculatedValue {
			return "Corrected: do not use the certified value"
		}
		return "Corrected: the meter's parameters were wrong"
	case OutcomeUnknown:
		if a.Unsettled() {
			return "Not confirmed: the keys that signed this record have been replaced"
		}
		if a.AsOf != "" {
			return "The tolerance could not be checked"
		}
		if a.Outcome != OutcomeUnknown {
			return "Later objections could not be checked completely"
		}
		return "Genuine. Later objections could not be checked"
	case OutcomeUnchallenged:
		if headline := a.obstacle(); headline != "" {
			return headline
		}
	}
	day := a.AsOf
	if at, err := time.Parse(time.RFC3339Nano, a.AsOf); err == nil {
		day = at.In(zone).Format("2 January 2006")
	}
	return "Genuine, and unchallenged as of " + day
}

var objectionReasons = map[ObjectionID]string{
	MeterSuspended:        "the meter was suspended for the time of this measurement",
	MeterDecommissioned:   "the meter was later declared out of service for the time of this measurement",
	MeterSealBroken:       "the seal was later found broken",
	MeterKeyCompromised:   "the meter's key was later reported compromised",
	MeterEquivocated:      "the meter's key signed a counter twice",
	MeterCorrected:        "after a correction, the meter was not in service at the time",
	VerificationReplaced:  "the meter's verification no longer covers the time of this measurement",
	MeterUnverified:       "the meter was not verified for the whole time of this measurement",
	ModuleSuspended:       "the software's approval was later suspended for the time of this measurement",
	ModuleWithdrawn:       "the software's approval was later withdrawn",
	ModuleSuperseded:      "the software was later declared superseded for the time of this measurement",
	ModuleValidityChanged: "the software's approval no longer covers the time of this measurement",
	ModuleChanged:         "the software's approval was later changed",
	MeterDoubted:          "a notified body doubts this meter's measurements at that time",
	ModuleDoubted:         "a notified body doubts this software's results at that time",
	ParametersDoubted:     "a notified body doubts the meter's parameters",
	VerificationDoubted:   "a notified body doubts the meter's verification",
}

// reason returns why an objection contests a value, as part of a headline.
func (id ObjectionID) reason() string {
	if reason, ok := objectionReasons[id]; ok {
		return reason
	}
	return "the meter's data were later changed"
}

// FactsOf returns the facts of a verification. The summary may be nil unless the report's verdict is Verified.
func FactsOf(report *Report, s *Summary) Facts {
	if report.Verdict != Verified {
		return Facts{Verdict: report.Verdict, Problem: report.Conclusion, BeyondEpoch: report.BeyondEpoch()}
	}
	f := Facts{Verdict: Verified, BeyondEpoch: report.BeyondEpoch(), Late: s.Disposition == dispositionLate}
	if s.Refused {
		f.Refusal = s.CodeName
	}
	current, signers := report.Step(StepCurrentLedger), report.Step(StepSigners)
	unconfirmed := current.Name != "" && current.Verdict != Verified
	if s.Standing != nil {
		f.Objections = s.Standing.Objections
		if s.Standing.Whole && !unconfirmed {
			f.AsOf = s.Standing.Checkpoint
		}
	}
	f.certified = s.Considered.tolerance
	if f.AsOf == "" && s.everTabled && s.Considered.Table == nil {
		f.certified = toleranceUnproven // a missing correction may name the table of the meter's other parameters
	}
	if r := s.Recalculated; r != nil {
		f.recalculated = r.Considered.tolerance
		f.Recalculated = r.Why == "" && r.Code == abi.CodeValid
	}
	importerOnly := !s.Refused && slices.ContainsFunc(s.Measured, func(v Value) bool {
		return v.Name == schema.SignaturesChecked && v.Number == 0
	})
	countsOnly := !s.Refused && slices.ContainsFunc(s.Measured, func(v Value) bool { return v.Name == schema.Intervals })
	for _, c := range []struct {
		caveat  Caveat
		applies bool
	}{
		{CaveatSignersReplaced, signers.Name != "" && signers.Verdict != Verified},
		{CaveatDevelopment, tlog.Development(s.Ledger.Origin) != ""},
		{CaveatClock, !s.synchronised()},
		{CaveatStatusFlags, s.StatusFlags != 0},
		{CaveatImporterOnly, importerOnly},
		{CaveatCountsOnly, countsOnly},
		{CaveatPeriodUnknown, s.Period != nil && s.Period.From == ""},
		{CaveatLedgerUnconfirmed, unconfirmed},
		{CaveatEquivocationsUnproven, s.Standing != nil && s.Standing.EquivocationsUnproven},
	} {
		if c.applies {
			f.Caveats = append(f.Caveats, c.caveat)
		}
	}
	return f
}
