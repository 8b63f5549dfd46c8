package indexer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testevent"
)

func TestADayListsTheEquivocationsThatMayContestIt(t *testing.T) {
	l := foundUnder(t, state.RegisterSince)
	begin := l.NowUnix
	var proof uint64
	for hour := int64(1); hour < 8*24; hour += 12 {
		l.NowUnix = begin + hour*3600
		l.Measure([]int{0, 1}, append(pulses("m-1", 500), pulses("m-2", 800)...)...)
		if hour == 3*24+1 { // the first day is closed by then
			proof = l.Accept(testevent.Equivocation(l.Network, "m-1", statetest.Key("meter/m-1"), 7))
			l.Accept(testevent.Accusation(l.Network, "m-2", 7))
		}
	}
	c := &client{n: l}
	days := read(t, c, Options{})
	if first := days[0].Assessments; first.Format != daily.AssessmentsFormat || first.Equivocations != nil {
		t.Errorf("the first day has %+v", first)
	}
	want := []daily.Equivocation{{Meter: "m-1", Counter: 7, Record: proof}}
	for _, d := range days[3:] {
		alone := read(t, c, Options{From: date(d.Summary.Day)})[0] // it may skip the block with the proof
		for _, a := range []*daily.Assessments{d.Assessments, alone.Assessments} {
			if a.Format != daily.AssessmentsFormat3 || !slices.Equal(a.Equivocations, want) {
				t.Errorf("%s: got %+v, want %+v", d.Summary.Day, a, want)
			}
		}
	}

	// An earlier release wrote the same file without the list.
	dir := t.TempDir()
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	earlier, err := daily.Open(os.DirFS(dir)).Assessments(days[3].Summary.Day)
	if err != nil || earlier.Provisional || !slices.Equal(earlier.Equivocations, want) {
		t.Fatalf("got %+v, %v", earlier, err)
	}
	earlier.Format = daily.AssessmentsFormat
	earlier.Equivocations = nil
	content, err := daily.Encode(earlier)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, daily.AssessmentsPath(earlier.Day, false)), content, 0o600); err != nil {
		t.Fatal(err)
	}
	if different, _ := differences(t, dir, c); len(different) > 0 {
		t.Errorf("different: %v", different)
	}
}
