package comparison_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
)

// weighings returns a replica on which scale m-2 has weighed a different load at each of the given times, in
// milliseconds. It also returns the rows of an exact reference whose clock is ahead by the given duration.
func weighings(t *testing.T, ahead time.Duration, times ...int64) (*measurementstest.Replica, []string) {
	t.Helper()
	replica := measurementstest.Scales(t)
	start := time.Unix(replica.N.NowUnix+1000, 0)
	var rows []string
	for i, ms := range times {
		at, height := start.Add(time.Duration(ms)*time.Millisecond), int16(500+400*(i%5))
		replica.N.NowUnix = at.Unix() + 1
		replica.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-2", Samples: receipttest.Pulse(height, 5),
			Header: func(h *sample.Header) { h.CapturedAtUnixNano = at.UnixNano() }})
		rows = append(rows, fmt.Sprintf("%s,%d\n", at.Add(ahead).UTC().Format(time.RFC3339Nano), 32*int(height)-233))
	}
	return replica, rows
}

func against(t *testing.T, replica *measurementstest.Replica, meter, file string,
	o comparison.Options) (*comparison.Report, error) {
	t.Helper()
	table, err := comparison.ReadTable("weights.csv", []byte(file), "")
	if err != nil {
		t.Fatal(err)
	}
	o.Uncertainty, o.Tolerance = "100 g", time.Second
	o.Permissible = cmp.Or(o.Permissible, "7 kg")
	return comparison.Meter(t.Context(), table, replica, replica.N.Trust(), meter, o)
}

// shown returns the report as JSON and as HTML.
func shown(t *testing.T, r *comparison.Report) []string {
	t.Helper()
	text, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	page, err := r.HTML()
	if err != nil {
		t.Fatal(err)
	}
	return []string{string(text), string(page)}
}

const timesAndMasses = "time,reference (g)\n"

// The loads are 2.5 s apart, and the reference is 2.4 s ahead, so each row is near the next load.
func TestOffsetOfOneVehicleIsProposed(t *testing.T) {
	replica, rows := weighings(t, 2400*time.Millisecond, 0, 2600, 5100, 7600, 10100, 12600, 15100, 17600, 20100, 22600,
		25200, 27700)
	file := timesAndMasses + strings.Join(rows[:11], "")
	r, err := against(t, replica, "m-2", file, comparison.Options{})
	if err != nil || r.Verdict != comparison.Inconclusive || len(r.Points) > 0 || r.MeanError != "" {
		t.Fatalf("got %+v, %v; want no verdict", r, err)
	}
	for _, text := range shown(t, r) {
		if !strings.Contains(text, "-2.4s") {
			t.Errorf("no proposal in %s", text)
		}
	}
	r, err = against(t, replica, "m-2", file, comparison.Options{ClockOffset: -2400 * time.Millisecond})
	if err != nil || r.Counts.Pass != 11 || r.Counts.Unpaired != 0 || len(r.Reservations) > 1 {
		t.Fatalf("with the offset: %+v, %v", r, err)
	}
}

// The loads are exactly 2.5 s apart, so the times fit a shift by one load as well as they fit the true offset.
func TestValuesChooseAmongOffsetsThatFitAlike(t *testing.T) {
	replica, rows := weighings(t, 2400*time.Millisecond, 0, 2500, 5000, 7500, 10000, 12500, 15000, 17500, 20000, 22500)
	file := timesAndMasses + strings.Join(rows[:9], "")
	for _, o := range []comparison.Options{{}, {OffsetGiven: true}} {
		r, err := against(t, replica, "m-2", file, o)
		if err != nil || r.Verdict != comparison.Inconclusive || r.Clocks.Offset != "-2.4s" ||
			!strings.Contains(r.Reservations[1], "the values agree only with the first") {
			t.Errorf("with %+v: got %+v, %v; want no verdict, and a proposal of -2.4s", o, r, err)
		}
	}
}

func TestOffsetBeyondTheTableIsProposed(t *testing.T) {
	replica, rows := weighings(t, -37*time.Second, 0, 3100, 9400, 11700, 19000)
	_, err := against(t, replica, "m-2", timesAndMasses+strings.Join(rows, ""), comparison.Options{})
	if !strings.Contains(fmt.Sprint(err), "is 37s") {
		t.Errorf("got %v, want an offset of 37s", err)
	}
}

// The scale reads 6 kg too much, and its national table deducts 7 kg.
func TestTheDeductionIsNotThePermissibleError(t *testing.T) {
	const file = "counter,mass (g)\n1,22567\n"
	replica := measurementstest.Scales(t)
	table, err := comparison.ReadTable("weights.csv", []byte(file), "")
	if err != nil {
		t.Fatal(err)
	}
	r, err := comparison.Meter(t.Context(), table, replica, replica.N.Trust(), "m-1",
		comparison.Options{Uncertainty: "100 g"})
	if !errors.As(err, new(*comparison.OptionError)) || !strings.Contains(err.Error(), "--permissible") {
		t.Errorf("without a limit: got %+v, %v", r, err)
	}

	if r, err = against(t, replica, "m-1", file, comparison.Options{Permissible: "3 kg"}); err != nil {
		t.Fatal(err)
	}
	if page := shown(t, r)[1]; !strings.Contains(page, "fail</strong> <b>mean error &#43;6.0 kg</b>") {
		t.Errorf("no failure with its mean error in %s", page)
	}
}

func TestReferenceColumnIsCertainOrAsked(t *testing.T) {
	replica := measurementstest.Scales(t)
	for headings, want := range map[string]string{
		"class,Mass": "Mass", "mass (kg),reference (kg)": "reference (kg)", "mass limit (kg),Reference": "Reference",
		"classe,Massa de referência (kg)": "Massa de referência (kg)", "classe,Massa": "Massa",
		"radar,mass limit (kg)": "", "class,mass limit (kg)": "", "class,radar (kg)": "", "class,radar": "",
		"radar,mass": "", "mass,mass limit": "", "mass,tare (kg)": "", "class,reference mass limit (kg)": "",
	} {
		file := "counter," + headings + "\n1,28,28\n"
		r, err := against(t, replica, "m-1", file, comparison.Options{Unit: "kg"})
		if want != "" {
			if err != nil || r.Reference.Column != want {
				t.Errorf("%s: got %+v, %v; want %q", headings, r, err, want)
			}
			continue
		}
		if !errors.As(err, new(*comparison.OptionError)) || !strings.Contains(err.Error(), "--column") {
			t.Errorf("%s: got %v, want a question", headings, err)
		}
		first, _, _ := strings.Cut(headings, ",")
		r, err = against(t, replica, "m-1", file, comparison.Options{Unit: "kg", Column: first})
		if err != nil || r.Reference.Column != first {
			t.Errorf("%s with --column: got %+v, %v", headings, r, err)
		}
	}
}
