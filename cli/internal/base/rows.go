package base

import (
	"context"
	"errors"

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

// SayChanged reports the earlier rows of an output file that have got another assessment.
func (a *App) SayChanged(path string, changes []measurements.Change) {
	var rows uint64
	for _, c := range changes {
		rows += c.Counters.Count()
	}
	if rows == 0 {
		return
	}
	a.Say("warning: updated %s in %s, because the assessment has changed", plural.Count(rows, "earlier row"), path)
	for _, c := range changes {
		a.Say("  %s", c)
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
