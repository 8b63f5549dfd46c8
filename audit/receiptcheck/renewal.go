package receiptcheck

// This file draws two conclusions from a renewal file, neither of which changes the verdict:
//   - by when the record existed, according to time stamps;
//   - whether a tree whose signers have been replaced is settled, which means that it is known to be part of the real
//     ledger even if their keys were stolen afterwards (rule B6).
//
// Source: docs/formats.md, "Renewal files" and "Replaced signers".

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// MaxRenewalBytes is the size limit of a renewal file and of a retirements file.
const MaxRenewalBytes = renewal.MaxBytes

// StepTimeStamp appears in a report only if the renewal file has time stamps, or Options.Authorities is set.
const StepTimeStamp = "time stamp"

// Existed is a time-stamping authority's statement that a record existed. It does not show that the record is genuine.
type Existed struct {
	By        time.Time `json:"by"`
	Authority string    `json:"authority"`
	// Expires is when the trust in the file's last authority ends. The file then needs a later time stamp.
	Expires time.Time `json:"expires"`
}

// Trees returns the checkpoints of the file and, if it is used, of the standing file.
func (v *Verified) Trees() (trees []tlog.Checkpoint) {
	for _, c := range v.certificates {
		trees = append(trees, c.Checkpoint)
	}
	return slices.Compact(trees)
}

// laterProofs holds what was added to a receipt or bundle after its certification.
type laterProofs struct {
	file    *renewal.File        // nil if there is no usable renewal file
	dates   []renewal.Date       // of file.Stamps; nil unless checkTimestamps has dated them
	retired map[uint64]time.Time // when each epoch ended, by its last size; nil without a usable retirements file
}

// checkRenewal adds the steps about time stamps and replaced signers to the report of a verified file.
func (v *Verified) checkRenewal(file File, o Options) {
	var proofs laterProofs
	proofs.file = v.readRenewal(file)
	proofs.retired = v.readRetirements(o)

	hasStamps := proofs.file != nil && len(proofs.file.Stamps) > 0
	if hasStamps || o.Authorities != nil {
		proofs.dates = v.checkTimestamps(proofs.file, o)
	}
	v.checkReplacedSigners(&proofs, o.Trust)
}

// readRenewal returns the renewal file that accompanies file, or nil. It notes an unusable one in v.Ignored.
func (v *Verified) readRenewal(file File) *renewal.File {
	const unusable = "%s is not used: %v; copy it again, or run \"lacre receipt renew\""
	name, content, err := read(file.Renewal)
	if err != nil {
		v.ignore(unusable, name, err)
		return nil
	}
	if content == nil {
		return nil
	}
	parsed, err := renewal.Parse(content)
	if err != nil {
		v.ignore(unusable, name, err)
		return nil
	}
	return parsed
}

// readRetirements returns the times that o.Retirements proves, or nil. It notes an unusable file in v.Ignored.
func (v *Verified) readRetirements(o Options) map[uint64]time.Time {
	if o.Retirements == nil {
		return nil
	}
	retired, err := renewal.VerifyRetirements(o.Retirements, o.Trust)
	if err != nil {
		v.ignore("the retirements file is not used: %v; get the newest one, and the newest trust bundle", err)
		return nil
	}
	return retired
}

// checkTimestamps adds the step StepTimeStamp, and sets v.Existed if the first stamp that contains the record has a
// date. It returns the dates of all stamps, or nil if none contains the record or the user trusts no authority. file
// may be nil.
func (v *Verified) checkTimestamps(file *renewal.File, o Options) []renewal.Date {
	first := -1
	if file != nil {
		ownTree := v.certificates[0].Checkpoint
		first = file.FirstStampContaining(ownTree, v.Receipt.Proof.Index)
	}
	if first < 0 {
		v.setUndated("the files have no time stamp that contains this record; \"lacre receipt renew\" fetches them")
		return nil
	}
	if o.Authorities == nil {
		v.setUndated("the files have time stamps, but no authority was chosen to trust (--authorities)")
		return nil
	}

	dates, expires := file.Dates(o.Authorities, o.now())
	date := dates[first]
	var problem string
	if date.Problem != nil {
		problem = "the first time stamp is not valid: " + strings.ReplaceAll(date.Problem.Error(), "\n", "; ")
	}
	if date.Time.IsZero() {
		v.setUndated(problem)
		return dates
	}
	if problem != "" {
		v.ignore("%s; the date is that of a later one", problem)
	}
	v.setExisted(&Existed{By: date.Time, Authority: date.Authority, Expires: expires})
	return dates
}

