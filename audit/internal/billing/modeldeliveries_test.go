package billing

// This file generates the histories of a dispenser, and compares their bills with the truth.

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/testseed"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// The model counts in µL and in mg. unitPowers has the size of each unit in those, as a power of ten.
var (
	unitPowers = map[string]int{"mL": 3, "L": 6, "l": 6, "hL": 8, "m3": 9, "g": 3, "kg": 6, "t": 9}
	unitsOf    = [][]string{{"mL", "L", "l", "hL", "m3"}, {"g", "kg", "t"}}
)

// A pumpEvent is a sample or a heartbeat that a dispenser signed.
type pumpEvent struct {
	minute  int
	counter uint64
	kind    string           // "sale", "heartbeat", or one of oddKinds
	truth   map[string]int64 // the delivered quantities and their uncertainties, by name
	row     Row
	// tested reports that a canary test was committed before the sample, and is never revealed.
	tested bool
	// conflictsUnproven is the same for all events of a history.
	conflictsUnproven bool
	breaks            AssumptionID // the assumption that the event makes false, if any
}

var oddKinds = []string{"canary", "refused canary", "refused", "late", "contested", "conflict"}

// hiddenKinds are the samples that signed data cannot tell from a sale.
var hiddenKinds = map[string]AssumptionID{
	"long sale":       IdleAtHeartbeat, // the meter signs a heartbeat before it ends
	"hidden canary":   NoHiddenTest,
	"hidden conflict": NoHiddenConflict, // a second sale has the same counter, and never reaches the ledger
}

// At pumpRate, a sample lasts at most 262 s.
const (
	pumpRate           = 500 // Hz
	longestSaleMinutes = 4
)

func minute(n int) int64 { return at(time.Duration(n) * time.Minute) }

// drawVersion returns the values of a version of a module, in a random order and with random units and scales.
func drawVersion(rng *rand.Rand, names []string) []approval.Field {
	fields := []approval.Field{{Name: "temperature", Unit: "K"}}
	for i, name := range names {
		unit := unitsOf[i][rng.IntN(len(unitsOf[i]))]
		scale := rng.IntN(5) - unitPowers[unit]
		fields = append(fields, approval.Field{Name: name, Unit: unit, Scale: scale},
			approval.Field{Name: name + approval.UncertaintySuffix, Unit: unit, Scale: scale})
	}
	rng.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return fields
}

// ownRow returns a measurement of one minute by a module that is not built in.
func ownRow(counter uint64, start int, fields []approval.Field, values ...int64) Row {
	m := window("pump", counter, minute(start), time.Minute)
	m.Sample.SampleRateMillihertz = 1000 * pumpRate
	m.Sample.SamplesPerChannel = 60 * pumpRate
	m.Approval = digest.Plain(fmt.Append(nil, fields))
	m.Claim.Algorithm = m.Approval
	m.Result.Values = values
	m.Sample.RawDigest = digest.Plain(fmt.Append(nil, "recording ", counter))
	if counter > 1 {
		m.Sample.Previous = digest.Digest{1}
	}
	return Row{Measurement: m, Reading: &receipt.Reading{Fields: fields}}
}

func (e *pumpEvent) measure(rng *rand.Rand, fields []approval.Field) {
	e.truth = map[string]int64{}
	var values []int64
	for _, f := range fields {
		steps := 1 + rng.Int64N(99_999)
		values = append(values, steps)
		e.truth[f.Name] = steps * int64(math.Pow10(f.Scale+unitPowers[f.Unit]))
	}
	e.setRow(fields, values...)
}

// setRow gives e the measurement that its kind calls for.
func (e *pumpEvent) setRow(fields []approval.Field, values ...int64) {
	e.row = ownRow(e.counter, e.minute, fields, values...)
	if e.tested {
		e.row.CanaryRisk = CanaryUnrevealed
	}
	facts := receipt.Facts{Verdict: receipt.Verified, AsOf: "2026-02-01T00:00:00Z"}
	if strings.HasPrefix(e.kind, "refused") {
		e.row.Measurement.Result.Code = 1
		e.row.Measurement.Result.Values = nil
		facts.Refusal = "OUT_OF_FUEL"
	}
	switch e.kind {
	case "canary", "refused canary":
		facts.Objections = []receipt.Objection{{ID: receipt.CanaryRevealed}}
		e.truth = nil
	case "contested":
		facts.Objections = []receipt.Objection{{ID: receipt.MeterDoubted, Text: "doubted"}}
	case "late":
		e.row.Measurement.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
	}
	e.row.Assessment = receipt.Assess(facts)
}

// end returns the minute at which the recording of a sample ends.
func (e *pumpEvent) end() int {
	return e.minute + int(e.row.Measurement.Sample.SamplesPerChannel)/(60*pumpRate)
}

