package billing

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

func mustParseTariffs(t *testing.T, file string) *Tariffs {
	t.Helper()
	tariffs, err := ParseTariffs([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return tariffs
}

// nightUntil returns options with two tariff periods in UTC.
func nightUntil(t *testing.T, clock string) Options {
	t.Helper()
	file := "name,days,from,until\nnight,all,0:00," + clock + "\nday,all," + clock + ",24:00\n"
	return Options{Zone: time.UTC, Tariffs: mustParseTariffs(t, file)}
}

func TestExamplesOfTariffs(t *testing.T) {
	e := newExamples(t, "tariffs")
	o := nightUntil(t, "0:30")
	e.full("two periods", o, hours("a", 0, 2)...)
	o.Every = Every(time.Hour)
	o.UntilUnixNano = at(3 * time.Hour)
	e.full("steps, of which the last is empty", o, hours("a", 0, 2)...)
	o.Tariffs = mustParseTariffs(t, o.Tariffs.String()+"night,holiday\nholiday,2025-12-25")
	e.brief("last year's holidays", o, hours("a", 0, 3)...)
	o.Zone = nil
	e.brief("no zone", o, hours("a", 0, 3)...)

	o = nightUntil(t, "0:01")
	for _, shift := range []time.Duration{0, 10 * time.Millisecond, 11 * time.Millisecond} {
		e.brief("a window that ends late by "+shift.String(), o,
			window("a", 1, at(50*time.Second+shift), 10*time.Second))
	}
	e.full("a window that begins slightly early", o, window("a", 1, at(time.Minute-time.Millisecond), time.Second))
	KeepUndivided(&o)
	e.full("a boundary inside an interval, among all meters", o, hours("a", 0, 1)...)
}

func TestTariffsDoNotMakeAMeterGrow(t *testing.T) {
	list := hours("a", 0, 7*24)
	module := list[0].Claim.Algorithm
	builtIn, _ := instrument.ByModule(module)
	layout, err := LayoutOf(schemas()[module].Values, builtIn, nil)
	if err != nil {
		t.Fatal(err)
	}
	o := nightUntil(t, "7:00")
	var m Meter
	for _, found := range list {
		if _, err := m.Add(&o, layout, found, ""); err != nil {
			t.Fatal(err)
		}
	}
	if shares := len(m.spans[0].tariffs.shares); m.Size() != 2 || shares != 2 {
		t.Errorf("the meter keeps %d items and %d shares, want 2 of each", m.Size(), shares)
	}
}
