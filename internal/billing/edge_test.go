package billing

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	header "github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/interval"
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
	if b := mustBill(t, Options{FromUnixNano: cut}, list); !b.Complete ||
		!strings.Contains(b.String(), "note: the parameters of meter a changed at 2026-01-31T01:00:00Z") {
		t.Errorf("want a complete bill that notes the new parameters:\n%s", b)
	}
}

func TestReceiptsAndThePassGiveTheSameWarnings(t *testing.T) {
	var result abi.Output
	n := receipttest.FoundUnder(t, receipttest.Algorithm{Module: instrument.ModuleNamed("interval").Bytes(),
		Schema: approval.SchemaOf(interval.Schema()), Parameters: parameters,
		Run: func([]byte, uint64) ([]byte, uint64) {
			encoded, err := abi.EncodeOutput(result)
			if err != nil {
				t.Fatal(err)
			}
			return encoded, 1
		}}, 3)
	n.Register("a")
	registered, err := state.GetMeter(n.Store, "a")
	if err != nil {
		t.Fatal(err)
	}
	verified := utc(registered.GetVerifications()[0].GetFromUnixNano())
	start := verified.Truncate(time.Hour).Add(-2 * time.Hour)
	result = hours("a", start.Sub(day), 1)[0].Result
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "a", Samples: receipttest.Pulse(900, 5),
		Header: func(h *header.Header) {
			h.ClockSync, h.StatusFlags = recordv1.ClockSync_CLOCK_SYNC_NOT_SYNCHRONISED, 1
		}})[0]

	ledger := Ledger{Client: &measurementstest.Replica{N: n}, Trust: n.Trust()}
	b, err := ledger.Read(t.Context(), []string{"a"}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if b.Complete || len(b.Challenged) != 1 || b.Assessment.Objections[0].ID != receipt.MeterUnverified {
		t.Errorf("want a bill that is contested, because the verification begins at %v:\n%s", verified, b)
	}
	found, err := receipt.ParseMeasurement(n.Store.Leaves[index])
	if err != nil {
		t.Fatal(err)
	}
	m := &passed{meter: meter{readings: true}}
	m.observe(found)
	got := m.unchallenged(n.Trust().Origin(), day).Caveats
	if len(got) < 3 || !slices.Equal(got, b.Assessment.Caveats) {
		t.Errorf("the pass gives the caveats %v, and the receipts %v", got, b.Assessment.Caveats)
	}
}
