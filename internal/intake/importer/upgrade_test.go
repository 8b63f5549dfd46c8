package importer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/meter"
)

const samples = "../../../audit/charging/testdata/sessions/"

// listing is a network that only lists its stations, and the physical meters of their sessions.
type listing struct {
	Network

	stations []*Station
	meters   map[string]int64
}

func (l listing) Measured(_ context.Context, s *Station, _ measurements.Counters) iter.Seq2[*measurements.Row, error] {
	values := make([]int64, ocmf2.ValueCount)
	values[ocmf2.ValueMeter] = l.meters[s.ID]
	return func(yield func(*measurements.Row, error) bool) {
		yield(&measurements.Row{Measurement: &receipt.Measurement{Result: abi.Output{Values: values}}}, nil)
	}
}

func (l listing) Stations(context.Context) ([]*Station, error) { return l.stations, nil }

// with calls f with an importer that has opened its state.
func (in *intake) with(f func(*importer)) {
	in.Helper()
	im := &importer{Config: Config{Dir: in.state, Network: listing{stations: in.stations}}, router: newRouter()}
	var err error
	im.history, err = openHistory(in.state)
	must(in.T, err)
	defer im.history.Close()
	im.inbox, err = openInbox(in.state, false)
	must(in.T, err)
	defer im.inbox.close()
	f(im)
}

func (in *intake) start() { in.with(func(im *importer) { must(in.T, im.start(in.Context())) }) }

// The file set-aside.jsonl has the entries that an earlier release stored in its inbox for fixed-width.xml.
func TestRecordsThatAnEarlierReleaseSetAside(t *testing.T) {
	file, err := os.ReadFile(samples + "fixed-width.xml")
	must(t, err)
	entries, err := os.ReadFile("testdata/set-aside.jsonl")
	must(t, err)
	records, err := charging.Read(file)
	must(t, err)
	in := newIntake(t, &Station{ID: "cs-fixed-width", Key: records[0].Key, Registration: new(meter.Registration)})
	in.with(func(im *importer) {
		must(t, im.inbox.setRoutedUnder(newFleet(in.stations, nil).digest))
		for line := range bytes.Lines(entries) {
			var e Entry
			must(t, json.Unmarshal(line, &e))
			must(t, im.inbox.Update(func(tx *bolt.Tx) error {
				return tx.Bucket(listBucket).Put(recordID(sha256.Sum256(e.Record)).listKey(), line)
			}))
		}
	})
	if list, _ := in.pass(".", 0, 2); strings.Count(list, notGenuine) != 2 {
		t.Fatal(list)
	}
	in.start()
	in.pass(".", 2, 0) // without their file
	in.add("fixed-width.xml", string(file))
	in.pass(".", 2, 0) // the file has the same two records
}

func TestTheFilesOfAnEarlierReleaseAreReadAgainOnce(t *testing.T) {
	key := sim.KeyOn(curve.P256, "a")
	in := newIntake(t, station(t, "a", key))
	in.add("ocpp.log", line(key, "A", 1, "")+"OCMF|{\n"+line(key, "A", 2, ""))
	in.pass(".", 2, 1)
	for _, want := range []bool{true, false} {
		in.start()
		if _, read := in.pass(".", 2, 1); read != want {
			t.Errorf("read: %t, want %t", read, want)
		}
	}
}

func TestWhatAnEarlierReleaseFinishedIsPlannedAgain(t *testing.T) {
	key := sim.KeyOn(curve.P256, "a")
	halted := station(t, "a", key)
	halted.Halted = "decommissioned"
	for name, c := range map[string]struct {
		stations []*Station
		pending  []string
	}{
		"the same station":    {[]*Station{station(t, "a", key)}, []string{"a"}},
		"a better name":       {[]*Station{station(t, "a", key), station(t, "cs-x", key)}, []string{"a"}},
		"a replaced station":  {[]*Station{halted, station(t, "b", key)}, nil},
		"a station's new key": {[]*Station{station(t, "a", sim.KeyOn(curve.P256, "new"))}, nil},
	} {
		records, err := charging.Read([]byte(line(key, "X", 1, "")))
		must(t, err)
		newIntake(t, c.stations...).with(func(im *importer) {
			must(t, im.start(t.Context()))
			b := newParcel()
			must(t, b.add(records[0]))
			id := b.records[0].id
			must(t, im.history.Update(func(tx *bolt.Tx) error {
				return tx.Bucket(doneBucket).Put(id[:], []byte("\x01\x00\x00\x00\x00a")) // a session, the module, the station
			}))
			must(t, im.accept(b))
			s, err := im.report()
			must(t, err)
			if pending, _ := im.inbox.pending(); !slices.Equal(pending, c.pending) || s.Left > 0 || s.Known+s.Queued != 1 {
				t.Errorf("%s: queued for %q, want %q; %+v", name, pending, c.pending, s)
			}
			must(t, im.history.add(c.stations[0], nil, map[recordID]bool{id: true}))
			must(t, b.add(records[0]))
			must(t, im.accept(b))
			if im.summary.Known != s.Known+1 {
				t.Errorf("%s: the record is planned a third time", name)
			}
		})
	}
}
