// Package receiptcheck verifies the contents of receipts, bundles and case files. Both the command line (package
// receiptfile) and the public page in a browser (services/public) use it.
//
// Source: docs/reference/receipts.md; package core/receipt, which is the one verifier.
//
// Invariants:
//   - A harmless change in transit, such as converted line endings or wrapped lines, makes the verdict
//     undecidable rather than verified or refuted. The report gives the cause.
//   - Later statements that accompany a receipt never change the verdict, which concerns only the measurement's
//     bytes.
//   - The package opens no files and does not choose an engine.
package receiptcheck

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Options configures verification.
type Options struct {
	Trust *trust.Bundle // required for a verified verdict
	// Module returns the module with the given SHA-256, to re-execute a bundle. If it is nil, the module in the bundle
	// is used, or else the built-in one with that digest, if any.
	Module func(claimed digest.Digest) ([]byte, error)
	// Approval is the payload of the approval that the record names, or nil. It
	// supplies the names and units of values, which a receipt lacks.
	Approval []byte
	// Schema, if set, returns a module's schema and a description of its origin, for use
	// when there is no approval. It returns nil for an unknown module.
	Schema func(module digest.Digest) (schema *approval.Schema, from string)
	// Runner re-executes modules. It may be nil.
	Runner receipt.Runner
	// Authorities verifies a time stamp against the authorities that the user trusts; use the method
	// timestamp.Authorities.Verify. If it is nil, no time stamp counts.
	Authorities func(data, response []byte) (authority string, date, end time.Time, err error)
	// Retirements is the content of the network's retirements file, or nil. A time stamp needs it to settle a tree.
	Retirements []byte
	// Now decides whether an authority's certificate has expired. The default is the current time.
	Now time.Time
}

func (o *Options) now() time.Time {
	if o.Now.IsZero() {
		return time.Now()
	}
	return o.Now
}

// File is a file to verify.
type File struct {
	Name    string // for messages
	Content []byte // as it was read
	// Beside, if set, returns the name and content of the standing file, FILE.standing. That file has the later
	// statements about the measurement's meter and module, such as a withdrawal. content is nil if there is none.
	//
	// Despite its name, Beside returns no other file that is stored beside FILE. Each has its own field below.
	Beside func() (name string, content []byte, err error)
	// Register is like Beside, for the file with the register proof (see RegisterFile).
	Register func() (name string, content []byte, err error)
	// Table is like Beside, for the file that proves a corrected national table (see TableFile).
	Table func() (name string, content []byte, err error)
	// Renewal is like Beside, for the file that "lacre receipt renew" writes.
	Renewal func() (name string, content []byte, err error)
}

// read calls one of File's optional functions.
func read(companion func() (string, []byte, error)) (name string, content []byte, err error) {
	if companion == nil {
		return "", nil, nil
	}
	return companion()
}

// Verified is the outcome for a file.
type Verified struct {
	receipt.Report
	Receipt *receipt.Receipt // nil if the file has no readable receipt
	Bundle  bool             // the file is a bundle
	// Contents is the content of this bundle, or of the standing file that accompanies a
	// receipt. It is nil if there is neither, until Update is called.
	Contents *receipt.Contents
	SHA256   [sha256.Size]byte // digest of the file as it was read
	Bytes    int               // size of the file
	// Summary describes the measurement and its later history. It is nil if Receipt is nil. Unless the verdict is
	// verified, it is only what the file claims.
	Summary *receipt.Summary
	// Development is a notice that the file comes from a development network. It is empty otherwise.
	Development string
	// Unused explains why the accompanying standing file or register file was ignored, or which statements the
	// register file proves to be missing. It is empty if there is nothing to report.
	Unused string
	// Ignored explains why a table file, a renewal file, a time stamp, the retirements file or a case file's module
	// was not used.
	Ignored []string
	// Existed is nil unless a trusted authority has time-stamped the record.
	Existed *Existed
	// Case is nil unless the file is a case file.
	Case *Case

	certificates []*tlog.Certificate // of the file and, if it is used, of the standing file
	source       *receipt.Contents   // where the standing comes from; nil for a receipt alone
}

// ErrNoRawVector indicates that re-execution was requested for a receipt. Only a bundle
// has the raw vector.
var ErrNoRawVector = errors.New("a receipt has no raw vector to run a module on")

// ErrOtherApproval indicates that Options.Approval is not the one that the record
// names.
var ErrOtherApproval = errors.New("another approval")

// Verify verifies a receipt, a bundle or a case file. A case file's companion files are those inside it.
func Verify(file File, o Options) (*Verified, error) {
	if IsCase(file.Content) {
		return verifyCase(file, o)
	}
	return verify(file, o)
}

