package billing

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// This file is the model of bills. It knows the energy that was delivered, and nothing about pages, registers or
// counters. The generators pass that truth through a device and a delivery:
//
//	modelstation_test.go        charging stations
//	modelstationresets_test.go  resets of their registers
//	modelmeter_test.go          waveform meters, and the delivery of samples
//	modelintervals_test.go      interval meters
//	modelvariants_test.go       further checks of one period: objections, canaries, open ends and details
//
// Bills must keep the five properties in docs/reference/measurements.md#bills when a delivery loses, repeats and
// reorders data. A complete bill or step must equal the truth, or name an assumption that the generated history
// broke. The generators break each assumption, and no bill is excused from that rule.
//
// A fault in a delivery damages only the time around it, and the bills of all other periods must become complete. A
// bill must be incomplete if its energy never arrives, or if the ledger contradicts itself. The remaining bills of a
// damaged time may stay incomplete, and are then excused. With -v, the test prints the share of the 1,200 deliveries
// that have an excused bill, and it fails above maxExcusedPercent:
//
//	check                              excused  reason
//	properties 1, 2, 4 and 5            0 %
//	3                                  17.2 %   the energy has arrived, but there is damage nearby
//	3, for a period with an open end    8.0 %   the same, or a sample has no time
//	the readings differ by the amount   3.1 %   the meter constant changes, or two meters alternate
//	any check                          21.8 %
//
// The test also prints how many bills of undamaged periods name an assumption. The generators avoid most of the cases
// in docs/reference/measurements.md#exceptions, so the shares omit them.
//
// Another 400 deliveries are of charging stations whose registers are reset. Any of their bills may be incomplete, so
// they are not in those shares either. The other properties apply, with three exceptions. The generator leaves out a
// session that joins records from both sides of a reset. If one of the station's clocks is not synchronised, an
// amount may change as its bill becomes incomplete. If pages from both sides of a restart can be confused, an
// incomplete bill may count energy twice.
//
// With or without a reset, no meter stalls directly after a restart whose pages can be lost. If it stalls directly
// before one, the next session is not signed again. If a wrong clock gives two sessions the same begin, and there is
// no running total, an amount may change as its bill becomes incomplete. The generator also leaves out a session that
// joins records from both sides of a restart and of energy that flowed between sessions.
//
// Separate deliveries, and windows of generated modules, have their own generator in modeldeliveries_test.go. It
// includes heartbeats during a delivery, hidden test signals, hidden conflicts and recordings that are sent twice, and
// excuses none of them. `make bills` runs it for a tenth as many histories.

var deliveries = flag.Int("deliveries", 0, "number of deliveries to generate from a fresh seed")

// A delivered is one true session, interval or window. The import of the nth is 3^n units, so the digits of a bill's
// amount in base 3 show how often the bill counts each.
type delivered struct {
	at      int64 // determines its period
	amounts pair
}

// A history is the truth, and what reached the ledger.
type history struct {
	*rapid.T

	unit   int64 // of the imports, in the scale of the bill
	truth  []delivered
	cuts   []int64 // ascending times at which periods can begin and end
	zone   *time.Location
	every  Every
	ledger []*receipt.Measurement // in the order of arrival
	meters []string               // nil if there is only one
	quirks map[string]bool
	// length is that of an interval or a window. It is 0 for a station.
	length time.Duration
	// tolerance is the largest gap or overlap between two sound windows.
	tolerance int64
	// canaries holds the assessments of the test signals on the ledger. Their energy is not in the truth.
	canaries map[*receipt.Measurement]receipt.Assessment
	// unfinished holds the samples whose last interval was signed before it had any energy, with that interval's
	// start.
	unfinished map[*receipt.Measurement]int64
	// damaged holds the times for which data is lost or the device misbehaved. All other bills must become complete.
	damaged []period
	// disputed holds the times at which the ledger contradicts itself. Their bills must become incomplete.
	disputed []int64
	// mayHideReset is set if a station's register is reset, and a clock that is not synchronised may fail to show it.
	mayHideReset bool
	// sharesBegin is set if a wrong clock gives two sessions the same begin, and no running total tells them apart.
	sharesBegin bool
	// mayCountTwice is set if a station's register is reset, and a session may join records across a restart.
	mayCountTwice bool
	// broken holds the assumptions that are false in this history.
	broken  []breach
	spoilt  bool            // a sample is lost, refused or late
	excused map[string]bool // the checks that were skipped for at least one bill
	log     []string
	draws   uint64
}

