package billfile

import (
	"errors"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Confirm compares the file's tree with today's ledger, like [receiptcheck.Verified.Confirm], and updates the outcome.
// It does nothing if the file is forged or uncheckable.
func (v *Verified) Confirm(trusted *trust.Bundle, current receiptcheck.Current, unavailable error) error {
	if v.Bill == nil {
		return nil
	}
	err := v.Newest.Confirm(trusted, current, unavailable)
	if v.Newest.Verdict == receipt.Refuted {
		v.fail(Forged, v.Newest.Conclusion)
		return nil
	}
	v.conclude()
	return err
}

// Today is a replica's answer about a bill file. None of it is trusted.
type Today struct {
	Current  receiptcheck.Current
	Standing Standing // in the tree of Current
}

// Update is like Confirm, and also replaces the file's statements with today's. It does not examine later counters.
func (v *Verified) Update(trusted *trust.Bundle, today Today) error {
	if err := v.Confirm(trusted, today.Current, nil); err != nil || v.Bill == nil {
		return err
	}
	certificate, err := tlog.ParseCertificate(today.Current.Certificate) // Confirm has verified it
	if err == nil {
		v.statements, err = today.Standing.open(certificate)
	}
	if err == nil {
		v.conclude()
	} else {
		v.fail(Uncheckable, err.Error()) // a replica's false answer does not make the file a forgery
	}
	if v.Outcome != Uncheckable {
		return nil
	}
	v.Problem = "the replica did not prove today's statements: " + v.Problem
	return errors.New(v.Problem)
}
