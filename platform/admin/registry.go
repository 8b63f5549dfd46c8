package admin

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/platform/version"
)

// NewRegistry returns a registry with the metrics that every process exports: Go runtime, process, build and log.
func NewRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "lacre_build_info", Help: "Always 1; the labels identify the running build.",
	}, []string{"version", "go_version"})
	build.WithLabelValues(version.String(), runtime.Version()).Set(1)
	dropped := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "lacre_log_dropped_lines_total", Help: "Log lines that were dropped because the log did not accept them.",
	}, func() float64 { return float64(logqueue.Dropped()) })
	r.MustRegister(build, dropped, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}
