package billing

import (
	"fmt"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func restarted(m *receipt.Measurement) *receipt.Measurement {
	m.Result.Values[interval.ValueImportRegister] = 0
	m.Result.Values[interval.ValueExportRegister] = 0
	return m
}

// resigned gives m another counter, and signs it at the end of the day.
func resigned(m *receipt.Measurement, counter uint64) *receipt.Measurement {
	m.Sample.Counter = counter
	m.Sample.CapturedAtUnixNano = at(24 * time.Hour)
	if counter > 1 {
		m.Sample.Previous[0] = 1
	}
	return m
}

// hour returns the sample in which a meter measures an hour of the day, if it began at midnight.
func hour(meter string, n int) *receipt.Measurement { return hours(meter, 0, n+1)[n] }

// installed returns the first sample of a meter that got power within the first interval of an hour.
func installed(meter string, n int) *receipt.Measurement {
	m := hours(meter, time.Duration(n)*time.Hour, 1)[0]
	m.Result.Values[interval.ValuePowerCuts] = 1
	return m
}

func TestABillNamesOnlyTheAssumptionsThatApply(t *testing.T) {
	refused := installed("b", 2)
	refused.Result.Code = interval.ChipFault
	vacant := restarted(hour("a", 1))
	for i := range 4 {
		vacant.Result.Values[interval.ValueImports+i] = 0
		vacant.Result.Values[interval.ValueImports+interval.MaxIntervals+i] = 0
	}
	latePart := hour("a", 1)
	latePart.Sample.CapturedAtUnixNano = at(time.Hour + time.Minute)
	latePart.Result.Values[interval.ValueIntervals] = 1
	latePart.Result.Values[interval.ValueEnd] = at(time.Hour+quarter) / nanosPerSecond
	latePart.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE

	type ledger = []*receipt.Measurement
	for name, c := range map[string]struct {
		from, until int // in hours
		ledger      ledger
		want        string
	}{
		"a new meter that starts at zero": {0, 1, ledger{restarted(hour("a", 0))}, "complete"},
		"a reset after a lost sample": {2, 3, ledger{hour("a", 0), restarted(hour("a", 2))},
			"complete nothingBeforeReset:a"},
		"a reset of a new meter, signed backwards": {1, 2,
			ledger{resigned(vacant, 1), resigned(restarted(hour("a", 0)), 2)}, "complete nothingBeforeReset:a"},
		"a successor whose first sample was refused": {2, 3,
			ledger{hour("a", 0), refused, resigned(installed("b", 2), 2)}, "complete nothingAfterLastSample:a"},
		"a third meter": {0, 3, ledger{hour("a", 0), hours("b", time.Hour, 1)[0], installed("c", 2)},
			"complete nothingAfterLastSample:b"},
		"a third meter after the period": {0, 2, ledger{hour("a", 0), installed("b", 1), installed("c", 2)},
			"complete nothingAfterLastSample:a"},
		"a removed meter's part that arrived late": {0, 2, ledger{hour("a", 0), latePart, installed("b", 1)},
			"incomplete"},
	} {
		b := mustBill(t, between(time.Duration(c.from)*time.Hour, time.Duration(c.until)*time.Hour), c.ledger)
		got := "incomplete"
		if b.Complete {
			got = "complete"
		}
		for _, a := range b.Assumptions {
			got += fmt.Sprintf(" %s:%s", a.ID, a.Meter)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q\n%s", name, got, c.want, b)
		}
	}
}

func TestAStepThatEndsJustBeforeThePeriodLacksAnEarlyWindowToo(t *testing.T) {
	const jitter = 10 * time.Millisecond
	early := window("a", 2, at(time.Minute-jitter), time.Minute)
	early.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
	o := between(0, time.Minute+jitter)
	o.Every = Every(time.Minute)
	b := mustBill(t, o, []*receipt.Measurement{window("a", 1, at(jitter), time.Minute), early})
	if b.Complete || b.Steps[0].Complete {
		t.Errorf("the first step lacks a window:\n%s", b)
	}
}