// drawRecording may give e the recording of one of the last events. If that recording has not ended yet, the meter has
// sent it again. Otherwise another delivery happens to have the same signal.
func (e *pumpEvent) drawRecording(rng *rand.Rand, history []pumpEvent) {
	if len(history) == 0 || rng.IntN(3) > 0 {
		return
	}
	earlier := history[max(0, len(history)-1-rng.IntN(3))]
	if earlier.kind == "heartbeat" {
		return
	}
	own := e.row.Measurement.Sample
	own.RawDigest = earlier.row.Measurement.Sample.RawDigest
	own.SamplesPerChannel = earlier.row.Measurement.Sample.SamplesPerChannel
}

// repeats reports whether e and other are two samples that have the same recording, at overlapping times.
func (e *pumpEvent) repeats(other pumpEvent) bool {
	if e.kind == "heartbeat" || other.kind == "heartbeat" || e.counter == other.counter {
		return false
	}
	return e.row.Measurement.Sample.RawDigest == other.row.Measurement.Sample.RawDigest && e.overlaps(other)
}

func (e *pumpEvent) overlaps(other pumpEvent) bool {
	return e.minute < other.end() && other.minute < e.end()
}

const pumpMinutes = 10

// drawPump returns all that a meter signed, until after pumpMinutes. Without deliveries, it measures every minute.
func drawPump(rng *rand.Rand, o Options) (history []pumpEvent) {
	fields := drawVersion(rng, o.Values)
	conflictsUnproven := o.Deliveries && rng.IntN(8) == 0
	committedAt := rng.IntN(5 * pumpMinutes) // most histories end earlier
	var counter uint64
	for now := 0; ; now++ {
		e := pumpEvent{minute: now, counter: counter, kind: "heartbeat", conflictsUnproven: conflictsUnproven}
		if rng.IntN(4) == 0 {
			fields = drawVersion(rng, o.Values)
		}
		if !o.Deliveries || counter == 0 || rng.IntN(3) > 0 {
			early := e // a heartbeat that does not know of the sample yet
			counter++
			e.counter = counter
			e.tested = now >= committedAt
			e.drawKind(rng, o)
			e.measure(rng, fields)
			switch {
			case e.kind == "long sale":
				minutes := 1 + rng.IntN(longestSaleMinutes)
				e.row.Measurement.Sample.SamplesPerChannel *= uint32(minutes)
				now += minutes
				early.minute = now
				history = append(history, early)
			case o.Deliveries:
				// A file is dated when it is sent, so it can last beyond the start of the next.
				e.row.Measurement.Sample.SamplesPerChannel *= uint32(1 + rng.IntN(2))
				e.drawRecording(rng, history)
			}
		}
		history = append(history, e)
		if e.minute >= pumpMinutes {
			return drawIdleEnd(rng, o, history, now)
		}
		if o.Deliveries {
			now += rng.IntN(3) - 1 // a pause, or another event at the same time
		}
	}
}

func (e *pumpEvent) drawKind(rng *rand.Rand, o Options) {
	switch {
	case e.tested && rng.IntN(3) == 0:
		e.kind = "hidden canary"
	case e.conflictsUnproven && rng.IntN(4) == 0:
		e.kind = "hidden conflict"
	case o.Deliveries && rng.IntN(5) == 0:
		e.kind = oddKinds[rng.IntN(len(oddKinds))]
	case o.Deliveries && rng.IntN(8) == 0:
		e.kind = "long sale"
	default:
		e.kind = "sale"
	}
	e.breaks = hiddenKinds[e.kind]
}

// drawIdleEnd may append a heartbeat of up to twice pumpMinutes after now.
func drawIdleEnd(rng *rand.Rand, o Options, history []pumpEvent, now int) []pumpEvent {
	if !o.Deliveries || rng.IntN(2) == 0 {
		return history
	}
	last := history[len(history)-1]
	return append(history, pumpEvent{minute: now + rng.IntN(2*pumpMinutes), counter: last.counter, kind: "heartbeat"})
}

func sourceOf(rows ...Row) Source {
	return Source{ID: "pump", First: &rows[0], Rows: func(int64) iter.Seq2[Row, error] {
		return func(yield func(Row, error) bool) {
			for _, row := range rows {
				if !yield(row, nil) {
					return
				}
			}
		}
	}}
}

