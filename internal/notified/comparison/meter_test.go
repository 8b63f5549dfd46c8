package comparison_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
)

// The scale m-1 measured 28.567 kg, nothing, 22.167 kg and 25.367 kg, a minute apart. It may err by 7 kg.
func compare(t *testing.T, replica *measurementstest.Replica, file string) (*comparison.Report, error) {
	t.Helper()
	table, err := comparison.ReadTable("weights.csv", []byte(file), "")
	if err != nil {
		t.Fatal(err)
	}
	return comparison.Meter(t.Context(), table, replica, replica.N.Trust(), "m-1",
		comparison.Options{Uncertainty: "100 g", Permissible: "7 kg", Tolerance: time.Second, ClockOffset: time.Minute})
}

func TestMeterByCounter(t *testing.T) {
	r, err := compare(t, measurementstest.Scales(t), "counter,mass (g)\n4,32367\n2,500\n1,28000\n")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range r.Points {
		got = append(got, fmt.Sprint(p.Error, " of ", p.Permissible, " ", p.Verdict))
	}
	for _, o := range r.Omissions {
		got = append(got, o.Kind+" "+o.Cause)
	}
	if want := []string{"-7 of 7 inconclusive", "0.567 of 7 pass", "refused TOO_LIGHT"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if !strings.Contains(r.Permissible[0], "given by the examiner") {
		t.Errorf("the permissible error is %q", r.Permissible)
	}
}

func TestMeterByTimeDistrustsTheReplica(t *testing.T) {
	replica := measurementstest.Scales(t)
	file := "time,mass (kg)\n"
	reader := measurements.New(replica, measurements.Options{Trust: replica.N.Trust(), Meter: "m-1"})
	for row, err := range reader.Rows(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if row.Counter == 1 || row.Counter == 4 {
			file += time.Unix(0, row.CapturedAtUnixNano).Add(-time.Minute).UTC().Format(time.RFC3339Nano) + ",27\n"
		}
	}
	const missing = "no measurement for counter 3"
	r, err := compare(t, replica, file)
	if err != nil || r.Counts != (comparison.Counts{Rows: 2, Pass: 2, Unpaired: 2}) ||
		strings.Contains(fmt.Sprint(r.Reservations), missing) {
		t.Fatalf("got %+v, %v", r, err)
	}
	replica.Missing = []*ledgerv1.CounterRange{{First: 3, Last: 3}}
	r, err = compare(t, replica, file)
	if err != nil || r.Verdict != comparison.Inconclusive || !strings.Contains(fmt.Sprint(r.Reservations), missing) {
		t.Fatalf("with a withheld measurement: %+v, %v", r, err)
	}
	replica.Lie = func(page []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
		for _, m := range page {
			m.Receipt[len(m.GetReceipt())/3] ^= 1
		}
		return page
	}
	if r, err = compare(t, replica, file); err == nil {
		t.Errorf("with a changed receipt: %+v", r)
	}
}
