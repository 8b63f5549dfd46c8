package measurementcmd

import (
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// queryFlags holds the flags that "meter measurements" and "meter bill" share.
type queryFlags struct {
	base.Target
	trust       base.TrustFlags
	from, until int64 // Unix nanoseconds; 0: not given
	csv         bool
}

// checkPeriodAndFormat fails if the shared flags contradict each other.
func (q *queryFlags) checkPeriodAndFormat(a *base.App) error {
	if err := drafting.CheckPeriod(q.from, q.until); err != nil {
		return err
	}
	if a.JSON && q.csv {
		return base.Usage("give --json or --csv, not both")
	}
	return nil
}

// ledger returns the present ledger under the user's trust bundle, and names that file on stderr.
func (q *queryFlags) ledger(a *base.App) (base.Ledger, error) {
	pinned, err := q.trust.Required(&q.Target)
	if err != nil {
		return base.Ledger{}, err
	}
	a.SayTrust(&q.trust)
	return q.Present().Trusting(pinned), nil
}

// readerOptions returns the options for reading the measurements of meter in the period.
func (q *queryFlags) readerOptions(a *base.App, meter string, trusted *trust.Bundle) measurements.Options {
	return measurements.Options{
		Trust:         trusted,
		Meter:         meter,
		FromUnixNano:  q.from,
		UntilUnixNano: q.until,
		Zone:          a.Zone.Given,
	}
}
