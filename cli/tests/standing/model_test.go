// Package standing compares everything that says whether a value may be used with a model of that decision.
//
// The model is in this file, in rules_test.go and in results_test.go. It keeps the whole history in a slice and scans
// it, and it calls no product code except the measuring modules. Read it as the definition of the rules in
// docs/reference/receipts.md. The generator in generator_test.go writes the histories, and that in generated_test.go
// writes schemas and results, sensible or not. `make standing` runs more of them.
//
// Properties:
//
//   - Every command, file, view and page gives the model's assessment (rule S12).
//   - On each of them, the field that a hurried user reads and the default exit code give a value if and only if the
//     model calls it usable.
//   - A subset of a measurement's files gives the answer as of its date, or names a missing file.
//   - The ledger accepts the same statements and measurements as the model.
//   - From record version 6, a hostile body can only add doubts.
//
// Add a failing history to cases_test.go. A new kind of statement fails TestEveryKindOfStatementIsGenerated until the
// generator and the model know it.
//
// With the gate's seed, the histories must reach each situation in coverage_test.go. Other seeds and -short only
// report the coverage. Histories may name a successor module with another schema, but nothing is measured under it.
package standing

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// Statements and periods name whole minutes, or a nanosecond before or after one.
const minute = int64(time.Minute)

// The kinds of statement that the model distinguishes. Each is the name of a message and of its action.
const (
	approved       = "Approval"
	moduleSuspend  = "AlgorithmStatus SUSPEND"
	moduleResume   = "AlgorithmStatus RESUME"
	withdraw       = "AlgorithmStatus WITHDRAW"
	supersede      = "AlgorithmStatus SUPERSEDE"
	registration   = "MeterRegistration"
	parameters     = "MeterParameters"
	suspend        = "MeterStatus SUSPEND"
	resume         = "MeterStatus RESUME"
	sealBroken     = "MeterStatus SEAL_BROKEN"
	keyCompromised = "MeterStatus KEY_COMPROMISED"
	verified       = "MeterStatus VERIFIED"
	decommission   = "MeterStatus DECOMMISSION"
	resealed       = "MeterReverification"
	correction     = "Correction"
	doubt          = "Doubt"
	table          = "NationalTable"
	reveal         = "CanaryReveal"
	commitment     = "CanaryCommitment"
	configured     = "NetworkConfig"
	responsibility = "Responsibility"
	surveillance   = "Surveillance"
	planned        = "another module's Approval"
)

// A span is a half-open range of times.
type span struct{ from, until int64 }

func (s span) has(at int64) bool { return s.from <= at && at < s.until }

// A statement is one that the ledger accepted. Only the fields of its kind are set.
type statement struct {
	kind    string
	index   uint64
	subject string
	by      []string // the bodies, inspectors or root keys that signed
	meter   string   // empty for a statement about the module

	at     int64      // when it takes effect, or when a seal was last seen intact
	valid  span       // of a verification or an approval
	values []int64    // parameters
	rate   uint64     // the sample rate of the parameters in mHz, or 0 for the instrument's usual one
	other  bool       // the parameters name another module
	site   string     // where the parameters place the meter
	newKey bool       // a re-verification replaces the key
	about  *statement // the statement that is corrected or doubted, or that a claim proves
	right  *statement // the parameters that a correction names
	spans  []span     // in doubt
	tests  []signal   // revealed
	table  string     // that the parameters name

	value  schema.Field // to which a table applies; by default the measured value
	scale  int32        // by how much a table's scale differs from that of the measured value
	deduct int64        // a table's permissible error
	ppm    int64        // if not 0, the permissible error is this share of the value instead
	stated bool         // a table states its permissible error, and does not deduct it

	body      string   // that an approval, a canary test, a claim or a transfer names
	of        string   // what is claimed or transferred
	version   uint32   // the record version of a configuration
	bodies    []string // of a configuration, or under an authority's surveillance
	keys      []string // an authority's inspectors
	threshold int      // how many inspectors must sign
}

