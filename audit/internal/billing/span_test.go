package billing

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// A pass over the ledger keeps a Meter for every meter, so its size must not depend on the number of samples.
func TestASoundMeterKeepsOneSpanInAnyOrder(t *testing.T) {
	for length, list := range map[time.Duration][]*receipt.Measurement{
		time.Hour: hours("a", 0, 6), 10 * time.Second: windows("a", "vvvvvv"),
	} {
		of, _ := instrument.ByModule(list[0].Claim.Algorithm)
		l, err := LayoutOf(schemas()[list[0].Claim.Algorithm].Values, of, nil)
		if err != nil {
			t.Fatal(err)
		}
		o := between(length, 5*length)
		for _, order := range [][]int{{0, 1, 2, 3, 4, 5}, {5, 4, 3, 2, 1, 0}, {0, 5, 3, 1, 4, 2}} {
			var m Meter
			empty := true
			for _, i := range order {
				var want receipt.Span
				if i > 0 && i < 5 {
					want = receipt.Span{From: at(time.Duration(i) * length), Until: at(time.Duration(i+1) * length)}
					empty = false
				}
				if got, err := m.Add(&o, l, list[i], ""); err != nil || got != want || m.Empty(&o) != empty {
					t.Errorf("sample %d of %v: %v, %v, empty %t; want %v", i, order, got, err, m.Empty(&o), want)
				}
			}
			if m.Size() != 2 {
				t.Errorf("the meter keeps %d items after %v, want 2", m.Size(), order)
			}
		}
	}
}

func TestEachDivisorOfAnHourIsAStep(t *testing.T) {
	for d := time.Minute; d <= time.Hour; d += time.Minute {
		every, err := ParseEvery(d.String())
		if (err == nil) != (time.Hour%d == 0) || err == nil && every != Every(d) {
			t.Errorf("%v: got %d, %v", d, every, err)
		}
	}
}

func TestEveryHourOfALongDayIsInThatDay(t *testing.T) {
	zone := zoneNamed(t, "Europe/Berlin")
	first := time.Date(2026, 10, 25, 0, 0, 0, 0, zone)
	for hour := range 25 {
		if from, _ := Day.around(first.Add(time.Duration(hour)*time.Hour).UnixNano(), zone); from != first.UnixNano() {
			t.Errorf("hour %d is in the day from %v", hour, utc(from))
		}
	}
}
