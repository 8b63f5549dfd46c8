// Package schema describes the numbers that a module reads and writes: the names, units and scales of its parameters
// and values, and its refusals. A type approval contains the same description of its module (core/approval).
package schema

// UnixTime is the unit of a timestamp in whole seconds. Tables and receipts format such a value as a time.
const UnixTime = "s since 1970"

// Bits is the unit of a 64-bit part of a longer value, such as a key. Such values are written in hexadecimal.
const Bits = "64 bits"

// OBIS is the unit of a value that names a meter's register: the groups A to F of its OBIS code, one byte each. The
// value 0 means that there is no such register, and the value 1 means that the register's readings have no code.
const OBIS = "OBIS code"

// SignaturesChecked names the value in which a module reports how many signatures it verified, not counting the
// meter's. The value 0 means that only the submitter verified the signatures, and that verifying them again requires
// the evidence.
const SignaturesChecked = "signatures_checked"

// Intervals names the value in which a module reports for how many intervals it converted a metering chip's counts.
// Such a module sees no voltage or current, so recomputing its result does not check the chip's own computation.
const Intervals = "counted_intervals"

// These name the values that give the period that a result covers, in the unit UnixTime. A charging session has the
// first pair, and a sample of intervals has the second.
const (
	BegunAt  = "begun_at"
	EndedAt  = "ended_at"
	StartsAt = "starts_at"
	EndsAt   = "ends_at"
)

// Earliest is 2010-01-01, in the unit UnixTime. An earlier time in a result comes from a clock that was never set.
const Earliest = 1_262_304_000

// Field is a parameter or a value: a whole number of Unit times ten to the power of Scale.
type Field struct {
	Name        string
	Unit        string
	Scale       int
	Description string
}

// NewField returns a Field. It lets a list of fields use one line for each.
func NewField(name, unit string, scale int, description string) Field {
	return Field{Name: name, Unit: unit, Scale: scale, Description: description}
}

// Same reports whether two fields are equal, ignoring their descriptions.
func (f Field) Same(other Field) bool {
	return f.Name == other.Name && f.Unit == other.Unit && f.Scale == other.Scale
}

// Refusal is a code with which a module refuses to state a value.
type Refusal struct {
	Code        uint32
	Name        string
	Description string
}

// NewRefusal is like NewField, for a Refusal.
func NewRefusal(code uint32, name, description string) Refusal {
	return Refusal{Code: code, Name: name, Description: description}
}

// Definition describes a module's inputs and outputs as an approval does. The first value is the measured value. Its
// expanded uncertainty (k = 2), if any, has the same name with the suffix `_expanded_uncertainty`.
type Definition struct {
	Name       string
	Version    string
	Parameters []Field
	Values     []Field
	Refusals   []Refusal
}
