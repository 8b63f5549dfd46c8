package billing

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testtier"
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
}

var oddKinds = []string{"canary", "refused canary", "refused", "late", "contested", "conflict"}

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
	m.Approval = digest.Plain(fmt.Append(nil, fields))
	m.Claim.Algorithm = m.Approval
	m.Result.Values = values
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
	e.row = ownRow(e.counter, e.minute, fields, values...)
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

const pumpMinutes = 10

// drawPump returns all that a meter signed, until after pumpMinutes. Without deliveries, it measures every minute.
func drawPump(rng *rand.Rand, o Options) (history []pumpEvent) {
	fields := drawVersion(rng, o.Values)
	var counter uint64
	for now := 0; ; now++ {
		e := pumpEvent{minute: now, counter: counter, kind: "heartbeat"}
		if rng.IntN(4) == 0 {
			fields = drawVersion(rng, o.Values)
		}
		if !o.Deliveries || counter == 0 || rng.IntN(3) > 0 {
			counter++
			e.counter = counter
			e.kind = "sale"
			if o.Deliveries && rng.IntN(5) == 0 {
				e.kind = oddKinds[rng.IntN(len(oddKinds))]
			}
			e.measure(rng, fields)
		}
		history = append(history, e)
		if now >= pumpMinutes {
			return history
		}
		if o.Deliveries {
			now += rng.IntN(3) - 1 // a pause, or another event at the same time
		}
	}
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
	for _, e := range arrived {
		if e.kind == "heartbeat" {
			newest = &heartbeat.Heartbeat{AtUnixNano: minute(e.minute), NewestCounter: e.counter}
			continue
		}
		rows = append(rows, e.row)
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
	b, err := Read(o, source)
	if errors.Is(err, ErrNothing) && (o.FromUnixNano == 0 || o.UntilUnixNano == 0) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// pumpTruth returns the sum of a period's measured quantities, and whether all of its deliveries are undisputed.
func pumpTruth(events []pumpEvent, name string, from, until time.Time) (sum int64, sound bool) {
	sound = true
	for _, e := range events {
		if when := utc(minute(e.minute)); when.Before(from) || !when.Before(until) || e.truth == nil {
			continue
		}
		sound = sound && e.kind == "sale"
		if e.kind != "refused" && e.kind != "late" {
			sum += e.truth[name]
		}
	}
	return sum, sound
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
// properties 4 and 5. If it is complete, it must also equal the truth, which gives properties 1 and 2.
func checkPumpBill(t *testing.T, b *Bill, history, arrived []pumpEvent) {
	t.Helper()
	whole := Step{From: b.From, Until: b.Until, Sum: b.Sum, Complete: b.Complete}
	for _, s := range append([]Step{whole}, b.Steps...) {
		for _, r := range s.Registers {
			got := inModelUnits(r.Difference, r.Unit)
			known, _ := pumpTruth(arrived, r.Name, s.From, s.Until)
			truth, sound := pumpTruth(history, r.Name, s.From, s.Until)
			if got != known || s.Complete && (got != truth || !sound) {
				t.Fatalf("%s from %v is %d; %d of %d arrived, sound: %v\n%s", r.Name, s.From, got, known, truth, sound, b)
			}
		}
	}
	for _, r := range b.Registers {
		want, _ := pumpTruth(arrived, r.Name+approval.UncertaintySuffix, b.From, b.Until)
		if got := inModelUnits(r.U, r.Unit); got != want {
			t.Fatalf("the uncertainty of %s is %d, want %d\n%s", r.Name, got, want, b)
		}
	}
}

// checkPump lets a history arrive in a random order, and bills a period after each arrival. Every bill but the last
// therefore has losses. It returns the last bill.
func checkPump(t *testing.T, rng *rand.Rand, o Options, history []pumpEvent) (b *Bill) {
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
			checkPumpBill(t, b, history, arrived)
		}
	}
	return b
}

func TestBillsOfGeneratedModulesMatchTheModel(t *testing.T) {
	seen := map[string]int{}
	seeds := testtier.Sample(t, 100, 600)
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := instrument.NewRand(seed, 1)
			o := Options{Deliveries: seed%4 != 0, Every: Every(2 * time.Minute),
				Zone:   time.FixedZone("", 60*rng.IntN(600)),
				Values: []string{fmt.Sprint("v", rng.IntN(99)), fmt.Sprint("m", rng.IntN(99))}}
			history := drawPump(rng, o)
			for _, e := range history {
				t.Logf("minute %d, counter %d: %s %v", e.minute, e.counter, e.kind, e.truth)
				seen[e.kind]++
			}
			conflict := slices.ContainsFunc(history, func(e pumpEvent) bool { return e.kind == "conflict" })
			cut := 1 + rng.IntN(pumpMinutes-1)
			for _, period := range [][2]int64{{0, minute(cut)}, {minute(cut), minute(pumpMinutes)},
				{minute(0), minute(pumpMinutes)}, {minute(cut), 0}} {
				o.FromUnixNano = period[0]
				o.UntilUnixNano = period[1]
				b := checkPump(t, rng, o, history)
				if _, sound := pumpTruth(history, "", b.From, b.Until); !sound || conflict || o.UntilUnixNano == 0 {
					continue
				}
				seen["sound period"]++
				if !b.Complete { // property 3
					t.Fatalf("all data has arrived, but the bill is incomplete:\n%s", b)
				}
			}
		})
	}
	for _, kind := range append([]string{"heartbeat", "sound period"}, oddKinds...) {
		if seen[kind] < seeds/10 {
			t.Errorf("only %d cases of %q were generated", seen[kind], kind)
		}
	}
}