// pumpBill bills the events that have arrived. It returns nil if there is nothing to bill.
func pumpBill(t *testing.T, o Options, arrived []pumpEvent) *Bill {
	t.Helper()
	var rows []Row
	var newest *heartbeat.Heartbeat
	var conflicts []Conflict
	var conflictsUnproven bool
	for _, e := range arrived {
		if e.kind == "heartbeat" {
			newest = &heartbeat.Heartbeat{AtUnixNano: minute(e.minute), NewestCounter: e.counter}
			continue
		}
		rows = append(rows, e.row)
		conflictsUnproven = e.conflictsUnproven
		if e.kind == "conflict" {
			conflicts = append(conflicts, Conflict{e.counter, minute(e.minute)})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	source := sourceOf(rows...)
	source.Heartbeat = newest
	source.Conflicts = conflicts
	source.ConflictsUnproven = conflictsUnproven
	b, err := Read(o, source)
	if errors.Is(err, ErrNothing) && (o.FromUnixNano == 0 || o.UntilUnixNano == 0) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A pumpSum describes the samples of a period.
type pumpSum struct {
	measured   int64 // what they show
	delivered  int64 // what flowed
	undisputed bool
	repeated   bool // another sample, of any period, has the same recording at an overlapping time
	tested     bool // a measured sample follows an unrevealed commitment
	broken     []AssumptionID
}

// pumpTruth adds up one quantity of a period.
func pumpTruth(events []pumpEvent, name string, from, until time.Time) pumpSum {
	sum := pumpSum{undisputed: true}
	for _, e := range events {
		if when := utc(minute(e.minute)); when.Before(from) || !when.Before(until) || e.truth == nil {
			continue
		}
		if slices.Contains(oddKinds, e.kind) {
			sum.undisputed = false
		}
		if slices.ContainsFunc(events, e.repeats) {
			sum.repeated = true
		}
		if e.kind == "refused" || e.kind == "late" {
			continue
		}
		sum.measured += e.truth[name]
		sum.tested = sum.tested || e.tested
		switch e.kind {
		case "hidden canary":
		case "hidden conflict":
			sum.delivered += 2 * e.truth[name]
		default:
			sum.delivered += e.truth[name]
		}
		if e.breaks != "" {
			sum.broken = append(sum.broken, e.breaks)
		}
	}
	return sum
}

// inModelUnits converts a decimal of a bill. It returns -1 unless the result is a whole number.
func inModelUnits(decimal, unit string) int64 {
	number, ok := new(big.Rat).SetString(fmt.Sprintf("0%se%d", decimal, unitPowers[unit]))
	if !ok || !number.IsInt() {
		return -1
	}
	return number.Num().Int64()
}

// checkPumpBill checks a bill and its steps. Each must equal the sum of the deliveries that have arrived, which gives
// properties 4 and 5. If it is complete, it must also equal the truth or name an assumption that the history broke,
// which gives properties 1 and 2. No assumption excuses a delivery that the ledger has twice. Until both of its
// samples have arrived, nothing shows which is the copy, so either counts as the delivery.
func checkPumpBill(t *testing.T, b *Bill, history, arrived []pumpEvent, seen map[string]int) {
	t.Helper()
	whole := Step{From: b.From, Until: b.Until, Sum: b.Sum, Complete: b.Complete, Assumptions: b.Assumptions.IDs()}
	for _, s := range append([]Step{whole}, b.Steps...) {
		for _, r := range s.Registers {
			got := inModelUnits(r.Difference, r.Unit)
			known := pumpTruth(arrived, r.Name, s.From, s.Until)
			truth := pumpTruth(history, r.Name, s.From, s.Until)
			isNamed := func(id AssumptionID) bool { return slices.Contains(s.Assumptions, id) }
			named := slices.IndexFunc(truth.broken, isNamed)
			wrong := got != truth.delivered || !truth.undisputed
			if got != known.measured || s.Complete && wrong && named < 0 {
				t.Fatalf("%s from %v is %d; arrived: %+v; truth: %+v\n%s", r.Name, s.From, got, known, truth, b)
			}
			if s.Complete && known.repeated {
				t.Fatalf("a delivery from %v was sent twice, but the bill is complete\n%s", s.From, b)
			}
			if s.Complete && wrong {
				seen["falsified by "+string(truth.broken[named])]++
			}
		}
	}
	tested := pumpTruth(arrived, "", b.From, b.Until).tested
	if slices.Contains(whole.Assumptions, NoHiddenTest) != tested {
		t.Fatalf("a billed sample follows an unrevealed commitment: %v, but the bill assumes %v", tested, b.Assumptions)
	}
	for _, r := range b.Registers {
		want := pumpTruth(arrived, r.Name+approval.UncertaintySuffix, b.From, b.Until).measured
		if got := inModelUnits(r.U, r.Unit); got != want {
			t.Fatalf("the uncertainty of %s is %d, want %d\n%s", r.Name, got, want, b)
		}
	}
}

// checkPump lets a history arrive in a random order, and bills a period after each arrival. Every bill but the last
// therefore has losses. It returns the last bill.
func checkPump(t *testing.T, rng *rand.Rand, o Options, history []pumpEvent, seen map[string]int) (b *Bill) {
	t.Helper()
	turns := rng.Perm(len(history))
	for now := range history {
		var arrived []pumpEvent
		for i, e := range history {
			if turns[i] <= now {
				arrived = append(arrived, e)
			}
		}
		if b = pumpBill(t, o, arrived); b != nil {
			checkPumpBill(t, b, history, arrived, seen)
		}
	}
	return b
}

// Without -deliveries, the seeds are fixed.
func TestBillsAgreeWithTheTruthOfGeneratedModules(t *testing.T) {
	seen := map[string]int{}
	seeds := testtier.Sample(t, 100, 600)
	var firstSeed uint64
	if *deliveries > 0 || os.Getenv(testseed.Variable) != "" {
		firstSeed = testseed.New(t)
		seeds = max(seeds, *deliveries/10) // each history has about 50 bills
	}
	for i := range uint64(seeds) {
		seed := firstSeed + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := instrument.NewRand(seed, 1)
			o := Options{Deliveries: seed%4 != 0, Every: Every(2 * time.Minute),
				Zone:   time.FixedZone("", 60*rng.IntN(600)),
				Values: []string{fmt.Sprint("v", rng.IntN(99)), fmt.Sprint("m", rng.IntN(99))}}
			history := drawPump(rng, o)
			var log []string
			for _, e := range history {
				log = append(log, e.String())
				seen[e.kind]++
			}
			countPairs(history, seen)
			defer func() {
				if t.Failed() {
					t.Log(strings.Join(log, "\n"))
				}
			}()
			conflict := slices.ContainsFunc(history, func(e pumpEvent) bool { return e.kind == "conflict" })
			cut := 1 + rng.IntN(pumpMinutes-1)
			for _, period := range [][2]int64{{0, minute(cut)}, {minute(cut), minute(pumpMinutes)},
				{minute(0), minute(pumpMinutes)}, {minute(cut), 0}} {
				o.FromUnixNano = period[0]
				o.UntilUnixNano = period[1]
				b := checkPump(t, rng, o, history, seen)
				if conflict || o.UntilUnixNano == 0 {
					continue
				}
				truth := pumpTruth(history, "", b.From, b.Until)
				sound := truth.undisputed && !truth.repeated
				if sound && !b.Complete { // property 3
					t.Fatalf("all data has arrived, but the bill is incomplete:\n%s", b)
				}
				if sound && len(truth.broken) == 0 {
					countSoundBill(b, seen)
				}
			}
		})
	}

	wanted := slices.Concat([]string{"heartbeat", "sound period"}, oddKinds, pairKinds)
	for kind, id := range hiddenKinds {
		wanted = append(wanted, kind, "falsified by "+string(id))
	}
	for _, kind := range wanted {
		if seen[kind] < seeds/20 {
			t.Errorf("only %d cases of %q were generated", seen[kind], kind)
		}
	}
	if 2*seen["sound period with an assumption"] > seen["sound period"] {
		t.Error("most bills of sound periods name an assumption")
	}
	for _, kind := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%7d  %s", seen[kind], kind)
	}
}

