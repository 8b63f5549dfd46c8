package demo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// audit replays the whole ledger from one replica and recomputes every measurement.
func (d *demo) audit(ctx context.Context) error {
	started := time.Now()
	report, err := audit.Run(ctx, source.Replica(d.ledger), audit.Options{
		Trust:   d.trust,
		Modules: audit.BuiltIn,
	})
	if err != nil {
		return err
	}
	for _, f := range report.Findings {
		d.hold(false, "the audit found %s at record %d: %s", f.Kind, f.Index, f.Detail)
	}
	d.hold(report.Verdict == receipt.Verified, "the audit's verdict is %v: %s", report.Verdict, report.Conclusion)
	made := uint64(d.Passes + chargingWindows + 1) // the speeding car is not among the passes
	d.hold(report.ReExecuted == made, "the audit recomputed %d measurements, want %d", report.ReExecuted, made)
	d.brief("\naudit      %v: %s", report.Verdict, strings.ReplaceAll(report.Conclusion, "; ", "\n           "))
	d.detail("\naudit      %d blocks, %d records, %d measurements, %d of them computed again with the same result, "+
		"in %s", report.Height-report.FromHeight+1, report.Records, report.Measurements, report.ReExecuted,
		since(started))
	d.detail("           %v: %s%s", report.Verdict, report.Conclusion, computations(report))
	return nil
}

// computations lists how many results each organisation computed, which is the basis for its payment.
func computations(r *audit.Report) string {
	text := "\n           computed:"
	for _, organisation := range slices.Sorted(maps.Keys(r.Computations)) {
		text += fmt.Sprintf(" %s %d", organisation, r.Computations[organisation])
	}
	return text
}
