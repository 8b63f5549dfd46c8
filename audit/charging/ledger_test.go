package charging_test

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
)

var stationKey = sim.Key(sim.Station)

func signed(t testing.TB, payload string) *charging.Record {
	t.Helper()
	return read(t, fmt.Sprintf(`OCMF|%s|{"SD":"%X"}`, payload, sim.Sign(stationKey, payload)))[0]
}

// importer imports the records of one station, and runs the module's twin on each recording.
type importer struct {
	t        *testing.T
	key      *charging.Key
	ledger   charging.Ledger
	rows     []abi.Output
	imported []charging.Measurement
	waiting  []*charging.Record
}

func (m *importer) add(result abi.Output) {
	m.ledger.Add(result)
	m.rows = append(m.rows, result)
}

func (m *importer) measure(text string) abi.Output {
	m.t.Helper()
	return m.run(ocmf2.Measure, m.key.Point().Parameters(), text)
}

func (m *importer) measureAsVersion1(text string) abi.Output {
	m.t.Helper()
	return m.run(ocmf.Measure, m.key.Parameters(), text)
}

func (m *importer) run(twin func([]byte) []byte, parameters []int64, text string) abi.Output {
	m.t.Helper()
	samples, err := ocmf.Samples(text)
	if err != nil {
		m.t.Fatal(err)
	}
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Parameters: parameters,
		Samples: samples})
	if err != nil {
		m.t.Fatal(err)
	}
	result, err := abi.DecodeOutput(twin(input))
	if err != nil {
		m.t.Fatal(err)
	}
	return result
}

func (m *importer) take(records ...*charging.Record) *charging.Batch {
	m.t.Helper()
	batch, err := m.ledger.Plan(m.key.Point().Parameters(), append(m.waiting, records...))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, one := range batch.Import {
		result := m.measure(one.Text)
		if result.Code != one.Result.Code || !slices.Equal(result.Values, one.Result.Values) {
			m.t.Fatalf("the module gives %v, planned was %v for %s", result, one.Result, one.Text)
		}
		named := slices.ContainsFunc(one.Records, func(r *charging.Record) bool { return r.Names() != "" })
		if named && (strings.Contains(one.Text, driver) || strings.Contains(one.Text, `"SD"`) || one.Sealed == "") {
			m.t.Fatalf("a driver's session is recorded as %s and sealed as %q", one.Text, one.Sealed)
		}
		m.add(result)
	}
	m.waiting, m.imported = batch.Waiting, append(m.imported, batch.Import...)
	return batch
}

