package indexer

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
)

func encoded(t *testing.T, file any) []byte {
	t.Helper()
	b, err := daily.Encode(file)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// pumpDay returns a day on which a meter's values are multiples of step.
func pumpDay(step int, unit string, module digest.Digest) *Day {
	times := func(n int) string { return fmt.Sprint(n * step) }
	row := daily.Row{Meter: "pump", Instrument: "fuel", Measured: 1000, Unit: unit,
		Quantiles: &daily.Quantiles{P05: times(10), P25: times(20), P50: times(30), P75: times(40), P95: times(50)}}
	return &Day{Summary: &daily.Summary{Head: daily.Head{Day: "2026-01-20"}, Meters: []daily.Row{row}},
		Meters: []*daily.Meter{{Row: row, Modules: []daily.Module{{Digest: module.String()}}}}}
}

func TestOutliersRespectUnitsAndPublishedFiles(t *testing.T) {
	foreign := digest.Plain([]byte("fuel"))
	before := slices.Repeat([]*daily.Summary{pumpDay(1, "L", foreign).Summary}, 10)
	published := fstest.MapFS{path.Join(daily.Folder("2026-01-20", false), daily.OutliersName): {
		Data: encoded(t, daily.Outliers{Head: daily.Head{Format: daily.OutliersFormat}})}}
	for name, c := range map[string]struct {
		day      *Day
		files    fstest.MapFS
		format   string
		outliers int
		traffic  bool
	}{
		"no change":    {pumpDay(1, "L", foreign), nil, daily.OutliersFormat, 0, false},
		"another unit": {pumpDay(1000, "mL", foreign), nil, daily.OutliersFormat2, 0, false},
		"other values": {pumpDay(2, "L", foreign), nil, daily.OutliersFormat2, 1, false},
		"published":    {pumpDay(1000, "mL", foreign), published, daily.OutliersFormat, 1, true},
		"built in":     {pumpDay(2, "L", instrument.Default().Current().Digest), nil, daily.OutliersFormat, 1, true},
	} {
		list, format := (&Directory{read: daily.Open(c.files)}).outliers(c.day, before)
		if format != c.format || len(list) != c.outliers || strings.Contains(fmt.Sprint(list), "traffic") != c.traffic {
			t.Errorf("%s: got %s with %+v", name, format, list)
		}
	}
}

func TestVersionsMayNameACodeDifferently(t *testing.T) {
	refusing := func(name string, count uint64) *moduleDay {
		return &moduleDay{module: &module{schema: &approval.Schema{Refusals: []approval.Refusal{{Code: 1, Name: name}}}},
			refusals: map[uint32]uint64{1: count}}
	}
	counted := &meterDay{modules: map[digest.Digest]*moduleDay{{1}: refusing("HOT", 2), {2}: refusing("COLD", 3)}}
	meter := new(daily.Meter)
	counted.modulesInto(meter)
	all := new(group)
	all.add(meter)
	want := []daily.Refusal{{Code: 1, Name: "HOT", Count: 2}, {Code: 1, Name: "COLD", Count: 3}}
	if got := all.made().Refusals; !slices.Equal(got, want) || !slices.Equal(meter.Refusals, want) {
		t.Fatalf("the instrument has %v and the meter %v, want %v", got, meter.Refusals, want)
	}
	for name, file := range map[string]func(...daily.Refusal) any{
		daily.MeterName("pump"): func(list ...daily.Refusal) any { return daily.Meter{Refusals: list} },
		daily.SummaryName: func(list ...daily.Refusal) any {
			return daily.Summary{Instruments: []daily.Instrument{{Refusals: list}}, Objections: []daily.Objection{}}
		},
	} {
		for older, valid := range map[daily.Refusal]bool{{Code: 1, Name: "HOT", Count: 5}: true,
			{Code: 1, Name: "COLD", Count: 5}: false, {Code: 1, Name: "HOT", Count: 2}: false} {
			if isOlder(name, encoded(t, file(older)), encoded(t, file(want...))) != valid {
				t.Errorf("%s with %v: want valid = %t", name, older, valid)
			}
		}
	}
}
