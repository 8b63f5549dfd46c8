package ingest

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/services/ingest/internal/evidence"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
)

// observe registers the histogram of answer latencies, and returns a function that records one.
func observe(registry *prometheus.Registry) func(took time.Duration) {
	answers := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "lacre_ingest_answer_duration_seconds",
		Help:    "Time from accepting a sample until it is answered, with a receipt or an error.",
		Buckets: prometheus.ExponentialBuckets(0.005, 2, 14),
	})
	registry.MustRegister(answers)
	return func(took time.Duration) { answers.Observe(took.Seconds()) }
}

// gauges returns the metrics that are read from the gateway.
func (s *Service) gauges() *admin.Gauges {
	g := new(admin.Gauges)
	type add func(name, help string, labels []string, read func(emit func(float64, ...string)))
	one := func(to add, name, help string, value func(gateway.Stats) float64) {
		to(name, help, nil, func(emit func(float64, ...string)) { emit(value(s.gateway.Stats())) })
	}
	one(g.Counter, "lacre_ingest_samples_total", "Samples accepted.",
		func(s gateway.Stats) float64 { return float64(s.Taken) })
	one(g.Counter, "lacre_ingest_certified_samples_total", "Samples answered with a receipt.",
		func(s gateway.Stats) float64 { return float64(s.Certified) })
	one(g.Counter, "lacre_ingest_batches_total", "Batches sent to endorsers, including retries.",
		func(s gateway.Stats) float64 { return float64(s.Batches) })
	one(g.Counter, "lacre_ingest_disagreements_total", "Samples on which endorsers disagreed.",
		func(s gateway.Stats) float64 { return float64(s.Disagreements) })
	one(g.Counter, "lacre_ingest_contradicted_refusals_total",
		"Permanent refusals of samples by one replica that no other replica confirmed.",
		func(s gateway.Stats) float64 { return float64(s.Contradicted) })
	one(g.Gauge, "lacre_ingest_pending_samples", "Samples accepted and not answered yet.",
		func(s gateway.Stats) float64 { return float64(s.Taken - s.Answered) })
	one(g.Gauge, "lacre_ingest_queued_samples", "Samples waiting for a batch.",
		func(s gateway.Stats) float64 { return float64(s.Queued) })
	one(g.Gauge, "lacre_ingest_flying_batches", "Batches in progress.",
		func(s gateway.Stats) float64 { return float64(s.Flying) })
	one(g.Gauge, "lacre_ingest_held_bytes", "Bytes of queued and in-flight samples.",
		func(s gateway.Stats) float64 { return float64(s.HeldBytes) })
	g.Gauge("lacre_ingest_spare_endorsers",
		"Number of further endorser failures that a module can tolerate; -1 if its samples are stalled.", []string{"module"},
		func(emit func(float64, ...string)) {
			s.health.each(func(p *endorsing.Approval) { emit(float64(p.Losses-1), p.Module) })
		})
	g.Gauge("lacre_ingest_active_meters", "Meters that had samples to deliver in the last five minutes.", nil,
		func(emit func(float64, ...string)) { emit(float64(s.gateway.Delivery().Active)) })
	g.Gauge("lacre_ingest_stuck_meters", "Active meters that keep trying to deliver and get no new receipt.", nil,
		func(emit func(float64, ...string)) { emit(float64(s.gateway.Delivery().Stuck)) })
	g.Gauge("lacre_ingest_held_back_meters", "Meters held back in the last minute so that they do not delay others.",
		nil, func(emit func(float64, ...string)) { emit(float64(s.gateway.HeldBack())) })
	g.Gauge("lacre_ingest_answering_replicas", "Replicas that responded to this gateway's last probe.", nil,
		func(emit func(float64, ...string)) { emit(float64(s.health.answered.Load())) })
	collected := func(value func(evidence.Collected) uint64) func(emit func(float64, ...string)) {
		return func(emit func(float64, ...string)) {
			if s.keeper != nil {
				emit(float64(value(s.keeper.Collected())))
			}
		}
	}
	g.Counter("lacre_ingest_evidence_collected_total", "Evidence objects removed because no record references them.", nil,
		collected(func(c evidence.Collected) uint64 { return c.Pieces }))
	g.Counter("lacre_ingest_evidence_collected_bytes_total", "Bytes of unreferenced evidence removed.", nil,
		collected(func(c evidence.Collected) uint64 { return c.Bytes }))
	return g
}
