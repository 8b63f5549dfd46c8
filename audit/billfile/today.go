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
	v.BeyondEpoch = v.Newest.BeyondEpoch()
	if v.Newest.Verdict == receipt.Refuted {
		v.fail(Forged, v.Newest.Conclusion)
		return nil
	}
	v.conclude()
	return err
}

// Today is a replica's answer about a bill file. Update verifies all of it but Equivocations.
type Today struct {
	Current  receiptcheck.Current
	Standing Standing // in the tree of Current
	// Equivocations holds those of the file's meter. The caller must have checked them against that tree.
	Equivocations *receipt.Equivocations
}

// open verifies the statements. Confirm must have accepted t.Current with the same trust bundle.
func (t Today) open(trusted *trust.Bundle) (*provenStatements, error) {
	given, err := tlog.ParseCertificate(t.Current.Certificate)
	if err != nil {
		return nil, err
	}
	// Confirm verifies only the cosignatures of the newest keys, so no other may date the statements.
	verified, err := trusted.Newest().Policy.Assemble(given.Checkpoint, given.Log, given.Cosignatures)
	if err != nil {
		return nil, err
	}
	statements, err := t.Standing.open(verified)
	if err != nil {
		return nil, err
	}
	statements.isToday = true
	statements.equivocations = t.Equivocations
	return statements, nil
}

// Update is like Confirm, and also replaces the file's statements with today's. See also ExamineLater.
func (v *Verified) Update(trusted *trust.Bundle, today Today) error {
	if err := v.Confirm(trusted, today.Current, nil); err != nil || v.Bill == nil {
		return err
	}
	statements, err := today.open(trusted)
	if err == nil {
		v.statements = statements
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
