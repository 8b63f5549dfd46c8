package measurementcmd

// This file collects what --strict needs to know about lists, sums and bills.

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// noteRow adds a row's assessment to the result. A sum deducts no tolerance.
func (r *measurementsRun) noteRow(row *measurements.Row) {
	assessment := row.Assessment
	if len(r.sum) > 0 {
		assessment = row.AssessMeasured()
	}
	r.result.AddRow(row.Meter, row.Counter, &assessment)
}

// whyIncomplete returns why the rows that reader has read may not be all of the period, or "".
func (r *measurementsRun) whyIncomplete(ctx context.Context, replica *renewedView, reader *measurements.Reader,
	totals *measurements.Totals) (string, error) {
	switch {
	case r.follow:
		return "--follow does not prove that the list is complete", nil
	case len(totals.SentTwice) > 0:
		return fmt.Sprintf("the sum includes a recording that was sent twice: %s", totals.SentTwice[0]), nil
	case len(r.sum) > 0 && totals.Refused > 0:
		return "the sum lacks the amounts of the refused measurements", nil
	case len(r.sum) > 0 && totals.Complete:
		return "", nil
	case len(r.sum) > 0:
		return "the sum is not proven for the whole period, which needs --until and a later sample or heartbeat", nil
	}

	whole, err := reader.Whole(ctx)
	switch {
	case err != nil:
		return "", err
	case len(whole.Missing) > 0:
		return fmt.Sprintf("missing: %s", whole.Missing[0]), nil
	case len(whole.InFlight) > 0:
		return fmt.Sprintf("in flight: %s", whole.InFlight[0]), nil
	case len(whole.Open) > 0:
		return whole.Open[0], nil
	case whole.Coming != "" && r.until != 0: // without --until, a list ends with the newest measurement
		return whole.Coming, nil
	case r.from == 0 && r.until == 0:
		return "", nil
	case totals.Measurements > 0:
		return totals.Note, nil
	}

	// No row was read, so another one must show whether the meter signs long after it measures.
	options := measurements.Options{Trust: replica.Trust, Meter: totals.Meter}
	for row, err := range measurements.New(replica, options).Rows(ctx) {
		if err != nil || !receipt.StatesPeriod(row.Fields) {
			return "", err
		}
		return "intervals or sessions of this period may have been captured later", nil
	}
	return "", nil
}

// noteBill adds a bill to the result. assessment is nil if nothing was billed.
func (p *billPrinter) noteBill(meter string, complete bool, assessment *receipt.Assessment) {
	p.result.Binding = true
	subject := "the bill of " + meter
	if !complete {
		p.result.Incomplete = subject + " is incomplete"
	}
	if assessment != nil {
		p.result.Add(subject, assessment)
	}
}
