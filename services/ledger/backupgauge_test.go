package ledger

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
)

func TestAMetricReportsAnOutdatedBackup(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _ := running(t)
		n := c.nodes[c.leader(four...)]
		key := n.config.TLSKey
		metrics := prometheus.NewRegistry()
		metrics.MustRegister(n.service.backupGauge(key))
		check := func(backup string, recordErr error, want float64) {
			t.Helper()
			families, err := metrics.Gather()
			if recordErr != nil || err != nil {
				t.Fatal(recordErr, err)
			}
			if got := families[0].GetMetric()[0].GetGauge().GetValue(); got != want {
				t.Errorf("%s: got %v, want %v", backup, got, want)
			}
		}
		config, err := state.GetConfig(n.service.ledger.store)
		if err != nil {
			t.Fatal(err)
		}

		check("no backup", nil, 0)
		check("a backup of release 0.6.0", lastbackup.Record(key, time.Now()), 1)
		check("a current backup", lastbackup.RecordConfiguration(key, config.Digest.String()), 0)
		check("an outdated backup", lastbackup.RecordConfiguration(key, digest.Plain(nil).String()), 1)
	})
}
