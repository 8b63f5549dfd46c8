package drafting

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
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// This file reads what the ledger states about a meter's parameters at each time, after corrections.

// The roles of the versions that a correction records (docs/adr/0057-how-old-parameters-are-corrected.md). The role
// is at the end of the version's reason. Ledgers contain these words, so they must not change.
const (
	continuationRole = "continues"
	carrierRole      = "only for the past of"
)

var rolePattern = regexp.MustCompile(` \((` + continuationRole + `|` + carrierRole + `) statement ([1-9]\d{0,8})\)$`)

// withRole appends a role to a reason, which it shortens if necessary.
func withRole(reason, role string, setting uint64) string {
	suffix := fmt.Sprintf(" (%s statement %d)", role, setting)
	kept := reason[:min(len(reason), state.MaxReason-len(suffix))]
	return strings.ToValidUTF8(kept, "") + suffix
}

// roleOf is the inverse of withRole. It returns "" and 0 for a reason without a role.
func roleOf(reason string) (role string, setting uint64) {
	match := rolePattern.FindStringSubmatch(reason)
	if match == nil {
		return "", 0
	}
	setting, _ = strconv.ParseUint(match[2], 10, 64) // the pattern admits only short numbers.
	return match[1], setting
}

// A version is a version of a meter's parameters that was not cancelled.
type version struct {
	statement digest.Digest
	number    uint64 // of its statement in the meter's history
	from      int64
	// setting is the number of the statement in which an examiner set these parameters. It differs from number if a
	// correction recorded the version.
	setting uint64
	carrier bool              // it exists only so that a correction can name it
	values  *claim.Parameters // after the corrections whose right parameters were not cancelled
	void    bool              // its right parameters were cancelled, so its measurements have no value to use
}

// A timeline is a meter's versions, in order of time.
type timeline struct {
	meter    *statev1.Meter
	versions []*version

	chain, corrections []receipt.Stated
}

