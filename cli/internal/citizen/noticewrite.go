package citizen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/sitelink"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// noticeWriter turns measurements into notices, over one connection to a replica and one to a gateway.
type noticeWriter struct {
	dir, page string
	zone      *time.Location
	language  string
	stale     time.Duration
	trust     *trust.Bundle
	runner    receipt.Runner
	replica   ledgerv1.LedgerServiceClient
	gateway   evidencev1.EvidenceServiceClient
	reader    *evidenceReader   // nil without --key
	reveals   *objections.Index // nil until the first bundle has arrived
	withdraw  bool              // withdraw every notice, and ask no replica

	stamps      *feeder.Timestamps       // nil if there are none
	authorities string                   // the file given by --authorities
	options     receiptcheck.Options     // has those authorities
	modules     map[digest.Digest][]byte // given by --module

	// Once a node is unreachable, later rows fail at once with the same error, and do not wait for the timeout again.
	replicaLost, gatewayLost error
}

// process verifies one measurement, and writes, withholds or withdraws its notice.
func (w *noticeWriter) process(ctx context.Context, l listed) *indexRow {
	row := &indexRow{Line: l.line, Meter: l.meter, Counter: l.counter}
	if err := w.decide(ctx, l, row); err != nil {
		row.Status, row.Reason, row.exit, row.err = statusFailed, err.Error(), base.ExitFailed, err
		if coded, ok := errors.AsType[*base.ExitError](err); ok {
			row.exit = coded.Code
		}
	}
	return row
}

func (w *noticeWriter) decide(ctx context.Context, l listed, row *indexRow) error {
	if l.err != nil {
		return l.err
	}
	folder := noticeFolder(filepath.Join(w.dir, l.folder()))
	if w.withdraw {
		row.Status, row.Reason = statusWithdrawn, "withdrawn on request"
		return folder.withdraw()
	}
	checked, files, err := w.fetch(ctx, l)
	if err == nil {
		err = w.addReveals(ctx, checked)
	}
	if err != nil {
		return err
	}
	assessment := checked.Assessment()
	row.Assessment = &assessment
	// An answer that cannot be verified is not an objection, so it leaves an earlier notice in place.
	if checked.Verdict != receipt.Verified {
		return &base.ExitError{Code: base.ExitOf(checked.Verdict),
			Err: fmt.Errorf("the bundle is %s: %s", checked.Verdict, checked.Conclusion)}
	}
	if assessment.Unsettled() {
		return base.Undecided(ctx, errors.New("the replica's answer is signed with keys that have been replaced; ask "+
			"another one with --server"))
	}
	// Without a register proof, a replica could omit a doubt statement that was recorded before the measurement.
	unproven := checked.Unused != "" || files[registerFile] == nil && checked.Contents.LacksRegister()
	if outcome := assessment.Outcome; outcome == receipt.OutcomeUnknown ||
		outcome == receipt.OutcomeUnchallenged && unproven {
		return base.Undecided(ctx, fmt.Errorf("objections could not be ruled out: %s",
			cmp.Or(checked.Unused, "the replica did not prove that it sent all of them; ask another one with --server")))
	}
	code := noticeCode(checked.Receipt)
	earlier, err := folder.existing(code)
	if err != nil {
		return err
	}
	if assessment.Outcome != receipt.OutcomeUnchallenged {
		return w.withhold(row, folder, earlier)
	}
	if folder.isWithdrawn() {
		row.Status, row.exit = statusWithdrawn, base.ExitRefuted
		row.Reason = fmt.Sprintf("it was withdrawn earlier; to write it again, first delete %s", folder.withdrawn())
		return nil
	}
	// A replica that is cut off from the others can still prove that there was no objection when it last had contact,
	// so check the age of the proof.
	if asOf, err := time.Parse(time.RFC3339Nano, assessment.AsOf); err != nil || time.Since(asOf) > w.stale {
		return base.Undecided(ctx, fmt.Errorf("the replica knows the objections only up to %s, which is more than "+
			"%s ago (--stale); ask another one with --server, or check this machine's clock", assessment.AsOf, w.stale))
	}

	link := w.page + "#" + code // browsers do not send the fragment to the server
	files["link.txt"] = []byte(link + "\n")
	if files["qr.svg"], files["qr.png"], err = sitelink.QR(link); err != nil {
		return err
	}
	if err := w.addCase(ctx, checked, files); err != nil {
		return err
	}
	dir := cmp.Or(earlier, folder.partial())
	decrypted, err := w.write(ctx, dir, code, checked.Receipt, files)
	if errors.Is(err, errMarked) {
		s := checked.Summary.Standing
		s.Objections = append(s.Objections, receipt.Objection{ID: receipt.CanaryRevealed, Text: err.Error()})
		if assessment = checked.Assessment(); dir != folder.partial() {
			return w.withhold(row, folder, dir)
		}
		// The partial folder keeps the mark, so that a later run withholds the notice even without the key.
		row.Status, row.Reason, row.exit = statusWithheld, assessment.HeadlineIn(w.zone), base.ExitRefuted
		return nil
	}
	if err == nil {
		err = move(dir, string(folder))
	}
	if err != nil {
		return err
	}

	s := checked.Summary
	row.Status, row.Code, row.Link, row.Folder, row.Evidence = statusReady, code, link, l.folder(), decrypted
	row.CapturedAt = s.CapturedAt
	if s.Site != nil {
		row.Site = cmp.Or(s.Standing.CorrectedSiteName, s.Site.Name)
	}
	if c := s.Considered; c.Considered != "" {
		row.Considered, row.Measured, row.Unit = c.Considered, c.Measured, c.Unit
	} else if len(s.Measured) > 0 {
		row.Measured, row.Unit = s.Measured[0].Text, s.Measured[0].Unit
	}
	return nil
}

