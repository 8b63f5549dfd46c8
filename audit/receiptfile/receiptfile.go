// Package receiptfile verifies the files in which people keep receipts and bundles, offline.
//
// Source: docs/reference/receipts.md. Package receiptcheck judges the bytes; this one finds the files and brings the
// sandbox.
package receiptfile

import (
	"context"
	"errors"
	"io/fs"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

type (
	// Options say by what a file is verified; without a Runner the sandbox runs modules.
	Options = receiptcheck.Options
	// Verified is the outcome for a file.
	Verified = receiptcheck.Verified
	// UnknownError is a file that is neither a receipt nor a bundle.
	UnknownError = receiptcheck.UnknownError
)

// These are package receiptcheck's.
var (
	ErrNoRawVector   = receiptcheck.ErrNoRawVector
	ErrOtherApproval = receiptcheck.ErrOtherApproval
)

// IsBundle tells a bundle from a receipt by how a receipt begins.
func IsBundle(content []byte) bool { return receiptcheck.IsBundle(content) }

// Claimed is the SHA-256 of the module that computed a bundle's value; zero if the bundle cannot be read.
func Claimed(bundle []byte) digest.Digest { return receiptcheck.Claimed(bundle) }

// WithModule puts a module into a bundle, so that its result can be computed again.
func WithModule(bundle, module []byte) ([]byte, error) {
	return receiptcheck.WithModule(bundle, module)
}

// Verify verifies a file with a receipt or a bundle, with the standing file and the register file beside it.
func Verify(ctx context.Context, file string, o Options) (*Verified, error) {
	content, err := userfile.Read(file, receipt.MaxBundleBytes)
	if err != nil {
		return nil, err
	}
	if o.Runner == nil && IsBundle(content) { // a receipt has nothing to run
		engine, err := runner.New(ctx)
		if err != nil {
			return nil, err
		}
		defer engine.Close() //nolint:errcheck // its results are out.
		o.Runner = engine
	}
	return receiptcheck.Verify(receiptcheck.File{
		Name: file, Content: content, Beside: optional(file+StandingSuffix, receipt.MaxBundleBytes),
		Register: optional(RegisterName(file), int64(receiptcheck.MaxRegisterFileBytes)),
	}, o)
}

// Learn updates a verified file with the newest statements on its meter and module, and recalculates its value if they
// correct its parameters.
func Learn(ctx context.Context, v *Verified, standing *receipt.Standing, lives *receipt.Lives) error {
	if v.Learn(standing); !v.Bundle {
		return nil // a receipt has nothing to run
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	v.Recalculate(engine, lives)
	return engine.Close()
}

// optional returns a function that reads a file which need not exist.
func optional(name string, limit int64) func() (string, []byte, error) {
	return func() (string, []byte, error) {
		content, err := userfile.Read(name, limit)
		if errors.Is(err, fs.ErrNotExist) {
			return name, nil, nil
		}
		return name, content, err
	}
}
