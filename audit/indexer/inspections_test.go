package indexer

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// fourLanes returns a ledger on whose first day m-3 reads 25 % high. On the second day, m-1 gets a parameter change for
// the third day and a correction, and m-2 gets a new seal.
func fourLanes(t *testing.T) *client {
	speed := receipttest.Height(20)
	speed.Schema.Values[0].Scale, speed.Schema.Values[0].Unit = -1, "km/h"
	l := receipttest.FoundUnder(t, speed, 3)
	begin, heights := l.NowUnix, []int16{800, 800, 1000, 800}
	for i := range heights {
		l.Register(fmt.Sprint("m-", i+1))
	}
	l.NowUnix += 3600
	for i, height := range heights {
		l.Measure([]int{0, 1}, pulses(fmt.Sprint("m-", i+1), slices.Repeat([]int16{height}, 100)...)...)
	}
	l.NowUnix += secondsOfDay
	l.Measure([]int{0, 1}, pulses("m-4", 800)...)
	p := l.Parameters("m-1", (begin+2*secondsOfDay+60)*statetest.Second)
	p.Parameters = slices.Clone(p.Parameters)
	p.Parameters[0]++
	l.Accept(l.Sign(p, statetest.Body()))
	l.Accept(l.Sign(l.Parameters("m-2", (l.NowUnix+60)*statetest.Second), statetest.Body()))
	m, err := state.GetMeter(l.Store, "m-1")
	if err != nil {
		t.Fatal(err)
	}
	k := l.Correction("m-1", m.GetRegistrationIndex())
	k.Parameters = m.GetParameters()[0].GetStatement()
	l.Accept(l.Sign(k, statetest.Body()))
	for range 4 {
		l.NowUnix += secondsOfDay
		l.Measure([]int{0, 1}, pulses("m-4", 800)...)
	}
	return &client{n: l}
}

func TestInspectionsFlagLanesParametersAndCorrections(t *testing.T) {
	c, dir := fourLanes(t), t.TempDir()
	if err := write(t, dir, c, Options{}); err != nil {
		t.Fatal(err)
	}
	// The texts are compared exactly, because published files must remain reproducible.
	for day, want := range map[string]string{
		"2026-01-01": "lane_level m-3 (km 41): The median is 30.4 % higher than in the other lanes of the site. " +
			"The figures are estimated from histograms. " +
			"A bus lane, a turning lane, a ramp or the opposite direction can differ this much.",
		"2026-01-02": "correction m-1 (km 41): Record 436 corrects the statement in record 13. " +
			"A notified body found and fixed a clerical error.",
		"2026-01-03": `parameters m-1 (km 41): Record 432 changed offset from "7" to "8", effective ` +
			"2026-01-03T00:01:00Z. The meter was recalibrated, repaired or moved.",
		"2026-01-04": "",
		"2026-01-06": "", // provisional
	} {
		file, err := daily.Open(os.DirFS(dir)).Inspections(day)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range file.Flags {
			got = append(got, fmt.Sprintf("%s %s (%s): %s. %s", f.Kind, f.Meter, f.Site, f.What, f.Innocent))
		}
		if text := strings.Join(got, "\n"); text != want {
			t.Errorf("%s: got\n%s\nwant\n%s", day, text, want)
		}
	}

	pieces := t.TempDir()
	for _, until := range []string{"2026-01-02", "2026-01-03", "2027-01-01"} {
		if err := write(t, pieces, c, Options{Until: date(until)}); err != nil {
			t.Fatal(err)
		}
	}
	if !reflect.DeepEqual(tree(t, pieces), tree(t, dir)) {
		t.Error("the files differ if they are written in several runs")
	}

	const name = "inspections/2026-01-01.json"
	if err := os.WriteFile(filepath.Join(dir, name), []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if different, _ := differences(t, dir, c); !slices.Equal(different, []string{name}) {
		t.Errorf("different: %v, want %s", different, name)
	}
	if other := (*OtherFileError)(nil); !errors.As(rewrite(t, dir, c), &other) {
		t.Error("a closed day's inspections were replaced")
	}
}

func TestDaysOfTheReleaseGainInspectionsAndKeepTheirBytes(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/released")); err != nil {
		t.Fatal(err)
	}
	uninspected := func() int {
		d, err := OpenDirectory(dir, false)
		if err != nil {
			t.Fatal(err)
		}
		days, err := d.Uninspected()
		if err != nil {
			t.Fatal(err)
		}
		return len(days)
	}
	released := tree(t, dir)
	if n := uninspected(); n != 3 {
		t.Errorf("%d days without inspections, want 3", n)
	}
	if err := rewrite(t, dir, &client{n: ledgerUnder(t, 1)}); err != nil {
		t.Fatal(err)
	}
	if n := uninspected(); n != 0 {
		t.Errorf("%d days without inspections after writing again, want 0", n)
	}
	now := tree(t, dir)
	for name, content := range released {
		if now[name] != content && filepath.Base(name) != daily.IndexPath {
			t.Errorf("%s changed", name)
		}
	}
}
