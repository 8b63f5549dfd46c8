package bench

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Constants are the measured part of the capacity model: the costs of a measurement, a block and an idle second. CPU
// times are those of the machine that they were measured on.
type Constants struct {
	Source        string  `json:"source"`
	ReplicaMicros float64 `json:"replica_us"` // CPU of each replica
	// the serial part of ReplicaMicros, which more cores do not speed up
	SerialMicros   float64 `json:"serial_us"`
	EndorserMicros float64 `json:"endorser_us"` // CPU of each endorser that is asked
	GatewayMicros  float64 `json:"gateway_us"`
	RecordBytes    float64 `json:"record_bytes"`  // stored in each replica, excluding the raw vector
	RawBytes       float64 `json:"raw_bytes"`     // raw vector
	HeaderBytes    float64 `json:"header_bytes"`  // size on the wire of a sample's header and signature
	ReceiptBytes   float64 `json:"receipt_bytes"` // on the wire
	// size of a record in a submission or a block, without the raw vector
	WireBytes float64 `json:"wire_bytes"`

	WrittenBytes float64 `json:"written_bytes"` // written to disk by each replica, per measurement
	RepeatMicros float64 `json:"repeat_us"`     // CPU to repeat one result on the interpreter

	Replica           Overhead `json:"replica_overhead"`
	Endorser          Overhead `json:"endorser_overhead"`
	Gateway           Overhead `json:"gateway_overhead"`
	BlockBytes        float64  `json:"block_bytes"`           // at rest in each replica: header, index and certificate
	BlockWrittenBytes float64  `json:"block_written_bytes"`   // written to disk by each replica, per block
	MaxBlocks         float64  `json:"max_blocks_per_second"` // block rate of a ledger without pacing

	Interval IntervalCosts `json:"interval"` // replace the costs per measurement if the meters are interval meters
	Old      OldBytes      `json:"old_bytes"`
}

// DefaultConstants were measured on an AMD EPYC with two cores (docs/operate/capacity.md). They are
// fitted to runs at 2, 170 and 800 measurements a second and at the peak. SerialMicros is the time of BenchmarkApply
// minus its signature checks, rounded up.
func DefaultConstants() Constants {
	return Constants{
		Source:        "built in: AMD EPYC, 2 cores, 600 Ed25519 clients, 2 x 512 samples",
		ReplicaMicros: 32, SerialMicros: 30, EndorserMicros: 40, GatewayMicros: 90, RepeatMicros: 1400,
		RecordBytes: 486, RawBytes: 765, HeaderBytes: 240, ReceiptBytes: 2170, WireBytes: 740, WrittenBytes: 4500,
		Replica:    Overhead{IdleMicros: 7500, BlockMicros: 2700, BatchMicros: 500},
		Endorser:   Overhead{IdleMicros: 1000, BlockMicros: 700, BatchMicros: 700},
		Gateway:    Overhead{IdleMicros: 2000, BlockMicros: 700, BatchMicros: 2500},
		BlockBytes: 2600, BlockWrittenBytes: 55_000, MaxBlocks: 130,
		Interval: measuredInterval, Old: measuredOld,
	}
}

// ConstantsOf calibrates the built-in constants with the report of a run at any load. It scales the CPU costs of
// each kind of node by the ratio of measured to predicted CPU. Costs that a run is too short to measure (segments at
// rest) or does not separate (the serial part) keep their built-in values.
func ConstantsOf(r *Report) (Constants, error) {
	c := DefaultConstants()
	if r.Failed() || r.Measurements == 0 {
		return c, errors.New("the report is from a run that failed or measured nothing")
	}
	replicas, replicaMicros, _ := r.byRole("lacre-ledger")
	endorsers, endorserMicros, _ := r.byRole("lacre-compute")
	_, gatewayMicros, _ := r.byRole("lacre-ingest")
	if replicas == 0 || endorsers == 0 || r.Configuration.Endorsements == 0 {
		return c,
			fmt.Errorf("the report has %d replicas, %d endorsers and %d endorsements", replicas, endorsers,
				r.Configuration.Endorsements)
	}
	c.Source = fmt.Sprintf("%s, %d cores, %s: %s", r.Machine.CPU, r.Machine.Cores, r.Machine.Commit, r.Name())
	t := trafficOf(r)
	t.replicas, t.endorsers = float64(replicas), float64(endorsers)
	fixed := c
	if t.rate == 0 { // the report does not say how many measurements shared a second
		t.rate, fixed = 1, Constants{ReplicaMicros: c.ReplicaMicros, EndorserMicros: c.EndorserMicros,
			GatewayMicros: c.GatewayMicros}
	}
	predicted := fixed.usage(t, cmp.Or(r.BlocksPerSecond, fixed.blocks(t))) // earlier reports do not count blocks
	scale := func(each *float64, overhead *Overhead, measured, predicted float64) {
		*each, *overhead = *each*measured*t.rate/predicted, overhead.times(measured*t.rate/predicted)
	}
	scale(&c.ReplicaMicros, &c.Replica, replicaMicros, predicted.ReplicaMicros)
	scale(&c.EndorserMicros, &c.Endorser, endorserMicros, predicted.EndorserMicros)
	scale(&c.GatewayMicros, &c.Gateway, gatewayMicros, predicted.GatewayMicros)
	c.SerialMicros = min(c.SerialMicros, c.ReplicaMicros)
	c.RawBytes = r.Bytes.RawVector
	c.HeaderBytes = max(r.Bytes.Sample-r.Bytes.RawVector, 0)
	c.ReceiptBytes = r.Bytes.Receipt
	return c, nil
}