// withhold completes the row of a measurement that is not unchallenged. earlier is its existing folder, or "".
func (w *noticeWriter) withhold(row *indexRow, folder noticeFolder, earlier string) error {
	row.Status, row.Reason, row.exit = statusWithheld, row.Assessment.HeadlineIn(w.zone), base.ExitRefuted
	if !folder.isWithdrawn() && (earlier == "" || earlier == folder.partial()) {
		return os.RemoveAll(folder.partial())
	}
	row.Status = statusWithdrawn
	return folder.withdraw()
}

// addReveals adds the reveals that a replica left out of a bundle. The register proves the list of all reveals, but
// not that a bundle has the ones about its measurement.
func (w *noticeWriter) addReveals(ctx context.Context, checked *receiptcheck.Verified) error {
	if checked.Assessment().Outcome != receipt.OutcomeUnchallenged {
		return nil
	}
	if w.reveals == nil {
		all, err := base.Present(w.replica).Reveals(ctx, w.trust)
		if err == nil {
			w.reveals, err = objections.Of(all)
		}
		if err != nil {
			return base.Undecided(ctx, fmt.Errorf("cannot read the canary tests: %w", err))
		}
	}
	list, err := w.reveals.Revealing(checked.Receipt.Measurement)
	checked.Summary.Standing.Objections = append(checked.Summary.Standing.Objections, list...)
	return err
}

// fetch downloads a measurement's bundle and splits it into the files that "bundle get" writes. It verifies exactly
// those bytes, as "receipt verify" would.
func (w *noticeWriter) fetch(ctx context.Context, l listed) (*receiptcheck.Verified, map[string][]byte, error) {
	if w.replicaLost != nil {
		return nil, nil, w.replicaLost
	}
	answer, err := w.replica.GetBundle(ctx,
		bundleRequest(&ledgerv1.MeasurementKey{MeterId: l.meter, Counter: l.counter}, nil, false))
	if base.Unreached(err) {
		w.replicaLost = err
	}
	if err != nil {
		return nil, nil, err
	}
	bundle, err := receiptfile.WithoutStanding(answer.GetBundle())
	if err != nil {
		return nil, nil, err
	}
	standing, err := receiptfile.Standing(answer.GetBundle())
	if err != nil && !errors.Is(err, receiptfile.ErrNoStanding) { // without a standing, the outcome is unknown
		return nil, nil, err
	}
	files := map[string][]byte{bundleFile: bundle, standingFile: standing,
		registerFile: receiptcheck.RegisterFile(answer.GetRegisterProof())}
	checked, err := w.verify(files)
	if err != nil {
		return nil, nil, err
	}
	if r := checked.Receipt; r != nil && (r.Sample.MeterID != l.meter || r.Sample.Counter != l.counter) {
		return nil, nil, &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf(
			"the replica sent counter %d of meter %s, want counter %d of meter %s; ask another one with --server",
			r.Sample.Counter, r.Sample.MeterID, l.counter, l.meter)}
	}
	return checked, files, nil
}

