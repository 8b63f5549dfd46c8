package indexer

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// differences compares a directory with a ledger, as "daily check" does.
func differences(t *testing.T, dir string, c *client) (different, unassessed []string) {
	t.Helper()
	d, err := OpenDirectory(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, day := range read(t, c, Options{}) {
		names, err := d.Compare(day)
		if err != nil {
			t.Fatal(err)
		}
		different = append(different, names...)
	}
	if unassessed, err = d.Unassessed(); err != nil {
		t.Fatal(err)
	}
	return different, unassessed
}

// rewrite writes all days, including those that the directory has.
func rewrite(t *testing.T, dir string, c *client) error {
	t.Helper()
	d, err := OpenDirectory(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	return Read(t.Context(), c, Options{Trust: c.n.Trust()}, d.Write)
}

func TestADayListsContestedAndCorrectedMeasurements(t *testing.T) {
	l := foundUnder(t, 3)
	begin := l.NowUnix
	var doubt, correction uint64
	for hour := int64(1); hour < 4*24; hour += 6 {
		l.NowUnix = begin + hour*3600
		l.Measure([]int{0, 1}, append(pulses("m-1", 500, 15), pulses("m-2", 800)...)...)
		if hour != 43 {
			continue
		}
		doubt = l.Accept(l.Sign(l.Doubt(record.SubjectMeter("m-2"), &recordv1.CaptureSpan{
			FromUnixNano: (begin + 30*3600) * statetest.Second, UntilUnixNano: (begin + 32*3600) * statetest.Second}),
			statetest.Body()))
		p := l.Parameters("m-1", (l.NowUnix+secondsOfDay*9)*statetest.Second)
		p.Parameters[0]++
		l.Accept(l.Sign(p, statetest.Body()))
		m, err := state.GetMeter(l.Store, "m-1")
		if err != nil {
			t.Fatal(err)
		}
		k := l.Correction("m-1", m.GetRegistrationIndex())
		k.Parameters = m.GetParameters()[0].GetStatement()
		correction = l.Accept(l.Sign(k, statetest.Body()))
	}
	c, dir := &client{n: l}, t.TempDir()
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	got, err := daily.Open(os.DirFS(dir)).Assessments("2026-01-02")
	if err != nil || len(got.Ranges) != 2 || got.Provisional {
		t.Fatalf("%+v, %v; want two ranges of a closed day", got, err)
	}
	corrected := got.Ranges[0]
	if corrected.Meter != "m-1" || corrected.Outcome != "corrected" || corrected.From > "2026-01-02T01:01" ||
		corrected.Until < "2026-01-02T18:59" ||
		!reflect.DeepEqual(corrected.Reasons, []daily.Reason{{ID: "parametersCorrected", Record: correction}}) {
		t.Errorf("got %+v, want all of the day corrected", corrected)
	}
	if want := (daily.AssessedRange{Meter: "m-2", From: "2026-01-02T06:00:00Z", Until: "2026-01-02T08:00:00Z",
		Outcome: "contested", Reasons: []daily.Reason{{ID: "meterDoubted", Record: doubt}},
	}); !reflect.DeepEqual(got.Ranges[1], want) {
		t.Errorf("got %+v, want %+v", got.Ranges[1], want)
	}
	days := read(t, c, Options{})
	for i, d := range days[1:] {
		for _, kept := range [][]byte{nil, days[i].Kept} {
			again := read(t, c, Options{From: date(d.Summary.Day), Kept: kept})[0]
			if !reflect.DeepEqual(again.Assessments, d.Assessments) {
				t.Errorf("from a later start: %+v, want %+v", again.Assessments, d.Assessments)
			}
		}
	}

	const name = "assessments/2026-01-02.json"
	if err := os.WriteFile(filepath.Join(dir, name), []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if different, _ := differences(t, dir, c); !reflect.DeepEqual(different, []string{name}) {
		t.Errorf("different: %v, want %s", different, name)
	}
	if err := rewrite(t, dir, c); err == nil {
		t.Error("a closed day's assessments were replaced")
	}
}

func TestWhatMacOSAddsToADayIsNoDifference(t *testing.T) {
	c := &client{n: ledger(t)}
	dir := t.TempDir()
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	folder := daily.Folder("2026-01-01", false)
	for _, name := range []string{"._summary.json", ".DS_Store", ".other"} {
		if err := os.WriteFile(filepath.Join(dir, folder, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	want := []string{folder + "/.other"}
	if different, _ := differences(t, dir, c); !reflect.DeepEqual(different, want) {
		t.Errorf("different: %v, want %v", different, want)
	}
}

// The files in testdata/released were written by release 0.2.0 from the same ledger.
func TestDaysOfTheReleaseStillPassAndGainAssessments(t *testing.T) {
	c, dir := &client{n: ledgerUnder(t, 1)}, t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/released")); err != nil {
		t.Fatal(err)
	}
	if odd, err := daily.Open(os.DirFS(dir)).Outliers("2026-01-01"); err != nil || len(odd.Outliers) == 0 {
		t.Fatalf("%+v, %v; want outliers", odd, err)
	}
	if different, unassessed := differences(t, dir, c); len(different) > 0 || len(unassessed) != 3 {
		t.Errorf("different: %v; without assessments: %v", different, unassessed)
	}
	if err := rewrite(t, dir, c); err != nil {
		t.Fatal(err)
	}
	if different, unassessed := differences(t, dir, c); len(different)+len(unassessed) > 0 {
		t.Errorf("after writing again, different: %v; without assessments: %v", different, unassessed)
	}
}