// Demand describes the measurement load and the retention requirements.
type Demand struct {
	Name         string       `json:"name"`
	Meters       int          `json:"meters"`
	PerDay       float64      `json:"per_day"` // measurements per meter per day
	Peak         float64      `json:"peak"`    // rate in the busiest hour divided by the mean rate
	Network      devnet.Shape `json:"network"` // shape of each ledger's network
	Endorsements int          `json:"endorsements"`
	Cores        int          `json:"cores"` // cores of a replica's machine
	// disk size of a replica's machine; must hold a year of records and the hot raw vectors
	Disk         float64 `json:"disk_bytes"`
	Use          float64 `json:"use"`            // target utilisation of a core
	RawBytes     float64 `json:"raw_bytes"`      // size of a raw vector; 0 selects the size in Constants
	HotDays      float64 `json:"raw_hot_days"`   // days that raw vectors stay on the replica's disk
	ColdDays     float64 `json:"raw_cold_days"`  // further days in cold storage, after which they expire
	KeepsForever bool    `json:"raw_never_ends"` // raw vectors stay in cold storage

	Delay time.Duration `json:"delay_nano"` // from one organisation's nodes to another's, one way

	Gateways      int           `json:"gateways"`            // gateways per ledger; 0 means 1
	BlockInterval time.Duration `json:"block_interval_nano"` // the block_interval setting

	Intervals   bool `json:"interval_meters"` // the meters are interval meters instead of speed meters
	ColdRecords bool `json:"cold_records"`    // records move to cold storage together with their raw vectors
}

// Scenarios are three example demands. Their numbers of lanes, vehicles and readings are round assumptions, not
// statistics. The smart grid has as many meters as the largest run that was measured.
func Scenarios() []Demand {
	base := Demand{Network: devnet.DefaultShape(), Endorsements: 2, Cores: 16, Disk: 32e12, Use: 0.6, HotDays: 90,
		ColdDays: 640, Gateways: 1, BlockInterval: pace.Default}
	city := base
	country := base
	grid := base
	city.Name = "city"
	city.Meters = 500
	city.PerDay = 10_000
	city.Peak = 3
	country.Name = "country"
	country.Meters = 20_000
	country.PerDay = 8_000
	country.Peak = 3
	grid.Name = "smart grid"
	grid.Meters = measuredInterval.Meters
	grid.PerDay = samplesPerDay
	grid.Peak = 3
	grid.Intervals, grid.ColdRecords = true, true
	return []Demand{city, country, grid}
}

// ScenariosOn returns the three demands with the network and the machines of d.
func ScenariosOn(d Demand) []Demand {
	demands := Scenarios()
	for i := range demands {
		demands[i].Network = d.Network
		demands[i].Endorsements = d.Endorsements
		demands[i].Cores = d.Cores
		demands[i].Use = d.Use
		demands[i].Disk = d.Disk
		demands[i].HotDays = d.HotDays
		demands[i].ColdDays = d.ColdDays
		demands[i].KeepsForever = d.KeepsForever
		demands[i].Delay = d.Delay
		demands[i].Gateways = d.Gateways
		demands[i].BlockInterval = d.BlockInterval
		demands[i].ColdRecords = demands[i].ColdRecords || d.ColdRecords
	}
	return demands
}

