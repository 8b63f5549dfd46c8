package billing

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// An AssumptionID names a kind of assumption. The names never change. Source: docs/reference/measurements.md,
// "Assumptions".
type AssumptionID string

// The assumptions about continuous meters.
const (
	// NothingAfterLastSample assumes that a removed meter counted no more in its last interval than is billed.
	NothingAfterLastSample AssumptionID = "nothingAfterLastSample"
	// NothingBeforeReset assumes that registers which restart at zero had counted nothing since the last interval.
	NothingBeforeReset AssumptionID = "nothingBeforeReset"
	// NextWindowOnTime assumes that a window which is not on the ledger does not begin before the previous one ends.
	NextWindowOnTime AssumptionID = "nextWindowOnTime"
)

// NoHiddenSample is the assumption that the replica listed every sample of a meter of intervals or sessions.
const NoHiddenSample AssumptionID = "noHiddenSample"

// An Assumption is something that the amounts of a bill depend on, and that the signed data can neither prove nor
// refute. It leaves the bill complete, so every output must show it beside that verdict.
type Assumption struct {
	ID    AssumptionID `json:"id"`
	Meter string       `json:"meter"`
	// From and Until enclose the times at which the amounts may be wrong. They are equal for a single instant.
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Text  string    `json:"text"` // an English clause that states what is assumed
}

// Assumptions lists the assumptions of a bill, in the order of time.
type Assumptions []Assumption

// IDs returns the distinct kinds of the assumptions.
func (a Assumptions) IDs() []AssumptionID {
	var ids []AssumptionID
	for _, assumption := range a {
		ids = appendDistinct(ids, assumption.ID)
	}
	return ids
}

// Proviso returns the words that qualify the verdict "complete", with a leading comma. It is empty without
// assumptions.
func (a Assumptions) Proviso() string {
	switch len(a) {
	case 0:
		return ""
	case 1:
		return ", if 1 assumption holds"
	default:
		return fmt.Sprintf(", if %d assumptions hold", len(a))
	}
}

// Lines returns a line for each assumption.
func (a Assumptions) Lines() []string {
	var lines []string
	for _, assumption := range a {
		lines = append(lines, fmt.Sprintf("assumption (%s): %s", assumption.ID, assumption.Text))
	}
	return lines
}

// JoinIDs returns ids with spaces between them, as a CSV cell has them.
func JoinIDs(ids []AssumptionID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, " ")
}

// assume records an assumption about m. If it is false, the amounts between from and until may be wrong. Those times
// are limited to the period in stage 8, so any stage can call assume.
func (b *billBuilder) assume(id AssumptionID, m *billedMeter, from, until int64, format string, args ...any) {
	b.bill.Assumptions = append(b.bill.Assumptions, Assumption{
		ID:    id,
		Meter: m.id,
		From:  utc(from),
		Until: utc(until),
		Text:  fmt.Sprintf(format, args...),
	})
}

// assumeNoHiddenSample names NoHiddenSample if the replica could have hidden a sample of m (stage 6).
func (b *billBuilder) assumeNoHiddenSample(m *billedMeter) {
	if m.mayLackRows {
		b.assume(NoHiddenSample, m, b.from, b.until, "meter %s signed nothing else for this period that the replica "+
			"hides; only an observer of this network can check that", m.id)
	}
}

// orderAssumptions limits the times of the assumptions to the period, and sorts them (stage 8).
func (b *billBuilder) orderAssumptions() {
	assumptions := b.bill.Assumptions
	for i := range assumptions {
		a := &assumptions[i]
		a.From = utc(b.clamp(a.From.UnixNano()))
		a.Until = utc(b.clamp(a.Until.UnixNano()))
	}
	slices.SortStableFunc(assumptions, func(x, y Assumption) int { return x.From.Compare(y.From) })
}