func newHistory(t *rapid.T) *history {
	return &history{
		T:          t,
		zone:       time.UTC,
		quirks:     map[string]bool{},
		canaries:   map[*receipt.Measurement]receipt.Assessment{},
		unfinished: map[*receipt.Measurement]int64{},
		excused:    map[string]bool{},
	}
}

// The checks from which a bill can be excused. All others apply to every bill of every delivery.
const (
	completeness     = "3"
	openCompleteness = "3, for a period with an open end"
	readingsAddUp    = "the readings differ by the amount"
)

// maxExcusedPercent limits the share of the deliveries that the fixed seeds excuse from each check.
var maxExcusedPercent = map[string]int{
	"1":              0,
	"2":              0,
	completeness:     18,
	"4":              0,
	"5":              0,
	openCompleteness: 9,
	readingsAddUp:    4,
	anyCheck:         23,
}

const anyCheck = "any check"

func (h *history) excuse(check string) {
	h.excused[check] = true
	h.excused[anyCheck] = true
}

// intN draws a number below n. Rapid prefers small numbers, which would make most choices alike, so they are
// scrambled. Zero stays zero, and a failure shrinks towards it.
func (h *history) intN(n int) int {
	x := rapid.Uint64().Draw(h.T, "")
	if x == 0 {
		return 0
	}
	h.draws++
	return rand.New(rand.NewPCG(x, h.draws)).IntN(n)
}

func (h *history) oneIn(n int) bool { return h.intN(n) == n-1 }

// quirk reports whether something happens, with a chance of one in n.
func (h *history) quirk(name string, n int) bool {
	happens := h.oneIn(n)
	if happens {
		h.quirks[name] = true
		h.logf("%s", name)
	}
	return happens
}

// damage allows incomplete bills for the periods that contain a time from earliest to latest, inclusive.
func (h *history) damage(earliest, latest int64) {
	h.damaged = append(h.damaged, period{earliest, latest + 1})
}

// A breach is an assumption that is false, and the times at which that can make a bill wrong.
type breach struct {
	id AssumptionID
	period
}

// breaks records that the history breaks an assumption. That can falsify the bills of the periods that contain a time
// from earliest to latest, inclusive.
func (h *history) breaks(id AssumptionID, earliest, latest int64) {
	h.logf("broken: %s, from %v to %v", id, utc(earliest), utc(latest))
	h.broken = append(h.broken, breach{id, period{earliest, latest + 1}})
}

func (h *history) isBroken(p period) bool {
	return slices.ContainsFunc(h.broken, func(b breach) bool { return b.overlaps(p) })
}

// namesBreach reports whether the history breaks one of the named assumptions in p.
func (h *history) namesBreach(named []AssumptionID, p period) bool {
	return slices.ContainsFunc(h.broken, func(b breach) bool { return b.overlaps(p) && slices.Contains(named, b.id) })
}

// endOfTime is later than every period.
const endOfTime = math.MaxInt64 - 1

func (h *history) isDamaged(p period) bool {
	return slices.ContainsFunc(h.damaged, p.overlaps)
}

func (h *history) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

// deliver adds to the truth, and returns the amounts in units.
func (h *history) deliver(at, export int64) pair {
	imported := int64(1)
	for range h.truth {
		imported *= 3
	}
	h.truth = append(h.truth, delivered{at, pair{imported * h.unit, export * h.unit}})
	return pair{imported, export}
}

// reveal marks m as a test signal.
func (h *history) reveal(m *receipt.Measurement) {
	h.canaries[m] = assessed(receipt.Objection{ID: receipt.CanaryRevealed})
}

// canaryImport is the energy of a test signal, in units. It looks like the first delivery counted twice.
const canaryImport = 2

func shuffle[T any](h *history, list []T) {
	for i := range list {
		j := i + h.intN(len(list)-i)
		list[i], list[j] = list[j], list[i]
	}
}

// verdict is the part of a bill that the model judges.
type verdict struct {
	amounts  pair
	complete bool
	assumed  []AssumptionID
	steps    []Step
	text     fmt.Stringer
}