// A signal identifies what a meter sent, or what a canary test expects it to send.
type signal struct {
	meter   string
	counter uint64
	raw     [32]byte
}

// A measurement is one that the ledger accepted.
type measurement struct {
	signal
	index      uint64
	captured   int64
	recorded   int64 // the time of its block
	period     span  // empty if the measurement covers only its capture time
	unusable   bool  // it has a period, but its times cannot be relied on
	late       bool
	flagged    bool // the meter reported errors
	parameters *statement
	run        func(values []int64) output // returns the module's result with the given parameters
}

func (m *measurement) certified() output { return m.run(m.parameters.values) }

// recalculated returns the result with the right parameters, and false if the module cannot be run with them. The
// meter signed its sample rate, so a sample cannot be recalculated with another.
func (m *measurement) recalculated(right *statement) (output, bool) {
	if right == nil || right.other || right.rate != m.parameters.rate {
		return output{}, false
	}
	return m.run(right.values), true
}

// A history is the statements of a ledger, in order. The first is the founding configuration.
type history []*statement

// upTo returns the statements before a record.
func (h history) upTo(index uint64) history {
	n := 0
	for n < len(h) && h[n].index < index {
		n++
	}
	return h[:n]
}

// counts reports whether no correction says that s should not have been made.
func (h history) counts(s *statement) bool {
	return s.kind == registration || !slices.ContainsFunc(h, func(c *statement) bool {
		return c.kind == correction && c.about == s && c.right == nil && c.valid == span{}
	})
}

// any reports whether a statement of a kind counts and has taken effect at a time.
func (h history) any(kind, meter string, at int64) bool {
	return slices.ContainsFunc(h, func(s *statement) bool {
		return s.kind == kind && s.meter == meter && s.at <= at && h.counts(s)
	})
}

// suspended reports whether a suspension has begun at a time, and has not ended. A resumption ends the suspension
// that was the newest when it was stated.
func (h history) suspended(meter string, at int64) bool {
	open := map[*statement]bool{}
	for i, s := range h {
		switch {
		case s.meter != meter || s.at > at || !h.counts(s):
		case s.kind == suspend:
			open[s] = true
		case s.kind == resume:
			for _, b := range slices.Backward(h[:i]) {
				if b.kind == suspend && b.meter == meter && h[:i].counts(b) {
					delete(open, b)
					break
				}
			}
		}
	}
	return len(open) > 0
}

// verification returns the statement whose certificate covers a meter at a time, or nil. A certificate ends where a
// later one begins. It stays ended if the later one is removed or postponed, until it is stated again.
func (h history) verification(meter string, at int64) (covering *statement) {
	var given []*statement
	valid, ended := map[*statement]span{}, map[*statement]bool{}
	for _, s := range h {
		switch {
		case s.meter != meter:
			continue
		case s.kind != correction && s.valid != span{}:
			given, valid[s] = append(given, s), s.valid
		case s.kind == correction && s.valid != span{}:
			valid[s.about], ended[s.about] = s.valid, false
		case s.kind == correction && s.about.kind == verified:
			given = slices.DeleteFunc(given, func(g *statement) bool { return g == s.about })
		}
		for i, g := range given {
			for _, later := range given[i+1:] {
				ended[g] = ended[g] || valid[later].from <= at
			}
		}
	}
	for _, g := range given {
		if valid[g].has(at) && !ended[g] {
			covering = g
		}
	}
	return covering
}

// newest returns the last statement for which the filter is true, or nil.
func (h history) newest(filter func(*statement) bool) *statement {
	for _, s := range slices.Backward(h) {
		if filter(s) {
			return s
		}
	}
	return nil
}

// since returns the statement since which a condition has been true without interruption, or nil if it is false.
func (h history) since(condition func(history) bool) (s *statement) {
	for n := len(h); n > 0 && condition(h[:n]); n-- {
		s = h[n-1]
	}
	return s
}

// instants returns a measurement's capture time, and the times in its period at which anything can change.
func (m *measurement) instants() []int64 {
	list := []int64{m.captured}
	for at := m.period.from - m.period.from%minute; at <= m.period.until; at += minute {
		for _, near := range []int64{at - 1, at, at + 1, at + 2} {
			if m.period.has(near) {
				list = append(list, near)
			}
		}
	}
	return list
}

