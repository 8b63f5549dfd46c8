package measurements_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func (r *replica) reader(o measurements.Options) *measurements.Reader {
	o.Trust, o.Meter = r.N.Trust(), cmp.Or(o.Meter, "m-1")
	return measurements.New(r, o)
}

// read gives the rows so far, and why there are no more.
func read(t *testing.T, r *measurements.Reader) (rows []*measurements.Row, failed error) {
	t.Helper()
	for row, err := range r.Rows(t.Context()) {
		if err != nil {
			return rows, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func countersOf(rows []*measurements.Row) []uint64 {
	list := []uint64{}
	for _, row := range rows {
		list = append(list, row.Counter)
	}
	return list
}

// table is the rows as CSV, without the times.
func table(t *testing.T, rows []*measurements.Row) []string {
	t.Helper()
	var b bytes.Buffer
	c := measurements.NewCSV(&b)
	for _, row := range rows {
		if err := c.Write(row); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(b.String()) {
		line = strings.TrimSuffix(line, "\n")
		cells := strings.Split(line, ",")
		record := len(cells) - 5
		lines = append(lines, strings.Join(slices.Concat(cells[:2], cells[4:record], cells[record+1:]), ","))
	}
	return lines
}

func TestRowsHaveNamesUnitsAndConsideredValues(t *testing.T) {
	r := scales(t)
	rows, err := read(t, r.reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"meter,counter,result,disposition,mass (kg),mass_expanded_uncertainty (kg),axles," +
			"considered,considered_of,permissible_error,no_considered_value,against,assessment,use,caveats,not_to_be_used",
		"m-1,1,VALID,on time,28.567,0.020,2,21.567,mass (kg),7,,,unchallenged,certified,equivocationsUnproven,",
		"m-1,2,TOO_LIGHT,on time,,,,,,,the algorithm refused to measure: TOO_LIGHT,,refused,none,equivocationsUnproven,",
		"m-1,3,VALID,on time,22.167,0.020,2,15.167,mass (kg),7,,,unchallenged,certified,equivocationsUnproven,",
		"m-1,4,VALID,on time,25.367,0.020,2,18.367,mass (kg),7,,,unchallenged,certified,equivocationsUnproven,",
	}
	if got := table(t, rows); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if rows[0].Measured[0].Uncertainty != "0.020" || !rows[0].First || rows[1].First {
		t.Errorf("the first row is %+v", rows[0])
	}
	var text strings.Builder
	people := measurements.NewTable(&text)
	for _, row := range rows {
		if err := people.Write(row); err != nil {
			t.Fatal(err)
		}
	}
	for _, part := range []string{"      mass (kg)  considered\n", " 28.567 ± 0.020  21.567 kg\n",
		"              -  REFUSED [1]\n" +
			"         [1] " + rows[1].Assessment.Headline + "\n"} {
		if !strings.Contains(text.String(), part) {
			t.Errorf("%q is not in\n%s", part, text.String())
		}
	}
}

func TestSpansAreOfCaptureTimes(t *testing.T) {
	r := scales(t)
	all, err := read(t, r.reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	at := func(i int) int64 { return all[i].CapturedAtUnixNano }
	for _, c := range []struct {
		from, until int64
		want        []uint64
	}{{at(1), 0, []uint64{2, 3, 4}}, {0, at(2), []uint64{1, 2}}, {at(1), at(3), []uint64{2, 3}}, {at(3) + 1, 0,
		[]uint64{}}} {
		rows, err := read(t, r.reader(measurements.Options{FromUnixNano: c.from, UntilUnixNano: c.until}))
		if got := countersOf(rows); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("from %d until %d: counters %v (%v), want %v", c.from, c.until, got, err, c.want)
		}
	}
}

// What a replica changes is found, but for what no receipt shows.
func TestALyingReplica(t *testing.T) {
	r := scales(t)
	rows, err := read(t, r.reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	honest := table(t, rows)
	other, _ := r.Index("m-2", 1)
	for name, c := range map[string]struct {
		lie   func([]*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues
		found string // part of the error; "" where there is none
		rows  []uint64
	}{
		"other figures": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			for _, m := range l {
				m.Code, m.Values = 0, []*ledgerv1.MeasuredValue{{Name: "mass", Unit: "kg", Text: "1.000"}}
			}
			return l
		}, "", []uint64{1, 2, 3, 4}}, // nobody looks at them
		"another value in the record": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			p := l[0].GetReceipt()
			at := bytes.Index(p, []byte("extra ")) + 200
			p[at] = 'A' + (p[at]-'A'+1)%26
			return l
		}, "refuted", []uint64{}},
		"another meter's measurement": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			l[0].Receipt = r.N.Receipt(other)
			return l
		}, "measurement of meter m-2", []uint64{}},
		"one twice": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			l[1] = proto.CloneOf(l[0])
			return l
		}, "asked for counters 2 to 4", []uint64{1}},
		"another version of the table": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			l[1].Considered.TableVersion = 2
			return l
		}, "version 1 of the national table, not 2", []uint64{1}},
		"no receipt": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			l[1].Receipt = nil
			return l
		}, "refuted", []uint64{1}},
		"one left out": {func(l []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			return slices.DeleteFunc(l, func(m *ledgerv1.MeasuredValues) bool { return m.GetCounter() == 2 })
		}, "", []uint64{1, 3, 4}}, // it shows as missing, like one that was never sent
	} {
		t.Run(name, func(t *testing.T) {
			r.Lie = c.lie
			defer func() { r.Lie = nil }()
			rows, err := read(t, r.reader(measurements.Options{}))
			if c.found == "" && err != nil || c.found != "" && (err == nil || !strings.Contains(err.Error(), c.found)) {
				t.Errorf("error %v, want %q", err, c.found)
			}
			if got := countersOf(rows); !slices.Equal(got, c.rows) {
				t.Errorf("counters %v, want %v", got, c.rows)
			}
			for _, line := range table(t, rows) { // the header is one of the honest lines too
				if !slices.Contains(honest, line) {
					t.Errorf("%s is none of the certified measurements", line)
				}
			}
		})
	}
}

