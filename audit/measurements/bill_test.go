package measurements_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// energy is an electricity meter's module: what the first sample says flows to the load, and from it when negative. It
// refuses 0.
func energy() receipttest.Algorithm {
	field := func(name, unit string) approval.Field { return approval.Field{Name: name, Unit: unit, Scale: -3} }
	return receipttest.Algorithm{
		Module: []byte("an electricity meter"), Parameters: []int64{7},
		Schema: approval.Schema{
			Parameters: []approval.Field{{Name: "offset", Unit: "g"}},
			Values: []approval.Field{field("energy_import", "Wh"), field("energy_import_expanded_uncertainty", "Wh"),
				field("energy_export", "Wh"), field("power", "W")},
			Refusals: []approval.Refusal{{Code: 2, Name: "SATURATION"}},
		},
		Run: func(input []byte, _ uint64) ([]byte, uint64) {
			in, err := abi.DecodeInput(input)
			if err != nil {
				panic(err)
			}
			flow := int64(in.Samples[0][0])
			out := abi.Output{Values: []int64{max(flow, 0), 2, max(-flow, 0), 9}}
			if flow == 0 {
				out.Code = 2
			}
			b, err := abi.EncodeOutput(out)
			if err != nil {
				panic(err)
			}
			return b, uint64(len(input))
		},
	}
}

// station is a ledger with an electricity meter that measures window after window of 2 s; each lets flow what is
// given, after a pause of some seconds.
func station(t testing.TB, windows ...[2]int) (r *replica, start int64) {
	n := receipttest.Found(t, energy())
	n.Register("m-1")
	start = n.NowUnix * statetest.Second
	for _, w := range windows {
		n.NowUnix += int64(w[1])
		samples := [][]int16{make([]int16, 4000), make([]int16, 4000)}
		samples[0][0] = int16(w[0])
		n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: samples})
		n.NowUnix += 2
	}
	return &replica{&measurementstest.Replica{N: n}}, start
}

func TestBillsHaveRegistersAtBothEnds(t *testing.T) {
	r, start := station(t, [2]int{1000}, [2]int{2000}, [2]int{-500}, [2]int{3000}, [2]int{4000})
	at := func(seconds int64) int64 { return start + seconds*statetest.Second }
	for _, c := range []struct {
		from, until int64
		want        string // of imported and exported energy: opening, closing, difference
		u           string
		windows     uint64
	}{
		{at(2), at(6), "1.000 3.000 2.000, 0.000 0.500 0.500", "0.004", 2},
		{at(4), at(8), "3.000 6.000 3.000, 0.000 0.500 0.500", "0.004", 2},
		{at(1), at(3), "1.000 3.000 2.000, 0.000 0.000 0.000", "0.002", 1},
		{0, at(8), "0.000 6.000 6.000, 0.000 0.500 0.500", "0.008", 4},
	} {
		b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1",
			FromUnixNano: c.from, UntilUnixNano: c.until}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, register := range b.Registers {
			got = append(got, register.Opening+" "+register.Closing+" "+register.Difference)
		}
		if strings.Join(got, ", ") != c.want || b.Registers[0].U != c.u || b.Windows != c.windows || !b.Complete {
			t.Errorf("%v, want %s\n%s", got, c.want, b)
		}
	}
}

