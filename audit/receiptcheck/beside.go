package receiptcheck

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// beside is what the file beside a receipt or bundle holds, with the standing; nil without
// one that is of the same measurement, as new, and as well verified. It never changes a
// verdict. unused says why the file does not count.
func beside(file File, registerProof []byte, verifier receipt.Verifier, r *receipt.Receipt,
	verdict receipt.Verdict) (c *receipt.Contents, unused string) {
	if file.Beside == nil {
		return nil, ""
	}
	name, content, err := file.Beside()
	if content == nil && err == nil {
		return nil, ""
	}
	if err != nil {
		return nil, fmt.Sprintf("%s is not used: %v", name, err)
	}
	contents, report := verifier.BundleWithRegister(content, registerProof)
	switch {
	case contents == nil || report.Verdict == receipt.Refuted || report.Verdict != verdict && verdict == receipt.Verified:
		return nil, fmt.Sprintf("%s is not used, because it is %s: %s", name, report.Verdict, report.Conclusion)
	case contents.Receipt.Sample.Digest != r.Sample.Digest:
		return nil, fmt.Sprintf("%s is not used, because it belongs to counter %d of meter %s", name,
			contents.Receipt.Sample.Counter, contents.Receipt.Sample.MeterID)
	case contents.Receipt.Proof.Certificate.Checkpoint.Size < r.Proof.Certificate.Checkpoint.Size:
		return nil, fmt.Sprintf("%s is not used, because it is older than %s: get both again", name, file.Name)
	}
	return contents, ""
}
