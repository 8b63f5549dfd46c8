package receiptcheck

import (
	"crypto/sha256"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// VerifyBare is like Verify for a receipt that a program has assembled, and whose only companion is a renewal file. It
// does not use the options for modules, approvals and schemas. A program that calls no other verifier does not link
// the code for bundles and case files, which keeps the browser's checker for bill files small.
func VerifyBare(file File, o Options) *Verified {
	v := &Verified{SHA256: sha256.Sum256(file.Content), Bytes: len(file.Content)}
	verifier := receipt.Verifier{TrustMayBeOld: true, Trust: o.Trust}
	v.Receipt, v.Report = verifier.Receipt(file.Content)
	if v.Receipt == nil {
		return v
	}
	v.Summary = new(receipt.Describe(v.Receipt, nil))
	v.certificates = []*tlog.Certificate{v.Receipt.Proof.Certificate}
	v.Development = tlog.Development(v.Summary.Ledger.Origin)
	if v.Verdict == receipt.Verified {
		v.checkRenewal(file, o)
	}
	return v
}
