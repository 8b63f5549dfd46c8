package noticecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/view"
)

// A noticeDraft is a replica's answer about one measurement, completed from the measurement's earlier notices.
type noticeDraft struct {
	folders noticeFolders
	files   map[string][]byte // by their names in a notice's folder
	served  []byte            // the bundle with its standing, as the replica sent it
	module  []byte            // nil if it is built in or not available
	checked *receiptcheck.Verified

	confidential bool // the module must not be added to the case file

	// These errors can prevent a notice, but never a withdrawal.
	expiredErr error // the replica's refusal to send the raw vector
	tableErr   error // why the corrected table could not be fetched
}

func (n *noticeDraft) file() receiptcheck.File { return (&receiptcheck.Case{Entries: n.files}).File() }

// fetch downloads a measurement's bundle and splits it into the files that "bundle get" writes. It verifies exactly
// those bytes, as "receipt verify" would.
func (w *noticeWriter) fetch(ctx context.Context, l listRow, folders noticeFolders) (*noticeDraft, error) {
	if w.replicaErr != nil {
		return nil, w.replicaErr
	}
	n := &noticeDraft{folders: folders}
	err := w.fetchFiles(ctx, l, n)
	if base.Unreached(err) {
		w.replicaErr = err
	}
	if err != nil {
		return nil, err
	}
	if n.checked, err = w.verify(n); err != nil {
		return nil, err
	}
	if r := n.checked.Receipt; r != nil && (r.Sample.MeterID != l.meter || r.Sample.Counter != l.counter) {
		return nil, &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf(
			"the replica sent counter %d of meter %s, want counter %d of meter %s; ask another one with --server",
			r.Sample.Counter, r.Sample.MeterID, l.counter, l.meter)}
	}
	if err := w.addEquivocations(ctx, n); err != nil {
		return nil, err
	}
	return n, w.addReveals(ctx, n.checked)
}

// addEquivocations adds the meter's equivocations up to the checkpoint of a verified bundle. No bundle has them.
func (w *noticeWriter) addEquivocations(ctx context.Context, n *noticeDraft) error {
	checked := n.checked
	if a := checked.Assessment(); checked.Verdict != receipt.Verified || a.Unsettled() || a.AsOf == "" {
		return nil // no notice is written from such an answer
	}
	all, err := w.fetchEquivocations(ctx, n.served)
	if err != nil {
		return base.Undecided(ctx, err)
	}
	return checked.LearnEquivocations(all.Of(checked.Receipt.Sample.MeterID))
}

// fetchFiles sets all fields of n except folders and checked.
func (w *noticeWriter) fetchFiles(ctx context.Context, l listRow, n *noticeDraft) error {
	key := &ledgerv1.MeasurementKey{MeterId: l.meter, Counter: l.counter}
	answer, err := w.replica.GetBundle(ctx, casefile.BundleRequest(key, nil, false))
	if reason.Of(err) == reason.RawVectorExpired {
		n.expiredErr = err
		answer, err = w.replica.GetBundle(ctx, casefile.BundleRequest(key, nil, true))
	}
	if err != nil {
		return err
	}
	n.served = answer.GetBundle()
	bundle, err := receiptfile.WithoutStanding(answer.GetBundle())
	if err != nil {
		return err
	}
	if bundle, err = n.folders.restoreRawVector(bundle); err != nil {
		return err
	}
	standing, err := receiptfile.Standing(answer.GetBundle())
	if err != nil && !errors.Is(err, receiptfile.ErrNoStanding) { // without a standing, the outcome is unknown
		return err
	}
	n.files = map[string][]byte{bundleFile: bundle, standingFile: standing,
		registerFile: receiptcheck.RegisterFile(answer.GetRegisterProof())}
	n.files[tableFile], n.tableErr = history.TableFile(ctx, w.replica, answer.GetBundle())
	w.findModule(ctx, n, answer)
	return nil
}