// reasons gives the name of the objection that each kind of statement raises by changing a meter or a module.
var reasons = map[string]string{
	registration: "meterUnverified", suspend: "meterSuspended", decommission: "meterDecommissioned",
	verified: "verificationReplaced", resealed: "verificationReplaced", correction: "meterCorrected",
	approved: "moduleValidityChanged", moduleSuspend: "moduleSuspended", withdraw: "moduleWithdrawn",
	supersede: "moduleSuperseded",
}

// contesting returns the statements that contest a measurement, with their reasons. right is the statement that has
// its correct parameters.
func (h history) contesting(m *measurement, right *statement) map[*statement]string {
	found, id := map[*statement]string{}, m.meter
	blame := func(condition func(history) bool) {
		if s := h.since(condition); s != nil {
			found[s] = reasons[s.kind]
		}
	}
	// The approval is judged at the capture time.
	blame(func(h history) bool { return h.any(withdraw, "", m.captured) })
	blame(func(h history) bool { return h.decisions().any(supersede, "", m.captured) })
	blame(func(h history) bool { return h.decisions().suspends(m.captured) })
	blame(func(h history) bool {
		return !h.newest(func(s *statement) bool { return s.kind == approved }).valid.has(m.captured)
	})
	// The meter and the doubts are judged over the whole period.
	for _, at := range m.instants() {
		blame(func(h history) bool { return h.any(decommission, id, at) })
		blame(func(h history) bool { return h.suspended(id, at) })
		blame(func(h history) bool { return h.any(registration, id, at) && h.verification(id, at) == nil })
		for _, s := range h {
			if s.kind == sealBroken && s.meter == id && h.counts(s) && h.broken(s, m, at) {
				found[s] = "meterSealBroken"
			}
			if reason := h.doubts(s, m, right, at); reason != "" {
				found[s] = reason
			}
		}
	}
	// The first report of a compromised key contests the measurement, unless the key was replaced before the report.
	for _, s := range h {
		if s.meter == id && s.index > m.index && (s.kind == keyCompromised || s.newKey) {
			if s.kind == keyCompromised {
				found[s] = "meterKeyCompromised"
			}
			break
		}
	}
	return found
}

// broken reports whether the report of a broken seal concerns one instant of a measurement.
func (h history) broken(report *statement, m *measurement, at int64) bool {
	var before, after *statement // the re-verifications around the report
	for _, s := range h {
		if s.kind == resealed && s.meter == m.meter && s.index < report.index {
			before = s
		} else if s.kind == resealed && s.meter == m.meter && after == nil {
			after = s
		}
	}
	if m.index > report.index { // it was signed under a new seal, but its period may have begun under the broken one
		if !m.period.has(at) || at >= after.valid.from {
			return false
		}
		return report.at != 0 && at > report.at || report.at == 0 && (before == nil || at >= before.valid.from)
	}
	return report.at != 0 && at > report.at || report.at == 0 && (before == nil || m.index > before.index)
}

// doubts returns the reason if s is a doubt in force about one instant of a measurement.
func (h history) doubts(s *statement, m *measurement, right *statement, at int64) string {
	if s.kind != doubt || !slices.ContainsFunc(s.spans, func(doubted span) bool { return doubted.has(at) }) ||
		s != h.newest(func(d *statement) bool { return d.kind == doubt && d.meter == s.meter && d.about == s.about }) {
		return ""
	}
	switch {
	case s.meter == "":
		return "moduleDoubted"
	case s.meter != m.meter:
		return ""
	case s.about == nil:
		return "meterDoubted"
	case s.about == m.parameters || s.about == right:
		return "parametersDoubted"
	case s.about == h.verification(m.meter, at) || s.about == h.upTo(m.index).verification(m.meter, at):
		return "verificationDoubted"
	}
	return ""
}

