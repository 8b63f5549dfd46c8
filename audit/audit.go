package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/sandbox"
)

// MaxFindings is the number of findings that a report keeps. Further findings
// are only counted.
const MaxFindings = 1000

// signatureCacheEntries sizes the cache that avoids verifying a certificate
// twice, once with its block and once in a later header.
const signatureCacheEntries = 1 << 14

// Options configures an audit. Trust is required for a verdict. The other
// fields have usable zero values.
type Options struct {
	// Trust defines who may certify blocks. If it is nil, all blocks remain
	// uncertified.
	Trust *trust.Bundle
	// Modules looks up a module by its SHA-256 and reports whether it was found. It
	// is not called for a module that the approval in force withholds: the auditor
	// must get such a module from Escrow, even if its bytes are available
	// elsewhere.
	Modules func(module digest.Digest) ([]byte, bool)
	// Escrow looks up the copy of a withheld module that the notified body lent to
	// the auditor. It may be nil.
	Escrow func(module digest.Digest) ([]byte, bool)
	// InterpreterOnly, if set, reports whether a module must not be compiled, whatever Engine specifies. Use it for
	// modules that the auditor did not choose to run.
	InterpreterOnly func(module digest.Digest) bool
	// LedgerOnly replays the blocks and checks the certificates without reading raw
	// vectors or running modules. Use it for a source without raw vectors.
	LedgerOnly bool
	// Since is the first height at which raw vectors are checked and measurements
	// are re-executed. Earlier blocks are still replayed.
	Since uint64
	// SamplePermille is the share of measurements to re-execute; 0 means all.
	SamplePermille int
	// Seed selects the sample and appears in the report. If it is 0, a random seed
	// is used. The audited parties must not know it in advance.
	Seed uint64
	// Resume is the state of an earlier audit to continue. Its findings, including
	// undecidable ones, are repeated in the report, because later blocks cannot
	// resolve them. Run does not modify Resume.
	Resume *State
	// Whole makes the report include the counts from before an interruption, so that it equals the report of an
	// uninterrupted audit.
	Whole bool
	// Blocks is the number of blocks in the source, if known. It is used only in the
	// report of an audit that ends early.
	Blocks uint64
	// Engine configures the sandbox, in particular its cross-checks.
	Engine sandbox.Config
	// Workers is the number of concurrent re-executions; 0 means GOMAXPROCS.
	Workers int
	// Replayed, if set, is called on Run's goroutine with each block that replayed
	// and matches its certificates, if any, and with the state after the block. It
	// must not modify either. The view remains valid after Run returns.
	Replayed func(b *Block, after state.View)
	// Progress, if set, is called after each block, on Run's goroutine.
	Progress func(Progress)
}

// Progress describes how far an audit has advanced.
type Progress struct {
	Height       uint64
	Records      uint64
	Measurements uint64
	ReExecuted   uint64
	Findings     uint64
}

// Run audits a source from genesis, or from Options.Resume, to its newest block.
// A defect in the ledger is reported as a finding, not as an error. The audit
// ends at the first block that does not replay.
//
// An error means that the audit could not continue: the source failed, the
// context ended or the engine is unavailable. The report then contains the
// findings so far and a State to resume from. Its verdict is refuted or
// undecidable, never verified. If the context ends, Run first finishes the
// current block.
func Run(ctx context.Context, source Source, options Options) (*Report, error) {
	if options.SamplePermille < 0 || options.SamplePermille > 1000 {
		return nil, fmt.Errorf("audit: sample of %d per mille, want 0 (all) to 1000", options.SamplePermille)
	}
	a := &auditor{
		Options: options, signatures: signature.NewCache(signatureCacheEntries), state: NewState(),
		parameters: make(map[digest.Digest]*claim.Parameters), approvals: make(map[digest.Digest]*approval.Approval),
	}
	if options.Resume != nil {
		a.state = options.Resume.clone()
		a.continues()
	}
	a.SamplePermille = cmp.Or(a.SamplePermille, 1000)
	if a.Seed == 0 {
		var b [8]byte
		rand.Read(b[:]) // never fails
		a.Seed = binary.BigEndian.Uint64(b[:]) | 1
	}
	if a.Workers <= 0 {
		a.Workers = runtime.GOMAXPROCS(0)
	}
	a.report = &Report{
		FromHeight: a.state.Next(), SamplePermille: a.SamplePermille, Seed: a.Seed,
		Codes: make(map[uint32]uint64), Refusals: make(map[string]uint64), Computations: make(map[string]uint64),
	}
	if !options.LedgerOnly && (options.Modules != nil || options.Escrow != nil) {
		pool, err := newRunners(ctx, &a.Options, a.find)
		if err != nil {
			return nil, err
		}
		a.runners = pool
	}
	err := a.blocks(ctx, source)
	if a.runners != nil {
		failure := a.runners.finish(ctx)
		a.partial = a.partial || failure != nil
		err = errors.Join(err, failure)
	}
	a.cut = err != nil
	if a.unconfirmed(ctx, source) {
		a.report.Unconfirmed = blocks.Unconfirmed
	}
	return a.finish(err), err
}

