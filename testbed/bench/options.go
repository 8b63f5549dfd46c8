package bench

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// The kinds of meter keys of a run.
const (
	MetersEd25519 = string(statement.Ed25519)
	MetersP256    = string(statement.P256)
	MetersMixed   = "mixed" // alternating between the two
)

// How clients call the gateway.
const (
	CallStream = "stream" // one stream for each client, as the SDK does
	CallUnary  = "unary"  // one call for each measurement
)

// Options are the settings of a run, and part of its report.
type Options struct {
	Clients int `json:"clients"` // each has a separate meter and connection
	// arrival rate of an open loop; 0 selects a closed loop
	Rate     float64       `json:"rate_per_second,omitempty"`
	Duration time.Duration `json:"duration_ns"` // length of the measured window
	Warmup   time.Duration `json:"warmup_ns"`   // load before the window; an open loop may extend it
	Drain    time.Duration `json:"drain_ns"`    // time allowed for answers after the window
	// registered name of the instrument; "" for speed meters
	Instrument   string `json:"instrument,omitempty"`
	Meters       string `json:"meters"`
	Channels     int    `json:"channels"`
	Samples      int    `json:"samples"` // samples per channel
	Encoding     string `json:"encoding"`
	Endorsements int    `json:"endorsements"` // organisations that the approval's policy requires
	Call         string `json:"call"`
	Profiles     int    `json:"profiles"` // simulated passes of vehicles
	Seed         uint64 `json:"seed"`
	Stages       bool   `json:"stages"` // attribute CPU to stages

	Network devnet.Shape `json:"network"` // numbers of replicas and endorsers, and the ordering engine
	// Gateways is the number of gateways, which share the clients evenly. 0 means 1.
	Gateways int `json:"gateways,omitempty"`
	// BlockInterval is the block_interval setting of all gateways and replicas.
	BlockInterval time.Duration `json:"block_interval_ns,omitempty"`
	// fraction of the clients that go offline repeatedly and then send their backlog
	Backlog float64       `json:"backlog,omitempty"`
	Outage  time.Duration `json:"outage_ns,omitempty"` // duration of each outage

	// time into the window at which the leader is killed; 0 means never
	KillLeaderAfter time.Duration `json:"kill_leader_after_ns,omitempty"`
	Delay           time.Duration `json:"delay_ns,omitempty"` // one-way delay between organisations

	// EndorsersEach is the number of endorsers in each endorsing organisation. 0 means 1.
	EndorsersEach int `json:"endorsers_each,omitempty"`
	// EndorserCPU is the CPU quota of each endorser, in cores. 0 means no quota.
	EndorserCPU float64 `json:"endorser_cpu,omitempty"`
	// KillEndorserAfter is the time into the window at which one endorser is killed. 0 means never.
	KillEndorserAfter time.Duration `json:"kill_endorser_after_ns,omitempty"`
	// ModuleCost, unless it is 0, replaces the built-in module with a generated one whose calls take this long.
	ModuleCost time.Duration `json:"module_cost_ns,omitempty"`

	// NeighbourCost, unless it is 0, adds a group of meters with a generated module whose calls take this long.
	NeighbourCost  time.Duration `json:"neighbour_cost_ns,omitempty"`
	NeighbourRate  float64       `json:"neighbour_rate_per_second,omitempty"` // the group's steady load
	NeighbourBurst int           `json:"neighbour_burst,omitempty"`           // samples that the group sends at once

	mostVectors  int   // number of raw vectors needed; 0: as many as the load uses
	noVehicles   bool  // recordings of speed meters show an empty road
	noClients    bool  // the caller makes its own meters and raw vectors
	overloads    bool  // the backlog is meant to grow, so the warm-up does not wait for it to go
	segmentBytes int64 // the replicas' segment_bytes setting
	cold         bool  // the replicas move full segments to cold storage at once

	Dir        string    `json:"-"` // directory for the network and logs; a temporary one by default
	Keep       bool      `json:"-"` // leave Dir behind
	ProfileDir string    `json:"-"` // directory for raw CPU profiles; "" means that none are kept
	Progress   io.Writer `json:"-"` // receives one line each second
}

