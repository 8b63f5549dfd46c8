package daily

import (
	"fmt"
	"strings"
)

// Objection is a reason why measurements of a day may not count: a notified body's statement against a meter or its
// module, or an expiry without renewal. It reflects the state at the checkpoint, so a correction removes it.
type Objection struct {
	Kind       ObjectionKind `json:"kind"`
	Meter      string        `json:"meter,omitempty"`      // absent for a module
	Site       string        `json:"site,omitempty"`       // the meter's site; absent if Row.Hidden is set
	Instrument string        `json:"instrument,omitempty"` // name of the module
	Version    string        `json:"version,omitempty"`    // the module's version; absent for a meter
	Module     string        `json:"module,omitempty"`     // SHA-256 of the module; absent for a meter
	// From and Until bound the affected capture times, in RFC 3339. A broken seal, a compromised key and a withdrawn
	// approval count from when they were stated. Until is absent if the period has not ended.
	From  string `json:"from"`
	Until string `json:"until,omitempty"`
	// By lists the notified bodies that signed the statement, Record is its index in the log, and Why is the reason
	// that they gave. All three are absent for an expiry. By is also absent if a market surveillance authority or
	// the root keys signed.
	By     []string `json:"by,omitempty"`
	Record uint64   `json:"record,omitempty"`
	Why    string   `json:"why,omitempty"`
}

// ObjectionKind classifies an objection.
type ObjectionKind string

// The kinds of objection, the most serious first.
const (
	SealBroken        ObjectionKind = "seal_broken"
	KeyCompromised    ObjectionKind = "key_compromised"
	ModuleWithdrawn   ObjectionKind = "module_withdrawn"
	ModuleSuspended   ObjectionKind = "module_suspended"
	ModuleExpired     ObjectionKind = "module_expired"
	ModuleSuperseded  ObjectionKind = "module_superseded"
	Suspended         ObjectionKind = "suspended"
	Unverified        ObjectionKind = "unverified" // part of the day has no verification
	Decommissioned    ObjectionKind = "decommissioned"
	ModuleDoubted     ObjectionKind = "module_doubted"
	Doubted           ObjectionKind = "doubted"
	VerificationDoubt ObjectionKind = "verification_doubted" // a doubt about the meter's verification
	ParametersDoubt   ObjectionKind = "parameters_doubted"   // a doubt about the meter's parameters
)

// ObjectionKinds lists all kinds, the most serious first.
var ObjectionKinds = []ObjectionKind{
	SealBroken, KeyCompromised, ModuleWithdrawn, ModuleSuspended, ModuleExpired, ModuleSuperseded, Suspended, Unverified,
	Decommissioned, ModuleDoubted, Doubted, VerificationDoubt, ParametersDoubt,
}

var objectionWords = map[ObjectionKind]string{
	SealBroken:        "its seal was reported broken",
	KeyCompromised:    "its key was reported compromised",
	ModuleWithdrawn:   "its approval was withdrawn",
	ModuleSuspended:   "its approval is suspended",
	ModuleExpired:     "its approval expired",
	ModuleSuperseded:  "it is superseded",
	Suspended:         "it is suspended",
	Unverified:        "no verification covers it",
	Decommissioned:    "it was taken out of use",
	ModuleDoubted:     "a notified body doubts what it computed",
	Doubted:           "a notified body doubts its measurements",
	VerificationDoubt: "a notified body doubts its verification",
	ParametersDoubt:   "a notified body doubts its parameters",
}

// String formats the objection as one line in English.
func (o Objection) String() string {
	who := o.Meter
	if who == "" {
		who = fmt.Sprintf("software %s %s", o.Instrument, o.Version)
	}
	text := fmt.Sprintf("%s: %s, from %s", who, objectionWords[o.Kind], o.From)
	if o.Until != "" {
		text += " until " + o.Until
	}
	if len(o.By) > 0 {
		text += fmt.Sprintf("; stated by %s in record %d", strings.Join(o.By, " and "), o.Record)
	} else if o.Record != 0 {
		text += fmt.Sprintf("; stated in record %d", o.Record)
	}
	if o.Why != "" {
		text += ": " + o.Why
	}
	return text
}
