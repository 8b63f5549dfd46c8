package receiptcheck

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// beside returns the contents of the standing file that accompanies a receipt or bundle. It returns nil unless that
// file has the same record at the same index, is at least as new, and verifies at least as well. Otherwise the
// second result gives the reason. The standing file never changes a verdict.
func beside(file File, registerProof []byte, verifier receipt.Verifier, r *receipt.Receipt,
	verdict receipt.Verdict) (c *receipt.Contents, unused string) {
	name, content, err := read(file.Beside)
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
	case !bytes.Equal(contents.Receipt.Record, r.Record) || contents.Receipt.Proof.Index != r.Proof.Index:
		return nil, fmt.Sprintf("%s is not used, because it has another record for the same sample. The ledger has only "+
			"one of the two: compare both files with today's ledger", name)
	case contents.Receipt.Proof.Certificate.Checkpoint.Size < r.Proof.Certificate.Checkpoint.Size:
		return nil, fmt.Sprintf("%s is not used, because it is older than %s: fetch both files again", name, file.Name)
	}
	return contents, ""
}
