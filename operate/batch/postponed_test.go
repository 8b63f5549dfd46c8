package batch

import (
	"testing"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

func TestOnlyAnActiveMetersParametersArePostponed(t *testing.T) {
	now := time.Date(2026, 3, 1, 10, 30, 0, 0, time.UTC)
	for _, c := range []struct {
		standing          string
		quiet, took, want time.Duration
	}{
		{"in service", time.Minute, 0, 90 * time.Minute},
		{"in service", time.Minute, 5 * time.Hour, 630 * time.Minute},
		{"in service", time.Minute, 1000 * time.Hour, 72*time.Hour + 30*time.Minute},
		{"in service", 25 * time.Hour, 0, 0},
		{"suspended", time.Minute, 0, 0},
	} {
		meter := &ledgerv1.ListedMeter{Standing: c.standing, NewestCapturedAtUnixNano: now.Add(-c.quiet).UnixNano()}
		if got := time.Unix(0, Postponed(meter, now, c.took)).Sub(now); got != c.want {
			t.Errorf("%+v: postponed by %v", c, got)
		}
	}
}
