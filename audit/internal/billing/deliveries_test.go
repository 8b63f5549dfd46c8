package billing

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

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

// Each recording lasts four minutes and shows 5 L. One period ends at minute 10, and the next at minute 20.
func TestADeliveryThatWasSentTwiceIsAFaultAndNothingIsSubtracted(t *testing.T) {
	type sent struct {
		minute    int
		recording string
		kind      string // as in pumpEvent; empty for a sale
	}
	type want struct {
		litres   int64
		repeated []uint64 // the counters that are reported as sent twice
		other    int      // the number of other faults
	}
	for _, c := range []struct {
		name          string
		sent          []sent
		first, second want
	}{
		{"twice", []sent{{1, "a", ""}, {1, "a", ""}}, want{10, []uint64{1, 2}, 0}, want{}},
		{"three times", []sent{{1, "a", ""}, {4, "a", ""}, {7, "a", ""}}, want{15, []uint64{1, 2, 3}, 0}, want{}},
		{"overlap alone", []sent{{1, "a", ""}, {1, "b", ""}}, want{litres: 10}, want{}},
		{"equal recordings alone", []sent{{1, "a", ""}, {5, "a", ""}}, want{litres: 10}, want{}},
		{"across the boundary, with others between", []sent{{9, "a", ""}, {10, "b", ""}, {11, "c", ""}, {12, "a", ""}},
			want{5, []uint64{1}, 0}, want{15, []uint64{4}, 0}},
		{"before the period", []sent{{8, "a", ""}, {9, "a", ""}, {10, "b", ""}},
			want{10, []uint64{1, 2}, 0}, want{litres: 5}},
		{"after the period", []sent{{9, "b", ""}, {10, "a", ""}, {11, "a", ""}},
			want{litres: 5}, want{10, []uint64{2, 3}, 0}},
		{"first late", []sent{{9, "a", "late"}, {10, "a", ""}}, want{other: 1}, want{5, []uint64{2}, 0}},
		{"second refused", []sent{{9, "a", ""}, {10, "a", "refused"}}, want{5, []uint64{1}, 0}, want{other: 1}},
		{"a copy of a test signal", []sent{{9, "a", "canary"}, {10, "a", ""}}, want{}, want{5, []uint64{2}, 0}},
		{"two test signals", []sent{{1, "a", "canary"}, {2, "a", "canary"}}, want{}, want{}},
	} {
		var rows []Row
		for i, one := range append(c.sent, sent{minute: 20}) {
			e := pumpEvent{minute: one.minute, counter: uint64(i) + 1, kind: one.kind}
			e.setRow(litres, 5)
			e.row.Measurement.Sample.SamplesPerChannel *= 4
			e.row.Measurement.Sample.RawDigest = digest.Plain([]byte(one.recording))
			rows = append(rows, e.row)
		}
		for i, want := range []want{c.first, c.second} {
			o := Options{FromUnixNano: minute(10 * i), UntilUnixNano: minute(10 * (i + 1)), Values: []string{"volume"},
				Deliveries: true}
			b, err := Read(o, sourceOf(rows...))
			if err != nil {
				t.Fatal(err)
			}
			var repeated []uint64
			for _, fault := range b.Missing {
				if strings.HasPrefix(fault.Why, "sent twice") {
					repeated = append(repeated, fault.FirstCounter)
				}
			}
			faults := len(want.repeated) + want.other
			rightFaults := slices.Equal(repeated, want.repeated) && len(b.Missing) == faults
			if !rightFaults || b.Complete != (faults == 0) || b.Registers[0].Amount != want.litres {
				t.Errorf("%s, period %d: want %+v, got\n%s", c.name, i+1, want, b)
			}
		}
	}
}

// The total stays within an int64, because the first amounts are negative. The sum of the contested ones does not.
func TestContestedAmountsThatOverflowAreAnError(t *testing.T) {
	const third = math.MaxInt64 / 3
	var rows []Row
	for i, amount := range []int64{-third, -third, third, third, third, third} {
		e := pumpEvent{minute: i, counter: uint64(i) + 1, kind: "sale"}
		if amount > 0 {
			e.kind = "contested"
		}
		e.setRow(litres, amount)
		rows = append(rows, e.row)
	}
	b, err := Read(Options{Values: []string{"volume"}, Deliveries: true}, sourceOf(rows...))
	if !errors.Is(err, errTooLarge) {
		t.Errorf("got %v and %v, want %v", b, err, errTooLarge)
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

func TestAHeartbeatIsAssumedIdleUntilTheLongestDeliveryHasPassed(t *testing.T) {
	const longest = 131_072*time.Second/pumpRate + signingTime
	slower, err := wire.Encode(&recordv1.MeterParameters{SampleRateMillihertz: 1000, EffectiveAtUnixNano: minute(2)})
	if err != nil {
		t.Fatal(err)
	}
	change := receipt.Stated{Envelope: &envelope.Envelope{PayloadType: record.TypeMeterParameters, Payload: slower}}
	for _, c := range []struct {
		name       string
		idleFor    time.Duration // after the period
		statements []receipt.Stated
		later      bool // a sample follows the period
		assumed    bool
	}{
		{name: "just within the longest delivery", idleFor: longest - 1, assumed: true},
		{name: "after the longest delivery", idleFor: longest},
		{name: "after a change to 1 Hz", idleFor: 37 * time.Hour, statements: []receipt.Stated{change}, assumed: true},
		{name: "long after a change to 1 Hz", idleFor: 38 * time.Hour, statements: []receipt.Stated{change}},
		{name: "with a later sample", idleFor: time.Minute, later: true},
	} {
		rows := []Row{ownRow(1, 0, litres, 5)}
		rows[0].Lives = &receipt.Lives{Meter: c.statements}
		if c.later {
			rows = append(rows, ownRow(2, 5, litres, 7))
		}
		source := sourceOf(rows...)
		source.Heartbeat = &heartbeat.Heartbeat{AtUnixNano: minute(5) + int64(c.idleFor)}
		source.Heartbeat.NewestCounter = uint64(len(rows))
		b, err := Read(Options{UntilUnixNano: minute(5), Values: []string{"volume"}, Deliveries: true}, source)
		if err != nil || !b.Complete || slices.Contains(b.Assumptions.IDs(), IdleAtHeartbeat) != c.assumed {
			t.Errorf("%s: got %v, %v; want the assumption: %v", c.name, b, err, c.assumed)
		}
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
