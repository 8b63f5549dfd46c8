// Package proven checks the items of bundles and completeness files: leaves with their inclusion proofs.
package proven

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const maxPathHashes = 64

// Check checks the sizes of an item. The error is a *reason.Error that names the kind of file.
func Check(p *recordv1.ProvenRecord, file string) error {
	if n := len(p.GetRecord()); n == 0 || n > record.MaxBytes {
		return reason.New(reason.TooLarge, "%s has a record of %d bytes, want 1 to %d", file, n, record.MaxBytes)
	}
	if n := len(p.GetProof()); n > maxPathHashes {
		return reason.New(reason.TooLarge, "%s has a proof of %d hashes, at most %d", file, n, maxPathHashes)
	}
	for _, h := range p.GetProof() {
		if len(h) != digest.Size {
			return reason.New(reason.Malformed, "%s has a proof with a hash of %d bytes, want %d", file, len(h),
				digest.Size)
		}
	}
	return nil
}

// Open verifies an item's inclusion in the checkpoint's tree and returns its record. The item must have passed Check.
func Open(p *recordv1.ProvenRecord, what string, c tlog.Checkpoint) (*recordv1.Record, error) {
	path := make([]digest.Digest, len(p.GetProof()))
	for i, h := range p.GetProof() {
		path[i] = digest.Digest(h)
	}
	if err := tlog.VerifyInclusion(tlog.LeafHash(p.GetRecord()), p.GetIndex(), c.Size, path, c.Root); err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	r, err := record.Parse(p.GetRecord())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return r, nil
}
