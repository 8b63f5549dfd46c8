package doctor_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// A web site is no node of the ledger: it is examined without a registration.
func TestDoctorExaminesTheWebSite(t *testing.T) {
	n := network(t)
	start(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := n.WithSite(ctx, slog.New(slog.DiscardHandler), func(ctx context.Context, _ string) error {
		var report *doctor.Report
		testwait.Until(t, "the site follows the ledger", func() error {
			report = examine(t, doctor.Options{Dir: n.Dir})
			text := report.Text()
			state := testwait.Want(strings.Contains(text, "follows the ledger"), "the doctor reports\n%s", text)
			if ctx.Err() != nil { // the site has stopped
				return testwait.Final(state)
			}
			return state
		})
		sound(t, report, doctor.Sound)
		named(t, report, devnet.Site, "config", doctor.OK, "configuration of public")
		named(t, report, devnet.Site, "ready", doctor.OK, "it is serving requests")
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
