// Package receiptfile verifies receipts, bundles and case files offline.
//
// Source: docs/reference/receipts.md. Package receiptcheck verifies the contents; this package reads the files and
// supplies the sandbox.
package receiptfile

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

type (
	// Options configures verification. If Runner is nil, modules run in the sandbox.
	Options = receiptcheck.Options
	// Verified is the outcome for a file.
	Verified = receiptcheck.Verified
	// UnknownError indicates that a file is neither a receipt nor a bundle.
	UnknownError = receiptcheck.UnknownError
)

// Errors re-exported from package receiptcheck.
var (
	ErrNoRawVector   = receiptcheck.ErrNoRawVector
	ErrOtherApproval = receiptcheck.ErrOtherApproval
)

// IsBundle reports whether content lacks the prefix of a receipt.
func IsBundle(content []byte) bool { return receiptcheck.IsBundle(content) }

// Claimed returns the SHA-256 of the module that computed a bundle's value, or zero if the bundle cannot
// be parsed.
func Claimed(bundle []byte) digest.Digest { return receiptcheck.Claimed(bundle) }

// WithModule adds a module to a bundle, so that its result can be recomputed.
func WithModule(bundle, module []byte) ([]byte, error) {
	return receiptcheck.WithModule(bundle, module)
}

// Open reads a receipt, a bundle or a case file. The files beside it are read on demand.
func Open(file string) (receiptcheck.File, error) {
	content, err := userfile.Read(file, receipt.MaxBundleBytes)
	if err != nil && isCase(file) {
		content, err = userfile.Read(file, receiptcheck.MaxCaseBytes)
	}
	return receiptcheck.File{
		Name: file, Content: content, Beside: optional(file+StandingSuffix, receipt.MaxBundleBytes),
		Register: optional(RegisterName(file), int64(receiptcheck.MaxRegisterFileBytes)),
		Table:    optional(TableName(file), int64(receiptcheck.MaxTableFileBytes)),
		Renewal:  optional(file+RenewalSuffix, receiptcheck.MaxRenewalBytes),
	}, err
}

// isCase reports whether a regular file begins like a case file.
func isCase(file string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read.
	begins, err := io.ReadAll(io.LimitReader(f, 4))
	return err == nil && receiptcheck.IsCase(begins)
}

// Verify verifies a case file, or a receipt or bundle together with the companion files beside it.
func Verify(ctx context.Context, file string, o Options) (*Verified, error) {
	opened, err := Open(file)
	if err != nil {
		return nil, err
	}
	if o.Runner == nil && IsBundle(opened.Content) { // a receipt has nothing to run
		engine, err := runner.New(ctx)
		if err != nil {
			return nil, err
		}
		defer engine.Close() //nolint:errcheck // all results are already computed.
		o.Runner = engine
	}
	return receiptcheck.Verify(opened, o)
}

// Learn updates a verified file with the newest statements on its meter and module, and recalculates its value if they
// correct its parameters.
func Learn(ctx context.Context, v *Verified, standing *receipt.Standing, lives *receipt.Lives) error {
	defer v.Learn(standing)
	switch {
	case lives == nil:
		v.Summary.Recalculated = nil
		return nil
	case !v.Bundle:
		return v.Update(lives, nil) // a receipt has nothing to run
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return err
	}
	return errors.Join(v.Update(lives, engine), engine.Close())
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