// rightParameters returns the statement that has a measurement's correct parameters, and the corrections that lead to
// it. The statement is nil if the parameters were declared wrong, and their replacement was then withdrawn.
func (h history) rightParameters(m *measurement) (right *statement, corrections []*statement) {
	right = m.parameters
	for _, c := range h {
		if c.kind == correction && right != nil && c.about == right && c.right == nil && right.kind == parameters {
			right, corrections = nil, append(corrections, c)
		} else if c.kind == correction && c.right != nil && (c.about == m.parameters || c.about == right) {
			right, corrections = c.right, append(corrections, c)
		}
	}
	return right, corrections
}

// An answer is what the model or a surface says about a measurement.
type answer struct {
	outcome    string
	objections []string // REASON@RECORD, sorted
	caveats    []string // those that depend on statements, on the period or on error flags, sorted
	use        string   // none, certified or recalculated
	value      int64    // the value to use, or 0
	considered int64    // 0 if there is none
	uncertain  bool     // the value is not to be used because its uncertainty exceeds the permissible error
	site       string
}

func (a answer) withoutValue() answer {
	a.uncertain = false
	a.use = "none"
	a.value = 0
	a.considered = 0
	return a
}

// judge returns the answer about a measurement. tabled reports whether the national table applies to its meter.
func (h history) judge(m *measurement, tabled bool) answer {
	a := h.judgeAsSound(m, tabled)
	if !m.flagged {
		return a
	}
	// No court fines or bills by an instrument that called itself faulty.
	faulty := a.withoutValue()
	faulty.uncertain = a.uncertain
	faulty.caveats = slices.Concat(a.caveats, []string{"statusFlags"})
	return faulty
}

// judgeAsSound is like judge, but ignores the meter's error flags.
func (h history) judgeAsSound(m *measurement, tabled bool) answer {
	a := answer{use: "none", site: m.parameters.site}
	object := func(reason string, s *statement) {
		a.objections = append(a.objections, fmt.Sprint(reason, "@", s.index))
	}
	right, corrections := h.rightParameters(m)
	if right != nil {
		a.site = right.site
	}
	corrected := right == nil || right.other || right.table != m.parameters.table ||
		right.rate != m.parameters.rate || !slices.Equal(right.values, m.parameters.values)
	if corrected {
		for _, c := range corrections {
			object("parametersCorrected", c)
		}
	}
	contesting := h.contesting(m, right)
	for s, reason := range contesting {
		object(reason, s)
	}
	canary := false
	for _, s := range h {
		if slices.Contains(s.tests, m.signal) {
			canary = true
			object("canaryRevealed", s)
		}
	}
	slices.Sort(a.objections)

	if m.unusable {
		a.caveats = append(a.caveats, "periodUnknown")
	}
	if !corrected && len(corrections) > 0 || slices.ContainsFunc(h, func(c *statement) bool {
		return c.kind == correction && c.meter == m.meter && c.about.kind == registration && c.right == nil &&
			c.valid == span{}
	}) {
		a.caveats = append(a.caveats, "registrationCorrected")
	}

	result := m.certified()
	switch {
	case !result.measured():
		a.outcome = "refused"
	case m.late:
		a.outcome = "late"
	case canary:
		a.outcome = "canary"
	case len(contesting) > 0:
		a.outcome = "contested"
	case !corrected:
		a.outcome, a.use, a.value = "unchallenged", "certified", result.numbers[0]
	default:
		a.outcome = "corrected"
		if again, ran := m.recalculated(right); ran && again.measured() {
			result = again
			a.use = "recalculated"
			a.value = again.numbers[0]
		}
	}
	if a.use == "none" || !tabled || right.table == "" {
		return a
	}
	inForce := h.tableAt(right.table, m.captured)
	if inForce == nil { // the parameters demand a tolerance, and there is none to deduct
		return a.withoutValue()
	}
	return a.under(inForce, result)
}

// tableAt returns the version of a national table that is in force at a time, or nil.
func (h history) tableAt(id string, at int64) *statement {
	return h.chain("table/" + id).newest(func(s *statement) bool { return s.at <= at })
}