// findModule sets n.module and n.confidential. It asks the endorsers only if there is no local copy.
func (w *noticeWriter) findModule(ctx context.Context, n *noticeDraft, answer *ledgerv1.GetBundleResponse) {
	claimed := receiptcheck.Claimed(n.files[bundleFile])
	if casefile.IsBuiltInModule(claimed) {
		return
	}
	// The answer has the later approvals, which n.files keeps apart from the bundle.
	contents, _ := receipt.Verifier{Trust: w.trust}.BundleWithRegister(answer.GetBundle(), answer.GetRegisterProof())
	n.confidential = !casefile.IsModulePublic(contents)
	n.module = w.modules[claimed]
	if n.module == nil {
		n.module = n.folders.keptModule(claimed)
	}
	if n.module == nil && !n.confidential && w.fetchModule != nil {
		n.module = w.fetchModule(ctx, claimed)
	}
}

// verify verifies a notice's files.
func (w *noticeWriter) verify(n *noticeDraft) (*receiptcheck.Verified, error) {
	o := w.options
	o.Trust = w.trust
	o.Runner = w.runner
	o.Schema = receiptcheck.BuiltIn
	if n.module != nil {
		o.Module = func(digest.Digest) ([]byte, error) { return n.module, nil }
	}
	return receiptcheck.Verify(n.file(), o)
}

// addReveals adds the reveals that a replica left out of a bundle. The register proves the list of all reveals, but
// not that a bundle has the ones about its measurement.
func (w *noticeWriter) addReveals(ctx context.Context, checked *receiptcheck.Verified) error {
	if o := checked.Assessment().Outcome; o != receipt.OutcomeUnchallenged && o != receipt.OutcomeCorrected {
		return nil
	}
	if w.reveals == nil {
		if err := w.indexReveals(ctx); err != nil {
			return base.Undecided(ctx, fmt.Errorf("cannot read the canary tests: %w", err))
		}
	}
	list, err := w.reveals.Revealing(checked.Receipt.Measurement)
	checked.Summary.Standing.Objections = append(checked.Summary.Standing.Objections, list...)
	return err
}

// indexReveals sets w.reveals. A reveal is the statement that identifies the signals of a canary test.
func (w *noticeWriter) indexReveals(ctx context.Context) error {
	all, err := w.fetchReveals(ctx)
	if err != nil {
		return err
	}
	w.reveals, err = objections.Of(all)
	return err
}

// newestCorrection returns the record of the correction that decides the value. The outcome must be "corrected".
func newestCorrection(a *receipt.Assessment) uint64 { return a.Objections[0].Record }

// checkAnswer fails unless the replica's answer is a sufficient basis for withdrawing notices.
func (n *noticeDraft) checkAnswer(ctx context.Context, a *receipt.Assessment) error {
	if verdict := n.checked.Verdict; verdict != receipt.Verified {
		return &base.ExitError{Code: base.ExitOf(verdict),
			Err: fmt.Errorf("the bundle is %s: %s", verdict, n.checked.Conclusion)}
	}
	if a.Unsettled() {
		return base.Undecided(ctx, errors.New("the replica's answer is signed with keys that have been replaced; ask "+
			"another one with --server"))
	}
	if a.Outcome == receipt.OutcomeUnknown || a.Outcome == receipt.OutcomeUnchallenged {
		if err := n.checkComplete(ctx, a); err != nil {
			return err
		}
	}
	if err := n.folders.checkCode(casefile.NoticeCode(n.checked.Receipt)); err != nil {
		return err
	}
	known := n.checked.Receipt.Proof.Certificate.Checkpoint.Size - 1
	if a.Outcome == receipt.OutcomeCorrected {
		known = newestCorrection(a)
	}
	if reissued := n.folders.corrections; len(reissued) > 0 && reissued[0] > known {
		return base.Undecided(ctx, fmt.Errorf("the notice was reissued for the correction in record %d, which the "+
			"replica's answer lacks; ask another one with --server", reissued[0]))
	}
	return nil
}

