package billing

// This file bills one period of a history again, with other options and with objections, and compares the details of
// those bills with the truth.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// variants holds a period's bill without objections, after all data has arrived.
type variants struct {
	*history
	period
	options Options
	plain   *Bill
}

func (h *history) checkVariants() {
	if len(h.ledger) == 0 {
		return
	}
	first := h.intN(len(h.cuts) - 1)
	v := &variants{history: h, period: period{h.cuts[first], h.cuts[len(h.cuts)-1-h.intN(len(h.cuts)-1-first)]}}
	v.options = Options{FromUnixNano: v.from, UntilUnixNano: v.until, Zone: h.zone, Every: h.every}
	v.plain = v.billWith(v.options, h.ledger, nil)
	v.checkGaps()
	v.checkOneValue()
	v.checkCanary()
	v.checkObjections()
	v.checkCounts()
	v.checkReadings()
	v.checkOpenEnds()
	v.checkPeriodWithinInterval()
	v.checkHiddenTest()
}

// billWith returns a bill with the given assessments. The history's canaries keep theirs.
func (v *variants) billWith(o Options, ledger []*receipt.Measurement,
	assessments map[*receipt.Measurement]receipt.Assessment) *Bill {
	all := map[*receipt.Measurement]receipt.Assessment{}
	maps.Copy(all, assessments)
	maps.Copy(all, v.canaries)
	b, err := assessedBillOf(o, ledger, all, v.meters...)
	if err != nil {
		v.Fatal(err)
	}
	return b
}

func (v *variants) want(b *Bill, what string, got, want any) {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		v.require(false, fmt.Sprintf("%s: got %v, want %v", what, got, want), v.period, len(v.ledger), verdict{text: b})
	}
}

// in reports whether an imported amount includes d.
func (d delivered) in(amount int64) bool { return amount/d.amounts[0]%3 == 1 }

// count returns how many true sessions, intervals or windows an imported amount includes.
func (h *history) count(amount int64) (n uint64) {
	for _, d := range h.truth {
		if d.in(amount) {
			n++
		}
	}
	return n
}

// steps returns a decimal number in steps of its last digit.
func steps(decimal string) int64 {
	n, _ := strconv.ParseInt(strings.Replace(decimal, ".", "", 1), 10, 64)
	return n
}

// checkGaps checks that a bill names each time whose energy it lacks, and marks exactly the steps with such a time.
func (v *variants) checkGaps() {
	b := v.plain
	if b.Station != nil {
		return
	}
	gapsIn := func(p period) (n int) {
		for _, m := range b.Missing {
			if p.has(min(m.From.UnixNano(), v.until-1)) || m.From.UnixNano() < p.from && p.from < m.Until.UnixNano() {
				n++
			}
		}
		return n
	}
	for _, s := range b.Steps {
		gaps := gapsIn(period{s.From.UnixNano(), s.Until.UnixNano()})
		v.want(b, "the gaps of step "+s.Local, []any{s.Missing, s.Complete}, []any{gaps, gaps == 0})
	}
	reach := 1 + v.tolerance
	if v.quirks["an unfinished interval is sent again in full"] || v.quirks["the meter is replaced within an interval"] {
		reach = int64(v.length) // a gap may begin after its interval does
	}
	for _, d := range v.truth {
		isAssumedAbsent := v.namesBreach(b.Assumptions.IDs(), period{d.at, d.at + 1})
		if v.has(d.at) && !d.in(b.Registers[0].Amount) && !isAssumedAbsent {
			v.want(b, fmt.Sprint("a gap at ", utc(d.at)), gapsIn(period{d.at, d.at + reach}) > 0, true)
		}
	}
}

// checkOneValue checks that import or export alone has the same amount as in a bill of both.
func (v *variants) checkOneValue() {
	register := v.plain.Registers[v.intN(2)]
	o := v.options
	o.Values = []string{register.Name}
	b := v.billWith(o, v.ledger, nil)
	v.want(b, register.Name+" alone", []any{len(b.Registers), b.Registers[0].Amount}, []any{1, register.Amount})
	if v.plain.Complete {
		v.want(b, register.Name+" alone", []any{b.Complete, b.Registers[0].U}, []any{true, register.U})
	}
}