// auditor holds the state of one call to Run.
type auditor struct {
	Options
	signatures *signature.Cache
	state      *State
	parameters map[digest.Digest]*claim.Parameters
	approvals  map[digest.Digest]*approval.Approval // by statement
	runners    *runners                             // nil when nothing is re-executed
	newest     *tlog.Certificate                    // of the highest certified block, if this run checked it
	trustEnded string                               // why certificates could not be checked
	ended      bool                                 // stopped at an invalid block
	partial    bool                                 // a block was not checked completely
	cut        bool                                 // an error ended the audit before the newest block
	report     *Report
	findings   findings
	absences   absences // missing raw vectors
}

func (a *auditor) find(f Finding) { a.findings.add(f) }

// blocks replays until the source ends, a block is invalid or an error occurs.
func (a *auditor) blocks(ctx context.Context, source Source) error {
	for b, err := range source.Blocks(ctx, a.state.Next()) {
		if err != nil {
			return fmt.Errorf("audit: block %d: %w", a.state.Next(), err)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if b.Height != a.state.Next() {
			a.find(Finding{Kind: MissingBlock, Verdict: receipt.Refuted, Height: a.state.Next(), Index: a.state.tree.Size(),
				Detail: fmt.Sprintf("the source sent block %d instead of block %d", b.Height, a.state.Next())})
			a.ended = true
			return nil
		}
		ok, err := a.block(ctx, source, b)
		if err != nil || !ok {
			a.ended = !ok && err == nil
			return err
		}
		if a.Replayed != nil {
			a.Replayed(b, a.state.ViewFrom(ctx, source))
		}
		if a.Progress != nil {
			a.Progress(Progress{
				Height: b.Height, Records: a.report.Records, Measurements: a.report.Measurements,
				ReExecuted: a.reExecuted(), Findings: a.findings.total(),
			})
		}
	}
	return ctx.Err()
}

func (a *auditor) reExecuted() uint64 {
	if a.runners == nil {
		return 0
	}
	return a.runners.done.Load()
}

// block audits one block. It returns false if later blocks cannot be checked.
func (a *auditor) block(ctx context.Context, source Source, b *Block) (bool, error) {
	checkRaw := !a.LedgerOnly && b.Height >= a.Since
	measured := a.measurements(b)
	intact := make(map[int]state.RawVector) // raw vectors that match their signed digest
	var absent, altered []Finding           // reported only if the replay reaches a verdict
	if checkRaw {
		for _, m := range measured {
			raw := b.raw(m.leaf)
			switch described := state.DescribeRaw(raw); {
			case raw == nil:
				absent = append(absent, m.finding(DataLoss, "the raw vector is missing, and no expiry decision covers it"))
			case described.Digest != m.Sample.RawDigest:
				f := m.finding(RawVectorAltered, "the raw vector is not the one that the meter signed")
				f.Claimed, f.Found = m.Sample.RawDigest.String(), sample.DigestRaw(raw).String()
				altered = append(altered, f)
			default:
				intact[m.leaf] = described
			}
		}
	}
	v := a.state.ViewFrom(ctx, source)
	sealed, err := a.replay(v, b, intact)
	var unread *sourceError
	if errors.As(err, &unread) || reason.Of(err) == reason.UnsupportedVersion { // the block could not be checked
		return false, fmt.Errorf("audit: block %d: %w", b.Height, err)
	}
	for _, f := range absent {
		a.absences.add(f, a.decided)
	}
	for _, f := range altered {
		a.find(f)
	}
	if err != nil {
		a.invalidBlock(b, measured, err)
		return false, nil
	}
	ref, err := a.state.apply(sealed)
	if err != nil {
		return false, fmt.Errorf("audit: block %d: %w", b.Height, err)
	}
	a.report.Records += uint64(len(b.Leaves))
	if b.Height == 0 && !a.checkNetwork(v) {
		return false, nil
	}
	if !a.certificates(b, ref, sealed) {
		return false, nil
	}
	err = a.account(v, b, measured, intact, checkRaw)
	a.partial = err != nil
	return true, err
}

func (a *auditor) replay(v state.View, b *Block, intact map[int]state.RawVector) (*state.Sealed, error) {
	return state.Replay(v, a.state.Head(), state.Options{Verifier: a.signatures}, b.Leaves,
		func(leaf int) (state.RawVector, bool) {
			raw, ok := intact[leaf]
			return raw, ok
		})
}

// invalidBlock reports a block that does not replay. If the certificate covers
// these leaves, the replicas are at fault. Otherwise the source's copy is.
func (a *auditor) invalidBlock(b *Block, measured []*measurement, err error) {
	f := Finding{Kind: InvalidBlock, Verdict: receipt.Refuted, Height: b.Height, Index: a.state.tree.Size(),
		Detail: err.Error()}
	if replay, ok := errors.AsType[*state.ReplayError](err); ok {
		f.Index = replay.Index
		for _, m := range measured {
			// A set is rejected if none of its measurements is valid. In that case, name
			// the first of them.
			if m.leaf == replay.Leaf || m.leaf == replay.Leaf+1 && record.Digest(b.Leaves[replay.Leaf]) == m.EndorsementSet {
				f.Meter, f.Counter = m.Sample.MeterID, m.Sample.Counter
			}
		}
	}
	tree := a.state.tree.Clone()
	for _, leaf := range b.Leaves {
		tree.Append(tlog.LeafHash(leaf))
	}
	if c, err := tlog.ParseCertificate(b.Certificate); err == nil && a.Trust != nil && a.Trust.Check(a.signatures,
		c) == nil {
		f.Claimed = "certified root " + c.Checkpoint.Root.String()
		f.Found = "root " + tree.Root().String()
		if c.Checkpoint.Root == tree.Root() {
			f.Cosigners = cosigners(c)
			f.Detail += "; the replicas certified exactly this block"
		} else {
			f.Detail += "; the replicas certified a different block, so this copy is damaged or forged"
		}
	}
	a.find(f)
}

// checkNetwork compares the genesis with the trust bundle's origin.
func (a *auditor) checkNetwork(v state.View) bool {
	if a.Trust == nil {
		return true
	}
	config, err := state.GetConfig(v)
	if err != nil || config == nil { // the genesis block has just set it
		panic(fmt.Sprintf("audit: a replayed genesis without a configuration: %v", err))
	}
	if config.Origin() == a.Trust.Origin() {
		return true
	}
	a.find(Finding{Kind: WrongNetwork, Verdict: receipt.Refuted,
		Detail:  "the genesis block and the trust bundle belong to different networks",
		Claimed: config.Origin(), Found: a.Trust.Origin()})
	return false
}

// chosen reports whether a measurement is in the sample.
func (a *auditor) chosen(index uint64) bool {
	if a.SamplePermille == 1000 {
		return true
	}
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], a.Seed)
	binary.BigEndian.PutUint64(b[8:], index)
	sum := sha256.Sum256(b[:])
	return int(binary.BigEndian.Uint64(sum[:])%1000) < a.SamplePermille
}

