package stamper_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamptest"
)

func TestMetricsAreDocumentedGauges(t *testing.T) {
	stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
		n.Config.Every = 90500 * time.Millisecond
		n.Config.URLs = append(n.Config.URLs, n.Config.URLs[0], &url.URL{Scheme: "https", Host: "\xff.example"})
		delete(n.Hosts, "two.example")
		s := n.Open()
		n.Metric(s, "stamp_time_seconds", 0)
		status := n.Round(s, 0, 1, 2)

		n.Metric(s, "stamp_time_seconds", status.Date.Unix())
		n.Metric(s, "stamp_period_seconds", 90)
		n.Metric(s, "folder_stale", 0)
		n.Metric(s, `authority_failures{authority="one.example",position="1"}`, 0)
		n.Metric(s, `authority_failures{authority="two.example",position="2"}`, 1)
		n.Metric(s, `authority_failures{authority="one.example",position="3"}`, 0)
		n.Metric(s, `authority_failures{authority="?.example",position="4"}`, 1)

		parser := expfmt.NewTextParser(model.LegacyValidation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(n.Metrics(s)))
		n.Must(err)
		if len(families) != 4 {
			t.Errorf("got %d metrics, want 4", len(families))
		}
		for name, family := range families {
			if family.GetHelp() == "" || family.GetType().String() != "GAUGE" {
				t.Errorf("%s is a %s with help %q, want a gauge with help", name, family.GetType(), family.GetHelp())
			}
		}
	})
}

func TestAScrapeDoesNotWaitForAnAuthority(t *testing.T) {
	stamptest.Run(t, func(_ *testing.T, n *stamptest.Fixture) {
		s := n.Open()
		n.Hosts["one.example"] = func(w http.ResponseWriter, r *http.Request) {
			n.Metric(s, "stamp_time_seconds", 0)
			n.One.ServeHTTP(w, r)
		}
		n.Round(s, 0, 1, 0)
	})
}