func verdictOf(b *Bill) verdict {
	return verdict{
		amounts:  pair{b.Registers[0].Amount, b.Registers[1].Amount},
		complete: b.Complete,
		assumed:  b.Assumptions.IDs(),
		steps:    b.Steps,
		text:     b,
	}
}

type period struct{ from, until int64 }

func (p period) has(at int64) bool { return at >= p.from && at < p.until }

func (p period) overlaps(other period) bool { return p.from < other.until && other.from < p.until }

func (h *history) require(holds bool, property string, p period, arrived int, v verdict) {
	if !holds {
		h.Fatalf("%s\nfrom %v until %v, after %d of %d measurements:\n%v\n%s", property, utc(p.from), utc(p.until), arrived,
			len(h.ledger), v.text, strings.Join(h.log, "\n"))
	}
}

func (h *history) truthOf(p period) (sum pair) {
	for _, d := range h.truth {
		if p.has(d.at) {
			sum = plus(sum, d.amounts)
		}
	}
	return sum
}

// once reports whether an imported amount counts nothing twice, and nothing that was not delivered.
func (h *history) once(amount int64) bool {
	rest := amount / h.unit
	for range h.truth {
		if rest%3 == 2 {
			return false
		}
		rest /= 3
	}
	return rest == 0 && amount%h.unit == 0
}

// carries reports whether a billable measurement for which the filter is true has the energy of d.
func (h *history) carries(d delivered, filter func(*receipt.Measurement) bool) bool {
	return slices.ContainsFunc(h.ledger, func(m *receipt.Measurement) bool {
		_, isCanary := h.canaries[m]
		late := m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE
		return m.Result.Code == abi.CodeValid && !late && !isCanary && d.in(m.Result.Values[0]) && filter(m)
	})
}

// lacksEnergy reports whether some energy of p never reaches the ledger in a billable measurement. That includes an
// interval of the previous period that extends into p, unless another meter has a part of it.
func (h *history) lacksEnergy(p period) bool {
	arrives := func(d delivered) bool { return h.carries(d, func(*receipt.Measurement) bool { return true }) }
	leadIn := period{p.from, p.from}
	if h.length > 0 {
		leadIn.from -= int64(h.length) - h.tolerance - 1
	}
	return slices.ContainsFunc(h.truth, func(d delivered) bool {
		if leadIn.has(d.at) {
			return !slices.ContainsFunc(h.truth, func(part delivered) bool { return part.at == d.at && arrives(part) })
		}
		return p.has(d.at) && !arrives(d)
	})
}

// A census counts the bills of one kind of device.
type census struct {
	bills, complete int
	// The other counts are of the sound periods, after all data has arrived.
	sound, soundComplete, soundAssuming int
	// falsified counts the complete bills that differ from the truth, by the kinds of assumption that they name.
	falsified map[AssumptionID]int
}

func (c *census) add(h *history, p period, arrived int, v verdict) {
	c.bills++
	if v.complete {
		c.complete++
	}
	if v.complete && v.amounts != h.truthOf(p) {
		for _, id := range v.assumed {
			c.falsified[id]++
		}
	}
	if arrived < len(h.ledger) || h.isDamaged(p) || h.isBroken(p) {
		return
	}
	c.sound++
	if v.complete {
		c.soundComplete++
	}
	if len(v.assumed) > 0 {
		c.soundAssuming++
	}
}

// check bills each period and their union at several points of the delivery, and adds the bills to counts.
func (h *history) check(counts *census) {
	union := period{h.cuts[0], h.cuts[len(h.cuts)-1]}
	settled := map[period]pair{}
	for _, arrived := range h.checkpoints() {
		checkedBill := func(p period) verdict {
			v := h.bill(h.ledger[:arrived], p)
			h.checkAmounts(p, arrived, v)
			earlier, was := settled[p]
			isWithdrawn := (h.mayHideReset || h.sharesBegin) && !v.complete // exceptions in the docs
			h.require(!was || earlier == v.amounts || isWithdrawn, "2: more data changed the amount of a complete bill",
				p, arrived, v)
			if arrived == len(h.ledger) {
				h.checkCompleteness(p, v)
			}
			counts.add(h, p, arrived, v)
			if v.complete && !h.namesBreach(v.assumed, p) {
				settled[p] = v.amounts
			}
			return v
		}

		var sum pair
		partsComplete := true
		for i := range h.cuts[1:] {
			part := checkedBill(period{h.cuts[i], h.cuts[i+1]})
			sum = plus(sum, part.amounts)
			partsComplete = partsComplete && part.complete
		}
		v := checkedBill(union)
		h.require(sum == v.amounts, fmt.Sprint("4: adjacent bills add up to ", sum), union, arrived, v)
		h.require(v.complete || !partsComplete, "4: adjacent bills are complete, but not their union",
			union, arrived, v)
		h.checkEndOfData(arrived)
	}
}

