package ledger

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/admin/admintest"
)

func TestMetricsAreDocumented(t *testing.T) {
	metrics := admin.NewRegistry()
	newMeters(metrics)
	metrics.MustRegister(new(Service).gauges(), new(Service).backupGauge(""), admin.Certificate(time.Now))
	admintest.Documented(t, metrics, "lacre_ledger_", "../../docs/reference/metrics.md")
	admintest.Documented(t, metrics, "lacre_build_", "../../docs/reference/metrics.md")
	admintest.Documented(t, metrics, "lacre_tls_", "../../docs/reference/metrics.md")
}