func assessed(objections ...receipt.Objection) receipt.Assessment {
	return receipt.Assess(receipt.Facts{Verdict: receipt.Verified, AsOf: "2027-01-01T00:00:00Z", Objections: objections})
}

// checkCanary checks that a test signal adds as little to a bill as a measurement that never arrived.
func (v *variants) checkCanary() {
	if len(v.ledger) < 2 {
		return
	}
	i := v.intN(len(v.ledger))
	without := v.billWith(v.options, slices.Delete(slices.Clone(v.ledger), i, i+1), nil)
	b := v.billWith(v.options, v.ledger, map[*receipt.Measurement]receipt.Assessment{
		v.ledger[i]: assessed(receipt.Objection{ID: receipt.CanaryRevealed})})
	v.want(b, fmt.Sprint("the amount if measurement ", i, " is a canary"), b.Registers[0].Amount,
		without.Registers[0].Amount)
	if b.Registers[0].Amount != v.plain.Registers[0].Amount {
		v.quirks["a canary has energy"] = true
	}
}

// sums returns the sums of the bill, of its meters and of its steps.
func (v *variants) sums() []Sum {
	sums := []Sum{v.plain.Sum}
	for _, p := range v.plain.Meters {
		sums = append(sums, p.Sum)
	}
	for _, s := range v.plain.Steps {
		sums = append(sums, s.Sum)
	}
	return sums
}

func (v *variants) isWaveform() bool { return v.ledger[0].Sample.SamplesPerChannel > 0 }

// checkCounts checks the uncertainty, and the numbers of intervals or sessions in a complete bill.
func (v *variants) checkCounts() {
	b := v.plain
	if v.isWaveform() {
		v.want(b, "the uncertainty", steps(b.Registers[0].U), 7*b.Windows)
	}
	if !b.Complete || b.Registers[0].Amount != v.truthOf(v.period)[0] || v.hasFalseSession() {
		return
	}
	for _, s := range v.sums() {
		v.want(b, "the number of intervals or sessions", s.Windows, v.count(s.Registers[0].Amount))
	}
}

// checkReadings checks the opening and closing readings of a complete bill.
func (v *variants) checkReadings() {
	b := v.plain
	if !b.Complete {
		return
	}
	earlier := period{0, v.from}
	isSum := v.isWaveform() && v.meters == nil || b.Registers[0].PerSession
	if isSum && !v.isDamaged(earlier) && !v.isBroken(earlier) {
		v.want(b, "the opening reading", steps(b.Registers[0].Opening), v.truthOf(earlier)[0])
	}
	metersAlternate := v.spoilt && v.quirks["both meters measure some intervals"]
	if metersAlternate || v.quirks["the meter constant changes"] {
		v.excuse(readingsAddUp)
		return
	}
	for _, s := range v.sums() {
		for _, r := range s.Registers {
			if r.Opening != "" {
				v.want(b, "the difference of the readings", steps(r.Closing)-steps(r.Opening), r.Amount)
			}
		}
	}
}

// checkOpenEnds checks that a period without a beginning or an end includes everything on that side.
func (v *variants) checkOpenEnds() {
	o := v.options
	if v.oneIn(2) {
		o.FromUnixNano = 0
	} else {
		o.UntilUnixNano = 0
	}
	p := period{o.FromUnixNano, o.end()}
	if v.isDamaged(p) {
		b, err := assessedBillOf(o, v.ledger, v.canaries, v.meters...)
		isComplete := err == nil && b.Complete
		if !isComplete && !v.lacksEnergy(p) && !slices.ContainsFunc(v.disputed, p.has) {
			v.excuse(openCompleteness)
		}
		return
	}
	b := v.billWith(o, v.ledger, nil)
	if !v.namesBreach(b.Assumptions.IDs(), p) {
		v.want(b, "the amount with an open end", b.Registers[0].Amount, v.truthOf(p)[0])
	}
	lacksTime := func(m *receipt.Measurement) bool { return m.Result.Code == interval.ClockInvalid }
	if v.length == quarter && o.UntilUnixNano == 0 && slices.ContainsFunc(v.ledger, lacksTime) {
		v.excuse(openCompleteness) // that sample may lie beyond all others
		return
	}
	v.want(b, "whether a bill with an open end is complete", b.Complete, true)
}

