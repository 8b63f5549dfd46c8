package charging_test

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/charging"
)

// storedStation is a station on version 1.0.0 of the module, as the importer of release 0.7.0 left it. Its bills are
// those of that release, whose tests compared them with what happened at the station.
type storedStation struct {
	Name     string
	Payloads []string     // of the records that arrived
	Results  []abi.Output // on the ledger
	HasAll   bool         // that importer added nothing if it got all records again
	Bounds   []int64      // of the billing periods, in Unix seconds
	Bills    []billSummary
	Moved    []billSummary // after the move to version 2.0.0, and an import of all records
}

type billSummary struct {
	Complete       bool
	Import, Export int64 // mWh
}

func readStoredStations(t *testing.T) []storedStation {
	t.Helper()
	file, err := os.Open("testdata/stations-1.0.0.json.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	var stations []storedStation
	if err := json.NewDecoder(text).Decode(&stations); err != nil || len(stations) == 0 {
		t.Fatalf("%d stations, %v", len(stations), err)
	}
	return stations
}

// open returns an importer with the station's ledger, and the station's records.
func (s *storedStation) open(t *testing.T) (*importer, []*charging.Record) {
	t.Helper()
	m := &importer{t: t, key: key(t)}
	for _, result := range s.Results {
		m.add(result)
	}
	var records []*charging.Record
	for _, payload := range s.Payloads {
		records = append(records, signed(t, payload))
	}
	return m, records
}

// summariseBills returns the bill of all time, and then that of each period between two bounds.
func (m *importer) summariseBills(bounds []int64) []billSummary {
	summarise := func(from, until int64) billSummary {
		b := m.bill(from, until)
		return billSummary{Complete: b.Complete, Import: b.Registers[0].Amount, Export: b.Registers[1].Amount}
	}
	bills := []billSummary{summarise(0, 0)}
	for i, until := range bounds[1:] {
		bills = append(bills, summarise(bounds[i], until))
	}
	return bills
}

// expectOnVersion1 checks that the station, while it is on version 1.0.0, either has all records or is refused.
func (m *importer) expectOnVersion1(records []*charging.Record, hasAll bool) {
	m.t.Helper()
	batch, err := m.ledger.Plan(m.key.Parameters(), records)
	if hasAll && (err != nil || len(batch.Import) > 0) {
		m.t.Errorf("the plan is %+v, %v; want one that adds nothing", batch, err)
	}
	if !hasAll && (batch != nil || !errors.Is(err, charging.ErrOutdatedModule)) {
		m.t.Errorf("the plan is %+v, %v; want a refusal", batch, err)
	}
}

func TestStoredStationsOfVersion1(t *testing.T) {
	for _, s := range readStoredStations(t) {
		t.Run(s.Name, func(t *testing.T) {
			m, records := s.open(t)
			if got := m.summariseBills(s.Bounds); !reflect.DeepEqual(got, s.Bills) {
				t.Errorf("the bills are %v, want %v", got, s.Bills)
			}
			m.expectOnVersion1(records, s.HasAll)

			m.take(records...)
			if got := m.summariseBills(s.Bounds); !reflect.DeepEqual(got, s.Moved) {
				t.Errorf("after the move, the bills are %v, want %v", got, s.Moved)
			}
			m.expectWaitingRecordsToSettle()
		})
	}
}

func TestVersion1TakesNoNewMeasurement(t *testing.T) {
	w := &world{t: t, running: true, page: 1, total: 100, now: month(1)}
	reading := w.sign(w.reading("", "G"))
	session := w.threePages("G")
	w.fiscalReading()
	fiscal := w.records[len(w.records)-1]

	m := &importer{t: t, key: key(t)}
	m.expectOnVersion1(session, false)
	m.expectOnVersion1([]*charging.Record{reading}, false)
	m.expectOnVersion1([]*charging.Record{fiscal}, true)

	batch, err := m.ledger.Plan(m.key.Parameters(), session[:2])
	if err != nil || len(batch.Waiting) != 2 {
		t.Errorf("the plan is %+v, %v; want both pages to wait", batch, err)
	}
}
