package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Overhead is the CPU that a node uses besides its cost per measurement.
type Overhead struct {
	IdleMicros  float64 `json:"idle_us_per_second"`
	BlockMicros float64 `json:"block_us"`
	BatchMicros float64 `json:"batch_us"` // for each batch of a gateway that the node handles
}

// micros returns the overhead of one second.
func (o Overhead) micros(blocks, batches float64) float64 {
	return o.IdleMicros + blocks*o.BlockMicros + batches*o.BatchMicros
}

func (o Overhead) times(f float64) Overhead {
	return Overhead{f * o.IdleMicros, f * o.BlockMicros, f * o.BatchMicros}
}

// Usage is what one ledger does in one second. CPU is summed over all nodes of a kind.
type Usage struct {
	Blocks         float64 `json:"blocks"`
	ReplicaMicros  float64 `json:"replicas_us"`
	EndorserMicros float64 `json:"endorsers_us"`
	GatewayMicros  float64 `json:"gateways_us"`
	WrittenBytes   float64 `json:"written_bytes"` // by all replicas
}

// traffic is the load on one ledger.
type traffic struct {
	rate                                        float64 // measurements per second
	interval                                    time.Duration
	replicas, endorsers, endorsements, gateways float64
	endorserCores                               float64 // cores of each endorser's machine
}

// trafficOf returns the load of a run, whose endorsers share one machine.
func trafficOf(r *Report) traffic {
	o := r.Configuration
	return traffic{
		rate: r.receiptsPerSecond(), interval: pace.Interval(o.BlockInterval), replicas: float64(o.Network.Replicas),
		endorsers: float64(o.Network.Endorsers), endorsements: float64(o.Endorsements),
		gateways: float64(max(o.Gateways, 1)), endorserCores: float64(r.Machine.Cores) / float64(o.Network.Endorsers),
	}
}

// blocks returns the blocks per second (ADR 30). On a quiet network each measurement gets a separate block.
// Otherwise there is one block per interval, until the gateways fill their batches sooner.
func (c Constants) blocks(t traffic) float64 {
	blocks := t.rate
	if t.interval > 0 {
		blocks = min(blocks, 1/t.interval.Seconds())
		if t.rate/t.gateways*t.interval.Seconds() >= pace.Many {
			blocks = t.rate / pace.Many
		}
	}
	return min(blocks, c.MaxBlocks)
}

// usage predicts one second with the given number of blocks.
func (c Constants) usage(t traffic, blocks float64) Usage {
	batches := min(t.rate, blocks*t.gateways)
	if t.interval > 0 { // a batch that fills early gets a separate block
		batches = min(batches, max(blocks, t.gateways/t.interval.Seconds()))
	}
	asked := t.endorsements / t.endorsers // the share of the batches that one endorser sees
	repeating := min(asked*t.rate*c.RepeatMicros, sandbox.CrossCheckShare*t.endorserCores*1e6)
	endorser := c.Endorser.micros(blocks, asked*batches) + asked*t.rate*c.EndorserMicros + repeating
	return Usage{
		Blocks:         blocks,
		ReplicaMicros:  t.replicas * (c.Replica.micros(blocks, batches) + t.rate*c.ReplicaMicros),
		EndorserMicros: t.endorsers * endorser,
		GatewayMicros:  t.gateways*c.Gateway.micros(blocks, batches/t.gateways) + t.rate*c.GatewayMicros,
		WrittenBytes:   t.replicas * (blocks*c.BlockWrittenBytes + t.rate*c.WrittenBytes),
	}
}

// Comparison is a prediction for one second of a run, beside the measured values.
type Comparison struct {
	Predicted Usage   `json:"predicted"`
	Measured  Usage   `json:"measured"`
	Report    *Report `json:"report"`
}

// Compare runs one of the plan's ledgers on this machine, at the load of its busiest hour. The run takes its other
// settings, such as its duration, from o.
func (p *Plan) Compare(ctx context.Context, o Options) (*Comparison, error) {
	if p.Intervals {
		return nil, errors.New("a plan for interval meters cannot be checked here: run \"lacre bench grid\"")
	}
	o.Rate, o.Stages = p.PeakPerSecond/float64(p.Shards), false
	o.Clients = min(int(math.Ceil(float64(p.Meters)/float64(p.Shards))), comparedMeters)
	o.Network = p.Network
	o.Endorsements = p.Endorsements
	o.Delay = p.Delay
	o.Gateways, o.BlockInterval = p.Gateways, p.BlockInterval
	r, err := Run(ctx, o)
	if err != nil {
		return nil, err
	}
	return compareWith(p.MeasuredConstant, r), nil
}

// comparedMeters bounds the meters that Compare registers and connects.
const comparedMeters = 2000

func compareWith(c Constants, r *Report) *Comparison {
	planned := trafficOf(r)
	planned.rate = r.Configuration.Rate
	perSecond := func(program string) float64 {
		_, micros, _ := r.byRole(program)
		return micros * r.receiptsPerSecond()
	}
	return &Comparison{Report: r, Predicted: c.usage(planned, c.blocks(planned)), Measured: Usage{
		Blocks: r.BlocksPerSecond, ReplicaMicros: perSecond("lacre-ledger"), EndorserMicros: perSecond("lacre-compute"),
		GatewayMicros: perSecond("lacre-ingest"), WrittenBytes: r.Bytes.Written * r.receiptsPerSecond(),
	}}
}

// Text returns the comparison as a table.
func (c *Comparison) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "one ledger at its busiest hour, all nodes on this machine\n%s\n\n", c.Report.Machine.text())
	fmt.Fprintf(&b, "%-32s %12s %12s %20s\n", "", "predicted", "measured", "measured/predicted")
	p, m := c.Predicted, c.Measured
	for _, row := range []struct {
		name                      string
		predicted, measured, unit float64
	}{
		{"measurements/s", c.Report.Configuration.Rate, c.Report.RatePerSecond, 1},
		{"blocks/s", p.Blocks, m.Blocks, 1},
		{"CPU of all replicas, ms/s", p.ReplicaMicros, m.ReplicaMicros, 1e3},
		{"CPU of all endorsers, ms/s", p.EndorserMicros, m.EndorserMicros, 1e3},
		{"CPU of all gateways, ms/s", p.GatewayMicros, m.GatewayMicros, 1e3},
		{"written to disk, kB/s", p.WrittenBytes, m.WrittenBytes, 1e3},
	} {
		fmt.Fprintf(&b, "%-32s %12.1f %12.1f %20.2f\n", row.name, row.predicted/row.unit, row.measured/row.unit,
			row.measured/row.predicted)
	}
	b.WriteByte('\n')
	c.Report.outcome(&b)
	return b.String()
}