// finish completes the report. The argument is the error that stopped the audit, if any.
func (a *auditor) finish(ended error) *Report {
	r, s := a.report, a.state
	r.Certified = s.certified
	r.CertifiedHeight = s.certifiedHeight
	r.ReExecuted = a.reExecuted()
	a.settle()
	if !a.ended && !a.partial && s.Next() > 0 {
		r.State = s
	}
	if s.Next() > 0 {
		r.Height, r.TreeSize = s.Head().Height, s.tree.Size()
		copy(r.Network[:], s.values[state.KeyNetwork])
		if !a.ended && (!s.certified || s.certifiedHeight < r.Height) {
			first := uint64(0)
			if s.certified {
				first = s.certifiedHeight + 1
			}
			f := Finding{Kind: Uncertified, Verdict: receipt.Undecidable, Height: first, Index: s.blocks[first].FirstIndex,
				Detail: fmt.Sprintf("no certificate covers blocks %d to %d", first, r.Height)}
			if a.trustEnded != "" {
				f.Detail += ": " + a.trustEnded
			}
			a.find(f)
		}
	} else if a.findings.total() == 0 && !a.cut {
		a.find(Finding{Kind: MissingBlock, Verdict: receipt.Undecidable, Detail: "the source has no block"})
	}
	a.expired()
	r.Findings, r.Omitted = a.findings.sorted()
	r.conclude(a.runners != nil)
	if ended != nil {
		r.endEarly(a.Blocks, ended)
	}
	return r
}

// byPlace orders findings by their position in the ledger.
func byPlace(a, b Finding) int {
	return cmp.Or(cmp.Compare(a.Height, b.Height), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Detail, b.Detail))
}

func sortFindings(list []Finding) { slices.SortFunc(list, byPlace) }
