package comparison

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var (
	speed = approval.Field{Name: "speed", Unit: "km/h", Scale: -3}
	// threeOrThree permits 3 km/h up to 100 km/h, and 3 % above.
	threeOrThree = &recordv1.NationalTable{TableId: "test", Value: "floor(speed)", Unit: "km/h", Scale: -3, Step: 1000,
		Rounding: recordv1.Rounding_ROUNDING_DOWN,
		Bands:    []*recordv1.ErrorBand{{UpTo: 100_000, Absolute: 3000}, {RelativePpm: 30_000}}}
)

// read interprets a table of speeds.
func read(file string, o Options) ([]*reference, *Report, error) {
	t, err := ReadTable("table", []byte(file), "")
	if err != nil {
		return nil, nil, err
	}
	l, err := t.layout(&o, ByName, ByCounter, ByTime)
	if err != nil {
		return nil, nil, err
	}
	rows, err := l.references(&o)
	if err != nil {
		return nil, nil, err
	}
	if _, err := l.rates(&o); err != nil {
		return nil, nil, err
	}
	report := newReport(l, &o, speed)
	return rows, report, l.readValues(&o, speed, rows, report)
}

func ods(t *testing.T, rows string) string {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, part := range [][2]string{{"mimetype", "application/vnd.oasis.opendocument.spreadsheet"}, {"content.xml",
		`<office:document-content xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0" ` +
			`xmlns:table="urn:oasis:names:tc:opendocument:xmlns:table:1.0" ` +
			`xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0"><office:body><office:spreadsheet>` +
			`<table:table table:name="Radar">` + rows + `</table:table></office:spreadsheet></office:body>` +
			`</office:document-content>`}} {
		w, err := z.Create(part[0])
		if err == nil {
			_, err = w.Write([]byte(part[1]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestTable(t *testing.T) {
	text := func(s string) string {
		return `<table:table-cell office:value-type="string"><text:p>` + s + `</text:p></table:table-cell>`
	}
	values := `<table:table-row>` + text("file") + text("speed (km/h)") + `</table:table-row><table:table-row>` +
		text("a") + `<table:table-cell office:value-type="float" office:value="61.125"><text:p>61,125</text:p>` +
		`</table:table-cell></table:table-row>`
	const nextSheet = `</table:table><table:table table:name="Next">`
	notes := `<table:table-row>` + text("Measured on the A1") + `</table:table-row>`
	usual := Options{Uncertainty: "1 km/h"}
	for _, c := range []struct {
		file string
		o    Options
		want string // the first row's value and uncertainty, or part of the error
	}{
		{"file,reference (km/h),U (km/h)\na,61.3,0.4\n", Options{}, "=61.3 0.4"},
		{"Name;Smith\nDate;2026-01-31\n\narquivo;referência [km/h];incerteza (%)\na;50,5;±2\n", Options{}, "=50.5 1.01"},
		{"file,speed_kmh,\"U (km/h, k=2)\"\na,61.300,0.4\n", Options{}, "=61.3 0.4"},
		{"file,speed,uncertainty\n,m/s,m/s\na,10,0.1\n", Options{}, "=36 0.36"},
		{"file,value,uncertainty\na,10 mph,\n", Options{Uncertainty: "0.1 km/h + 1%"}, "=16.09344 0.2609344"},
		{"file,speed (km/h),reference (km/h),U (V)\na,1,2,230\n", usual, "=2 1"},
		{"file,speed\na,5e1\n", Options{Unit: "km/h", Uncertainty: "0"}, "=50 0"},
		{"file;speed (km/h)\na;61,125\nb;7,5\n", usual, "=61.125 1"},
		{"file;speed (km/h)\na;61,125\n", Options{Uncertainty: "0", DecimalMark: "comma"}, "=61.125 0"},
		{"FILE;RATE_HZ;SPEED_KM/H\n;Hz;\na;1;1.234,5\n", usual, "=1234.5 1"},
		{"file,rate_Hz,speed_mph\n,Hz,mph\na,1,\"1,000.0\"\n", usual, "=1609.344 1"},
		{"referência (km/h);contador\n80,5;1\n", usual, "=80.5 1"},
		{ods(t, values), usual, "=61.125 1"},
		{ods(t, notes+nextSheet+values), usual, "=61.125 1"},
		{ods(t, values+nextSheet+values), usual, "with --sheet"},

		{"file;speed (km/h)\na;61,125\n", usual, "line 2, column 2: \"61,125\" may have a decimal mark or a thousands"},
		{"file;speed (km/h)\na;61.125\n", usual, "or a thousands separator"},
		{"file;speed (km/h)\na;6,5\nb;1.200\n", usual, "does not have the table's decimal mark"},
		{"file;speed (km/h)\na;1.200.5\n", usual, "is not a number"},
		{"", usual, "the table is empty"},
		{"file;speed (km/h)\na;1 200\n", usual, "is not a number"},
		{"file,speed (km/h)\na,61,3\n", usual, "the cell has no heading"},
		{"file,speed (km/h),note\na,,x\n", usual, "is empty"},
		{"file,speed (km/h)\na,#N/A\n", usual, "is not a number"},
		{"file,speed\na,50\n", usual, "has no unit"},
		{"file,speed (kg)\na,50\n", usual, "does not convert to km/h"},
		{"file,speed (km/h),radar (km/h)\na,50,51\n", usual, "it is unclear which"},
		{"counter,time,speed (km/h)\n1,2026-01-31T12:00:00Z,51\n", usual, "it is unclear which"},
		{"file,speed (km/h)\na,50\n", Options{}, "uncertainty (k = 2) is missing"},
		{"file,speed (km/h),U (km/h)\na,50,-1\n", Options{}, "is negative"},
		{"file,speed (km/h),U (k=1) (km/h)\na,50,1\n", Options{}, "expanded uncertainties with k = 2"},
		{"counter,speed (km/h)\n1.5,50\n", usual, "is not a counter"},
		{"file,speed (km/h)\n", usual, "no reference values"},
		{"a,50\nb,60\n", usual, "has no header"},
	} {
		rows, _, err := read(c.file, c.o)
		got := fmt.Sprint(err)
		if err == nil {
			got = "=" + exact(rows[0].value) + " " + exact(rows[0].uncertainty)
		}
		if got != c.want && (err == nil || !strings.Contains(got, c.want)) {
			t.Errorf("%.80q: got %s, want %s", c.file, got, c.want)
		}
	}
}

func TestTimes(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		cells string
		zone  *time.Location
		want  string
	}{
		{",2026-07-01 12:00:00.25", berlin, "2026-07-01T09:59:58.25Z"},
		{"2026-01-31,9:30", berlin, "2026-01-31T08:29:58Z"},
		{",2026-07-01T12:00:00-03:00", berlin, "2026-07-01T14:59:58Z"},
		{",2026-07-01 12:00:00 UTC", nil, "2026-07-01T11:59:58Z"},
		{",2026-07-01 12:00:00", nil, "has no time zone"},
		{",2026-10-25 02:30:00", berlin, "occurs twice"},
		{",2026-03-29 02:30:00", berlin, "does not exist"},
		{",2026-07-01", berlin, "has no time of day"},
		{",12:00:00", berlin, "has no date"},
		{",01/02/2026 12:00", berlin, "give --date-order"},
	} {
		rows, _, err := read("date,time,speed (km/h)\n"+c.cells+",50\n",
			Options{Uncertainty: "0", Zone: c.zone, ClockOffset: -2 * time.Second})
		got := fmt.Sprint(err)
		if err == nil {
			got = rows[0].at.UTC().Format(time.RFC3339Nano)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.cells, got, c.want)
		}
	}
}

func TestDecisionRuleAtItsLimits(t *testing.T) {
	for err, want := range map[string]Verdict{"0.2": Pass, "-0.2": Pass, "0.2000000000000000001": Inconclusive,
		"0.4": Inconclusive, "-0.4": Inconclusive, "0.4000000000000000001": Fail, "-0.41": Fail} {
		// In binary floating point, 0.2 + 0.1 exceeds 0.3.
		if got := decide(decimal(err), decimal("0.1"), decimal("0.3")); got != want {
			t.Errorf("error %s: %s, want %s", err, got, want)
		}
	}
}

func TestLimits(t *testing.T) {
	l, err := (&Options{NationalTable: threeOrThree}).limits(speed)
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{"0": "3", "100": "3", "100.001": "3.00003", "-150": "4.5"} {
		if got := exact(l.at(decimal(value))); got != want {
			t.Errorf("at %s: %s, want %s", value, got, want)
		}
	}
	humidity := approval.Field{Name: "humidity", Unit: "%"}
	for text, want := range map[string]string{"2 % absolute": "2", "2% of value": "1"} {
		if b, err := parseBound(text, humidity.Unit); err != nil || exact(b.at(decimal("50"))) != want {
			t.Errorf("%s: %v, %v; want %s", text, b, err, want)
		}
	}
	for _, o := range []Options{{}, {NationalTable: threeOrThree}, {Permissible: "2 %"}, {Permissible: "2 kg"}} {
		if _, err := o.limits(humidity); !errors.As(err, new(*OptionError)) {
			t.Errorf("%+v: got %v, want an OptionError", o, err)
		}
	}
}

// judged pairs rows of 50 km/h at these seconds with measurements at those, within a second.
func judged(t *testing.T, rowSeconds, measurementSeconds []int64) *Report {
	t.Helper()
	file := "time,speed (km/h)\n"
	for _, s := range rowSeconds {
		file += time.Unix(1e9+s, 0).UTC().Format(time.RFC3339) + ",50\n"
	}
	rows, report, err := read(file, Options{Uncertainty: "1%"})
	if err != nil {
		t.Fatal(err)
	}
	l, err := limitsOf(threeOrThree, speed.Unit)
	if err != nil {
		t.Fatal(err)
	}
	var r ledgerReader
	for _, s := range measurementSeconds {
		r.keys = append(r.keys, (1e9+s)*1e9)
		r.list = append(r.list, measurement{label: fmt.Sprint(s), value: decimal("51"), limits: l})
	}
	report.judge(rows, r.near(rows, time.Second), r.list, ByTime)
	return report
}

func TestPairingNeverGuesses(t *testing.T) {
	for _, c := range []struct {
		rows, measurements []int64
		verdict            Verdict
		omitted            string
	}{
		{[]int64{20, 10}, []int64{9, 15, 21}, Pass, "unpaired 15"},
		{[]int64{10, 20}, []int64{10, 22}, Inconclusive, "unpaired line 3, unpaired 22"},
		{[]int64{10}, []int64{10, 11}, Inconclusive, "ambiguous line 2, ambiguous 10, ambiguous 11"},
		{[]int64{10, 11}, []int64{10}, Inconclusive, "ambiguous line 2, ambiguous line 3, ambiguous 10"},
		{[]int64{9, 11}, []int64{10, 12}, Inconclusive, "ambiguous line 2, ambiguous line 3, ambiguous 10, ambiguous 12"},
	} {
		r := judged(t, c.rows, c.measurements)
		var omitted []string
		for _, o := range r.Omissions {
			if o.Line != 0 {
				o.Measurement = fmt.Sprint("line ", o.Line)
			}
			omitted = append(omitted, o.Kind+" "+o.Measurement)
		}
		if got := strings.Join(omitted, ", "); r.Verdict != c.verdict || got != c.omitted {
			t.Errorf("%v and %v: %s with %s, want %s with %s", c.rows, c.measurements, r.Verdict, got, c.verdict, c.omitted)
		}
	}
	r := judged(t, []int64{10}, []int64{10})
	r.Reservations = []string{"A measurement is missing."}
	if r.conclude(); r.Verdict != Inconclusive {
		t.Errorf("with a reservation: %s", r.Verdict)
	}
}

func TestSeriesSkipLongPauses(t *testing.T) {
	var rows []*reference
	for _, s := range []int64{90_000, 100, 500} {
		rows = append(rows, &reference{at: time.Unix(s, 0)})
	}
	want := [][2]int64{{99e9, 501e9 + 1}, {89_999e9, 90_001e9 + 1}}
	if got := series(rows, time.Second); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRecordings(t *testing.T) {
	i := instrument.Named("speed")
	m := i.Current()
	schema := approval.SchemaOf(m.Definition)
	passage, err := i.Simulator.Record(instrument.Conditions{Parameters: m.Typical, Channels: 2,
		SampleRateMillihertz: 1_000_000, Varied: 80}, instrument.NewRand(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	var opened []string
	bench := Bench{Module: m.Bytes(), Schema: &schema, Parameters: m.Typical, FuelLimit: m.FuelLimit,
		Files: []string{"d/Good.csv", "near.csv", "far.1.csv", "short.csv", "a/twin.csv", "b/twin.csv", "<script>.csv"},
		Read: func(file string, _ uint64) ([][]int16, error) {
			if opened = append(opened, file); file == "short.csv" {
				return [][]int16{make([]int16, 10), make([]int16, 10)}, nil
			}
			return passage.Samples, nil
		}}
	table, err := ReadTable("dir/radar.csv", fmt.Appendf(nil, "file,rate (kHz),speed (km/h)\ngood,1,%.2f\n"+
		"C:\\x\\near.csv,1,%.2f\nfar.1,1,%.2f\nshort.csv,1,80\ntwin.csv,1,80\nlost.csv,1,80\n", passage.Truth,
		passage.Truth+3, passage.Truth-10), "")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{NationalTable: threeOrThree, Uncertainty: "1.5 km/h"}
	r, err := Recordings(t.Context(), table, bench, o)
	if err != nil {
		t.Fatal(err)
	}
	if want := (Counts{Rows: 6, Pass: 1, Fail: 1, Inconclusive: 1, NotJudged: 3, Unpaired: 3}); r.Counts != want ||
		r.Verdict != Fail || len(opened) != 4 {
		t.Fatalf("%s with %+v after reading %q, want fail with %+v", r.Verdict, r.Counts, opened, want)
	}
	page, err := r.HTML()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"the recording is too short": true, `class="limit"`: true,
		"&lt;script&gt;.csv": true, "<script": false, "dir/": false, "ZgotmplZ": false} {
		if bytes.Contains(page, []byte(text)) != want {
			t.Errorf("the page contains %q: %t", text, !want)
		}
	}
	slices.Reverse(bench.Files)
	if r, err = Recordings(t.Context(), table, bench, o); err != nil {
		t.Fatal(err)
	}
	if again, err := r.HTML(); err != nil || !bytes.Equal(again, page) {
		t.Errorf("the order of the files changes the page; error %v", err)
	}
}

func TestSupports(t *testing.T) {
	for _, c := range []struct {
		verdict       Verdict
		subject, want string
	}{
		{Pass, "meter north", ", <nil>"},
		{Pass, "module speed 2.0.0", "the report compares recordings"},
		{Inconclusive, "meter north", ", the comparison was inconclusive"},
		{Fail, "meter north", ", the comparison failed"},
		{Pass, "meter south", `, the report is about meter "south"`},
	} {
		page, err := (&Report{Verdict: c.verdict, Subject: c.subject}).HTML()
		if err != nil {
			t.Fatal(err)
		}
		if warning, err := Supports(page, "north"); !strings.HasPrefix(fmt.Sprintf("%s, %v", warning, err), c.want) {
			t.Errorf("%s of %s: %q, %v", c.verdict, c.subject, warning, err)
		}
	}
}

// FuzzTable checks that a table is either refused or accounted for, row by row, in a report that can be printed.
func FuzzTable(f *testing.F) {
	f.Add("file,reference (km/h),U (km/h),rate\na,61.3,0.4,1000\nb,-1e-30,0,1\n")
	f.Add("title\ndate;time;speed\n;;m/s\n2026-01-31;12:00:00,5;1,5\n")
	f.Add("counter\tspeed_mph\tuncertainty (k=2)\n7\t100\t2 %\n")
	l, err := limitsOf(threeOrThree, speed.Unit)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, file string) {
		rows, r, err := read(file, Options{Uncertainty: "1%", Zone: time.UTC})
		if err != nil {
			return
		}
		spans, list := make([]span, len(rows)), make([]measurement, len(rows))
		for i := range rows {
			spans[i], list[i] = span{i, i + 1}, measurement{value: decimal("50"), limits: l}
		}
		r.judge(rows, spans, list, ByName)
		if _, err := r.HTML(); err != nil || len(r.Points) != len(rows) || len(rows) == 0 {
			t.Errorf("%d points for %d rows, %v", len(r.Points), len(rows), err)
		}
	})
}