func verify(file File, o Options) (*Verified, error) {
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
		if plain := verifier; o.Runner != nil {
			verifier.Runner = boundedRunner{o.Runner, func() bool {
				_, report := plain.Bundle(content)
				return report.Verdict == receipt.Verified
			}}
		}
		if o.Module != nil {
			module, err := o.Module(Claimed(content))
			if err != nil {
				return nil, err
			}
			if with, err := WithModule(content, module); err == nil {
				content = with
			} else if form.Accepts(content) {
				return nil, err
			} // otherwise the bundle is malformed, which the report will show
		} else {
			content = withBuiltInModule(content)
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
	v.Summary = &s
	v.Contents = contents
	v.certificates = []*tlog.Certificate{v.Receipt.Proof.Certificate}
	var lives *receipt.Lives
	if contents != nil {
		lives = contents.Lives
	}
	v.Development = tlog.Development(s.Ledger.Origin)
	defer v.known()
	source := contents // where the standing comes from
	if s.Standing == nil || !s.Standing.Whole {
		var also *receipt.Contents
		if also, v.Unused = beside(file, register.proof, verifier, v.Receipt, v.Verdict); also != nil {
			told := receipt.Describe(also.Receipt, also)
			v.Summary.Standing, v.Summary.Bounds = told.Standing, told.Bounds
			lives = also.Lives
			source = also
			v.certificates = append(v.certificates, also.Receipt.Proof.Certificate)
			if also.Register != nil { // it proves which version of the national table was in force
				v.Summary.Considered = told.Considered
				if contents != nil {
					contents.Table = also.Table // for a recalculation
				}
			}
			if contents == nil {
				v.Contents, *v.Summary = also, receipt.Describe(v.Receipt, also)
			}
		}
	}
	v.Unused = cmp.Or(v.Unused, register.problem(source))
	v.source = source
	v.readTable(file)
	if v.Verdict == receipt.Verified {
		v.checkRenewal(file, o)
	}
	v.Recalculate(verifier.Runner, lives)
	if contents == nil || contents.Approval == nil {
		err = v.name(o)
	}
	v.Summary.Assess(&v.Report)
	return v, err
}

// maxUnprovenFuel bounds a call for a bundle that is not verified, whose author may have chosen any module and limit.
const maxUnprovenFuel = 1 << 30

// A boundedRunner applies maxUnprovenFuel.
type boundedRunner struct {
	receipt.Runner
	verified func() bool
}

func (r boundedRunner) Run(module, input []byte, fuelLimit uint64) ([]byte, uint64, error) {
	if fuelLimit > maxUnprovenFuel && !r.verified() {
		return nil, 0, fmt.Errorf("its fuel limit is %d, but a bundle that is not verified may use at most %d",
			fuelLimit, maxUnprovenFuel)
	}
	return r.Runner.Run(module, input, fuelLimit)
}

// name adds names and units to the values if they lack them. It uses Options.Approval, which
// must be the approval that the record names, or else Options.Schema.
func (v *Verified) name(o Options) error {
	named := v.Receipt.Approval
	if o.Approval != nil {
		if got := approval.Digest(o.Approval); got != named {
			return fmt.Errorf("%w: it has digest %s, but the receipt names %s", ErrOtherApproval, got, named)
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

// named reports whether the file or its standing file contains the approval.
func (v *Verified) named() bool { return v.Contents != nil && v.Contents.Approval != nil }

// Learn replaces the measurement's standing with a current one from the ledger.
func (v *Verified) Learn(standing *receipt.Standing) {
	v.Summary.Standing = standing
	v.known()
	v.Summary.Assess(&v.Report)
}

// Update assesses the record again with verified histories from today's ledger, which should include their tables
// (see receipt.Lives.ReadTables). A receipt gains its site and its considered value, and a bundle is recalculated. The
// runner may be nil.
func (v *Verified) Update(lives *receipt.Lives, runner receipt.Runner) error {
	standing, err := receipt.StandingOf(v.Receipt.Measurement, v.Receipt.Proof.Index, lives)
	if err != nil {
		return err
	}
	contents := *cmp.Or(v.Contents, &receipt.Contents{Receipt: v.Receipt})
	if err := contents.Update(lives); err != nil {
		return err
	}
	contents.Parameters.Seal = standing.Seal // a re-verification may have replaced it
	if v.source != nil {
		contents.KnownBlock = v.source.KnownBlock
		contents.Register = v.source.Register
	}
	v.Contents = &contents
	v.source = &contents
	*v.Summary = receipt.Describe(v.Receipt, &contents)
	v.Learn(standing)
	v.Recalculate(runner, lives)
	return nil
}

// LearnEquivocations adds the meter's equivocations, which no file has, to the standing of a verified bundle. It does
// nothing if the bundle has no standing.
func (v *Verified) LearnEquivocations(equivocations *receipt.Equivocations) error {
	if v.Contents == nil || v.Contents.Lives == nil || v.Summary.Standing == nil {
		return nil
	}
	lives := *v.Contents.Lives
	lives.Equivocations = equivocations
	with, err := receipt.StandingOf(v.Receipt.Measurement, v.Receipt.Proof.Index, &lives)
	if err != nil {
		return err
	}
	standing := v.Summary.Standing
	standing.EquivocationsUnproven = with.EquivocationsUnproven
	for _, o := range with.Objections {
		if o.ID == receipt.MeterEquivocated {
			standing.Objections = append(standing.Objections, o)
			standing.Against = append(standing.Against, o.Text)
		}
	}
	v.Summary.Assess(&v.Report)
	return nil
}

// known narrows the summary's freshness caveat if the later statements are known to be complete up to some time.
func (v *Verified) known() {
	if s := v.Summary.Standing; s != nil && s.Whole {
		for i, text := range v.Summary.ProvesNot {
			if strings.HasPrefix(text, freshness) {
				v.Summary.ProvesNot[i] = fmt.Sprintf("%s what the ledger recorded after %s.", freshness, s.Checkpoint)
			}
		}
	}
}

// freshness is the prefix of a summary's caveat about later statements.
const freshness = "Freshness:"

// Against returns the later objections to the value. There can be objections even if
// the verdict is verified.
func (v *Verified) Against() []string {
	if v.Summary == nil || v.Summary.Standing == nil || v.Verdict == receipt.Refuted {
		return nil
	}
	return v.Summary.Standing.Against
}

// Objections is like Against but returns structured data, for translation. It includes the corrections that change no
// value.
func (v *Verified) Objections() []receipt.Objection {
	if v.Summary == nil || v.Summary.Standing == nil || v.Verdict == receipt.Refuted {
		return nil
	}
	return v.Summary.Standing.Objections
}
