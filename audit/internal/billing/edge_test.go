package billing

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Beyond a zone's listed transitions, Time.ZoneBounds ends a leap year one day early.
func TestStepsCrossTheEndOfALeapYear(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Australia/Sydney"} {
		zone := zoneNamed(t, name)
		for _, year := range []int{2028, 2040} {
			want := time.Date(year+1, 1, 1, 0, 0, 0, 0, zone).UnixNano()
			for _, every := range []Every{Every(quarter), Day, Month} {
				_, until := every.around(want-1, zone)
				if from, _ := every.around(want, zone); from != want || until != want {
					t.Errorf("%s: %d ends at %v, and the next year begins at %v", name, year, utc(until), utc(from))
				}
			}
		}
	}
}

// Samples usually end at midnight, where periods do too.
func TestRegistersMustContinueFromThePreviousPeriod(t *testing.T) {
	list, cut := hours("a", 0, 2), at(time.Hour)
	if b := mustBill(t, Options{FromUnixNano: cut}, list); !b.Complete || len(b.Notes) > 0 {
		t.Errorf("want a complete bill without notes:\n%s", b)
	}
	list[1].Result.Values[interval.ValueImportRegister] += 1_000_000
	if b := mustBill(t, Options{UntilUnixNano: cut}, list); !b.Complete {
		t.Errorf("the period before the jump is incomplete:\n%s", b)
	}
	want := []string{"incomplete: 2026-01-31T01:00:00Z, counter 2: " +
		"the registers do not continue from the previous interval"}
	for range 2 {
		if b := mustBill(t, Options{FromUnixNano: cut}, list); b.Complete || !slices.Equal(b.Problems(), want) {
			t.Errorf("1 kWh is in neither bill: want %q\n%s", want, b)
		}
		slices.Reverse(list)
	}
	list[1].Claim.Registration[0]++
	if b := mustBill(t, Options{FromUnixNano: cut}, list); !slices.Equal(b.Problems(), want) {
		t.Errorf("unknown parameters explain no jump: want %q\n%s", want, b)
	}
}

func TestNewParametersExplainOnlyTheirOwnEffectOnTheReadings(t *testing.T) {
	const counts = 32_000_004 // at the change
	const (
		noted   = "note: meter a has another calibration in the interval from 2026-01-31T00:15:00Z"
		assumed = "assumption (nothingBeforeReset): no energy was lost when the readings of meter a restarted"
		fault   = "the registers do not continue"
	)
	for name, c := range map[string]struct {
		version int
		opening uint64
		want    string
	}{
		"a correction":                   {coarseAndCorrected, counts, noted},
		"a correction and a count more":  {coarseAndCorrected, counts + 1, fault},
		"a correction and a count less":  {coarseAndCorrected, counts - 1, fault},
		"a constant and the same counts": {doubleConstant, counts, noted},
		"a constant and the same energy": {doubleConstant, counts*625 + 600, noted},
		"a constant and more energy":     {doubleConstant, (counts + 2) * 625, fault},
		"a reset":                        {coarseAndCorrected, 0, assumed},
		"a reset and no new calibration": {coarseAndRestated, 0, fault},
	} {
		first := interval.Sample{StartMinute: uint32(day.Unix() / 60), Registers: [2]uint64{counts - 9},
			Intervals: []interval.Counts{{Energy: [2]uint32{9}}}}
		second := first.Next(15)
		second.Registers[0] = c.opening
		second.Intervals = first.Intervals
		list := []*receipt.Measurement{measuredWith(coarseConstant, "a", 1, first),
			measuredWith(c.version, "a", 2, second),
			window("b", 1, at(2*quarter), time.Second)} // a waveform meter gives the bill a finer scale
		for _, b := range []*Bill{
			mustBill(t, Options{}, list),
			mustBill(t, Options{FromUnixNano: at(quarter)}, list[:2]),
			mustBill(t, Options{Values: []string{"energy_import"}}, list[:2]),
		} {
			if b.Complete != (c.want != fault) || !strings.Contains(b.String(), c.want) {
				t.Errorf("%s: want %q\n%s", name, c.want, b)
			}
		}
	}
}