// Defaults are the settings of `lacre bench` without flags: raw vectors as in the paper, and two endorsing
// organisations.
func Defaults() Options {
	return Options{
		Clients: 50, Duration: 10 * time.Second, Warmup: 3 * time.Second, Drain: 30 * time.Second,
		Meters: MetersEd25519, Channels: 2, Samples: 512, Encoding: "rice", Endorsements: 2,
		Call: CallStream, Profiles: 256, Seed: 20261122, Stages: true, Network: devnet.DefaultShape(),
		Outage: 5 * time.Second, Gateways: 1, BlockInterval: pace.Default,
	}
}

const (
	maxClients   = 20_000
	maxGateways  = 16
	maxEndorsers = 64
	maxCost      = time.Second
	minSamples   = 64
	minOutage    = 100 * time.Millisecond
	maxDelay     = 200 * time.Millisecond // light takes 100 ms through a cable to the other side of the world
)

// faults collects the invalid settings that a Check method finds.
type faults []error

func (f *faults) add(bad bool, format string, args ...any) {
	if bad {
		*f = append(*f, fmt.Errorf(format, args...))
	}
}

// join returns the faults and the results of further checks as one error.
func (f *faults) join(more ...error) error { return errors.Join(append(*f, more...)...) }

// Check reports every invalid setting.
func (o Options) Check() error {
	var f faults
	f.add(o.Clients < 1 || o.Clients > maxClients, "%d clients, want 1 to %d", o.Clients, maxClients)
	f.add(o.of() == nil, "instrument %q is not built in, want one of %s", o.Instrument,
		strings.Join(instrument.Names(), ", "))
	f.add(o.Rate < 0, "invalid rate %g/s", o.Rate)
	f.add(o.Duration <= 0, "invalid duration %s", o.Duration)
	f.add(o.Warmup < 0 || o.Drain <= 0, "invalid warm-up %s or drain %s", o.Warmup, o.Drain)
	f.add(o.Meters != MetersEd25519 && o.Meters != MetersP256 && o.Meters != MetersMixed,
		"meters %q, want %s, %s or %s", o.Meters, MetersEd25519, MetersP256, MetersMixed)
	f.add(o.Call != CallStream && o.Call != CallUnary, "call %q, want %s or %s", o.Call, CallStream, CallUnary)
	f.add(o.Channels < 2 || o.Channels > sample.MaxChannels, "%d channels, want 2 to %d", o.Channels,
		sample.MaxChannels)
	f.add(o.Samples < minSamples || o.Samples > sample.MaxSamplesPerChannel, "%d samples, want %d to %d", o.Samples,
		minSamples, sample.MaxSamplesPerChannel)
	f.add(o.Endorsements < 1 || o.Endorsements > o.Network.Endorsers,
		"%d endorsements, want 1 to %d, the number of endorsers", o.Endorsements, o.Network.Endorsers)
	f.add(o.Backlog < 0 || o.Backlog > 1, "a backlog share of %g, want 0 to 1", o.Backlog)
	f.add(o.Backlog > 0 && o.Outage < minOutage, "an outage of %s, want %s or more", o.Outage, minOutage)
	f.add(o.Backlog > 0 && o.offline() == o.Clients, "all of %d clients have outages, want at least one that has none",
		o.Clients)
	f.add(o.KillLeaderAfter > 0 && o.Network.Replicas < 4,
		"the leader of %d replicas cannot be killed, want 4 or more: the others would have no quorum",
		o.Network.Replicas)
	f.add(o.Profiles < 1, "%d profiles", o.Profiles)
	f.add(o.Delay < 0 || o.Delay > maxDelay, "a delay of %s, want 0 to %s", o.Delay, maxDelay)
	f.add(o.KillLeaderAfter < 0 || o.KillLeaderAfter >= o.Duration,
		"the leader is killed after %s, want less than the duration of %s", o.KillLeaderAfter, o.Duration)
	f.add(o.Gateways < 0 || o.Gateways > maxGateways, "%d gateways, want 1 to %d", o.Gateways, maxGateways)
	o.checkEndorsers(&f)
	o.checkModules(&f)
	err := pace.Check(o.BlockInterval)
	f.add(err != nil, "the block interval %w", err)
	_, err = o.encoding()
	return f.join(err, o.Network.Check())
}

