// Package receiptcheck judges the bytes of receipts and bundles, as people keep them. The command line (package
// receiptfile) and the public page in a browser (services/public) both call this one.
//
// Source: docs/reference/receipts.md; package core/receipt, which is the one verifier.
//
// Invariants:
//   - What an ordinary program did to a file on its way (line ends, wrapped lines) refutes
//     nothing and verifies nothing: the verdict is undecidable, with the cause.
//   - What was stated since, beside a receipt, never changes the verdict, which is about the
//     measurement's bytes.
//   - No file is opened here, and no engine is chosen.
package receiptcheck

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Options say by what a file is verified.
type Options struct {
	Trust *trust.Bundle // who certifies; without it nothing is verified
	// Module is run again for the result of a bundle; it gives the one with this SHA-256, if it can. nil: the one in the
	// bundle, if any.
	Module func(claimed digest.Digest) ([]byte, error)
	// Approval is the payload of the approval that the record names; nil without one. A
	// receipt has none, and its values have names and units only by one.
	Approval []byte
	// Schema tells what the values of a module mean where no approval does, and who says so.
	// It may be nil, and gives nil for a module that it does not know.
	Schema func(module digest.Digest) (schema *approval.Schema, from string)
	// Runner runs modules again; nil where there is no engine.
	Runner receipt.Runner
}

// File is what is verified.
type File struct {
	Name    string // for people
	Content []byte // as it was read
	// Beside gives the file with the standing that lies beside this one, and its name; nil bytes without one. It may be
	// nil.
	Beside func() (name string, content []byte, err error)
	// Register is like Beside, for the file with the register proof (see RegisterFile).
	Register func() (name string, content []byte, err error)
}

// Verified is the outcome for a file.
type Verified struct {
	receipt.Report
	Receipt *receipt.Receipt // nil where the file holds none that can be read
	Bundle  bool             // the file is a bundle
	// Contents is what a bundle shows, this one or that beside a receipt; nil without one.
	Contents *receipt.Contents
	SHA256   [sha256.Size]byte // of the file as it was read
	Bytes    int               // its size
	// Summary is what the file says of the measurement, with what became of it since; nil
	// without Receipt. Unless the verdict is verified it is a claim.
	Summary *receipt.Summary
	// Development says in words that the file is of a development network; it is empty for any other.
	Development string
	// Unused says why the standing file or the register file beside this one does not count, or what the register file
	// proves to be missing. It is empty if there is nothing to report.
	Unused string
}

// ErrNoRawVector says that a module cannot be run again for a receipt, which has no raw
// vector; a bundle has it.
var ErrNoRawVector = errors.New("a receipt has no raw vector to run a module on")

// ErrOtherApproval says that Options.Approval is not the one that the record names.
var ErrOtherApproval = errors.New("another approval")

// Verify verifies a receipt or a bundle.
func Verify(file File, o Options) (*Verified, error) {
	content, changed, err := restore(file)
	if err != nil {
		return nil, err
	}
	content, witnessed := cutWitnesses(content)
	verifier := receipt.Verifier{TrustMayBeOld: true, Trust: o.Trust}
	v := &Verified{Bundle: IsBundle(content), SHA256: sha256.Sum256(file.Content), Bytes: len(file.Content)}
	register := readRegister(file)
	var contents *receipt.Contents
	if v.Bundle {
		verifier.Runner = o.Runner
		if o.Module != nil {
			module, err := o.Module(Claimed(content))
			if err != nil {
				return nil, err
			}
			if with, err := WithModule(content, module); err == nil {
				content = with
			} else if form.Accepts(content) {
				return nil, err
			} // else the bundle is not in its form, and the report says so
		}
		if contents, v.Report = verifier.BundleWithRegister(content, register.proof); contents != nil {
			v.Receipt = contents.Receipt
		}
	} else {
		if o.Module != nil {
			return nil, ErrNoRawVector
		}
		v.Receipt, v.Report = verifier.Receipt(content)
	}
	if changed != "" {
		v.Report = unproven(v.Report, changed)
	}
	if witnessed {
		v.Report = unwitnessed(v.Report)
	}
	if v.Receipt == nil {
		return v, nil
	}
	s := receipt.Describe(v.Receipt, contents)
	v.Summary, v.Contents = &s, contents
	var lives *receipt.Lives
	if contents != nil {
		lives = contents.Lives
	}
	v.Development = tlog.Development(s.Ledger.Origin)
	defer v.known()
	source := contents // of the standing
	if s.Standing == nil || !s.Standing.Whole {
		var also *receipt.Contents
		if also, v.Unused = beside(file, register.proof, verifier, v.Receipt, v.Verdict); also != nil {
			told := receipt.Describe(also.Receipt, also)
			v.Summary.Standing, v.Summary.Bounds = told.Standing, told.Bounds
			lives, source = also.Lives, also
			if also.Register != nil { // it proves which version of the national table was in force
				v.Summary.Considered = told.Considered
			}
			if contents == nil && bytes.Equal(also.Receipt.Record, v.Receipt.Record) {
				v.Contents, *v.Summary = also, receipt.Describe(v.Receipt, also)
			}
		}
	}
	v.Unused = cmp.Or(v.Unused, register.problem(source))
	v.Recalculate(verifier.Runner, lives)
	if contents == nil || contents.Approval == nil {
		err = v.name(o)
	}
	return v, err
}

// name gives the values their names and units, unless they have them: by the given approval,
// which must be the one that the record names, or else by what is known of the module.
func (v *Verified) name(o Options) error {
	named := v.Receipt.Approval
	if o.Approval != nil {
		if got := approval.Digest(o.Approval); got != named {
			return fmt.Errorf("%w: it has digest %s, and the receipt names %s", ErrOtherApproval, got, named)
		}
		if v.named() {
			return nil
		}
		terms, err := approval.Parse(o.Approval)
		if err != nil {
			return err
		}
		v.Summary.Name(v.Receipt, &terms.Schema, "")
		return nil
	}
	if o.Schema != nil && !v.named() {
		if schema, from := o.Schema(v.Receipt.Claim.Algorithm); schema != nil {
			v.Summary.Name(v.Receipt, schema, fmt.Sprintf("%s, not compared with approval %s", from, named.Short()))
		}
	}
	return nil
}

// named says that the approval is at hand, in the file or beside it.
func (v *Verified) named() bool { return v.Contents != nil && v.Contents.Approval != nil }

// Learn takes in how the measurement stands by what a ledger tells today.
func (v *Verified) Learn(standing *receipt.Standing) {
	v.Summary.Standing = standing
	v.known()
}

// known limits what the file is said not to prove to what is not known: where all later statements are, up to when.
func (v *Verified) known() {
	if s := v.Summary.Standing; s != nil && s.Whole {
		for i, text := range v.Summary.ProvesNot {
			if strings.HasPrefix(text, freshness) {
				v.Summary.ProvesNot[i] = fmt.Sprintf("%s what the ledger recorded after %s.", freshness, s.Checkpoint)
			}
		}
	}
}

// freshness begins the sentence on later statements in a summary.
const freshness = "Freshness:"

// Against is what was stated since and speaks against the value, though all that was
// checked may be verified.
func (v *Verified) Against() []string {
	if v.Summary == nil || v.Summary.Standing == nil || v.Verdict == receipt.Refuted {
		return nil
	}
	return v.Summary.Standing.Against
}

// Objections are the same in parts, for a page in another language.
func (v *Verified) Objections() []receipt.Objection {
	if len(v.Against()) == 0 {
		return nil
	}
	return v.Summary.Standing.Objections
}