func TestAnUnfinishedIntervalIsFinalOnlyIfNoMeterCanAddToIt(t *testing.T) {
	const signed = 55 * time.Minute
	m := hours("a", 0, 1)[0]
	m.Sample.CapturedAtUnixNano = at(signed)
	meter := func(lives *receipt.Lives) Source {
		reading := &receipt.Reading{Fields: schemas()[m.Claim.Algorithm].Values, Lives: lives}
		return sourceOf(Row{Measurement: m, Reading: reading})
	}
	running := []Source{meter(inService())}
	removed := []Source{meter(decommissioned(time.Hour))}
	replaced := []Source{removed[0], {ID: "successor"}}
	for name, c := range map[string]struct {
		sources   []Source
		options   Options
		until     time.Duration
		intervals uint64
		complete  bool
	}{
		"running, until the signing":  {running, between(0, signed), signed, 4, false},
		"running, open end":           {running, Options{}, 3 * quarter, 3, true},
		"running, no other interval":  {running, Options{FromUnixNano: at(3 * quarter)}, signed, 1, false},
		"removed, until the signing":  {removed, between(0, signed), signed, 4, true},
		"removed, open end":           {removed, Options{}, signed, 4, true},
		"replaced, until the signing": {replaced, between(0, signed), signed, 4, false},
		"replaced, open end":          {replaced, Options{}, 3 * quarter, 3, true},
	} {
		b, err := Read(c.options, c.sources...)
		if err != nil || b.Until.UnixNano() != at(c.until) || b.Windows != c.intervals || b.Complete != c.complete {
			t.Errorf("%s: want %d intervals until %v, complete: %t; got %v\n%v", name, c.intervals, c.until,
				c.complete, err, b)
		}
	}
}

func TestAnotherModuleInBetweenHidesNoLaterInterval(t *testing.T) {
	otherModule := window("a", 4, at(4*time.Hour), 10*time.Second)
	otherModule.Approval[0] = 1
	again := hours("a", 0, 1)[0]
	again.Sample.Counter = 5
	again.Sample.CapturedAtUnixNano = at(5 * time.Hour)
	again.Result.Values[interval.ValueImports]++
	list := append(hours("a", 0, 3), otherModule)
	if b := mustBill(t, between(0, time.Hour), list); !b.Complete {
		t.Errorf("a window after the period makes the bill incomplete:\n%s", b)
	}
	if b := mustBill(t, between(0, time.Hour), append(list, again)); b.Complete {
		t.Errorf("counter 5 contradicts the first hour, but the bill is complete:\n%s", b)
	}
}

// The removed meter's part of the interval is zero, but only according to a sample that is in doubt.
func TestAnObjectionToAnEmptyIntervalMakesItsStepIncomplete(t *testing.T) {
	empty := measured("a", 2, interval.Sample{
		StartMinute: uint32(day.Add(time.Hour).Unix() / 60),
		Intervals:   make([]interval.Counts, 1),
	})
	empty.Sample.CapturedAtUnixNano = at(time.Hour + time.Minute)
	ledger := []*receipt.Measurement{empty, installed("b", 1)}
	o := between(time.Hour, 2*time.Hour)
	o.Every = Every(quarter)
	if b := mustBill(t, o, ledger); !b.Steps[0].Complete {
		t.Fatalf("without an objection, want a complete first step:\n%s", b)
	}

	doubt := assessed(receipt.Objection{ID: receipt.MeterDoubted})
	b, err := assessedBillOf(o, ledger, map[*receipt.Measurement]receipt.Assessment{empty: doubt})
	if err != nil || b.Steps[0].Complete || !b.Steps[1].Complete {
		t.Errorf("want only the first step incomplete; got %v\n%v", err, b)
	}
}
