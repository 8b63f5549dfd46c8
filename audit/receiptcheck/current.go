package receiptcheck

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Current is a replica's proof of how today's ledger begins. Retired replica keys can still sign a tree for a size of
// their epoch, so only this proof shows that a file's tree is the one that the ledger has.
type Current struct {
	Certificate []byte   `json:"certificate"` // of today's tree
	Prefixes    []Prefix `json:"prefixes"`
}

// Prefix proves the root of the first Size leaves of today's tree.
type Prefix struct {
	Size  uint64          `json:"size"`
	Root  digest.Digest   `json:"root"`
	Proof []digest.Digest `json:"proof,omitempty"` // consistency proof (RFC 9162)
}

// Sizes returns the tree sizes for which Confirm needs a Prefix. It is empty unless the file is verified.
func (v *Verified) Sizes() (sizes []uint64) {
	if v.Verdict == receipt.Verified {
		for _, tree := range v.Trees() {
			sizes = append(sizes, tree.Size)
		}
	}
	return slices.Compact(sizes)
}

// Confirm compares a verified file with today's ledger, and adds that step to the report. unavailable, if it is not
// nil, is the reason why there is no proof.
//
// The file is refuted only if a quorum of the trust bundle's newest epoch has certified a tree that begins
// differently. Any other failure makes the outcome unknown, so that a lying replica cannot discredit a file. Confirm
// returns that failure. In both cases, the step reports if trusted, which may be newer than the bundle that verified
// the file, shows that the file was signed beyond its signers' epoch.
func (v *Verified) Confirm(trusted *trust.Bundle, current Current, unavailable error) error {
	if v.Verdict != receipt.Verified {
		return nil
	}
	step, err := receipt.Step{Name: receipt.StepCurrentLedger, Verdict: receipt.Verified}, unavailable
	if err == nil {
		step.Detail, err = current.contains(trusted, v.Trees())
	}
	refuted := errors.Is(err, errOtherTree)
	if err != nil && trusted != nil {
		if why := trusted.BeyondEpoch(signature.Direct{}, v.Receipt.Proof.Certificate); why != "" {
			step.BeyondEpoch = true
			err = errors.New(why)
		}
	}

	switch {
	case refuted:
		step.Verdict = receipt.Refuted
		step.Detail = err.Error()
		err = nil
		v.Verdict = receipt.Refuted
		v.Conclusion = step.Name + ": " + step.Detail
		v.Existed = nil
	case err != nil:
		step.Verdict = receipt.Undecidable
		step.Detail = err.Error()
		step.Optional = true
	}
	// trusted may be newer than the bundle that verified the file.
	switch signers := v.Step(receipt.StepSigners); {
	case step.BeyondEpoch: // no later proof can settle it
	case signers.Verdict == receipt.Verified || trusted == nil || !slices.ContainsFunc(v.certificates, trusted.Replaced):
	case step.Verdict == receipt.Verified:
		v.setStep(settledBy(byNewestKeys))
	default:
		v.setStep(receipt.ReplacedSigners())
	}
	v.Steps = append(v.Steps, step)
	v.Summary.Assess(&v.Report)
	return err
}

var errOtherTree = errors.New("the file's tree is not part of today's ledger")

// contains checks that today's tree begins with each of the given trees. The first is the file's own.
func (c Current) contains(trusted *trust.Bundle, trees []tlog.Checkpoint) (detail string, err error) {
	today, err := c.certified(trusted.Newest())
	if err != nil {
		return "", fmt.Errorf("the trust bundle's newest keys have not certified the replica's ledger: %w", err)
	}
	for i, tree := range trees {
		at := slices.IndexFunc(c.Prefixes, func(p Prefix) bool { return p.Size == tree.Size })
		if at < 0 {
			return "", fmt.Errorf("the replica gave no proof for a tree of %d records; its certified ledger has %d",
				tree.Size, today.Size)
		}
		p := c.Prefixes[at]
		switch err := tlog.VerifyConsistency(p.Size, today.Size, p.Proof, p.Root, today.Root); {
		case err != nil:
			return "", fmt.Errorf("the replica's proof is invalid: %w", err)
		case p.Root != tree.Root && i == 0:
			return "", fmt.Errorf("%w: it has root %s, but the ledger's first %d records have root %s", errOtherTree,
				tree.Root.Short(), p.Size, p.Root.Short())
		case p.Root != tree.Root:
			return "", errors.New("the standing file is not from today's ledger: delete it, or fetch it again")
		}
	}
	return fmt.Sprintf("the certified tree of %d records begins with this tree of %d", today.Size, trees[0].Size), nil
}

// certified returns today's checkpoint if a quorum of the epoch has signed it. It ignores other cosignatures, which a
// block that changes the configuration has (rule C6).
func (c Current) certified(epoch trust.Epoch) (tlog.Checkpoint, error) {
	given, err := tlog.ParseCertificate(c.Certificate)
	if err != nil {
		return tlog.Checkpoint{}, err
	}
	if epoch.LastSize != 0 && given.Checkpoint.Size > epoch.LastSize {
		return tlog.Checkpoint{}, fmt.Errorf("the bundle ends at size %d", epoch.LastSize)
	}
	own, err := epoch.Policy.Assemble(given.Checkpoint, given.Log, given.Cosignatures)
	if err == nil {
		err = epoch.Policy.Check(signature.Direct{}, own)
	}
	return given.Checkpoint, err
}
