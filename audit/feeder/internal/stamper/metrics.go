package stamper

import (
	"bytes"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
)

// metrics are the gauges that docs/reference/metrics.md lists for the feeder. They are a copy of the Stamper's state,
// so that a scrape never waits for an authority.
type metrics struct {
	mu       sync.Mutex // keeps a scrape from seeing half of an update
	registry *prometheus.Registry

	stampTime         prometheus.Gauge
	stampPeriod       prometheus.Gauge
	folderStale       prometheus.Gauge
	authorityFailures *prometheus.GaugeVec
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		stampTime: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lacre_feeder_stamp_time_seconds",
			Help: "Date of the newest stamp, or 0 if there is none.",
		}),
		stampPeriod: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lacre_feeder_stamp_period_seconds",
			Help: "Length of the period in which one stamp is due.",
		}),
		folderStale: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lacre_feeder_folder_stale",
			Help: "1 if the last attempt to update the index or the retirements file failed.",
		}),
		authorityFailures: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "lacre_feeder_authority_failures",
			Help: "Consecutive failed requests since the start, by the authority's host and the position of its URL.",
		}, []string{"authority", "position"}),
	}
	m.registry.MustRegister(m.stampTime, m.stampPeriod, m.folderStale, m.authorityFailures)
	return m
}

// updateMetrics copies the Stamper's state to the gauges. publishErr is the result of updating the index and the
// retirements file.
func (s *Stamper) updateMetrics(publishErr error) {
	m := s.metrics
	m.mu.Lock()
	defer m.mu.Unlock()

	_, date := s.newestStamp()
	m.stampTime.Set(float64(max(date.Unix(), 0))) // the zero time is before 1970
	m.stampPeriod.Set(s.period().Truncate(time.Second).Seconds())
	if publishErr != nil {
		m.folderStale.Set(1)
	} else {
		m.folderStale.Set(0)
	}
	m.authorityFailures.Reset() // a URL may have changed
	for i, address := range s.URLs {
		host := strings.ToValidUTF8(address.Host, "?") // WithLabelValues panics on invalid UTF-8
		position := strconv.Itoa(i + 1)
		m.authorityFailures.WithLabelValues(host, position).Set(float64(s.authorityFailures[i]))
	}
}

// Metrics returns the metrics in Prometheus's text format.
func (s *Stamper) Metrics() ([]byte, error) {
	s.metrics.mu.Lock()
	defer s.metrics.mu.Unlock()
	families, err := s.metrics.registry.Gather()
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(&text, family); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}
