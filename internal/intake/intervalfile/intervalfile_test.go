package intervalfile

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

var berlin, _ = time.LoadLocation("Europe/Berlin")

// read reads a table for a meter that counts watt-hours in quarter hours, unless o says otherwise.
func read(text string, o Options) (*Table, error) {
	o.Minutes, o.Constant = cmp.Or(o.Minutes, 15), cmp.Or(o.Constant, 1000)
	return Read([]byte(text), o)
}

func columns(imported string, exported ...string) [2][]string {
	return [2][]string{{imported}, exported}
}

var countsForms = []string{
	"start,import,export,status,Remarks\n2026-01-31T03:00:00Z,70000,0,0,new\n2026-01-31T03:15:00Z,4294967295,5,1\n",
	"\ufeffMeter 7\r\n\r\nExport;Start (UTC);Import [counts];Status\r\n0;2026-01-31 03:00;70000,0;\r\n" +
		"# a comment\r\n5;2026-01-31 03:15;4294967295;1\r\n",
	"start\timport\texport\tstatus\n2026-01-31 00:00-03:00\t70000\t0\n2026-01-31 03:15:00 UTC\t4294967295\t5\t1",
}

func TestFormsOfCountsAreReadAlike(t *testing.T) {
	want := []interval.Sample{
		{StartMinute: 29_497_140, Intervals: []interval.Counts{{Energy: [2]uint32{70_000, 0}}}},
		{StartMinute: 29_497_155, Intervals: []interval.Counts{{Energy: [2]uint32{1<<32 - 1, 5},
			Status: interval.PowerWasCut}}},
	}
	for _, text := range countsForms {
		got, err := read(text, Options{})
		if err != nil || !reflect.DeepEqual(got.Rows, want) || got.HasRegisters || got.HasEnergies ||
			strings.Contains(fmt.Sprint(got.Remarks), "warning") {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

// exports lists tables with their rows, as "start in UTC, import/export, @ registers".
var exports = map[string]struct {
	text         string
	options      Options
	want, remark string
}{
	"kWh, decimal commas, a footer": {
		text: "start;import (kWh)\n2026-01-31T00:00Z;0,29\n2026-01-31T00:15Z;0,007\nTotal;0,297\n",
		want: "01-31 00:00 290/0, 01-31 00:15 7/0", remark: "line 4 is left out as a footer"},
	"units below the header, an exponent": {
		text: "end,import,export\nUTC,[MWh],[Wh]\n2026-01-31 00:00,1.5e-3,0\n2026-01-31 00:15,0,0\n",
		want: "01-30 23:45 1500/0, 01-31 00:00 0/0"},
	"unit and zone in titles": {
		text: "Unit,kWh\nTime zone,America/Sao_Paulo\nStart date,01/31/2026\n\nstart,import\n01/31/2026 12:00 AM,2\n" +
			"01/31/2026 12:15 AM,1\n",
		want: "01-31 03:00 2000/0, 01-31 03:15 1000/0"},
	"readings of two tariffs, with a gap": {
		text: "time,Import T1 kWh,Import T2 kWh,Export kWh,L1 max W\n2026-01-31 01:00,10.5,20,1,7\n" +
			"2026-01-31 01:15,10.6,20,1,7\n2026-01-31 01:30,,20,1,7\n2026-01-31 01:45,10.7,20.1,1,7\n" +
			"2026-01-31 02:00,10.7,20.3,1.001,7\n",
		options: Options{Zone: berlin, Energy: "readings"},
		want:    "01-31 00:00 100/0 @[30500 1000], 01-31 00:45 200/1 @[30800 1000]", remark: "2 of its 4 intervals"},
	"tariffs that take turns": {
		text:    "start,Peak,Off-peak\n2026-01-31T00:00Z,3,\n2026-01-31T00:15Z,,4\n2026-01-31T00:30Z,,\n",
		options: Options{Columns: columns("*peak"), Unit: "Wh", Energy: "amounts"},
		want:    "01-31 00:00 3/0, 01-31 00:15 4/0"},
	"a phase is missing": {
		text:    "start,L1 Wh,L2 Wh\n2026-01-31T00:00Z,3,1\n2026-01-31T00:15Z,NaN,4\n",
		options: Options{Columns: columns("L*"), Energy: "amounts"}, want: "01-31 00:00 4/0", remark: "1 of its 2"},
	"a row for each register": {
		text: "Day;From;Until;Id;Register;Volume;Unit\n" +
			"31.01.2026;23:45;00:00;=\"007\";In night;0,5;kWh\n31.01.2026;23:45;00:00;=\"007\";Out night;0;kWh\n" +
			"31.01.2026;23:45;00:00;=\"007\";Gas;9;m³\n" +
			"01.02.2026;00:00;00:15;=\"007\";In day;20;Wh\n01.02.2026;00:00;00:15;=\"007\";Out day;1;Wh\n",
		options: Options{Columns: columns("Volume where Register=in *", "6 where 5=Out*"), Zone: time.UTC,
			IgnoredColumns: []string{"Id"},
			Energy:         "amounts"},
		want: "01-31 23:45 500/0, 02-01 00:00 20/1", remark: `left out: 4 "Id"`},
	"a period in one cell": {
		text:    "date,period,import\n2026-01-31,00:00-00:14,1\n2026-01-31,01:00 - 01:15,2\n",
		options: Options{Zone: time.UTC}, want: "01-31 00:00 1/0, 01-31 01:00 2/0", remark: "3 of its 5"},
	"descending, duplicated, joined": {
		text: "start,import\n2026-01-31T00:15Z,2\nstart,import\n2026-01-31T00:15Z,2\n2026-01-31T00:00Z,1\n",
		want: "01-31 00:00 1/0, 01-31 00:15 2/0"},
	"the repeated hour": {
		text:    "start,import\n2025-10-26 01:00,1\n2025-10-26 02:00,2\n2025-10-26 02:00,3\n2025-10-26 03:00,4\n",
		options: Options{Zone: berlin, Minutes: 60},
		want:    "10-25 23:00 1/0, 10-26 00:00 2/0, 10-26 01:00 3/0, 10-26 02:00 4/0"},
	"the repeated hour, descending, with a hole": {
		text:    "start,import\n2025-10-26 03:00,4\n2025-10-26 02:00,3\n2025-10-26 02:00,\n2025-10-26 01:00,1\n",
		options: Options{Zone: berlin, Minutes: 60}, want: "10-25 23:00 1/0, 10-26 01:00 3/0, 10-26 02:00 4/0"},
	"the repeated hour only once": {
		text:    "start,import\n2025-10-26 02:00,2\n2025-10-26 03:00,4\n",
		options: Options{Zone: berlin, Minutes: 60, Clock: "local"}, want: "10-26 02:00 4/0",
		remark: "the clocks go back"},
	"an end at the skipped hour": {
		text:    "end,import\n2026-03-29 01:45,1\n2026-03-29 02:00,2\n2026-03-29 03:15,3\n",
		options: Options{Zone: berlin, Energy: "amounts"}, want: "03-29 00:30 1/0, 03-29 00:45 2/0, 03-29 01:00 3/0"},
	"the heading gives the order, 24:00": {
		text:    "MM/DD/YYYY (UTC+1),import\n02/01/2026 24:00,1\n",
		options: Options{Times: "end", Energy: "amounts"}, want: "02-01 22:45 1/0"},
	"a later date gives the order": {
		text: "start,import\n12/01/2026 23:45+00,1\n13/01/2026 00:00+00,2\n", want: "01-12 23:45 1/0, 01-13 00:00 2/0"},
	"older rows are longer, and the last interval lacks a part": {
		text: head + "2026-01-31T00:00Z,9\n2026-01-31T00:15Z,8\n2026-01-31T00:30Z,1\n2026-01-31T00:35Z,2\n" +
			"2026-01-31T00:40Z,3\n2026-01-31T00:45Z,4\n",
		want: "01-31 00:00 9/0, 01-31 00:15 8/0, 01-31 00:30 6/0", remark: "1 of its 4"},
	"short rows that mark the end": {
		text: "end,import\n2026-01-31T00:00Z,9\n2026-01-31T00:05Z,3\n2026-01-31T00:10Z,2\n2026-01-31T00:15Z,1\n" +
			"2026-01-31T00:30Z,4\n",
		want: "01-31 00:00 6/0", remark: "2 of its 3"},
	"stated lengths add up, or leave a gap": {
		text: lengths + "2026-01-31T00:00Z,9,PT15M\n2026-01-31T00:15Z,1,PT10M\n2026-01-31T00:25Z,2,5 min\n" +
			"2026-01-31T00:30Z,4,PT5M\n2026-01-31T00:45Z,3,PT900S\n2026-01-31T01:05Z,1,PT10M\n",
		want: "01-31 00:00 9/0, 01-31 00:15 3/0, 01-31 00:45 3/0", remark: "2 of its 5"},
	"a title states the length, and times mark the end": {
		text: "5 minute data\nend,import\n2026-01-31T01:05Z,3\n2026-01-31T01:10Z,2\n2026-01-31T01:15Z,1\n" +
			"2026-01-31T01:30Z,4\n",
		want: "01-31 01:00 6/0", remark: "1 of its 2"},
	"among short rows, a missing minute is a gap": {
		text: "start,end,import\n2026-01-31T00:00Z,00:14Z,5\n2026-01-31T00:14Z,00:14:59Z,1\n" +
			"2026-01-31T00:15Z,00:29Z,7\n",
		want: "01-31 00:00 6/0", remark: "1 of its 2"},
	"lengths are numbers": {
		text: "start,import,Duration (s),Resolution\n2026-01-31T00:00Z,2,900,15\n2026-01-31T00:15Z,1,300,5\n",
		want: "01-31 00:00 2/0", remark: "1 of its 2"},
	"power is weighted by its length": {
		text:    "start,import (W),length\n2026-01-31T00:00Z,60,PT10M\n2026-01-31T00:10Z,1200,PT5M\n",
		options: Options{Energy: "power"}, want: "01-31 00:00 110/0"},
	"the tariff changes within an interval": {
		text:    "start,import T1,import T2,length\n2026-01-31T00:00Z,3,,PT5M\n2026-01-31T00:05Z,,4,PT10M\n",
		options: Options{Unit: "Wh", Energy: "amounts"}, want: "01-31 00:00 7/0"},
	"a short row is estimated": {
		text: "start,import,length,quality\n2026-01-31T00:00Z,3,PT15M,measured\n2026-01-31T00:15Z,2,PT5M,measured\n" +
			"2026-01-31T00:20Z,1,PT10M,estimated\n",
		options: Options{SkipEstimates: true}, want: "01-31 00:00 3/0", remark: "1 of its 2"},
	"frequent readings": {
		text:    "time,UsageKwh\n2026-01-31T00:00Z,1\n2026-01-31T00:01Z,2\n2026-01-31T00:15Z,3\n",
		options: Options{Columns: columns("2"), Energy: "readings"}, want: "01-31 00:00 2000/0 @[1000 0]"},
	"the first cell is empty": {
		text: head + "2026-01-30T23:45Z,\n" + first, want: "01-31 00:00 1/0", remark: "1 of its 2"},
	"numbered intervals whose cells are all empty": {
		text: "date,interval,import (Wh)\n2026-01-31,1,\n2026-01-31,2,\n",
		options: Options{Zone: time.UTC, Times: "numbered", NumberedMinutes: 15, Energy: "amounts",
			EmptyCells: "zero"},
		want: "01-31 00:00 0/0, 01-31 00:15 0/0"},
	"a flagged row breaks the registers": {
		text: "start,import,status,import_register\n2026-01-31T00:00Z,999,4,7\n2026-01-31T00:15Z,2,0,8\n",
		want: "01-31 00:00 999/0 @[7 0], 01-31 00:15 2/0 @[8 0]"},
}

func TestExportsAreRead(t *testing.T) {
	for name, c := range exports {
		table, err := read(c.text, c.options)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var rows []string
		for _, s := range table.Rows {
			e := s.Intervals[0].Energy
			text := fmt.Sprintf("%s %d/%d", s.Start().Format("01-02 15:04"), e[0], e[1])
			if table.HasRegisters {
				text += fmt.Sprintf(" @%d", s.Registers)
			}
			rows = append(rows, text)
		}
		got, remarks := strings.Join(rows, ", "), strings.Join(table.Remarks, "\n")
		if got != c.want || !strings.Contains(remarks, c.remark) {
			t.Errorf("%s: got %s with %q, want %s with %q", name, got, remarks, c.want, c.remark)
		}
	}
}

const head, first = "start,import\n", "2026-01-31T00:00Z,1\n"

const lengths = "start,import,length\n"

func TestAmbiguousTablesAreQuestions(t *testing.T) {
	const inWh = "start,import (Wh)\n"
	for _, c := range []struct {
		text    string
		options Options
		want    string
	}{
		{"time,import\n" + first, Options{Energy: "amounts"}, "--times start or --times end"},
		{head + first, Options{Times: "end"}, "marks the start"},
		{inWh + first + "2026-01-31T00:15Z,2", Options{}, "--energy readings"},
		{head + "2026-01-31 00:00,1", Options{}, "has no time zone: give --zone"},
		{"start (CET),import\n2026-01-31 00:00,1", Options{}, "give --zone"},
		{"start (CET),import\n2026-01-31 00:00,1", Options{Zone: time.UTC}, "in CET, but --zone is UTC"},
		{head + "2026-03-29 02:15,1", Options{Zone: berlin}, "the clocks go forward"},
		{head + "2026-03-29 02:00,0\n2026-03-29 03:00,0", Options{Zone: berlin, Minutes: 60}, "the clocks go forward"},
		{head + "2026-03-29 02:00,1\n2026-03-29 03:00,", Options{Zone: berlin, Minutes: 60}, "the clocks go forward"},
		{"end,import\n2026-03-29 02:00,\n2026-03-29 03:00,1", Options{Zone: berlin, Minutes: 60}, "--times numbered"},
		{"date,interval,import\n2026-01-31,1,", Options{EmptyCells: "zero"}, "--times numbered"},
		{"Datum van (UTC),import\n" + first, Options{Times: "end"}, "marks the start"},
		{head + "01/02/2026 00:00Z,1", Options{}, "--date-order"},
		{head + "26-01-31 00:00Z,1", Options{}, "--date-order"},
		{"start,export\n" + first, Options{}, "--import-column"},
		{"start,import,exprot\n2026-01-31T00:00Z,1,2", Options{}, `3 "exprot"`},
		{"start,import,import T1\n2026-01-31T00:00Z,1,1", Options{}, "unclear which columns"},
		{"start,import,import\n" + first, Options{}, "two columns"},
		{"start,a,a\n" + first, Options{Columns: columns("a")}, "give the number"},
		{head + first, Options{Columns: columns("usage")}, "no such column"},
		{head + first, Options{Columns: columns("2", "import")}, "chosen twice"},
		{head + first, Options{Columns: columns("2 where 2=7")}, "no row has that value"},
		{"start,usage\n" + first, Options{Columns: columns("usage")}, "--energy-unit"},
		{head + "2026-01-31T00:00Z,1.000", Options{}, "not a count"},
		{"start,Use (K Wh)\n" + first, Options{Columns: columns("2"), Unit: "Wh"}, "in KWh, not in Wh"},
		{inWh + first, Options{Unit: "kWh"}, "in Wh, not in kWh"},
		{"start,import (kW)\n" + first, Options{Unit: "kWh"}, "in kW, not in kWh"},
		{"start;import (kWh)\n2026-01-31T00:00Z;1,234", Options{}, "--decimal-comma"},
		{"start;import (Wh)\n2026-01-31T00:00Z;1.234", Options{}, "may separate thousands"},
		{"start;import (Wh)\n2026-01-31T00:00Z;1.234\n2026-01-31T00:15Z;0,5", Options{}, "write all numbers alike"},
		{head + first + "2026-01-31T00:00Z,2", Options{}, "lines 2 and 3 have different values"},
		{"end (UTC),import,length\n2026-01-31 00:00,1,PT15M\n2026-01-31 00:05,1,PT5M\n2026-01-31 23:45,1,PT15M",
			Options{}, "--midnight closes"},
		{"start,end,import\n2026-01-31T00:00Z,00:15Z,1", Options{Energy: "readings"}, "--time-column"},
	} {
		var question QuestionError
		if _, err := read(c.text, c.options); !errors.As(err, &question) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want a question with %q", c.text, err, c.want)
		}
	}
}

func TestBadCountsAreRefusedWithTheirCause(t *testing.T) {
	const hours = "2026-01-31T01:00Z,1\n2026-01-31T02:00Z,1\n2026-01-31T03:00Z,1\n2026-01-31T04:00Z,1\n"
	for _, c := range [][2]string{
		{"", "no interval"},
		{"start (Europe/Berlin),import\n2025-10-26 02:00,1\n2025-10-26 02:00,2", "in a clear order"},
		{first, "no header"},
		{"start,import kWh\n,Wh\n" + first, "Wh here, but kWh in the heading"},
		{`{"values": []}`, "this is JSON"},
		{head + first + "2026-01-31T00:10Z,1", "the closest rows are 10 min apart"},
		{head, "no interval"},
		{head + "2026-01-31T00:00Z,", "no interval"},
		{"date,time,tariff,import\n2026-01-31,00:00,H1,", "--empty-cells zero"},
		{head + "2026-01-31,1", "no time of day"},
		{head + "2026-01-31X23:45Z,1\n" + first, "no header"},
		{head + first + "oops,1\n2026-01-31T00:30Z,1", "not a date and time"},
		{head + first + "2026-01-31T0", "not a date and time"},
		{head + "2026-02-30T00:00Z,1", "not a date"},
		{head + "2026-01-31T00:00:01Z,1", "not a whole minute"},
		{head + "2026-01-31T00:05Z,1", "multiples of 15 minutes"},
		{head + "2026-01-31T00:00Z,-1", "not a count"},
		{head + "2026-01-31T00:00Z,4294967296", "not a count"},
		{head + "2026-01-31T00:00Z,1,234", "without a heading"},
		{head + first + "2026-01-31T00:15Z,1 000", "not a number"},
		{head + first + "2026-01-31T00:30:00Z,1 ", "interval_length is 15 min"},
		{head + "2026-01-30T23:45Z,1\n" + first + hours, "the rows are 60 min apart"},
		{"start,end,import\n2026-01-31T00:00Z,2026-01-31T01:00Z,1", `"interval_length=60 min"`},
		{"start,import,length\n2026-01-31T00:00Z,1,30min", "covers 30 min"},
		{lengths + "2026-01-31T00:00Z,1,P1D", "covers 1440 min"},
		{lengths + "2026-01-31T00:00Z,1,PT5M\n2026-01-31T00:15Z,1,PT5M", "(if not, give --ignore-column 3)"},
		{lengths + "2026-01-31T00:00Z,1,PT10M\n2026-01-31T00:10Z,1,PT10M", "part of two intervals"},
		{lengths + "2026-01-31T00:00Z,1,PT10M\n2026-01-31T00:05Z,1,PT5M", "lines 2 and 3 overlap"},
		{lengths + "2026-01-31T00:00Z,3,PT15M\n2026-01-31T00:05Z,2,PT15M\n2026-01-31T00:10Z,1,PT15M", "overlap"},
		{lengths + "2026-01-31T00:00Z,1,PT15M\n2026-01-31T00:00Z,1,PT5M", "different values"},
		{lengths + "2026-01-31T00:00Z,1,PT10M\n2026-01-31T00:10Z,1,", "line 3: other rows state their length"},
		{"start,end,import,length\n2026-01-31T00:00Z,00:15Z,1,PT5M", "its times are 15 min apart"},
		{"start,end,import\n2026-01-31T00:00Z,00:05:30Z,1", "interval_length is 15 min"},
		{"start,import,import_register,length\n2026-01-31T00:00Z,1,7,PT5M", "covers 5 min"},
		{head + "2026-01-31T00:00Z,18446744073709551615\n2026-01-31T00:05Z,2\n2026-01-31T00:10Z,0", "not a count"},
		{"start,import (kWh)\n2026-01-31T00:00Z,0.0005", "rounding would lose digits"},
		{"start,import (kWh)\n2026-01-31T00:00Z,-0.5", "is negative"},
		{"start,import (kWh)\n2026-01-31T00:00Z,1e99", "too large"},
		{"start,import,unit\n2026-01-31T00:00Z,1,m³", "the unit is m³"},
		{"start,import,export,import_register\n2026-01-31T00:00Z,1,1,1", `"export_register" is missing`},
		{"start,import,import_register\n2026-01-31T00:00Z,1,7\n2026-01-31T00:15Z,2,9", "leads to [8 0]"},
	} {
		if _, err := read(c[0], Options{}); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: got %v, want %q", c[0], err, c[1])
		}
	}
	_, err := read(head+first+"2026-01-31T00:15Z,0", Options{Energy: "readings"})
	if err == nil || !strings.Contains(err.Error(), "lower than the one in line 2") {
		t.Errorf("a register that falls: got %v", err)
	}
}

func FuzzCounts(f *testing.F) {
	for _, text := range countsForms {
		f.Add(text, "", "", false)
	}
	for _, c := range exports {
		f.Add(c.text, strings.Join(c.options.Columns[0], ""), c.options.Unit, c.options.Energy == readings)
	}
	f.Fuzz(func(t *testing.T, text, column, unit string, registers bool) {
		o := Options{Zone: berlin, Unit: unit, Energy: "amounts"}
		if registers {
			o.Energy = readings
		}
		if column != "" {
			o.Columns = columns(column)
		}
		table, err := read(text, o)
		if err != nil {
			return
		}
		previous := uint32(0)
		for _, s := range table.Rows {
			back, code := interval.SampleOf(s.Channels())
			if code != interval.Valid || !reflect.DeepEqual(back, s) || s.StartMinute <= previous || s.StartMinute%15 != 0 {
				t.Errorf("%+v after minute %d became %+v, code %d", s, previous, back, code)
			}
			previous = s.StartMinute
		}
	})
}