// A withdrawn approval speaks against what was measured before.
func TestWhatSpeaksAgainstAValue(t *testing.T) {
	r := scales(t)
	r.N.Accept(r.N.Sign(&recordv1.MeterStatus{Header: r.N.Header(record.SubjectMeter("m-1")), MeterId: "m-1",
		Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, Reason: "found open"}, statetest.Body()))
	rows, err := read(t, r.reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if len(row.Against) != 1 || !strings.Contains(row.Against[0], "the seal of meter m-1 was reported broken") ||
			row.StandingUnknown {
			t.Errorf("against counter %d: %q", row.Counter, row.Against)
		}
	}
}

// Samples that fill a gap later come once, and nothing else comes again.
func TestLateSamplesAreNotPassedOver(t *testing.T) {
	r := scales(t)
	reader := r.reader(measurements.Options{})
	for _, step := range []struct {
		missing []*ledgerv1.CounterRange
		want    []uint64
	}{
		{[]*ledgerv1.CounterRange{{First: 2, Last: 3}}, []uint64{1, 4}},
		{[]*ledgerv1.CounterRange{{First: 2, Last: 2}}, []uint64{3}},
		{[]*ledgerv1.CounterRange{{First: 2, Last: 2}}, []uint64{}},
		{nil, []uint64{2}},
		{nil, []uint64{}},
	} {
		r.Missing = step.missing
		rows, err := read(t, reader)
		if got := countersOf(rows); err != nil || !slices.Equal(got, step.want) {
			t.Errorf("without %v: counters %v (%v), want %v", step.missing, got, err, step.want)
		}
	}
}