func TestBillsListWhatIsMissing(t *testing.T) {
	for name, c := range map[string]struct {
		windows [][2]int
		missing []*ledgerv1.CounterRange
		want    []string // counters and reasons
		sum     string
	}{
		"a refused window": {[][2]int{{1000}, {0}, {2000}, {1}}, nil, []string{"2 to 2 refused: SATURATION"}, "3.000"},
		"two that follow each other": {[][2]int{{1000}, {0}, {0}, {2000}, {1}}, nil, []string{"2 to 3 refused: SATURATION"},
			"3.000"},
		"a pause": {[][2]int{{1000}, {2000, 5}, {1}}, nil, []string{"0 to 0 not measured"}, "3.000"},
		"windows overlap": {[][2]int{{1000}, {2000, -1}, {1}}, nil,
			[]string{"2 to 2 measured twice, with different results; billed once"}, "1.000"},
		"a window that is not there": {[][2]int{{1000}, {2000}, {3000}, {1}},
			[]*ledgerv1.CounterRange{{First: 2, Last: 2}}, []string{"2 to 2 not on the ledger"}, "4.000"},
	} {
		t.Run(name, func(t *testing.T) {
			r, start := station(t, c.windows...)
			until := start
			for i, w := range c.windows {
				if until += int64(w[1]) * statetest.Second; i < len(c.windows)-1 {
					until += 2 * statetest.Second
				}
			}
			r.Missing = c.missing
			b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1",
				FromUnixNano: start, UntilUnixNano: until}, nil)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, m := range b.Missing {
				got = append(got, fmt.Sprintf("%d to %d %s", m.FirstCounter, m.LastCounter, m.Why))
			}
			if !slices.Equal(got, c.want) || b.Registers[0].Difference != c.sum || b.Complete {
				t.Errorf("%q, want %q\n%s", got, c.want, b)
			}
			if text := b.String(); !strings.Contains(text, "incomplete: ") || strings.Contains(text, "complete: the windows") {
				t.Errorf("the text says\n%s", text)
			}
		})
	}
}

// A period that begins where the meter began again has no gap.
func TestAPauseBeforeThePeriodIsNotItsOwn(t *testing.T) {
	r, start := station(t, [2]int{1000}, [2]int{2000, 5}, [2]int{1})
	b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1",
		FromUnixNano: start + 7*statetest.Second, UntilUnixNano: start + 9*statetest.Second}, nil)
	if err != nil || !b.Complete || b.Windows != 1 || b.Registers[0].Difference != "2.000" {
		t.Errorf("%v\n%s", err, b)
	}
}

// Masses add up only if somebody says so, and nothing does that the meter does not give.
func TestBillsOfOtherValues(t *testing.T) {
	r := scales(t)
	o := measurements.Options{Trust: r.N.Trust(), Meter: "m-1"}
	for _, values := range [][]string{nil, {"energy"}, {"mass", "energy"}} {
		var none *measurements.NoRegisterError
		if _, err := measurements.ReadBill(t.Context(), r, o, values); !errors.As(err, &none) ||
			!slices.Equal(none.Given, []string{"mass", "axles"}) {
			t.Errorf("%q: %v", values, err)
		}
	}
	b, err := measurements.ReadBill(t.Context(), r, o, []string{"mass"})
	if err != nil || b.Registers[0].Difference != "76.101" || b.Complete {
		t.Errorf("%+v, %v", b, err)
	}
	var none *measurements.NoneError
	o.UntilUnixNano = 1
	if _, err := measurements.ReadBill(t.Context(), r, o, nil); !errors.As(err, &none) {
		t.Errorf("before all measurements: %v", err)
	}
}

func TestBillsOfMoreThanTwoValues(t *testing.T) {
	r, _ := station(t, [2]int{1000}, [2]int{-500})
	b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1"},
		[]string{"power", "energy_export", "energy_import", "power"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, register := range b.Registers {
		got = append(got, register.Name+" "+register.Difference)
	}
	if want := []string{"energy_import 1.000", "energy_export 0.500", "power 0.018"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestABillAssumesNothingAboutAWindowThatIsOnTheLedger(t *testing.T) {
	r, start := station(t, [2]int{1000}, [2]int{2000}, [2]int{3000})
	for seconds, want := range map[int64]bool{4: false, 6: true} {
		b, err := measurements.ReadBill(t.Context(), r, measurements.Options{Trust: r.N.Trust(), Meter: "m-1",
			FromUnixNano: start, UntilUnixNano: start + seconds*statetest.Second}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var table strings.Builder
		if err := b.WriteCSV(&table); err != nil {
			t.Fatal(err)
		}
		encoded, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, output := range []string{b.String(), string(encoded), table.String()} {
			if !b.Complete || strings.Contains(output, "nextWindowOnTime") != want {
				t.Errorf("%d s: want a complete bill; with the assumption: %t\n%s", seconds, want, output)
			}
		}
	}
}