// Check reports every invalid setting.
func (d Demand) Check() error {
	var f faults
	f.add(d.Meters < 1, "%d meters, want one or more", d.Meters)
	f.add(!(d.PerDay > 0) || math.IsInf(d.PerDay, 0), "%g measurements of a meter in a day, want more than 0", d.PerDay)
	f.add(!(d.Peak >= 1), "a peak of %g times the mean, want 1 or more", d.Peak)
	f.add(d.Endorsements < 1 || d.Endorsements > d.Network.Endorsers,
		"%d endorsements, want 1 to %d, the number of endorsers", d.Endorsements, d.Network.Endorsers)
	f.add(d.Cores < 1, "%d cores, want one or more", d.Cores)
	f.add(!(d.Disk > 0), "a disk of %g bytes, want more than 0", d.Disk)
	f.add(!(d.Use > 0 && d.Use <= 1), "a load of %g, want more than 0 and at most 1", d.Use)
	f.add(d.Delay < 0, "a delay of %s, want 0 or more", d.Delay)
	f.add(d.HotDays < 0 || d.ColdDays < 0 || d.RawBytes < 0,
		"%g hot days, %g cold days, %g bytes of raw vector: want none below 0", d.HotDays, d.ColdDays, d.RawBytes)
	f.add(d.Gateways < 0, "%d gateways, want one or more", d.Gateways)
	err := pace.Check(d.BlockInterval)
	f.add(err != nil, "the block interval %w", err)
	return f.join(d.Network.Check())
}

// Plan is the resources that a demand needs. An organisation's figures are summed over all shards, because each
// organisation has a node in every shard.
type Plan struct {
	Demand
	MeanPerSecond   float64 `json:"mean_per_second"`
	PeakPerSecond   float64 `json:"peak_per_second"`
	LedgerPerSecond float64 `json:"ledger_per_second"` // capacity of one ledger
	// what limits one ledger: "cores" or "one block after the other"
	Limit           string  `json:"limit"`
	Shards          int     `json:"shards"`                // independent ledgers
	ShardsFor       string  `json:"shards_for"`            // what determines their number: "rate", "disk" or "meters"
	BlocksPerSecond float64 `json:"blocks_per_second"`     // of each ledger, at the peak
	WrittenPerDay   float64 `json:"written_bytes_per_day"` // by each organisation's replicas
	ReplicaCores    float64 `json:"replica_cores"`         // of each organisation with replicas, at the peak
	EndorserCores   float64 `json:"endorser_cores"`        // of each endorsing organisation
	GatewayCores    float64 `json:"gateway_cores"`         // of all gateways together
	AnsweredSeconds float64 `json:"answered_seconds"`      // median time to a receipt, while no queue grows
	OnTheWay        float64 `json:"on_the_way"`            // measurements without a receipt yet, at the peak
	RecordsPerYear  float64 `json:"record_bytes_per_year"` // added to each organisation's disks
	RecordsHot      float64 `json:"record_hot_bytes"`      // on those disks until they move to cold storage
	RecordsCold     float64 `json:"record_cold_bytes_per_year"`
	RegisterBytes   float64 `json:"register_bytes"` // registrations of interval meters on those disks
	RawHot          float64 `json:"raw_hot_bytes"`  // stored on each organisation's replicas
	// stored in each organisation's cold storage; per year if nothing expires
	RawCold float64 `json:"raw_cold_bytes"`
	// bits per second sent at the peak by the organisation that leads all shards
	LeaderOut        float64   `json:"leader_out_bits"`
	ReplicaIn        float64   `json:"replica_in_bits"`  // received by each other organisation with replicas
	EndorserIn       float64   `json:"endorser_in_bits"` // received by each endorsing organisation
	GatewayIn        float64   `json:"gateway_in_bits"`  // from meters
	GatewayOut       float64   `json:"gateway_out_bits"` // to endorsers, ledger and meters
	MeasuredConstant Constants `json:"constants"`
}

const (
	secondsPerDay = 86_400
	daysPerYear   = 365
	// answerSeconds is the median latency of a quiet network on one machine. crossings is the number of sequential
	// hops between organisations that a measurement makes (docs/performance.md).
	answerSeconds = 0.009
	crossings     = 8
)

