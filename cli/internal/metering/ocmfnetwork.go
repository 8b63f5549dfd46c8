package metering

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/intake/importer"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/register"
)

// stationNetwork implements importer.Network with the command line's network and meter directories.
type stationNetwork struct {
	MeterFlags
	app         *base.App
	evidenceKey []byte
	timeout     time.Duration

	id        digest.Digest
	directory *netdir.Network // network directory with all stations; nil when importing one station
	single    string

	saying sync.Mutex // guards the app's standard error
}

func (n *stationNetwork) warn(format string, args ...any) {
	n.saying.Lock()
	defer n.saying.Unlock()
	n.app.Say(format, args...)
}

// useAll selects all stations in the network's directory, and returns that directory.
func (n *stationNetwork) useAll() (dir string, err error) {
	if n.directory, err = n.Required(); err != nil {
		return "", err
	}
	n.id, err = digest.Parse(n.directory.NetworkID)
	return n.directory.Dir, err
}

// useOne selects one station, and returns its meter's directory.
func (n *stationNetwork) useOne(ctx context.Context, id string) (dir string, err error) {
	if dir, err = n.At(id); err != nil {
		return "", err
	}
	r, err := n.registration(ctx, id)
	if err != nil {
		return "", err
	}
	n.single = id
	n.id = r.NetworkID
	n.dir = dir
	return dir, nil
}

// ofRecords reports whether a module measures charging records.
func ofRecords(d schema.Definition) bool {
	i, _ := instrument.Like(d)
	return i != nil && i.Name == ocmf.Name
}

// Stations implements importer.Network.
func (n *stationNetwork) Stations(ctx context.Context) ([]*importer.Station, error) {
	if n.single == "" {
		return n.allStations(ctx)
	}
	r, err := n.registration(ctx, n.single)
	if err != nil {
		return nil, err
	}
	n.current = nil // an importer that keeps running must see later changes
	if r.Schema == nil || !ofRecords(r.Schema.Definition()) {
		return nil,
			base.Usage("meter %s is registered with another module than \"ocmf\", so it measures no charging records",
				n.single)
	}
	key, err := charging.KeyOf(r.Parameters)
	return []*importer.Station{{ID: n.single, Dir: n.dir, Key: key, Registration: r}}, err
}

// allStations returns the ledger's charging stations that have a directory here, in the order of their ids.
func (n *stationNetwork) allStations(ctx context.Context) (stations []*importer.Station, err error) {
	entries, err := portable.ReadDir(n.directory.MeterDir(""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var ids []string
	for _, e := range entries {
		if record.CheckID(e.Name()) == nil {
			ids = append(ids, e.Name())
		}
	}
	schemas := map[digest.Digest]*approval.Schema{}
	err = n.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		for some := range slices.Chunk(ids, 1000) {
			listed, err := register.Find(ctx, client, time.Unix(0, 0), some, nil) // 0 means the replica's current time
			if err != nil {
				return err
			}
			for _, id := range some {
				if s := n.station(listed[id], schemas); s != nil {
					stations = append(stations, s)
				}
			}
		}
		return nil
	})
	return stations, err
}

// station returns the station for a meter, or nil if the meter is not a charging station. schemas is a cache.
func (n *stationNetwork) station(m *ledgerv1.ListedMeter,
	schemas map[digest.Digest]*approval.Schema) *importer.Station {
	module, err := digest.FromBytes(m.GetAlgorithm())
	of, built := instrument.ByModule(module)
	if err != nil || of == nil || of.Name != ocmf.Name {
		return nil
	}
	if schemas[module] == nil {
		schemas[module] = new(approval.SchemaOf(built.Definition))
	}
	r := &meter.Registration{MeterID: m.GetMeterId(), NetworkID: n.id, Channels: m.GetChannels(),
		SampleRateMillihertz: m.GetSampleRateMillihertz(), Module: module, Schema: schemas[module]}
	for _, p := range m.GetParameters() {
		r.Parameters = append(r.Parameters, p.GetNumber())
	}
	s := &importer.Station{ID: r.MeterID, Dir: n.directory.MeterDir(r.MeterID), Registration: r}
	if s.Key, err = charging.KeyOf(r.Parameters); err != nil {
		return nil // no record can be verified with this key
	}
	if m.GetStanding() != string(state.MeterInService) {
		s.Halted = m.GetStanding()
	} else if m.GetModuleStanding() != string(state.InForce) {
		s.Halted = "under a module that is " + m.GetModuleStanding()
	}
	return s
}

// Open implements importer.Network.
func (n *stationNetwork) Open(ctx context.Context, s *importer.Station) (*meter.Meter, error) {
	dir := s.Dir
	// The other commands need the file, and the registration may have been drafted on another machine.
	if _, err := os.Stat(filepath.Join(dir, meter.RegistrationFile)); errors.Is(err, fs.ErrNotExist) {
		if err := s.Registration.Write(dir); err != nil {
			return nil, err
		}
	}
	m := MeterFlags{Target: n.Target, Trust: n.Trust} // stations open concurrently, and reading a bundle writes Trust
	return m.openAs(ctx, dir, s.Registration, meter.Config{EvidenceKey: n.evidenceKey, OnAlarm: func(a meter.Alarm) {
		// evidence was refused; a refused sample is listed with its records instead
		if a.Kind == meter.AlarmRefused && a.Counter == 0 {
			n.warn(warn.Operation+"meter %s: %v", s.ID, a.Err)
		}
	}})
}

// Explain implements importer.Network.
func (n *stationNetwork) Explain(m *meter.Meter, err error) error {
	return n.unanswered(m, n.timeout, err)
}

// Measured implements importer.Network.
func (n *stationNetwork) Measured(ctx context.Context, s *importer.Station,
	have measurements.Counters) iter.Seq2[*measurements.Row, error] {
	return func(yield func(*measurements.Row, error) bool) {
		replica := n.Target
		replica.Wait = min(n.timeout, base.DefaultPatience)
		if replica.As == "" {
			replica.As = filepath.Join(s.Dir, meter.TLSKeyFile) // a meter may read its own measurements
		}
		stopped := false
		flags := n.Trust // a copy, because the stations are read concurrently
		bundle, err := flags.Required(&replica)
		if err == nil {
			err = replica.Present().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) error {
				options := measurements.Options{Trust: v.Trust, Meter: s.ID, Have: have, RequireSettled: true}
				for row, err := range measurements.New(v, options).Rows(ctx) {
					if err != nil {
						return err
					}
					if stopped = !yield(row, nil); stopped {
						break
					}
				}
				return nil
			})
		}
		if err != nil && !stopped {
			yield(nil, base.JudgedRow(err))
		}
	}
}
