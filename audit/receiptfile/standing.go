package receiptfile

import (
	"errors"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// StandingSuffix ends the name of the file that lies beside a receipt or a bundle and says
// what became of the measurement since. So these two keep the form that every verifier
// reads. It is a bundle of version 2 without raw vector and module, and proves itself.
const StandingSuffix = ".standing"

// RegisterName returns the name of the register file for a receipt, a bundle or a standing file. The register file
// proves that the standing is complete. It is a separate file because older verifiers refuse new fields in a bundle.
func RegisterName(file string) string { return strings.TrimSuffix(file, StandingSuffix) + ".register" }

// ErrNoStanding says that a bundle does not tell what became of its measurement: the
// replica that made it is an older one.
var ErrNoStanding = errors.New("the bundle has no later statements about the measurement")

// Standing is the content of the file with StandingSuffix, taken from a bundle.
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

// WithoutStanding takes that part out of a bundle, which gives the form of version 1.
func WithoutStanding(bundle []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return nil, err
	}
	b.Standing = nil
	return receipt.BuildBundle(b)
}
