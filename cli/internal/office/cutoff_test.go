package office

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// The test ledger's clock is in the past, so its replica looks cut off until it renews its certificate.
func TestACutOffReplicaShowsNoStatus(t *testing.T) {
	ledger := ledgertest.New(t, statetest.Options{})
	var networkID string
	ledger.Do(func(n *statetest.Network) {
		n.Approve()
		n.Register("m-1")
		networkID = n.ID.String()
	})
	replica := ledger.Serve(t, "replica")
	target, command := new(base.Target), new(cobra.Command)
	target.Flags(command)
	target.StaleFlag(command, time.Minute)
	check(t, command.ParseFlags([]string{"--server", replica.Address, "--spki", replica.SPKI}))
	c := Config{Desk: *target.Desk(nil), Inbox: t.TempDir()}
	c.Desk.NetworkID = networkID
	c.Trust = func(context.Context) (*trust.Bundle, error) { return new(base.TrustFlags).Required(target) }
	e := serve(t, c)
	pages := []string{"", "meter/m-1"}

	for _, page := range pages {
		e.do("has not heard from a quorum since", page)
	}
	check(t, command.ParseFlags([]string{"--stale", "900000h"}))
	patient := c
	patient.Desk.Present = target.Present()
	for _, page := range pages {
		serve(t, patient).do("This page shows the ledger as of", page)
	}
	for _, page := range pages {
		ledger.Do(func(n *statetest.Network) { n.NowUnix = time.Now().Unix() })
		if a := e.do("m-1", page); a.status != http.StatusOK {
			t.Errorf("page %q has status %d:\n%s", page, a.status, a.body)
		}
	}
}
