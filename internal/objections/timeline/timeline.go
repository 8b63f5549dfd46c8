// Package timeline reads what the ledger states about a meter's parameters at each time, after corrections, and what
// becomes of a doubt about them when they are replaced.
//
// Source: docs/adr/0057-how-old-parameters-are-corrected.md, docs/adr/0073-a-copied-field-keeps-its-doubts.md.
//
// Invariant: the package changes no assessment. Its answers only decide what is drafted, submitted and reported.
package timeline

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// The roles of the versions that a correction records. A doubt that a later version takes over has ContinuationRole
// too. The role is at the end of the statement's reason. Ledgers contain these words, so they must not change.
const (
	ContinuationRole = "continues"
	CarrierRole      = "only for the past of"
)

var rolePattern = regexp.MustCompile(` \((` + ContinuationRole + `|` + CarrierRole + `) statement ([1-9]\d{0,8})\)$`)

// WithRole appends a role to a reason, which it shortens if necessary.
func WithRole(reason, role string, setting uint64) string {
	suffix := fmt.Sprintf(" (%s statement %d)", role, setting)
	kept := reason[:min(len(reason), state.MaxReason-len(suffix))]
	return strings.ToValidUTF8(kept, "") + suffix
}

// RoleOf is the inverse of WithRole. It returns "" and 0 for a reason without a role.
func RoleOf(reason string) (role string, setting uint64) {
	match := rolePattern.FindStringSubmatch(reason)
	if match == nil {
		return "", 0
	}
	setting, _ = strconv.ParseUint(match[2], 10, 64) // the pattern admits only short numbers.
	return match[1], setting
}

// A Version is a version of a meter's parameters that was not cancelled.
type Version struct {
	Statement digest.Digest
	Number    uint64 // of its statement in the meter's history
	From      int64
	// Setting is the number of the statement in which an examiner set these parameters. It differs from Number if a
	// correction recorded the version.
	Setting uint64
	Carrier bool              // it exists only so that a correction can name it
	Values  *claim.Parameters // after the corrections whose right parameters were not cancelled
	Void    bool              // its right parameters were cancelled, so its measurements have no value to use
}

// A Timeline is a meter's versions, in order of time.
type Timeline struct {
	Meter    *statev1.Meter
	Versions []*Version

	Chain, Corrections []receipt.Stated

	doubts map[string][]Doubt // by what they are about, in order
}

