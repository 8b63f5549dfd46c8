package base

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

// RowTable returns a human-readable table on stdout.
func (a *App) RowTable() *measurements.Table {
	t := measurements.NewTable(&PlainWriter{Out: a.Out})
	t.Zone = a.Zone.Given
	return t
}

// SayStale warns about rows that an existing output file shows as usable although they no longer are.
func (a *App) SayStale(path string, stale []measurements.Stale) {
	var rows uint64
	for _, s := range stale {
		rows += s.Counters.Count()
	}
	if rows == 0 {
		return
	}
	a.Say("warning: %d of the rows already in %s have since been contested or corrected, or are too uncertain, and "+
		"the file does not show it; write a new file to update them", rows, path)
	for _, s := range stale {
		a.Say("  %s", s)
	}
}

// NoteFile adds to r what an existing output file shows: unusable is its measurements.File.Unusable, and stale lists
// the rows that it wrongly shows as usable.
func (r *Result) NoteFile(path string, unusable uint64, stale []measurements.Stale) {
	switch {
	case unusable > 0:
		r.Unusable = fmt.Sprintf("%s has %s without a value to use", path, plural.Count(unusable, "earlier row"))
	case len(stale) > 0:
		r.Unusable = fmt.Sprintf("%s: %s", path, stale[0])
	}
}

// NoteEquivocations adds to r whether v proves the equivocations. The earlier rows of an output file need that, because
// their caveats are not rechecked.
func (r *Result) NoteEquivocations(ctx context.Context, v *view.View) error {
	found, err := v.Equivocations(ctx, v.Ledger.Head)
	if err != nil {
		return err
	}
	if found.Unproven() {
		r.equivocationsUnproven = true
	}
	return nil
}

// Judged is like JudgedRow for a listing that also has a replica prove statements.
func Judged(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, history.ErrRefuted):
		return &ExitError{Code: ExitRefuted, Err: err}
	case errors.Is(err, history.ErrUndecided):
		return Undecided(ctx, err)
	}
	return JudgedRow(err)
}

// JudgedRow attaches the matching exit code to the error that ended a listing.
func JudgedRow(err error) error {
	var row *measurements.RowError
	var bundle *receipt.BundleError
	switch {
	case errors.As(err, new(*measurements.UnknownValueError)):
		return Usage("--sum: %w", err)
	case errors.As(err, &row):
		return &ExitError{Code: ExitOf(row.Verdict), Err: err}
	case errors.As(err, &bundle):
		return &ExitError{Code: ExitOf(bundle.Verdict), Err: err}
	}
	return err
}
