package stamper

import (
	"fmt"
	"sync"
	"time"
)

type metrics struct {
	mu   sync.Mutex
	text []byte
}

func newMetrics() *metrics { return new(metrics) }

// updateMetrics renders the metrics in Prometheus's text format, so that a scrape never waits for a round.
func (f *Stamper) updateMetrics(unpublished error) {
	const gauge = "# TYPE lacre_feeder_%[1]s gauge\nlacre_feeder_%[1]s %[2]d\n"
	stale := 0
	if unpublished != nil {
		stale = 1
	}
	text := fmt.Appendf(nil, gauge, "stamp_time_seconds", max(f.status(nil).Date.Unix(), 0))
	text = fmt.Appendf(text, gauge, "stamp_period_seconds", f.period()/time.Second)
	text = fmt.Appendf(text, gauge, "folder_stale", stale)
	text = append(text, "# TYPE lacre_feeder_authority_failures gauge\n"...)
	for i, address := range f.URLs {
		text = fmt.Appendf(text, "lacre_feeder_authority_failures{authority=%q,position=\"%d\"} %d\n", address.Host,
			i+1, f.authorityFailures[i])
	}
	f.metrics.mu.Lock()
	defer f.metrics.mu.Unlock()
	f.metrics.text = text
}

func (f *Stamper) Metrics() []byte {
	f.metrics.mu.Lock()
	defer f.metrics.mu.Unlock()
	return f.metrics.text
}
