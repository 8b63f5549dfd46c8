package meter

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Verifier verifies gateway responses as a Meter does. It is for programs that store their own samples, such as
// site controllers and load generators. One Verifier can serve many meters, and checks each certificate and each of
// its signatures only once (rule B4). It is safe for concurrent use. Callers must not modify a receipt's
// certificate, which other receipts share.
type Verifier struct{ inner *verifier }

// NewVerifier returns a Verifier that trusts what bundle certifies.
func NewVerifier(bundle *trust.Bundle) *Verifier { return &Verifier{inner: newVerifier(bundle)} }

// Receipt verifies a receipt and checks that it certifies the sample with the given digest.
func (v *Verifier) Receipt(text []byte, want digest.Digest) (*receipt.Receipt, error) {
	return v.inner.receipt(text, want)
}

// Bundle verifies a bundle and all endorsements of its result, without rerunning the module. Later objections to
// the value do not make verification fail: check receipt.Describe(contents.Receipt, contents).Standing.Against
// before using the value. Neither do replaced signers (rule B6): if trust.Bundle.Replaced reports true for the
// receipt's certificate, fetch the bundle again.
func (v *Verifier) Bundle(encoded []byte) (*receipt.Contents, error) {
	contents, report := receipt.Verifier{Trust: v.inner.trust.Load(), TrustMayBeOld: true,
		Signatures: v.inner.cache}.Bundle(encoded)
	if report.Verdict != receipt.Verified {
		return nil, fmt.Errorf("bundle is %v: %s", report.Verdict, report.Conclusion)
	}
	return contents, nil
}

// Head verifies a gateway's proof of the newest block (GetHead), and returns that block.
func (v *Verifier) Head(proof []byte) (KnownBlock, error) {
	block, err := v.inner.head(proof)
	return block.KnownBlock, err
}

// Place verifies a gateway's proofs of a meter's position on the ledger (GetHead with the meter's ID). It returns
// the newest counter and its sample's digest. The counter is 0 if there are no proofs.
func (v *Verifier) Place(meterID string, proofs [][]byte) (counter uint64, newest digest.Digest, err error) {
	place, err := v.inner.place(meterID, proofs)
	return place.Counter, place.Digest, err
}
