package noticecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/evidencecmd"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/trust"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// noticeWriter turns measurements into notices, over one connection to a replica and one to a gateway.
type noticeWriter struct {
	dir, page    string
	zone         *time.Location
	language     string
	stale        time.Duration
	trust        *trust.Bundle
	runner       receipt.Runner
	replica      ledgerv1.LedgerServiceClient
	fetchReveals func(context.Context) ([]receipt.Stated, error)
	gateway      evidencev1.EvidenceServiceClient
	reader       *evidencecmd.Reader // nil without --key
	reveals      *objections.Index   // nil until the first bundle has arrived
	withdraw     bool                // withdraw every notice, and ask no replica
	reissue      bool                // write notices with recalculated values
	reissued     map[string][]uint64 // the result of findReissued

	stamps      *feeder.Timestamps       // nil if there are none
	authorities string                   // the file given by --authorities
	options     receiptcheck.Options     // has those authorities
	modules     map[digest.Digest][]byte // given by --module
	fetchModule base.ModuleFetcher       // may be nil
	exposed     int                      // the number of case files that keep a withheld module from an earlier run

	// fetchEquivocations returns those up to the checkpoint of an encoded bundle.
	fetchEquivocations func(ctx context.Context, bundle []byte) (*objections.Equivocations, error)

	// Once a node is unreachable or too old, later rows fail at once with the same error.
	replicaErr, gatewayErr error
}

// process verifies one measurement, and writes, withholds or withdraws its notice.
func (w *noticeWriter) process(ctx context.Context, l listRow) *indexRow {
	row := &indexRow{Line: l.line, Meter: l.meter, Counter: l.counter}
	if err := w.decide(ctx, l, row); err != nil {
		row.Status = statusFailed
		row.explain(err)
	}
	return row
}

// decide does the work of process, and completes row unless it returns an error.
func (w *noticeWriter) decide(ctx context.Context, l listRow, row *indexRow) error {
	if l.err != nil {
		return l.err
	}
	folders := noticeFolders{
		original:    noticeFolder(filepath.Join(w.dir, l.folder())),
		corrections: w.reissued[l.folder()],
	}
	if w.withdraw {
		row.Status = statusWithdrawn
		row.Reason = "withdrawn on request"
		return folders.cancel()
	}
	n, err := w.fetch(ctx, l, folders)
	if w.wasDropped(folders, n, err) {
		if err := folders.withdrawExcept(""); err != nil {
			return err
		}
		row.withhold(folders, "a recovery dropped this measurement from the ledger")
		return nil
	}
	if reason.Of(err) == reason.NotFound && slices.ContainsFunc(folders.all(), noticeFolder.isIssued) {
		return fmt.Errorf("%w, but it has a notice; if a recovery dropped it, use --withdraw", err)
	}
	if err != nil {
		return err
	}
	a := n.checked.Assessment()
	row.Assessment = &a
	// An answer that cannot be verified is not an objection, so it leaves an earlier notice in place.
	if err := n.checkAnswer(ctx, &a); err != nil {
		return err
	}

	var due noticeFolder // the only notice that the assessment allows, if any
	obstacle := n.obstacle(&a)
	switch {
	case obstacle != "":
	case a.Outcome == receipt.OutcomeCorrected:
		due = folders.reissued(newestCorrection(&a))
	case a.Outcome == receipt.OutcomeUnchallenged && a.Use == receipt.CertifiedValue:
		due = folders.original
	}
	// Withdraw first, so that an interruption never leaves two notices for one measurement.
	if err := folders.withdrawExcept(due); err != nil {
		return err
	}
	headline := a.HeadlineIn(w.zone)
	switch {
	case obstacle != "":
		row.withhold(folders, obstacle)
	case due == "":
		row.withhold(folders, headline)
	case due.isWithdrawn():
		row.withhold(folders, "it was withdrawn earlier; to write it again, remove \".withdrawn\" from the name of "+
			due.withdrawn())
	case due == folders.original || due.isIssued():
		return w.issue(ctx, n, due, row)
	case exists(folders.cancellation()):
		row.withhold(folders, "it was withdrawn on request; to reissue it, first delete "+folders.cancellation())
	case w.reissue:
		if err := w.issue(ctx, n, due, row); err != nil {
			row.withhold(folders, headline) // the status "failed" would hide that a notice was just withdrawn
			row.explain(fmt.Errorf("%s; not reissued: %w", headline, err))
		}
	case a.Use == receipt.RecalculatedValue:
		row.withhold(folders, headline+"; --reissue writes a notice with the recalculated value")
	default:
		row.withhold(folders, headline)
	}
	return nil
}

// wasDropped reports whether a recovery dropped the measurement of an earlier notice. n and fetchErr are the results
// of fetch. A replica's word is not enough: the verified configurations must show that the notice's record lies beyond
// the end of its signers' epoch.
func (w *noticeWriter) wasDropped(folders noticeFolders, n *noticeDraft, fetchErr error) bool {
	var today string // the code of the measurement that has the counter now
	switch {
	case reason.Of(fetchErr) == reason.NotFound:
	case fetchErr == nil && n.checked.Verdict == receipt.Verified:
		today = casefile.NoticeCode(n.checked.Receipt)
	default:
		return false
	}
	for _, path := range folders.copies(codeFile) {
		if code, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(code)) == today {
			return false
		}
	}
	for content := range folders.kept(bundleFile) {
		c, report := receipt.Verifier{Trust: w.trust, TrustMayBeOld: true}.Bundle(content)
		if c == nil || c.Receipt == nil || !report.BeyondEpoch() || casefile.NoticeCode(c.Receipt) == today {
			continue
		}
		// The tree may have been dropped although the record is older. The signers' policy then still covers the record.
		proof := c.Receipt.Proof
		policy, err := w.trust.Policy(proof.Index + 1)
		if err == nil && policy.Check(signature.Direct{}, proof.Certificate) != nil {
			return true
		}
	}
	return false
}