// bill returns the bill of the measurements. The bounds are in Unix seconds, and 0 means no bound.
func (m *importer) bill(from, until int64) *billing.Bill {
	m.t.Helper()
	rows := []billing.Row{}
	for i, result := range m.rows {
		rows = append(rows, billing.Row{Reading: new(receipt.Reading), Measurement: &receipt.Measurement{Result: result,
			Claim:  &claim.Claim{Algorithm: instrument.ModuleNamed("ocmf").Digest},
			Sample: &sample.Sample{Header: sample.Header{Counter: uint64(i) + 1}}}})
	}
	source := billing.Source{ID: "station", Rows: func(int64) iter.Seq2[billing.Row, error] {
		return func(yield func(billing.Row, error) bool) {
			for i := 0; i < len(rows) && yield(rows[i], nil); {
				i++
			}
		}
	}}
	if len(rows) > 0 {
		source.First = &rows[0]
	}
	b, err := billing.Read(billing.Options{FromUnixNano: from * 1e9, UntilUnixNano: until * 1e9}, source)
	if errors.Is(err, billing.ErrNothing) {
		return &billing.Bill{Sum: billing.Sum{Registers: make([]billing.Register, 2)}, Station: new(billing.Station)}
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return b
}

// month returns the start of a month of 2026.
func month(n int) int64 { return time.Date(2026, time.Month(n), 1, 0, 0, 0, 0, time.UTC).Unix() }

// example returns the records of a file in testdata. With a driver, they name one and are signed again.
func example(t *testing.T, name string, withDriver bool) ([]*charging.Record, *charging.Key) {
	t.Helper()
	content, err := os.ReadFile("testdata/sessions/" + name + ".xml")
	if err != nil {
		t.Fatal(err)
	}
	records := read(t, string(content))
	if !withDriver {
		return records, records[0].Key
	}
	for i, r := range records {
		if !strings.Contains(r.Payload, `"ID"`) {
			r.Payload = strings.Replace(r.Payload, `"RD"`, `"ID":"`+driver+`","RD"`, 1)
		}
		records[i] = signed(t, r.Payload)
	}
	return records, key(t)
}

// variants runs a test with and without a driver.
func variants(t *testing.T, test func(t *testing.T, withDriver bool)) {
	t.Helper()
	for _, withDriver := range []bool{false, true} {
		t.Run(fmt.Sprintf("driver %t", withDriver), func(t *testing.T) { test(t, withDriver) })
	}
}

const kWh = 1_000_000

func TestExamples(t *testing.T) {
	examples := map[string]struct {
		from, until    int // months; 0 for no bound
		energy, export int64
		complete       bool
		says           string
		waiting, left  int
	}{
		"session-register":   {energy: 29, complete: true},
		"lost-end-and-begin": {waiting: 2},
		"error-in-between":   {says: "METER_ERROR"},
		"export-first":       {energy: 20, export: 3, complete: true},
		"cable-loss":         {energy: 29, complete: true},
		"clock-unset":        {until: 2, energy: 35, complete: true, says: "T2 has no usable time"},
		"restart":            {energy: 26, complete: true, says: "restarted: T1 follows T8"},
		"spike":              {energy: 20, says: "refused"},
		"begin-repeated":     {energy: 17, complete: true},
		"periodic":           {energy: 10, complete: true},
		"fiscal":             {energy: 17, complete: true},
		"exponent":           {energy: 15, complete: true},
		"clock-before-1970":  {energy: 35, complete: true},
		"flags":              {energy: 30, complete: true},
		"empty-month":        {from: 2, until: 3, complete: true},
		"two-points":         {energy: 10, complete: true, left: 1},
	}
	variants(t, func(t *testing.T, withDriver bool) {
		for name, want := range examples {
			records, key := example(t, name, withDriver)
			m := importer{t: t, key: key}
			batch := m.take(records...)
			if len(batch.Waiting) != want.waiting || len(batch.Left) != want.left ||
				want.left > 0 && !strings.HasPrefix(batch.Left[0].Cause, "from another station") {
				t.Errorf("%s: %d waiting, left %v", name, len(batch.Waiting), batch.Left)
			}
			missing := strings.Join(m.ledger.MissingPages(batch.Waiting), ", ")
			if want.waiting > 0 && missing != "T2 to T3" || want.waiting == 0 && missing != "" {
				t.Errorf("%s: missing pages %q", name, missing)
			}
			bound := func(n int) int64 { return month(n) * int64(min(n, 1)) }
			s := m.bill(bound(want.from), bound(want.until))
			if s.Registers[0].Amount != want.energy*kWh || s.Registers[1].Amount != want.export*kWh ||
				s.Complete != want.complete || !strings.Contains(fmt.Sprint(s.Missing, s.Notes), want.says) {
				t.Errorf("%s: %+v", name, s)
			}
			if again := m.take(records...); len(again.Import) > 0 {
				t.Errorf("%s: imported again: %s", name, again.Import[0].Text)
			}
		}
	})
}

func TestVerifyExamples(t *testing.T) {
	for name, says := range map[string][]string{
		"lost-end-and-begin": {"the pages between T1 and T4 are missing"},
		"error-in-between":   {"session T1 to T3: no energy", "METER_ERROR"},
		"export-first":       {"session T1: 20 kWh", "export     3 kWh, register 1-0:2.8.0"},
		"cable-loss":         {"session T1: 29 kWh", "01-0B:B1.08.00*FF", "loss-compensated"},
		"session-register":   {"session T3: 12 kWh", "per session"},
		"spike":              {"IMPLAUSIBLE_ENERGY", "session T4: 5 kWh"},
		"fiscal":             {"page F1: a reading outside any session"},
		"clock-before-1970":  {"session T2: 20 kWh", "clock was not synchronised"},
		"flags":              {"session T1: 30 kWh", "MISMATCH", "times are not usable"},
		"k1":                 {"genuine", "session T1: 10 kWh"},
	} {
		for _, withDriver := range []bool{false, true} {
			text := charging.Verify(example(t, name, withDriver)).String()
			for _, want := range says {
				if !strings.Contains(text, want) {
					t.Errorf("%s, driver %t: want %q in\n%s", name, withDriver, want, text)
				}
			}
		}
	}
	text := charging.Verify(example(t, "two-points", false)).String()
	if !strings.Contains(text, "from another station") || strings.Contains(text, "NOT GENUINE") {
		t.Errorf("two-points:\n%s", text)
	}
}

// Version 1.0.0 has certified wrong results. They are replaced when the station has moved, and the records are
// imported again.
func TestEarlierResultsAreReplaced(t *testing.T) {
	variants(t, func(t *testing.T, withDriver bool) {
		for name, want := range map[string]struct {
			energy           int64
			before, complete bool
		}{
			"error-in-between": {0, false, false}, "periodic": {10, false, true},
			"export-first": {20, true, true}, "cable-loss": {29, true, true},
		} {
			records, key := example(t, name, withDriver)
			m := importer{t: t, key: key}
			text := ocmf.Extract(records[0].Payload)
			if len(records) > 1 {
				text += ocmf.Extract(records[len(records)-1].Payload)
			}
			m.add(m.measureAsVersion1(text))
			if s := m.bill(0, 0); s.Complete != want.before {
				t.Errorf("%s, before: %+v", name, s)
			}
			m.expectOnVersion1(records, false)
			m.take(records...)
			if s := m.bill(0, 0); s.Registers[0].Amount != want.energy*kWh || s.Complete != want.complete {
				t.Errorf("%s: %+v", name, s)
			}
			if again := m.take(records...); len(again.Import) > 0 || again.Known != 1 {
				t.Errorf("%s, again: %+v", name, again)
			}
		}
	})
}

// A session with more pages than the module checks becomes an extract, and an error in any page still voids it.
func TestLongSessions(t *testing.T) {
	variants(t, func(t *testing.T, withDriver bool) {
		for _, pages := range []int{ocmf2.MaxPages, ocmf2.MaxPages + 1} {
			for _, status := range []string{"G", "M"} {
				w := world{t: t, running: true, driver: withDriver, page: 1, total: 100, now: month(1)}
				w.sign(w.reading("B", "G"))
				for i := range pages - 2 {
					w.charge(1)
					w.sign(w.reading("C", map[bool]string{true: status, false: "G"}[i == 5]))
				}
				w.sign(w.reading("E", "G"))
				m := importer{t: t, key: key(t)}
				for _, r := range w.records {
					m.take(r)
				}
				s := m.bill(0, 0)
				if extract := m.imported[0].Sealed != ""; len(m.waiting) > 0 || s.Complete != (status == "G") ||
					extract != (withDriver || pages > ocmf2.MaxPages) ||
					status == "G" && s.Registers[0].Amount != int64(pages-2)*1000 {
					t.Errorf("%d pages, status %s: extract %t, %+v", pages, status, extract, s)
				}
			}
		}
	})
}

// A fiscal reading after the period closes it, unless the register has moved.
func TestFiscalReadingClosesAPeriod(t *testing.T) {
	for _, moved := range []int64{0, 1} {
		w := world{t: t, running: true, page: 1, total: 100, now: month(1) - 1}
		begin := w.reading("B", "G")
		w.charge(10)
		w.sign(begin, w.reading("E", "G"))
		w.now = month(2)
		w.charge(moved)
		w.fiscalReading()
		m := importer{t: t, key: key(t)}
		m.take(w.records...)
		if s := m.bill(month(1), month(2)); s.Complete != (moved == 0) {
			t.Errorf("the register moved by %d Wh: %+v", moved, s)
		}
	}
}

// Only a page or a fiscal reading from before the period, or a first page with an empty register, proves its start.
func TestTheStartOfAPeriodMustBeProven(t *testing.T) {
	for name, c := range map[string]struct {
		page, total, moved int64
		fiscal, complete   bool
	}{
		"a later page":                     {page: 7},
		"a first page after some energy":   {page: 1, total: 100},
		"a new station":                    {page: 1, complete: true},
		"a fiscal reading":                 {page: 7, total: 100, fiscal: true, complete: true},
		"energy since that fiscal reading": {page: 7, total: 100, fiscal: true, moved: 1},
	} {
		w := world{t: t, running: true, page: c.page, total: c.total, now: month(1) - 1}
		if c.fiscal {
			w.fiscalReading()
		}
		for _, w.now = range []int64{month(1) + 1, month(2)} {
			w.charge(c.moved)
			begin := w.reading("B", "G")
			w.charge(10)
			w.sign(begin, w.reading("E", "G"))
			c.moved = 0
		}
		m := importer{t: t, key: key(t)}
		m.take(w.records...)
		if b := m.bill(month(1), month(2)); b.Complete != c.complete || len(b.Missing) > 0 || !m.bill(0, month(2)).Complete {
			t.Errorf("%s:\n%s", name, b)
		}
	}
}

// An earlier importer left a vendor's running total out of its extracts. Importing again adds it.
func TestAVendorsTotalIsAddedLater(t *testing.T) {
	for _, name := range []string{"xv", "dzg"} {
		records, key := example(t, name, false)
		now := importer{t: t, key: key}
		now.take(records...)
		m := importer{t: t, key: key}
		for _, result := range now.rows {
			result.Values = slices.Clone(result.Values)
			clear(result.Values[ocmf2.ValueTotalBegin : ocmf2.ValueTotalRegister+1])
			m.add(result)
		}
		if batch := m.take(records...); len(batch.Import) != 4 {
			t.Errorf("%s: %d sessions are measured again, want 4", name, len(batch.Import))
		}
		for _, b := range []*billing.Bill{now.bill(month(11), month(12)), m.bill(month(11), month(12))} {
			if b.Registers[0].Amount != 20*kWh || len(b.Missing) != 1 || !strings.Contains(b.Missing[0].Why, "25 kWh") {
				t.Errorf("%s: want 20 kWh, and 25 kWh without a session\n%s", name, b)
			}
		}
		if again := m.take(records...); len(again.Import) > 0 || again.Known != 4 {
			t.Errorf("%s, again: %+v", name, again)
		}
	}
}