// newTimeline returns the timeline after the statements about a meter. It fails if the ledger would refuse one of them
// because of an earlier one.
func newTimeline(stated []receipt.Stated) (_ *timeline, err error) {
	t := new(timeline)
	for _, st := range stated {
		// Default for meters: they form the meter's chain.
		// Refuses governance, modules, canaries, retention, oversight, NationalTable: state.MeterAfter fails for them.
		switch st.Envelope.PayloadType {
		case record.TypeDoubt:
			continue
		case record.TypeCorrection:
			t.corrections = append(t.corrections, st)
		default:
			t.chain = append(t.chain, st)
		}
		if t.meter, err = state.MeterAfter(t.meter, st.Envelope, st.Index); err != nil {
			return nil, err
		}
	}
	standing, err := t.standingCorrections()
	if err != nil {
		return nil, err
	}
	first := &statev1.Version{Statement: t.meter.GetRegistration(), Index: t.meter.GetRegistrationIndex()}
	for _, recorded := range slices.Concat([]*statev1.Version{first}, t.meter.GetParameters()) {
		if err := t.add(recorded, standing); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// timeline returns the meter's timeline as it would be after the given statements.
func (l *MeterLife) timeline(pending ...*envelope.Envelope) (*timeline, error) {
	stated := l.Stated()
	for i, e := range pending {
		stated = append(stated, receipt.Stated{Index: l.Snapshot.Head().Size + uint64(i), Envelope: e})
	}
	return newTimeline(stated)
}

// standingCorrections returns the corrections that name a version that was not cancelled.
func (t *timeline) standingCorrections() (standing []receipt.Stated, _ error) {
	for _, st := range t.corrections {
		c := new(recordv1.Correction)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, c); err != nil {
			return nil, err
		}
		named := func(v *statev1.Version) bool { return bytes.Equal(v.GetStatement(), c.GetParameters()) }
		if slices.ContainsFunc(t.meter.GetParameters(), named) {
			standing = append(standing, st)
		}
	}
	return standing, nil
}

// add appends a version. The registration is passed as a version without a payload.
func (t *timeline) add(recorded *statev1.Version, standing []receipt.Stated) (err error) {
	v := &version{statement: digest.Digest(recorded.GetStatement()), from: recorded.GetFromUnixNano(),
		number: uint64(slices.Index(t.meter.GetStatements(), recorded.GetIndex()) + 1)}
	if v.values, err = receipt.RightParameters(v.statement, t.chain, t.corrections); err != nil {
		return err
	}
	if v.values == nil {
		v.void = true
		if v.values, err = receipt.RightParameters(v.statement, t.chain, standing); err != nil {
			return err
		}
	}
	m := statementOf(recorded)
	role, setting := roleOf(m.GetReason())
	if setting == 0 && len(t.versions) > 0 && t.correctsNewest(v, m) {
		setting = t.newest().setting
	}
	v.setting = cmp.Or(setting, v.number)
	v.carrier = role == carrierRole
	t.versions = append(t.versions, v)
	return nil
}

// statementOf decodes a version's statement. It returns nil for the registration.
func statementOf(v *statev1.Version) *recordv1.MeterParameters {
	m := new(recordv1.MeterParameters)
	if len(v.GetPayload()) == 0 || record.Decode(v.GetPayload(), record.MaxBytes, m) != nil {
		return nil
	}
	return m
}

// correctsNewest reports whether v, whose statement is m, was drafted together with a correction of the newest version
// so far. Release 0.4.0 wrote no role, but drafted both statements at once and with the same reason.
func (t *timeline) correctsNewest(v *version, m *recordv1.MeterParameters) bool {
	newest := t.chain[t.newest().number-1]
	return slices.ContainsFunc(t.corrections, func(st receipt.Stated) bool {
		c := new(recordv1.Correction)
		if record.Decode(st.Envelope.Payload, record.MaxBytes, c) != nil {
			return false
		}
		delay := time.Duration(c.GetHeader().GetIssuedAtUnixNano() - m.GetHeader().GetIssuedAtUnixNano())
		return c.GetCorrected().GetIndex() == newest.Index && bytes.Equal(c.GetParameters(), v.statement[:]) &&
			c.GetReason() == m.GetReason() && delay.Abs() <= 5*time.Second
	})
}

// numbered returns the version that the statement with a number set, or nil.
func (t *timeline) numbered(number uint64) *version {
	for _, v := range t.versions {
		if v.number == number {
			return v
		}
	}
	return nil
}

// valuesOf returns the values of the version that a statement set, or nil.
func (t *timeline) valuesOf(statement digest.Digest) *claim.Parameters {
	for _, v := range t.versions {
		if v.statement == statement {
			return v.values
		}
	}
	return nil
}

// newest returns the last version that is not a carrier.
func (t *timeline) newest() *version {
	last := len(t.versions) - 1
	for t.versions[last].carrier {
		last--
	}
	return t.versions[last]
}

// previous returns the last version before v that is not a carrier, or nil.
func (t *timeline) previous(v *version) (found *version) {
	for _, earlier := range t.versions {
		if earlier.number < v.number && !earlier.carrier {
			found = earlier
		}
	}
	return found
}

// at returns the version in force at a capture time.
func (t *timeline) at(unixNano int64) *version {
	i := len(t.versions) - 1
	for i > 0 && t.versions[i].from > unixNano {
		i--
	}
	return t.versions[i]
}

// continuations returns the numbers of the later statements that continue the one with the given number.
func (t *timeline) continuations(number uint64) (numbers []uint64) {
	first := t.numbered(number)
	if first == nil || first.carrier {
		return nil
	}
	for _, v := range t.versions {
		if v.number > number && v.setting == first.setting && !v.carrier {
			numbers = append(numbers, v.number)
		}
	}
	return numbers
}

// settings returns the first version of each setting.
func (t *timeline) settings() (firsts []*version) {
	for _, v := range t.versions {
		if !v.carrier && (len(firsts) == 0 || firsts[len(firsts)-1].setting != v.setting) {
			firsts = append(firsts, v)
		}
	}
	return firsts
}

// sealedAt returns a version's values with the seal of any later re-verification that has begun by a capture time.
func (t *timeline) sealedAt(v *version, unixNano int64) *claim.Parameters {
	values := *v.values
	for _, r := range t.meter.GetReverifications() {
		if r.GetStatement().GetSequence() > v.number && r.GetFromUnixNano() <= unixNano {
			values.Seal = r.GetSeal()
		}
	}
	return &values
}

// final returns the values that the meter has once everything scheduled has begun.
func (t *timeline) final() *claim.Parameters { return t.sealedAt(t.newest(), math.MaxInt64) }

// resealedBetween reports whether the meter was re-verified between the statements with two numbers.
func (t *timeline) resealedBetween(a, b uint64) bool {
	return slices.ContainsFunc(t.meter.GetReverifications(), func(r *statev1.Reverification) bool {
		number := r.GetStatement().GetSequence()
		return min(a, b) < number && number < max(a, b)
	})
}

// Settings returns the numbers of the statements in which an examiner set the meter's parameters, each with the time
// from which it applies. The first is the registration, with the time 0. Cancelled statements are left out.
func (l *MeterLife) Settings() (numbers []uint64, fromUnixNano []int64, _ error) {
	t, err := l.timeline()
	if err != nil {
		return nil, nil, err
	}
	for _, v := range t.settings() {
		numbers = append(numbers, v.number)
		fromUnixNano = append(fromUnixNano, v.from)
	}
	return numbers, fromUnixNano, nil
}