// verify verifies a notice's files.
func (w *noticeWriter) verify(files map[string][]byte) (*receiptcheck.Verified, error) {
	o := w.options
	o.Trust, o.Runner, o.Schema = w.trust, w.runner, receiptcheck.BuiltIn
	return receiptcheck.Verify((&receiptcheck.Case{Entries: files}).File(), o)
}

// addCase adds the time stamps, the report and the case file to the files of an unchallenged measurement.
func (w *noticeWriter) addCase(ctx context.Context, checked *receiptcheck.Verified,
	files map[string][]byte) (err error) {
	if w.stamps != nil {
		request := feeder.Renewal{Trust: w.trust, Index: checked.Receipt.Proof.Index, Trees: checked.Trees(),
			Stamps: w.stamps}
		if files[renewalFile], _, err = request.Fetch(ctx, w.replica); err != nil {
			return fmt.Errorf("cannot add the time stamps: %w", err)
		}
		if checked, err = w.verify(files); err != nil {
			return err
		}
	}
	e := receiptpage.Examination{File: bundleFile, Trust: w.trust, Authorities: w.authorities, Zone: w.zone,
		Language: w.language}
	if files[reportFile], err = reportPage(checked, e); err != nil {
		return err
	}
	module, given := w.modules[checked.Receipt.Claim.Algorithm]
	if !given {
		module = moduleOf(checked)
	}
	files[caseFile], err = packCase((&receiptcheck.Case{Entries: files}).File(), module, files[reportFile], nil)
	return err
}

// write fills dir and returns the names of the decrypted evidence in it. It writes the notice code first, so that a
// later run can tell which measurement the evidence belongs to.
func (w *noticeWriter) write(ctx context.Context, dir, code string, r *receipt.Receipt,
	files map[string][]byte) (decrypted []string, err error) {
	if err := os.MkdirAll(dir, noticeDirMode); err != nil {
		return nil, err
	}
	if err := durable.WriteFile(filepath.Join(dir, codeFile), []byte(code+"\n"), noticeFileMode); err != nil {
		return nil, err
	}
	if decrypted, err = w.writeEvidence(ctx, dir, r); err != nil {
		return nil, err
	}
	for name, content := range files {
		if content == nil { // there is no register proof before record version 5
			continue
		}
		if err := durable.WriteFile(filepath.Join(dir, name), content, noticeFileMode); err != nil {
			return nil, err
		}
	}
	return decrypted, nil
}

// writeEvidence downloads and decrypts the pieces that are not yet in dir, if the caller has the evidence key. It
// returns the names of the pieces in dir, or errMarked if one of them marks a canary.
func (w *noticeWriter) writeEvidence(ctx context.Context, dir string, r *receipt.Receipt) (names []string, err error) {
	for i, piece := range r.Sample.Evidence {
		name := fmt.Sprintf("evidence-%d%s", i+1, cmp.Or(evidenceExtensions[piece.MediaType], ".bin"))
		file := filepath.Join(dir, name)
		if begins, err := readStart(file, evidence.CanaryMarkBytes); evidence.IsCanary(begins) {
			return nil, errMarked
		} else if !errors.Is(err, fs.ErrNotExist) {
			names = append(names, name)
			continue
		}
		if w.reader == nil {
			continue
		}
		if w.gatewayLost != nil {
			return nil, w.gatewayLost
		}
		content, _, err := w.reader.read(ctx, w.gateway, piece.Digest,
			evidence.Context{NetworkID: r.Sample.NetworkID, MeterID: r.Sample.MeterID, MediaType: piece.MediaType})
		if err != nil {
			err = fmt.Errorf("cannot read evidence %s: %w", piece.Digest.Short(), err)
			if base.Unreached(err) {
				w.gatewayLost = err
			}
			return nil, err
		}
		if err := durable.WriteFile(file, content, 0o600); err != nil {
			return nil, err
		}
		if names = append(names, name); evidence.IsCanary(content) {
			return nil, errMarked
		}
	}
	return names, nil
}

var errMarked = errors.New("its evidence marks it as the signal of a canary test")

// readStart returns up to n bytes from the start of a file.
func readStart(name string, n int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read.
	return io.ReadAll(io.LimitReader(f, int64(n)))
}