func (o Options) checkEndorsers(f *faults) {
	most := maxEndorsers / max(o.Network.Endorsers, 1)
	f.add(o.EndorsersEach < 0 || o.EndorsersEach > most,
		"%d endorsers in each of %d organisations, want 1 to %d", o.EndorsersEach, o.Network.Endorsers, most)
	validQuota := o.EndorserCPU >= minQuota && o.EndorserCPU <= maxQuota
	f.add(o.EndorserCPU != 0 && !validQuota, "a CPU quota of %g cores, want %g to %d", o.EndorserCPU, minQuota,
		maxQuota)
	f.add(o.EndorserCPU != 0 && runtime.GOOS != "linux",
		"a CPU quota needs the cgroups of Linux, and this is %s: run without a quota", runtime.GOOS)
	f.add(o.KillEndorserAfter < 0 || o.KillEndorserAfter > 0 && o.KillEndorserAfter >= o.Duration,
		"an endorser is killed after %s, want less than the duration of %s", o.KillEndorserAfter, o.Duration)
	f.add(o.KillEndorserAfter > 0 && o.EndorsersEach < 2 && o.Endorsements == o.Network.Endorsers,
		"no endorser can be killed, because all %d must endorse: add endorsers or require fewer endorsements",
		o.Endorsements)
}

func (o Options) checkModules(f *faults) {
	f.add(o.ModuleCost < 0 || o.ModuleCost > maxCost, "a module cost of %s, want 0 to %s", o.ModuleCost, maxCost)
	f.add(o.NeighbourCost < 0 || o.NeighbourCost > maxCost, "a neighbour cost of %s, want 0 to %s", o.NeighbourCost,
		maxCost)
	f.add((o.ModuleCost > 0 || o.NeighbourCost > 0) && !o.vehicles(),
		"a generated module cannot be used with instrument %q, want %s", o.Instrument, instrument.Default().Name)
	validRate := o.NeighbourRate >= 0 && o.NeighbourRate <= maxOpen
	f.add(!validRate, "neighbours send %g/s, want 0 to %d", o.NeighbourRate, maxOpen)
	f.add(o.NeighbourBurst < 0 || o.NeighbourBurst > maxOpen, "a burst of %d samples, want 0 to %d", o.NeighbourBurst,
		maxOpen)
	sending := o.NeighbourRate > 0 || o.NeighbourBurst > 0
	f.add(o.NeighbourCost > 0 && !sending, "the neighbours send nothing: give them a rate or a burst")
	f.add(o.NeighbourCost == 0 && sending, "the neighbours have no module: give them a cost")
}

func (o Options) encoding() (recordv1.Encoding, error) {
	switch o.Encoding {
	case "rice":
		return recordv1.Encoding_ENCODING_RICE, nil
	case "int16":
		return recordv1.Encoding_ENCODING_INT16, nil
	}
	return 0, fmt.Errorf("encoding %q, want rice or int16", o.Encoding)
}

// keyKind returns the key type of a client's meter.
func (o Options) keyKind(client int) statement.KeyKind {
	if o.Meters == MetersP256 || o.Meters == MetersMixed && client%2 == 1 {
		return statement.P256
	}
	return statement.Ed25519
}

// sampleRateMillihertz makes a recording last 512 ms, regardless of its number of samples.
func (o Options) sampleRateMillihertz() uint64 {
	if !o.vehicles() {
		return o.of().SampleRateMillihertz
	}
	return uint64(o.Samples) * 1_000_000 / 512
}
