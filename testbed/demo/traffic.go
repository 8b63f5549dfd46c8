package demo

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/campaign"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// sensor is one meter of the demonstration: its SDK client and the simulator's true values.
type sensor struct {
	id    string
	meter *meter.Meter

	mu     sync.Mutex
	passes map[uint64]pass // by counter
}

type pass struct {
	truth    sim.Truth
	recorded time.Time
	answered time.Time
	result   abi.Output
}

// speedsKmh returns the speeds that vehicles take in turn, from 10 to 150 km/h.
func speedsKmh() []float64 {
	var list []float64
	for v := 10.0; v <= 150; v += 5 {
		list = append(list, v)
	}
	return list
}

// drive simulates vehicles of known speed at all meters and waits for the receipts.
func (d *demo) drive(ctx context.Context) error {
	d.brief("\ntraffic    %s of known speed at %s, seed %d",
		count(d.Passes, "simulated vehicle"), count(d.Meters, "registered meter"), d.Seed)
	d.detail("traffic    %s of known speed, seed %d",
		plural.Phrase(d.Passes, "simulated pass", "simulated passes"), d.Seed)
	var done int
	var counting sync.Mutex
	for _, s := range d.meters {
		s.passes = make(map[uint64]pass)
		config, err := d.network.LoadMeter(s.id)
		if err != nil {
			return err
		}
		config.Tracer = d.Tracer
		config.OnReceipt = func(r meter.Receipt) {
			now := time.Now()
			s.mu.Lock()
			p := s.passes[r.Counter]
			p.answered = now
			if m, err := receipt.Parse(r.Text); err == nil {
				p.result = m.Result
			}
			s.passes[r.Counter] = p
			s.mu.Unlock()
			counting.Lock()
			done++
			d.Progress(done, d.Passes)
			counting.Unlock()
		}
		if s.meter, err = meter.Open(ctx, config); err != nil {
			return err
		}
	}
	started := time.Now()
	failures := make(chan error, len(d.meters))
	for i, s := range d.meters {
		go func() { failures <- d.record(ctx, i, s) }()
	}
	for range d.meters {
		if err := <-failures; err != nil {
			return err
		}
	}
	elapsed := time.Since(started)
	for _, s := range d.meters { // no callback runs after Close
		if err := s.meter.Close(); err != nil {
			return err
		}
	}
	d.judge(elapsed)
	return nil
}

// record simulates and records one meter's share of the passes, and flushes its outbox.
func (d *demo) record(ctx context.Context, i int, s *sensor) error {
	for n := i; n < d.Passes; n += len(d.meters) {
		recording := d.recording(n)
		now := time.Now()
		ticket, err := s.meter.Record(ctx,
			meter.Capture{Channels: recording.Samples, CapturedAt: now,
				ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED})
		if err != nil {
			return fmt.Errorf("meter %s: %w", s.id, err)
		}
		s.mu.Lock()
		p := s.passes[ticket.Counter]
		p.truth, p.recorded = recording.Truth, now
		s.passes[ticket.Counter] = p
		s.mu.Unlock()
	}
	if err := s.meter.Flush(ctx); err != nil {
		return fmt.Errorf("meter %s: %w", s.id, err)
	}
	return nil
}

// recording returns the n-th vehicle's recording. It may use any pulse shape, including the one held out from
// tuning.
func (o *Options) recording(n int) sim.Recording {
	speeds := speedsKmh()
	rng := sim.NewRand(o.Seed, uint64(n))
	return sim.Pass(sim.Good(speeds[n%len(speeds)], devnet.SampleRateMillihertz/1000, devnet.SpacingMillimetres/1000.,
		sim.Families, rng), rng)
}

// judge compares what was measured with the truth, and prints accuracy,
// throughput and latency.
func (d *demo) judge(elapsed time.Duration) {
	var accepted, within int
	var largest float64 // share of the permissible error
	var largestKmh, atKmh float64
	refusals := make(map[uint32]int)
	var latencies []time.Duration
	total := 0
	d.outcomes = make([]outcome, d.Passes)
	for i, s := range d.meters {
		for counter, p := range s.passes {
			total++
			if n := i + int(counter-1)*len(d.meters); n < len(d.outcomes) {
				d.outcomes[n] = outcomeOf(p.truth, p.result)
			}
			if p.answered.IsZero() {
				d.hold(false, "meter %s counter %d has no receipt", s.id, counter)
				continue
			}
			latencies = append(latencies, p.answered.Sub(p.recorded))
			if p.result.Code != abi.CodeValid {
				refusals[p.result.Code]++
				continue
			}
			accepted++
			failure := math.Abs(float64(p.result.Values[speed.ValueSpeed])/1000 - math.Abs(p.truth.SpeedKmh))
			share := failure / campaign.MPE(p.truth.SpeedKmh)
			largest = max(largest, share)
			if share <= 1 {
				within++
			} else {
				d.hold(false, "meter %s counter %d measured %.3f km/h, the truth is %.3f", s.id, counter,
					float64(p.result.Values[speed.ValueSpeed])/1000, p.truth.SpeedKmh)
			}
			if failure > largestKmh {
				largestKmh, atKmh = failure, p.truth.SpeedKmh
			}
		}
	}
	d.hold(total == d.Passes, "%d passes were recorded, %d were driven", total, d.Passes)
	d.hold(accepted > 0, "no pass was measured")
	slices.Sort(latencies)
	d.brief("accuracy   %d of %d measured, %d within the permissible error; largest error %.2f km/h",
		accepted, total, within, largestKmh)
	d.detail("accuracy   %d of %d measured, %.2f %% of them within the permissible error (3 km/h, 3 %% above 100)",
		accepted, total, 100*float64(within)/float64(max(accepted, 1)))
	d.detail("           largest error %.3f km/h at %.1f km/h; at most %.0f %% of the permissible error; "+
		"on simulated loops", largestKmh, atKmh, 100*largest)
	for _, code := range slices.Sorted(maps.Keys(refusals)) {
		d.detail("refused    %d with %s", refusals[code], campaign.CodeName(code))
	}
	if refused := len(latencies) - accepted; refused > 0 {
		d.brief("           the software refused to measure %s; --details shows why", count(refused, "vehicle"))
	}
	if len(refusals) == 0 {
		d.detail("refused    none")
	}
	d.detail("speed      %.0f measurements/s certified, latency p50 %s p90 %s p99 %s max %s",
		float64(total)/elapsed.Seconds(), percentile(latencies, 50), percentile(latencies, 90),
		percentile(latencies, 99), percentile(latencies, 100))
}

// count returns n and the noun, which is plural unless n is 1.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

func percentile(sorted []time.Duration, p int) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[max(0, (len(sorted)*p+99)/100-1)].Round(time.Millisecond)
}
