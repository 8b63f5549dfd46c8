package monitor

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics holds the monitor's Prometheus metrics. See
// docs/reference/metrics.md.
type Metrics struct {
	findings *prometheus.CounterVec
	open     *prometheus.GaugeVec
	signed   *prometheus.GaugeVec
	height   prometheus.Gauge
	looked   prometheus.Gauge
}

// NewMetrics registers the metrics. It initialises each kind to 0, so that the first
// finding shows as an increase.
func NewMetrics(registry prometheus.Registerer) *Metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	x := &Metrics{
		findings: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "lacre_monitor_findings_total",
			Help: "Findings reported, not counting the ends of ongoing findings."}, []string{"kind", "severity"}),
		open: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lacre_monitor_open_findings",
			Help: "Ongoing findings."}, []string{"kind"}),
		signed: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lacre_monitor_checkpoint_time_seconds",
			Help: "Unix time at which a replica's newest checkpoint was signed."}, []string{"replica"}),
		height: gauge("lacre_monitor_blocks", "Blocks that were read and verified."),
		looked: gauge("lacre_monitor_last_success_time_seconds",
			"Unix time at which the ledger was last read to its end."),
	}
	registry.MustRegister(x.findings, x.open, x.signed, x.height, x.looked)
	for _, kind := range Kinds() {
		severity := cmp.Or(severities[kind], Warning)
		x.findings.WithLabelValues(string(kind), string(severity))
		x.open.WithLabelValues(string(kind))
	}
	return x
}

// Update records the result of a Look.
func (x *Metrics) Update(m *Monitor, told []Finding, failed error) {
	for _, f := range told {
		if f.State != Ends {
			x.findings.WithLabelValues(string(f.Kind), string(f.Severity)).Inc()
		}
	}
	open := m.Open()
	for _, kind := range Kinds() {
		x.open.WithLabelValues(string(kind)).Set(float64(open[kind]))
	}
	for name, s := range m.memory.Shown {
		x.signed.WithLabelValues(name).Set(float64(s.At / int64(time.Second)))
	}
	x.height.Set(float64(m.ledger.Next()))
	if failed == nil {
		x.looked.Set(float64(m.now / int64(time.Second)))
	}
}