// New returns the timeline after the statements about a meter. It fails if the ledger would refuse one of them
// because of an earlier one.
func New(stated []receipt.Stated) (_ *Timeline, err error) {
	t := &Timeline{doubts: make(map[string][]Doubt)}
	for _, st := range stated {
		// Default for meters: they form the meter's chain.
		// Refuses governance, modules, canaries, retention, oversight, NationalTable: state.MeterAfter fails for them.
		switch st.Envelope.PayloadType {
		case record.TypeDoubt:
			if err := t.addDoubt(st); err != nil {
				return nil, err
			}
			continue
		case record.TypeCorrection:
			t.Corrections = append(t.Corrections, st)
		default:
			t.Chain = append(t.Chain, st)
		}
		if t.Meter, err = state.MeterAfter(t.Meter, st.Envelope, st.Index); err != nil {
			return nil, err
		}
	}
	standing, err := t.standingCorrections()
	if err != nil {
		return nil, err
	}
	first := &statev1.Version{Statement: t.Meter.GetRegistration(), Index: t.Meter.GetRegistrationIndex()}
	for _, recorded := range slices.Concat([]*statev1.Version{first}, t.Meter.GetParameters()) {
		if err := t.add(recorded, standing); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// standingCorrections returns the corrections that name a version that was not cancelled.
func (t *Timeline) standingCorrections() (standing []receipt.Stated, _ error) {
	for _, st := range t.Corrections {
		c := new(recordv1.Correction)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, c); err != nil {
			return nil, err
		}
		named := func(v *statev1.Version) bool { return bytes.Equal(v.GetStatement(), c.GetParameters()) }
		if slices.ContainsFunc(t.Meter.GetParameters(), named) {
			standing = append(standing, st)
		}
	}
	return standing, nil
}

// add appends a version. The registration is passed as a version without a payload.
func (t *Timeline) add(recorded *statev1.Version, standing []receipt.Stated) (err error) {
	v := &Version{Statement: digest.Digest(recorded.GetStatement()), From: recorded.GetFromUnixNano(),
		Number: uint64(slices.Index(t.Meter.GetStatements(), recorded.GetIndex()) + 1)}
	if v.Values, err = receipt.RightParameters(v.Statement, t.Chain, t.Corrections); err != nil {
		return err
	}
	if v.Values == nil {
		v.Void = true
		if v.Values, err = receipt.RightParameters(v.Statement, t.Chain, standing); err != nil {
			return err
		}
	}
	m := StatementOf(recorded)
	role, setting := RoleOf(m.GetReason())
	if setting == 0 && len(t.Versions) > 0 && t.correctsNewest(v, m) {
		setting = t.Newest().Setting
	}
	v.Setting = cmp.Or(setting, v.Number)
	v.Carrier = role == CarrierRole
	t.Versions = append(t.Versions, v)
	return nil
}

// StatementOf decodes a version's statement. It returns nil for the registration.
func StatementOf(v *statev1.Version) *recordv1.MeterParameters {
	m := new(recordv1.MeterParameters)
	if len(v.GetPayload()) == 0 || record.Decode(v.GetPayload(), record.MaxBytes, m) != nil {
		return nil
	}
	return m
}

// correctsNewest reports whether v, whose statement is m, was drafted together with a correction of the newest version
// so far. Release 0.4.0 wrote no role, but drafted both statements at once and with the same reason.
func (t *Timeline) correctsNewest(v *Version, m *recordv1.MeterParameters) bool {
	newest := t.Chain[t.Newest().Number-1]
	return slices.ContainsFunc(t.Corrections, func(st receipt.Stated) bool {
		c := new(recordv1.Correction)
		if record.Decode(st.Envelope.Payload, record.MaxBytes, c) != nil {
			return false
		}
		delay := time.Duration(c.GetHeader().GetIssuedAtUnixNano() - m.GetHeader().GetIssuedAtUnixNano())
		return c.GetCorrected().GetIndex() == newest.Index && bytes.Equal(c.GetParameters(), v.Statement[:]) &&
			c.GetReason() == m.GetReason() && delay.Abs() <= 5*time.Second
	})
}

// Numbered returns the version that the statement with a number set, or nil.
func (t *Timeline) Numbered(number uint64) *Version {
	for _, v := range t.Versions {
		if v.Number == number {
			return v
		}
	}
	return nil
}

// ValuesOf returns the values of the version that a statement set, or nil.
func (t *Timeline) ValuesOf(statement digest.Digest) *claim.Parameters {
	for _, v := range t.Versions {
		if v.Statement == statement {
			return v.Values
		}
	}
	return nil
}

// Newest returns the last version that is not a carrier.
func (t *Timeline) Newest() *Version {
	last := len(t.Versions) - 1
	for t.Versions[last].Carrier {
		last--
	}
	return t.Versions[last]
}

// Previous returns the last version before v that is not a carrier, or nil.
func (t *Timeline) Previous(v *Version) (found *Version) {
	for _, earlier := range t.Versions {
		if earlier.Number < v.Number && !earlier.Carrier {
			found = earlier
		}
	}
	return found
}

// Next returns the first version after v that is not a carrier, or nil.
func (t *Timeline) Next(v *Version) *Version {
	for _, later := range t.Versions {
		if later.Number > v.Number && !later.Carrier {
			return later
		}
	}
	return nil
}

// At returns the version in force at a capture time.
func (t *Timeline) At(unixNano int64) *Version {
	i := len(t.Versions) - 1
	for i > 0 && t.Versions[i].From > unixNano {
		i--
	}
	return t.Versions[i]
}

// Continuations returns the numbers of the later statements that continue the one with the given number.
func (t *Timeline) Continuations(number uint64) (numbers []uint64) {
	first := t.Numbered(number)
	if first == nil || first.Carrier {
		return nil
	}
	for _, v := range t.Versions {
		if v.Number > number && v.Setting == first.Setting && !v.Carrier {
			numbers = append(numbers, v.Number)
		}
	}
	return numbers
}

// Settings returns the first version of each setting.
func (t *Timeline) Settings() (firsts []*Version) {
	for _, v := range t.Versions {
		if !v.Carrier && (len(firsts) == 0 || firsts[len(firsts)-1].Setting != v.Setting) {
			firsts = append(firsts, v)
		}
	}
	return firsts
}

// SealedAt returns a version's values with the seal of any later re-verification that has begun by a capture time.
func (t *Timeline) SealedAt(v *Version, unixNano int64) *claim.Parameters {
	values := *v.Values
	for _, r := range t.Meter.GetReverifications() {
		if r.GetStatement().GetSequence() > v.Number && r.GetFromUnixNano() <= unixNano {
			values.Seal = r.GetSeal()
		}
	}
	return &values
}

// Final returns the values that the meter has once everything scheduled has begun.
func (t *Timeline) Final() *claim.Parameters { return t.SealedAt(t.Newest(), math.MaxInt64) }

// ResealedBetween reports whether the meter was re-verified between the statements with two numbers.
func (t *Timeline) ResealedBetween(a, b uint64) bool {
	return slices.ContainsFunc(t.Meter.GetReverifications(), func(r *statev1.Reverification) bool {
		number := r.GetStatement().GetSequence()
		return min(a, b) < number && number < max(a, b)
	})
}