var litres = []approval.Field{{Name: "volume", Unit: "L"}}

func TestAnUpgradeThatCannotBeAddedIsBilledInParts(t *testing.T) {
	for _, other := range []approval.Field{{Name: "volume", Unit: "gal"}, {Name: "volume", Unit: "kg"},
		{Name: "amount", Unit: "L"}} {
		upgraded := []approval.Field{other}
		source := sourceOf(ownRow(1, 0, litres, 5), ownRow(2, 1, upgraded, 7), ownRow(3, 2, upgraded, 9))
		for _, deliveries := range []bool{false, true} {
			bill := func(name string, from, until int) (*Bill, error) {
				return Read(Options{FromUnixNano: minute(from), UntilUnixNano: minute(until), Values: []string{name},
					Deliveries: deliveries}, source)
			}
			if b, err := bill("volume", 0, 2); err == nil || !strings.Contains(err.Error(), "separately") {
				t.Errorf("%v, both parts: %v, %v", other, b, err)
			}
			if b, err := bill("volume", 0, 1); err != nil || !b.Complete || b.Registers[0].Difference != "5" {
				t.Errorf("%v, first part: %v, %v", other, b, err)
			}
			want := Register{Name: other.Name, Unit: other.Unit, Difference: "7", Amount: 7}
			if b, err := bill(other.Name, 1, 2); err != nil || !b.Complete || b.Registers[0] != want {
				t.Errorf("%v, second part: %v, %v", other, b, err)
			}
		}
	}
}

func TestAnUncertaintyOfOnlySomeMeasurementsIsNotStated(t *testing.T) {
	stated := []approval.Field{litres[0], {Name: "volume" + approval.UncertaintySuffix, Unit: "L"}}
	b, err := Read(Options{Values: []string{"volume"}}, sourceOf(ownRow(1, 0, stated, 5, 1), ownRow(2, 1, litres, 7)))
	if err != nil || b.Registers[0].U != "" || !strings.Contains(b.String(), "not stated") {
		t.Errorf("%v, %v", b, err)
	}
}

func TestAHeartbeatDuringADeliveryDoesNotCloseItsPeriod(t *testing.T) {
	source := sourceOf(ownRow(1, 0, litres, 5), ownRow(2, 4, litres, 7))
	source.Heartbeat = &heartbeat.Heartbeat{AtUnixNano: minute(5), NewestCounter: 1}
	b, err := Read(Options{UntilUnixNano: minute(5), Values: []string{"volume"}, Deliveries: true}, source)
	if err != nil || b.Complete {
		t.Errorf("%v, %v", b, err)
	}
}

func TestOnlyPossibleDeliveriesGetTheOptionAndTheHint(t *testing.T) {
	timed := []approval.Field{litres[0], {Name: schema.StartsAt, Unit: schema.UnixTime},
		{Name: schema.EndsAt, Unit: schema.UnixTime}}
	rows := map[string]Row{"timed": ownRow(2, 3, timed, 1, 2, 3)}
	for _, name := range []string{"speed", "energy", "interval", "ocmf"} {
		module := instrument.ModuleNamed(name)
		rows[name] = ownRow(2, 3, approval.SchemaOf(module.Definition).Values)
		rows[name].Measurement.Claim.Algorithm = module.Digest
	}
	first := ownRow(1, 0, litres, 5)
	o := Options{UntilUnixNano: minute(9), Values: []string{"volume"}, Deliveries: true}
	for name, row := range rows {
		for _, source := range []Source{sourceOf(row), sourceOf(first, row)} {
			if _, err := Read(o, source); !errors.Is(err, ErrNotDeliveries) {
				t.Errorf("%s: got %v, want ErrNotDeliveries", name, err)
			}
		}
	}
	o.Deliveries = false
	for want, row := range map[string]Row{deliveriesHint: first, "": rows["timed"]} {
		if b, err := Read(o, sourceOf(row)); err != nil || b.Complete || b.Hint != want {
			t.Errorf("%v, %v; want the hint %q", b, err, want)
		}
	}
}