func (e *pumpEvent) String() string {
	text := fmt.Sprintf("minute %d, counter %d: %s", e.minute, e.counter, e.kind)
	if e.kind == "heartbeat" {
		return text
	}
	return fmt.Sprintf("%s %v, recording %s until minute %d",
		text, e.truth, e.row.Measurement.Sample.RawDigest.Short(), e.end())
}

var pairKinds = []string{"sent twice at once", "sent again later", "overlap alone", "equal recordings alone"}

// countPairs counts the pairs of samples of each of pairKinds.
func countPairs(history []pumpEvent, seen map[string]int) {
	samples := slices.DeleteFunc(slices.Clone(history), func(e pumpEvent) bool { return e.kind == "heartbeat" })
	for i, e := range samples {
		for _, earlier := range samples[:i] {
			switch {
			case e.repeats(earlier) && e.minute == earlier.minute:
				seen["sent twice at once"]++
			case e.repeats(earlier):
				seen["sent again later"]++
			case e.overlaps(earlier):
				seen["overlap alone"]++
			case e.row.Measurement.Sample.RawDigest == earlier.row.Measurement.Sample.RawDigest:
				seen["equal recordings alone"]++
			}
		}
	}
}

func countSoundBill(b *Bill, seen map[string]int) {
	seen["sound period"]++
	if len(b.Assumptions) > 0 {
		seen["sound period with an assumption"]++
	}
	for _, id := range b.Assumptions.IDs() {
		seen["sound period with "+string(id)]++
	}
}