// setUndated records why no time stamp dates the record.
func (v *Verified) setUndated(why string) {
	v.setStep(receipt.Step{Name: StepTimeStamp, Verdict: receipt.Undecidable, Optional: true, Detail: why})
}

// setExisted records by when the record existed.
func (v *Verified) setExisted(existed *Existed) {
	v.Existed = existed
	detail := fmt.Sprintf("the record existed by %s, according to %s; renew the file before %s",
		existed.By.Format(time.RFC3339), existed.Authority, existed.Expires.Format(time.RFC3339))
	v.setStep(receipt.Step{Name: StepTimeStamp, Verdict: receipt.Verified, Optional: true, Detail: detail})
}

// checkReplacedSigners adds the step receipt.StepSigners if the signers of one of the file's trees have been replaced.
// The step is verified only if every such tree is settled.
func (v *Verified) checkReplacedSigners(proofs *laterProofs, trusted *trust.Bundle) {
	for _, certificate := range v.certificates {
		if !trusted.Replaced(certificate) {
			continue
		}
		detail, settled := proofs.settle(certificate.Checkpoint, trusted)
		if !settled {
			v.setStep(receipt.ReplacedSigners())
			return
		}
		v.setStep(settledBy(detail))
	}
}

const byNewestKeys = "the newest keys certify a ledger that begins with the signed tree"

// settle reports whether tree is part of the real ledger regardless of its own certificate, and why. That needs a
// certificate in the renewal file whose tree begins with tree, and which was either
//  1. signed with keys that are still current, or
//  2. time-stamped before its keys were retired.
func (p *laterProofs) settle(tree tlog.Checkpoint, trusted *trust.Bundle) (detail string, settled bool) {
	if p.file == nil {
		return "", false
	}
	newest := p.file.Certificate
	if p.file.BeginsWith(newest.Checkpoint, tree) && trusted.CheckCurrent(signature.Direct{}, newest) == nil {
		return byNewestKeys, true
	}
	for i, stamp := range p.file.Stamps {
		if !p.file.BeginsWith(stamp.Certificate.Checkpoint, tree) {
			continue
		}
		err := trusted.CheckCurrent(signature.Direct{}, stamp.Certificate)
		if err == nil {
			return byNewestKeys, true
		}
		// ErrReplaced implies that the stamped signatures are valid. Without them the date proves nothing: an attacker
		// can have a forged tree stamped early, and sign it after stealing the keys.
		if !errors.Is(err, trust.ErrReplaced) {
			continue
		}
		stampedAt, isDated := p.dateOf(i)
		retiredAt, isRetirementProven := p.retired[trusted.RetiredAt(stamp.Certificate)]
		if isDated && isRetirementProven && stampedAt.Before(retiredAt) {
			return fmt.Sprintf("the tree was certified by %s, according to a time stamp, "+
				"with keys that were in force until %s",
				stampedAt.Format(time.RFC3339), retiredAt.Format(time.RFC3339)), true
		}
	}
	return "", false
}

// dateOf returns the date of p.file.Stamps[i], if it has one.
func (p *laterProofs) dateOf(i int) (date time.Time, ok bool) {
	if p.dates == nil {
		return time.Time{}, false
	}
	date = p.dates[i].Time
	return date, !date.IsZero()
}

// settledBy returns the step for replaced signers whose tree is settled. detail is the reason.
func settledBy(detail string) receipt.Step {
	return receipt.Step{Name: receipt.StepSigners, Verdict: receipt.Verified, Optional: true,
		Detail: "they have been replaced, but " + detail}
}

// setStep appends step to the report, and removes any earlier step with the same name.
func (v *Verified) setStep(step receipt.Step) {
	v.Steps = slices.DeleteFunc(v.Steps, func(s receipt.Step) bool { return s.Name == step.Name })
	v.Steps = append(v.Steps, step)
}

// ignore adds a note to v.Ignored.
func (v *Verified) ignore(format string, args ...any) {
	v.Ignored = append(v.Ignored, fmt.Sprintf(format, args...))
}
