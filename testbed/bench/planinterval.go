package bench

import "fmt"

// IntervalCosts are the unit costs of interval meters, as a smart-grid run measures them. CPU times are per sample.
// They include the run's share of blocks and batches, which the model adds again, so its estimate is on the high side.
type IntervalCosts struct {
	Meters         int     `json:"meters"` // size of the run; the model puts no more interval meters on one ledger
	ReplicaMicros  float64 `json:"replica_us"`
	EndorserMicros float64 `json:"endorser_us"` // of each endorser that is asked
	GatewayMicros  float64 `json:"gateway_us"`
	WrittenBytes   float64 `json:"written_bytes"`  // by each replica, per sample
	RecordBytes    float64 `json:"record_bytes"`   // per sample at rest: everything except RawBytes
	RawBytes       float64 `json:"raw_bytes"`      // of an encoded raw vector
	RegisterBytes  float64 `json:"register_bytes"` // per registered meter at rest
	WireBytes      float64 `json:"wire_bytes"`     // a sample's record, before packing
	ReceiptBytes   float64 `json:"receipt_bytes"`
}

// The measured costs of a smart grid. docs/performance.md, "A smart grid", describes the runs.
var (
	// measuredInterval is the line "costs" of "lacre bench grid".
	measuredInterval = IntervalCosts{
		Meters: 1000000, ReplicaMicros: 114, EndorserMicros: 44, GatewayMicros: 59, WrittenBytes: 6842,
		RecordBytes: 567, RawBytes: 120, RegisterBytes: 1235, WireBytes: 1004, ReceiptBytes: 2789,
	}
	// measuredOld is the local disk space that remains once records are in cold storage. Measurement is the line
	// "growth" of "lacre bench feed --cold-records", and Block is that line in a run with one measurement in each block.
	measuredOld = OldBytes{Measurement: 20, Block: 604}
)

// intervalRepeatMicros is the CPU time to repeat an interval result on the interpreter: the difference between
// "lacre bench audit" with --cross-check always and never.
const intervalRepeatMicros = 25

// OldBytes is the local disk space that a replica uses for history that is in cold storage.
type OldBytes struct {
	Measurement float64 `json:"measurement"`
	Block       float64 `json:"block"`
}

// forIntervals returns the constants with the costs of an interval meter in place of those of a speed meter.
func (c Constants) forIntervals() Constants {
	i := c.Interval
	c.ReplicaMicros = i.ReplicaMicros
	c.EndorserMicros = i.EndorserMicros
	c.GatewayMicros = i.GatewayMicros
	c.SerialMicros = i.ReplicaMicros // the run does not separate the parallel part
	c.RepeatMicros = intervalRepeatMicros
	c.WrittenBytes = i.WrittenBytes
	c.RecordBytes = i.RecordBytes
	c.RawBytes = i.RawBytes
	c.WireBytes, c.ReceiptBytes = i.WireBytes, i.ReceiptBytes
	return c
}

// costs derives the unit costs from the phases that register the meters and deliver their samples.
func (g *grid) costs(register, deliver GridPhase) *IntervalCosts {
	n, t := float64(deliver.Count), g.run.tally
	replicas := float64(g.options.Network.Replicas)
	raw := float64(g.households.rawBytes.Load()) / n
	c := &IntervalCosts{Meters: g.options.Households, RawBytes: raw,
		RecordBytes:   float64(deliver.Stored.local())/n - raw,
		RegisterBytes: float64(register.Stored.local()) / float64(register.Count),
		WireBytes:     float64(t.recordBytes.Load()) / n, ReceiptBytes: float64(t.receiptBytes.Load()) / n}
	for _, node := range deliver.Nodes {
		switch node.Program {
		case "lacre-ledger":
			c.ReplicaMicros += node.CPUMicros / replicas
			c.WrittenBytes += node.WrittenBytes / replicas
		case "lacre-compute":
			c.EndorserMicros += node.CPUMicros / float64(g.options.Endorsements)
		case "lacre-ingest":
			c.GatewayMicros += node.CPUMicros
		}
	}
	return c
}

// text shows the costs as measuredInterval spells them.
func (c *IntervalCosts) text() string {
	return fmt.Sprintf("costs       Meters: %d, ReplicaMicros: %.0f, EndorserMicros: %.0f, GatewayMicros: %.0f, "+
		"WrittenBytes: %.0f,\n            RecordBytes: %.0f, RawBytes: %.0f, RegisterBytes: %.0f, WireBytes: %.0f, "+
		"ReceiptBytes: %.0f", c.Meters, c.ReplicaMicros, c.EndorserMicros, c.GatewayMicros, c.WrittenBytes, c.RecordBytes,
		c.RawBytes, c.RegisterBytes, c.WireBytes, c.ReceiptBytes)
}