// checkpoints returns the numbers of measurements after which to bill. A station's bills are slow, so it gets few.
func (h *history) checkpoints() (points []int) {
	all := len(h.ledger)
	chosen := []int{h.intN(all + 1), h.intN(all + 1), all - 1, all}
	for arrived := range all + 1 {
		if h.length > 0 || slices.Contains(chosen, arrived) {
			points = append(points, arrived)
		}
	}
	return points
}

func plus(a, b pair) pair { return pair{a[0] + b[0], a[1] + b[1]} }

// checkAmounts checks what applies to any bill, however little data has arrived.
func (h *history) checkAmounts(p period, arrived int, v verdict) {
	require := func(holds bool, property string) { h.require(holds, property, p, arrived, v) }
	require(!v.complete || v.amounts == h.truthOf(p) || h.namesBreach(v.assumed, p),
		"1: a complete bill differs from the truth, and names no assumption that the history broke")
	isExcepted := h.mayCountTwice && !v.complete // an exception in the docs
	require(h.once(v.amounts[0]) || isExcepted, "5: the bill counts energy twice, or a canary")
	var sum pair
	for _, s := range v.steps {
		amounts := pair{s.Registers[0].Amount, s.Registers[1].Amount}
		sum = plus(sum, amounts)
		step := period{s.From.UnixNano(), s.Until.UnixNano()}
		require(!s.Complete || amounts == h.truthOf(step) || h.namesBreach(s.Assumptions, step),
			"1: a complete step differs from the truth, and names no assumption that the history broke")
	}
	require(v.steps == nil || sum == v.amounts, "4: the steps do not add up to the bill")
}

// checkCompleteness checks the verdict on a period after the whole delivery.
func (h *history) checkCompleteness(p period, v verdict) {
	require := func(holds bool, property string) { h.require(holds, property, p, len(h.ledger), v) }
	switch {
	case slices.ContainsFunc(h.disputed, p.has):
		require(!v.complete || h.namesBreach(v.assumed, p),
			"1: the ledger contradicts itself, but the bill is complete")
	case !h.isDamaged(p):
		require(v.complete, "3: all data of a sound period arrived, but the bill is incomplete")
	case h.lacksEnergy(p):
		require(!v.complete || h.namesBreach(v.assumed, p), "1: energy is not on the ledger, but the bill is complete")
	case !v.complete:
		h.excuse(completeness) // the energy is there, but the damage may keep the bill from proving that
	}
}

// checkEndOfData checks the bills of a continuous meter that end with the newest arrival, and that have no given end.
func (h *history) checkEndOfData(arrived int) {
	if h.length == 0 || arrived == 0 {
		return
	}
	for _, until := range []int64{h.extent(h.ledger[arrived-1]).until, 0} {
		o := Options{FromUnixNano: h.cuts[0], UntilUnixNano: until, Zone: h.zone, Every: h.every}
		b, err := assessedBillOf(o, h.ledger[:arrived], h.canaries, h.meters...)
		if errors.Is(err, ErrNothing) {
			continue
		}
		if err != nil {
			h.Fatal(err)
		}
		p := period{o.FromUnixNano, b.Until.UnixNano()}
		brokenForAll := h.broken
		if h.truthOf(period{p.until - h.tolerance, p.until}) != (pair{}) {
			h.breaks(NextWindowOnTime, p.until-h.tolerance, p.until-1) // but only for a period with this end
		}
		h.checkAmounts(p, arrived, verdictOf(b))
		h.broken = brokenForAll
	}
}