// Make computes the plan. The model uses mean values, and ignores queueing and disk latency.
func (d Demand) Make(c Constants) (*Plan, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	p := &Plan{Demand: d, MeasuredConstant: c}
	if d.Intervals {
		c = c.forIntervals()
		p.RegisterBytes = float64(d.Meters) * c.Interval.RegisterBytes
	}
	raw := cmp.Or(d.RawBytes, c.RawBytes)
	p.MeanPerSecond = float64(d.Meters) * d.PerDay / secondsPerDay
	p.PeakPerSecond = d.Peak * p.MeanPerSecond
	perDay := p.MeanPerSecond * secondsPerDay
	p.RawHot, p.RawCold = perDay*d.HotDays*raw, perDay*d.ColdDays*raw
	if d.KeepsForever {
		p.RawCold = perDay * daysPerYear * raw
	}
	p.shard(c)
	shards := float64(p.Shards)
	peak, mean := d.traffic(p.PeakPerSecond/shards), d.traffic(p.MeanPerSecond/shards)
	busiest := c.usage(peak, c.blocks(peak))
	cores := func(micros float64) float64 { return shards * micros / 1e6 / d.Use }
	p.ReplicaCores = cores(busiest.ReplicaMicros / peak.replicas)
	p.EndorserCores = cores(busiest.EndorserMicros / peak.endorsers)
	p.GatewayCores = cores(busiest.GatewayMicros)
	p.BlocksPerSecond = busiest.Blocks
	perYear, hot := d.kept(c, mean)
	p.RecordsPerYear, p.RecordsHot = shards*perYear, shards*hot
	if d.ColdRecords {
		p.RecordsCold = shards * daysPerYear * c.storedPerDay(mean, c.RecordBytes, c.BlockBytes)
	}
	p.WrittenPerDay = shards * secondsPerDay * c.usage(mean, c.blocks(mean)).WrittenBytes / mean.replicas
	p.AnsweredSeconds = answerSeconds + crossings*d.Delay.Seconds()
	if busiest.Blocks > 0 && busiest.Blocks < peak.rate {
		p.AnsweredSeconds += 1 / busiest.Blocks / 2 // the wait for the next block
	}
	p.OnTheWay = p.PeakPerSecond * p.AnsweredSeconds
	asked := peak.endorsements / peak.endorsers // share of the samples that an endorser sees
	bits := func(bytes float64) float64 { return p.PeakPerSecond * bytes * 8 }
	block, sample := c.WireBytes+raw, c.HeaderBytes+raw
	p.ReplicaIn = bits(block)
	p.LeaderOut = bits(block * float64(d.Network.Replicas-1))
	p.EndorserIn = bits(asked * sample)
	p.GatewayIn = bits(sample)
	p.GatewayOut = bits(float64(d.Endorsements)*sample + block + c.ReceiptBytes)
	return p, nil
}

// traffic returns the load on one ledger at a rate. Endorsers have machines like the replicas'.
func (d Demand) traffic(rate float64) traffic {
	return traffic{
		rate: rate, interval: pace.Interval(d.BlockInterval), replicas: float64(d.Network.Replicas),
		endorsers: float64(d.Network.Endorsers), endorsements: float64(d.Endorsements),
		gateways: float64(max(d.Gateways, 1)), endorserCores: float64(d.Cores),
	}
}

// storedPerDay returns the bytes that a day adds, given the bytes of a measurement and of a block.
func (c Constants) storedPerDay(mean traffic, measurement, block float64) float64 {
	return (mean.rate*measurement + c.blocks(mean)*block) * secondsPerDay
}

// kept returns the bytes of records, index and blocks that a replica's disk gains in a year, and the bytes that it
// holds only until they move to cold storage.
func (d Demand) kept(c Constants, mean traffic) (perYear, hot float64) {
	all := c.storedPerDay(mean, c.RecordBytes, c.BlockBytes)
	if !d.ColdRecords {
		return all * daysPerYear, 0
	}
	old := c.storedPerDay(mean, c.Old.Measurement, c.Old.Block)
	return old * daysPerYear, (all - old) * d.HotDays
}

// shard sets the capacity of one ledger and the number of ledgers.
func (p *Plan) shard(c Constants) {
	// A ledger at its limit has full batches, which share the cost of their blocks.
	perBlock := (c.Replica.BlockMicros + c.Replica.BatchMicros) / record.MaxClaims
	byCores := max(float64(p.Cores)*p.Use*1e6-c.Replica.IdleMicros, 1) / (c.ReplicaMicros + perBlock)
	inTurn := p.Use * 1e6 / (c.SerialMicros + perBlock)
	p.LedgerPerSecond, p.Limit = byCores, "cores"
	if inTurn < byCores {
		p.LedgerPerSecond, p.Limit = inTurn, "one block after the other"
	}
	byRate := math.Ceil(p.PeakPerSecond / p.LedgerPerSecond)
	disks := func(ledgers float64) float64 {
		perYear, hot := p.kept(c, p.traffic(p.MeanPerSecond/ledgers))
		return math.Ceil((ledgers*(perYear+hot) + p.RawHot + p.RegisterBytes) / p.Disk)
	}
	byDisk := disks(disks(1)) // each additional ledger produces its own blocks, which may require still more ledgers
	p.Shards, p.ShardsFor = int(max(byRate, byDisk)), "rate"
	if byDisk > byRate {
		p.ShardsFor = "disk"
	}
	if most := c.Interval.Meters; p.Intervals && most > 0 && p.Meters > p.Shards*most {
		p.Shards, p.ShardsFor = (p.Meters+most-1)/most, "meters"
	}
}