// checkComplete fails unless the replica has proven that it sent all statements, and the table in force.
func (n *noticeDraft) checkComplete(ctx context.Context, a *receipt.Assessment) error {
	// Without a register proof, a replica could omit a doubt statement that was recorded before the measurement.
	unproven := n.files[registerFile] == nil && n.checked.Contents.LacksRegister()
	if unproven || n.checked.Unused != "" || a.AsOf == "" {
		return base.Undecided(ctx, fmt.Errorf("objections could not be ruled out: %s", cmp.Or(n.checked.Unused,
			"the replica did not prove that it sent all of them; ask another one with --server")))
	}
	// Below record version 5 there is no register, so no replica could prove the events.
	if n.files[registerFile] != nil && slices.Contains(a.Caveats, receipt.CaveatEquivocationsUnproven) {
		return base.Undecided(ctx, errors.New("objections could not be ruled out: the replica did not prove the security "+
			"events; give an observer's key with --as, or ask another replica with --server"))
	}
	if a.TableUnproven() {
		return base.Undecided(ctx, fmt.Errorf("the tolerance could not be checked: %w", cmp.Or(n.tableErr, errors.New(
			"the replica did not prove which national table was in force, which needs record version 5"))))
	}
	return nil
}

// obstacle returns why error flags or the national table leave no value for a notice, or "" if neither does.
func (n *noticeDraft) obstacle(a *receipt.Assessment) string {
	var c *receipt.Considered
	var prefix string
	switch {
	case a.Outcome == receipt.OutcomeUnchallenged:
		c = &n.checked.Summary.Considered
	case a.Outcome == receipt.OutcomeCorrected && a.Show == receipt.RecalculatedValue:
		c = &n.checked.Summary.Recalculated.Considered
		prefix = "with the corrected parameters, "
	default:
		return ""
	}

	const reissue = `"lacre meter correct" and then use --reissue`
	switch {
	case slices.Contains(a.Caveats, receipt.CaveatStatusFlags):
		return "the meter reported error flags"
	case c.AbsentTable() != "":
		return prefix + "the tolerance cannot be deducted: " + c.Why + `; if the meter should name another table (see ` +
			`"lacre table list"), run ` + reissue
	case slices.Contains(a.Caveats, receipt.CaveatTooUncertain):
		return prefix + c.Why + "; if the meter's parameters overstate an uncertainty, run " + reissue
	case slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown) && !a.TableUnproven():
		return prefix + "the tolerance cannot be deducted: " + c.Why
	}
	return ""
}

// checkValue fails unless there is a value to use, with its raw vector and a proof that is no older than stale.
func (n *noticeDraft) checkValue(ctx context.Context, a *receipt.Assessment, stale time.Duration) error {
	if n.expiredErr != nil && n.checked.Contents.RawVector == nil {
		return fmt.Errorf("%w; no earlier notice in --out has a copy, so ask a replica that keeps raw vectors",
			n.expiredErr)
	}
	if err := n.checkComplete(ctx, a); err != nil {
		return err
	}
	if a.Use == receipt.NoValue {
		return &base.ExitError{Code: base.ExitRefuted, Err: errors.New(n.whyNotRecalculated())}
	}
	// A long list can outlast its view, so check the age of each proof too.
	if asOf, err := time.Parse(time.RFC3339Nano, a.AsOf); err != nil || view.Present(stale).CheckAge(asOf) != nil {
		return base.Undecided(ctx, fmt.Errorf("the replica knows the objections only up to %s, which is more than "+
			"%s ago (--stale); ask another one with --server, or check this machine's clock", a.AsOf, stale))
	}
	return nil
}

// whyNotRecalculated explains why a corrected measurement has no value to use.
func (n *noticeDraft) whyNotRecalculated() string {
	switch r := n.checked.Summary.Recalculated; {
	case r != nil:
		return cmp.Or(r.Why, r.Considered.Why)
	case n.checked.Contents.RawVector == nil:
		return "the replica sent no raw vector; ask another one with --server"
	case casefile.ModuleOf(n.checked) == nil:
		return "the module is withheld or could not be fetched; give --module FILE"
	}
	return "the correction names no parameters for this measurement's module"
}