// midnights are local midnights next to a change of the clocks, or in zones with unusual offsets.
var midnights = []struct{ zone, date string }{{"UTC", "2026-11-01"}, {"Europe/Berlin", "2026-03-29"},
	{"Europe/Berlin", "2026-10-25"}, {"America/Santiago", "2026-09-06"}, {"America/Havana", "2026-11-01"},
	{"Australia/Lord_Howe", "2026-04-05"}, {"Asia/Kathmandu", "2026-03-01"}}

// Each device gets a third of the deliveries. Stations whose registers are reset get as many again; none of those
// is sound, so they are not in the shares of excused deliveries. Without -deliveries, the seeds are fixed.
func TestBillsAgreeWithTheTruth(t *testing.T) {
	const coveringChecks = 400 // enough to generate every quirk
	seed := uint64(1)
	checks := testtier.Sample(t, 60, coveringChecks)
	if *deliveries > 0 || os.Getenv(testseed.Variable) != "" {
		seed, checks = testseed.New(t), max(checks, (*deliveries+2)/3)
	}
	asked := checks
	if testing.Short() {
		asked *= 5 // rapid then runs a fifth of the checks, which are too few to cover every quirk
	}
	for name, value := range map[string]any{"rapid.checks": asked, "rapid.nofailfile": true,
		"rapid.seed": rand.New(rand.NewPCG(seed, 0)).Uint64()} {
		if err := flag.Set(name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	zones := map[string]*time.Location{}
	for _, m := range midnights {
		zones[m.zone] = zoneNamed(t, m.zone)
	}
	generated := 0
	excused := map[string]int{}
	for _, device := range []struct {
		name     string
		generate func(h *history, midnight time.Time)
		quirks   int
	}{
		{"station", generateStation, 32},
		{"intervals", generateIntervals, 27},
		{"waveform", generateWaveform, 16},
		{"resets", generateResets, 38},
	} {
		t.Run(device.name, func(t *testing.T) {
			var sound int
			counts := census{falsified: map[AssumptionID]int{}}
			quirks := map[string]int{}
			rapid.Check(t, func(t *rapid.T) {
				h := newHistory(t)
				m := midnights[h.intN(len(midnights))]
				date, _ := time.Parse(time.DateOnly, m.date)
				h.zone = zones[m.zone]
				device.generate(h, utc(midnight(date.Year(), date.Month(), date.Day(), h.zone)))
				h.check(&counts)
				h.checkVariants()
				for name := range h.quirks {
					quirks[name]++
				}
				if h.quirks[quirkReset] {
					return
				}
				generated++
				if len(h.damaged) == 0 {
					sound++
				}
				for check := range h.excused {
					excused[check]++
				}
			})
			t.Logf("%d deliveries, %d of them sound; %d bills, %d of them complete",
				checks, sound, counts.bills, counts.complete)
			t.Logf("%d bills of sound periods, of which %d are complete and %d name an assumption",
				counts.sound, counts.soundComplete, counts.soundAssuming)
			t.Logf("complete bills that differ from the truth, by their assumptions: %v", counts.falsified)
			for _, name := range slices.Sorted(maps.Keys(quirks)) {
				t.Logf("%7d  %s", quirks[name], name)
			}
			if seed != 1 && (device.name == "station" || device.name == "resets") {
				device.quirks -= 2 // another seed may miss the rarest ones
			}
			lacksQuirks := len(quirks) < device.quirks
			lacksVerdicts := sound < checks/10 || counts.complete < counts.bills/10
			if device.name == "resets" {
				lacksVerdicts = counts.complete < counts.bills/20
			}
			if checks >= coveringChecks && (lacksQuirks || lacksVerdicts) {
				t.Errorf("the deliveries cover too little: want %d quirks", device.quirks)
			}
		})
	}
	// Other seeds, fewer checks or only some devices give other shares.
	limitsApply := seed == 1 && checks >= coveringChecks && generated == 3*checks
	for _, check := range slices.Sorted(maps.Keys(maxExcusedPercent)) {
		percent := 100 * float64(excused[check]) / float64(max(1, generated))
		t.Logf("%4.1f %% of the deliveries have a bill that is excused from: %s", percent, check)
		if limit := maxExcusedPercent[check]; limitsApply && percent > float64(limit) {
			t.Errorf("too many deliveries are excused from %q: want at most %d %%", check, limit)
		}
	}
}