// issue writes or refreshes a notice, and completes its row.
func (w *noticeWriter) issue(ctx context.Context, n *noticeDraft, folder noticeFolder, row *indexRow) (err error) {
	if err := n.checkValue(ctx, row.Assessment, w.stale); err != nil {
		return err
	}
	code := casefile.NoticeCode(n.checked.Receipt)
	link := w.page + "#" + code // browsers do not send the fragment to the server
	n.files["link.txt"] = []byte(link + "\n")
	if n.files["qr.svg"], n.files["qr.png"], err = sitelink.QR(link); err != nil {
		return err
	}
	dir := folder.partial()
	if folder.isIssued() {
		dir = string(folder)
	}
	earlier := readOwnCase(filepath.Join(dir, caseFile), code)
	if err := w.addCase(ctx, n, earlier); err != nil {
		return err
	}
	if earlier == nil {
		if err := setCaseAside(dir); err != nil {
			return fmt.Errorf("cannot move the unusable case file away: %w", err)
		}
	}
	decrypted, err := w.write(ctx, dir, code, n)
	if errors.Is(err, errMarked) {
		return w.withholdMarked(n, row)
	}
	if err != nil {
		return err
	}
	if folder != n.folders.original { // even if there was no original, a later run must not add one
		if err := n.folders.original.withdraw(); err != nil {
			return err
		}
	}
	// A cancelled notice that was renamed back must not count as cancelled when it is next withdrawn.
	if err := os.RemoveAll(filepath.Join(dir, cancelledFile)); err != nil {
		return err
	}
	if err := move(dir, string(folder)); err != nil {
		return err
	}
	row.Code = code
	row.Link = link
	row.Folder = filepath.Base(string(folder))
	row.Evidence = decrypted
	row.setValue(n.checked.Summary)
	row.notRecomputed = casefile.WhyNotRecomputed(n.checked)
	if name := findCaseAside(string(folder)); name != "" {
		note := name + " is a damaged or foreign case file: save what you added to it, and move it out of the folder"
		row.Reason = strings.TrimPrefix(row.Reason+"; "+note, "; ")
	}
	return nil
}

// withholdMarked withdraws the notices of a measurement whose evidence marks it as a canary.
func (w *noticeWriter) withholdMarked(n *noticeDraft, row *indexRow) error {
	s := n.checked.Summary.Standing
	s.Objections = append(s.Objections, receipt.Objection{ID: receipt.CanaryRevealed, Text: errMarked.Error()})
	*row.Assessment = n.checked.Assessment()
	if err := n.folders.withdrawExcept(""); err != nil {
		return err
	}
	row.withhold(n.folders, row.Assessment.HeadlineIn(w.zone))
	return nil
}

// addCase adds the time stamps, the report and the case file to a notice's files. The case file keeps the other
// entries of earlier, which may be nil.
func (w *noticeWriter) addCase(ctx context.Context, n *noticeDraft, earlier *receiptcheck.Case) (err error) {
	checked := n.checked
	request := feeder.Renewal{Trust: w.trust, Index: checked.Receipt.Proof.Index, Trees: checked.Trees(),
		Stamps: w.stamps, Copies: slices.Collect(n.folders.kept(renewalFile))}
	if earlier != nil {
		request.Earlier = earlier.Entries[renewalFile]
	}
	if request.Stamps != nil || len(request.Copies) > 0 {
		if n.files[renewalFile], _, err = request.Fetch(ctx, w.replica); err != nil {
			return fmt.Errorf("cannot add the time stamps: %w", err)
		}
		if checked, err = w.verify(n); err != nil {
			return err
		}
	}
	e := receiptpage.Examination{File: bundleFile, Trust: w.trust, Authorities: w.authorities, Zone: w.zone,
		Language: w.language}
	if n.module != nil {
		e.Module = receiptcheck.CaseModule
	}
	if n.files[casefile.ReportName], err = casefile.RenderReport(checked, e); err != nil {
		return err
	}
	module := casefile.ModuleOf(checked)
	if n.confidential {
		module = nil
		if earlier != nil && earlier.Entries[receiptcheck.CaseModule] != nil {
			w.exposed++
		}
	}
	n.files[caseFile], err = casefile.Pack(n.file(), module, n.files[casefile.ReportName], earlier)
	return err
}

// write fills dir and returns the names of the decrypted evidence in it. It writes the notice code first, so that a
// later run can tell which measurement the evidence belongs to.
func (w *noticeWriter) write(ctx context.Context, dir, code string, n *noticeDraft) (decrypted []string, err error) {
	if err := os.MkdirAll(dir, noticeDirMode); err != nil {
		return nil, err
	}
	if err := durable.WriteFile(filepath.Join(dir, codeFile), []byte(code+"\n"), noticeFileMode); err != nil {
		return nil, err
	}
	if decrypted, err = w.writeEvidence(ctx, dir, n); err != nil {
		return nil, err
	}
	for name, content := range n.files {
		if content == nil { // not every bundle has every companion file
			continue
		}
		if err := durable.WriteFile(filepath.Join(dir, name), content, noticeFileMode); err != nil {
			return nil, err
		}
	}
	return decrypted, nil
}
