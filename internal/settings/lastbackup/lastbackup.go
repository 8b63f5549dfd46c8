// Package lastbackup passes the time of a machine's last successful backup to its nodes, which export it as a metric.
// The time is in a file beside each node's TLS key, because a node in a container sees only its own directory.
// The package also keeps the cause of a failed backup, and the network configuration in a replica's backup.
//
// Invariant: a missing or unreadable time counts as no backup.
package lastbackup

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/platform/durable"
)

// Path returns the file of the node with the given TLS key file.
func Path(tlsKey string) string { return filepath.Join(filepath.Dir(tlsKey), "last-backup") }

// IsRecord reports whether a file is one of this package's. A backup leaves these out.
func IsRecord(path string) bool {
	return path == Path(path) || path == ConfigurationPath(path) || filepath.Base(path) == failureName
}

// Record stores the time at which a successful backup began.
func Record(tlsKey string, began time.Time) error {
	return durable.WriteFile(Path(tlsKey), []byte(began.UTC().Format(time.RFC3339)+"\n"), 0o644)
}

// Read returns the time at which the last successful backup began.
func Read(tlsKey string) (began time.Time, found bool) {
	text, err := os.ReadFile(Path(tlsKey))
	if err != nil {
		return time.Time{}, false
	}
	began, err = time.Parse(time.RFC3339, strings.TrimSpace(string(text)))
	return began, err == nil
}

// Gauge returns the metric. It reads the file at each scrape.
func Gauge(tlsKey string) prometheus.Collector {
	options := prometheus.GaugeOpts{
		Name: "lacre_backup_time_seconds",
		Help: "Start of the last successful backup of this node, or 0 if there was none.",
	}
	return prometheus.NewGaugeFunc(options, func() float64 {
		began, found := Read(tlsKey)
		if !found {
			return 0
		}
		return float64(began.Unix())
	})
}