// checkPeriodWithinInterval checks that a period in which no interval begins neither bills one nor claims to.
func (v *variants) checkPeriodWithinInterval() {
	if v.length == 0 {
		return
	}
	from := v.truth[v.intN(len(v.truth))].at + int64(v.length/10)
	b := v.billWith(Options{FromUnixNano: from, UntilUnixNano: from + int64(v.length/10)}, v.ledger, nil)
	v.want(b, "a period within an interval", []any{b.Windows, b.Complete}, []any{0, false})
	v.want(b, "a note on a billed interval", strings.Contains(b.String(), "billed in full"), false)
}

// checkObjections contests or corrects some measurements. The amount must stay, and the bill must mark exactly the
// energy of those measurements. If several have the same energy, any of them may be the billed one.
func (v *variants) checkObjections() {
	choices := []receipt.Assessment{assessed(), assessed(), assessed(),
		assessed(receipt.Objection{ID: receipt.MeterDoubted, Text: "doubted"}),
		assessed(receipt.Objection{ID: receipt.ParametersCorrected, Text: "corrected"})}
	assessments := map[*receipt.Measurement]receipt.Assessment{}
	for _, m := range v.ledger {
		assessments[m] = choices[v.intN(len(choices))]
	}
	b := v.billWith(v.options, v.ledger, assessments)
	v.want(b, "the sum with objections", b.Sum, v.plain.Sum)

	listed := map[receipt.Outcome]int64{receipt.OutcomeUnchallenged: b.Registers[0].Amount}
	worst := receipt.OutcomeUnchallenged
	for _, part := range b.Challenged {
		listed[part.Outcome] += part.Amounts[0].Number
		listed[receipt.OutcomeUnchallenged] -= part.Amounts[0].Number
		worst = min(worst, part.Outcome) // the alphabet happens to give the order of precedence
		v.quirks["energy is "+string(part.Outcome)] = true
		for _, d := range v.truth {
			if d.in(part.Amounts[0].Number) {
				v.want(b, fmt.Sprint("the listed counters include the energy of ", utc(d.at)),
					v.carries(d, func(m *receipt.Measurement) bool {
						s := m.Sample
						return s.MeterID == part.Meter && part.FirstCounter <= s.Counter && s.Counter <= part.LastCounter
					}), true)
			}
		}
	}
	for outcome, amount := range listed {
		for _, d := range v.truth {
			if d.in(amount) {
				v.want(b, fmt.Sprint("the energy of ", utc(d.at), " is ", outcome),
					v.carries(d, func(m *receipt.Measurement) bool { return assessments[m].Outcome == outcome }), true)
			}
		}
	}
	if b.Windows > 0 {
		v.want(b, "the outcome", []any{b.Assessment.Outcome, b.Complete},
			[]any{worst, v.plain.Complete && len(b.Challenged) == 0})
	}
	if v.hasFalseSession() {
		return
	}
	for i, s := range b.Steps {
		challenged := slices.ContainsFunc(v.truth, func(d delivered) bool {
			return d.in(s.Registers[0].Amount) && !d.in(listed[receipt.OutcomeUnchallenged])
		})
		for _, m := range v.ledger {
			if len(assessments[m].Objections) > 0 && v.billsUnfinished(s, m) {
				challenged = true // an objection concerns an amount of zero too
			}
		}
		v.want(b, "whether step "+s.Local+" is complete", s.Complete, v.plain.Steps[i].Complete && !challenged)
	}
}

// billsUnfinished reports whether step s has the empty last interval of m in place of a later copy with its energy.
// The digits of the step's amount do not show such an interval.
func (v *variants) billsUnfinished(s Step, m *receipt.Measurement) bool {
	start, isUnfinished := v.unfinished[m]
	step := period{s.From.UnixNano(), s.Until.UnixNano()}
	if !isUnfinished || !step.has(start) {
		return false
	}
	isLeftOut := func(d delivered) bool { return d.at == start && !d.in(s.Registers[0].Amount) }
	return slices.ContainsFunc(v.truth, isLeftOut)
}