func TestTotals(t *testing.T) {
	beat := func(r *replica, counter uint64) {
		chain, err := state.GetMeterChain(r.N.Store, "m-1")
		if err != nil {
			t.Fatal(err)
		}
		head := r.N.Store.Head()
		h := &heartbeat.Heartbeat{NetworkID: r.N.ID, MeterID: "m-1", NewestCounter: counter,
			AtUnixNano: r.N.NowUnix * statetest.Second,
			ClockSync:  recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED, KnownHeight: head.Height, KnownBlock: head.Header}
		copy(h.NewestSample[:], chain.GetNewestSample())
		leaf, err := heartbeat.Sign(statetest.Key("meter/m-1"), h)
		if err != nil {
			t.Fatal(err)
		}
		r.N.Accept(leaf)
	}
	for name, c := range map[string]struct {
		change  func(r *replica, o *measurements.Options)
		sum     string
		missing uint64
		open    string
	}{
		"nothing heard since": {func(*replica, *measurements.Options) {}, "76.101", 0, "no heartbeat"},
		"heard since": {func(r *replica, o *measurements.Options) {
			beat(r, 4)
			o.UntilUnixNano = r.N.NowUnix * statetest.Second
		}, "76.101", 0, ""},
		"more was signed": {func(r *replica, _ *measurements.Options) {
			beat(r, 6)
		}, "76.101", 0, "signed counters up to 6"},
		"a gap": {func(r *replica, _ *measurements.Options) {
			beat(r, 4)
			r.Missing = []*ledgerv1.CounterRange{{First: 3, Last: 3}}
		}, "53.934", 1, "last heard"},
		"closed by its neighbours": {func(r *replica, o *measurements.Options) {
			rows, err := read(t, r.reader(measurements.Options{}))
			if err != nil {
				t.Fatal(err)
			}
			o.FromUnixNano, o.UntilUnixNano = rows[1].CapturedAtUnixNano, rows[3].CapturedAtUnixNano
		}, "22.167", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := scales(t)
			var o measurements.Options
			c.change(r, &o)
			reader := r.reader(o)
			rows, err := read(t, reader)
			if err != nil {
				t.Fatal(err)
			}
			totals := measurements.NewTotals("m-1", []string{"mass"}, nil)
			for _, row := range rows {
				if err := totals.Add(row); err != nil {
					t.Fatal(err)
				}
			}
			if err := reader.Conclude(t.Context(), totals); err != nil {
				t.Fatal(err)
			}
			if s := totals.Sums[0]; s.Sum != c.sum || s.Unit != "kg" || totals.Missing != c.missing || totals.Refused != 1 ||
				totals.Complete != (c.open == "" && c.missing == 0) ||
				strings.Contains(totals.String(), "\nmissing: counter 3\n") != (c.missing > 0) ||
				!strings.Contains(strings.Join(totals.Open, "\n"), c.open) {
				t.Errorf("%+v", totals)
			}
		})
	}
	rows, err := read(t, scales(t).reader(measurements.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	var unknown *measurements.UnknownValueError
	if err := measurements.NewTotals("m-1", []string{"speed"}, nil).Add(rows[0]); !errors.As(err, &unknown) ||
		!slices.Contains(unknown.Given, "mass") {
		t.Errorf("a value that no module gives: %v", err)
	}
}

func TestEmptySpansAndUnknownMetersAreExplained(t *testing.T) {
	r := scales(t)
	reader := r.reader(measurements.Options{FromUnixNano: (r.N.NowUnix + 600) * statetest.Second})
	if rows, err := read(t, reader); err != nil || len(rows) > 0 {
		t.Fatalf("%v, %v", rows, err)
	}
	var none *measurements.NoneError
	if err := reader.Conclude(t.Context(), measurements.NewTotals("m-1", nil, nil)); !errors.As(err, &none) ||
		none.First == "" || none.First >= none.Last {
		t.Errorf("an empty span: %v", err)
	}
	for _, meter := range []string{"m-3", "M-1"} {
		reader = r.reader(measurements.Options{Meter: meter})
		_, err := read(t, reader)
		want := "meter " + meter + " is not registered; the registered meters are m-1, m-2"
		if got := reader.Unknown(t.Context(), err).Error(); got != want {
			t.Errorf("an unknown meter: %s, want %s", got, want)
		}
	}
}

// A file goes on where it ended, wherever its writer was stopped.
func TestFilesAreContinued(t *testing.T) {
	r := scales(t)
	for _, asJSON := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "rows")
		add := func(most int) {
			t.Helper()
			file, err := measurements.Open(path, "m-1", asJSON)
			if err != nil {
				t.Fatal(err)
			}
			for row, err := range r.reader(measurements.Options{Have: file.Have}).Rows(t.Context()) {
				if err == nil && most > 0 {
					err = file.Write(row)
				}
				if most--; err != nil {
					t.Fatal(err)
				}
			}
			if err := file.Close(); err != nil {
				t.Fatal(err)
			}
		}
		first, err := measurements.Open(path, "m-1", asJSON)
		if err != nil {
			t.Fatal(err)
		}
		var other *measurements.OtherFileError
		if _, err := measurements.Open(path, "m-1", asJSON); !errors.As(err, &other) {
			t.Errorf("while another adds to it: %v", err)
		}
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		add(4)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for end := 0; end < len(whole); end += 37 {
			if err := os.WriteFile(path, whole[:end], 0o600); err != nil {
				t.Fatal(err)
			}
			add(4)
			if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, whole) {
				t.Fatalf("stopped after %d bytes, then continued:\n%s\nwant\n%s", end, got, whole)
			}
		}
		saved := append([]byte("\uFEFF"), bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n"))...)
		if err := os.WriteFile(path, saved, 0o600); err != nil {
			t.Fatal(err)
		}
		add(4)
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, saved) {
			t.Errorf("saved by an editor, then continued:\n%s", got)
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := measurements.Open(path, "m-2", asJSON); !errors.As(err, &other) {
			t.Errorf("another meter's rows: %v", err)
		}
		if _, err := measurements.Open(path, "m-1", !asJSON); !errors.As(err, &other) {
			t.Errorf("another form: %v", err)
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, whole) {
			t.Errorf("a refused file was changed to\n%s", got)
		}
		notes := filepath.Join(t.TempDir(), "notes")
		if err := os.WriteFile(notes, []byte("no newline"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := measurements.Open(notes, "m-1", asJSON); !errors.As(err, &other) {
			t.Errorf("somebody's notes: %v", err)
		}
		if asJSON && !json.Valid(bytes.SplitAfter(whole, []byte("\n"))[0]) {
			t.Errorf("no JSON: %s", whole)
		}
	}
}

// Whatever a file holds is refused, or continued with what is whole.
func FuzzOpen(f *testing.F) {
	f.Add([]byte("meter,counter\n"), false)
	f.Add([]byte(`{"meter":"m-1","counter":7}`+"\n"), true)
	f.Add([]byte(strings.Join([]string{"meter", "counter", "captured_at", "certified_at", "result", "disposition",
		"speed (km/h)", "considered", "considered_of", "permissible_error", "no_considered_value", "against", "record"},
		",")+"\nm-1,5,a,b,VALID,on time,1,,,,x,,9\nm-1,6"), false)
	f.Fuzz(func(t *testing.T, content []byte, asJSON bool) {
		path := filepath.Join(t.TempDir(), "rows")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := measurements.Open(path, "m-1", asJSON)
		if err != nil {
			if got, _ := os.ReadFile(path); !bytes.Equal(got, content) {
				t.Fatalf("refused, and changed: %v", err)
			}
			return
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(path); !bytes.HasPrefix(content, got) || len(got) < len(content) &&
			bytes.IndexByte(content[len(got):], '\n') >= 0 {
			t.Fatalf("%q became %q", content, got)
		}
	})
}
