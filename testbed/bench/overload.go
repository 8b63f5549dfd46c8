package bench

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

// overloadFactor is the offered load as a multiple of the peak rate.
const overloadFactor = 2

// OverloadReport is the result of offering twice the system's peak rate.
type OverloadReport struct {
	PeakPerSecond    float64 `json:"peak_per_second"`    // rate of the preceding closed loop
	OfferedPerSecond float64 `json:"offered_per_second"` // new measurements; retries are additional
	GoodputPerSecond float64 `json:"goodput_per_second"` // verified receipts within the window
	GoodputShare     float64 `json:"goodput_share"`      // goodput as a share of the peak
	// number of OVERLOADED (RESOURCE_EXHAUSTED) answers
	Shed     int64   `json:"shed"`
	Peak     *Report `json:"peak"`
	Overload *Report `json:"overload"`
}

// Overload finds the peak rate with all clients in a closed loop, and then offers twice that rate in an open loop for
// the same duration. Like the SDK, clients keep refused samples and resend them after the delay in the answer, so
// every sample must eventually reach the ledger. An error means that there is no report. A failed run is not an error;
// see the report's Failed method.
func Overload(ctx context.Context, o Options) (report *OverloadReport, err error) {
	o.Rate = 0
	o.Drain = max(o.Drain, drainOf(o))
	err = within(ctx, o, func(ctx context.Context, r *run) error {
		if err := r.connect(ctx); err != nil {
			return err
		}
		peak, err := r.measure(ctx)
		if err != nil {
			return err
		}
		report = &OverloadReport{PeakPerSecond: peak.RatePerSecond,
			OfferedPerSecond: overloadFactor * peak.RatePerSecond, Peak: peak, Overload: new(Report)}
		if peak.RatePerSecond == 0 || peak.Failed() {
			return nil // there is no peak rate to double
		}
		r.Rate = report.OfferedPerSecond
		r.overloads = true
		r.say("the peak is %.0f/s; now %.0f/s are offered", peak.RatePerSecond, r.Rate)
		if report.Overload, err = r.measure(ctx); err != nil {
			return err
		}
		report.GoodputPerSecond = report.Overload.RatePerSecond
		report.GoodputShare = report.GoodputPerSecond / report.PeakPerSecond
		report.Shed = report.Overload.Shed[string(reason.Overloaded)]
		return nil
	})
	return report, err
}

// drainOf returns the time allowed to clear an overload's backlog. It is enough for all offered measurements, even at
// half the rate.
func drainOf(o Options) time.Duration {
	return 2*overloadFactor*(o.Warmup+o.Duration) + time.Minute
}

// Failed reports whether anything was lost, permanently refused or invalid in either phase, or nothing was measured.
func (r *OverloadReport) Failed() bool { return r.Peak.Failed() || r.Overload.Failed() }

// Text returns the human-readable report.
func (r *OverloadReport) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "peak        %.0f/s, p99 %.0f ms: a closed loop of %d clients\n", r.PeakPerSecond,
		r.Peak.Latency.P99Ms, r.Peak.Configuration.Clients)
	fmt.Fprintf(&b, "offered     %.0f/s for %s, after a warm-up of %s at the same rate\n", r.OfferedPerSecond,
		r.Peak.Configuration.Duration, r.Peak.Configuration.Warmup)
	fmt.Fprintf(&b, "goodput     %.0f/s, %.0f %% of the peak; latency from when each was due: p50 %.0f, p99 %.0f ms\n",
		r.GoodputPerSecond, 100*r.GoodputShare, r.Overload.Latency.P50Ms, r.Overload.Latency.P99Ms)
	fmt.Fprintf(&b, "CPU         %.0f us each, at the peak %.0f\n", r.Overload.CPUMicros, r.Peak.CPUMicros)
	r.Overload.outcome(&b)
	if r.Peak.Failed() {
		b.WriteString("\nat the peak\n")
		r.Peak.outcome(&b)
	}
	return b.String()
}
