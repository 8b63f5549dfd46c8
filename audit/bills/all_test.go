package bills

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/sim"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	header "github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var (
	day        = time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	parameters = interval.TypicalParameters()
)

// hours returns the results of n samples of one hour each.
func hours(t *testing.T, start time.Time, n int) (results []abi.Output) {
	t.Helper()
	rng := instrument.NewRand(1, 1)
	m := sim.New(parameters, start, rng)
	for range n {
		s := m.Sample(4, 400, rng)
		input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: parameters,
			Samples: s.Channels()})
		if err != nil {
			t.Fatal(err)
		}
		result, err := abi.DecodeOutput(interval.Measure(input))
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, result)
	}
	return results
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
	verified := time.Unix(0, registered.GetVerifications()[0].GetFromUnixNano())
	start := verified.Truncate(time.Hour).Add(-2 * time.Hour)
	result = hours(t, start, 1)[0]
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "a", Samples: receipttest.Pulse(900, 5),
		Header: func(h *header.Header) { h.ClockSync = recordv1.ClockSync_CLOCK_SYNC_NOT_SYNCHRONISED }})[0]

	ledger := Ledger{Client: &measurementstest.Replica{N: n}, Trust: n.Trust()}
	b, err := ledger.Read(t.Context(), []string{"a"}, billing.Options{})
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
	m := &passMeter{module: &module{instrument: instrument.Named("interval")}}
	m.recordCaveats(found)
	got := m.assessUnchallenged(n.Trust().Origin(), day).Caveats
	got = append(got, receipt.CaveatEquivocationsUnproven) // this replica has no register, which a pass needs
	if len(got) < 3 || !slices.Equal(got, b.Assessment.Caveats) {
		t.Errorf("the pass gives the caveats %v, and the receipts %v", got, b.Assessment.Caveats)
	}
}

// A million meters must fit into a small part of 2 GB, however many samples each sends.
func TestAPassKeepsLittleForEachMeter(t *testing.T) {
	const meters, limitBytes = 20_000, 400
	l, err := billing.LayoutOf(approval.SchemaOf(interval.Schema()).Values, instrument.Named("interval"), nil)
	if err != nil {
		t.Fatal(err)
	}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	o, all, before := &billing.Options{FromUnixNano: day.UnixNano()}, map[string]*passMeter{}, heap()
	for n, result := range hours(t, day.Add(-2*time.Hour), 8) {
		m := &receipt.Measurement{Result: result, Message: new(recordv1.Measurement), Claim: new(claim.Claim),
			Sample: &header.Sample{Header: header.Header{Counter: uint64(n) + 1,
				CapturedAtUnixNano: day.Add(24 * time.Hour).UnixNano()}}}
		for i := range meters {
			id := fmt.Sprintf("household-%07d", i)
			if all[id] == nil {
				all[id] = new(passMeter)
			}
			if _, err := all[id].Add(o, l, m, ""); err != nil {
				t.Fatal(err)
			}
		}
	}
	if each := (heap() - before) / meters; each > limitBytes || len(all) != meters {
		t.Errorf("%d bytes for each of %d meters, want at most %d", each, len(all), limitBytes)
	}
}
