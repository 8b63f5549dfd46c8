package receiptfile

import (
	"errors"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// StandingSuffix is the suffix of the standing file, which accompanies a receipt or a
// bundle and holds the later statements about the measurement. It is a separate file so
// that older verifiers can still read the receipt or bundle. Its content is a
// self-contained version 2 bundle without raw vector and module.
const StandingSuffix = ".standing"

// RenewalSuffix is the suffix of the renewal file, which connects a receipt or a bundle to newer keys and to time
// stamps.
const RenewalSuffix = ".renewal"

// RegisterName returns the name of the register file for a receipt, a bundle or a standing file. The register file
// proves that the standing is complete. It is a separate file because older verifiers refuse new fields in a bundle.
func RegisterName(file string) string { return strings.TrimSuffix(file, StandingSuffix) + ".register" }

// TableName is like RegisterName for the table file, which proves the national table that a correction names.
func TableName(file string) string { return strings.TrimSuffix(file, StandingSuffix) + ".table" }

// ErrNoStanding indicates that a bundle has no later statements about its measurement.
var ErrNoStanding = errors.New("the bundle has no later statements about the measurement")

// Standing returns the content of the standing file for a bundle.
func Standing(bundle []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return nil, errors.Join(ErrNoStanding, err)
	}
	if b.GetStanding() == nil {
		return nil, ErrNoStanding
	}
	b.RawVector, b.Module = nil, nil
	return receipt.BuildBundle(b)
}

// WithoutStanding removes the standing from a bundle, which yields a version 1 bundle. It keeps the corrections if the
// bundle cannot be verified without them, because one dropped the parameters that would otherwise have been in force.
func WithoutStanding(bundle []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return nil, err
	}
	corrections := b.GetStanding().GetCorrections()
	b.Standing = nil
	bare, err := receipt.BuildBundle(b)
	if err != nil || len(corrections) == 0 {
		return bare, err
	}
	if _, report := (receipt.Verifier{}).Bundle(bare); report.Step(receipt.StepHistory).Verdict != receipt.Undecidable {
		return bare, nil
	}
	b.Standing = &recordv1.BundleStanding{Corrections: corrections}
	return receipt.BuildBundle(b)
}
