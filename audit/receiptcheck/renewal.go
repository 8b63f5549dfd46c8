package receiptcheck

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

// laterProofs holds what was added to a file after its certification.
type laterProofs struct {
	*renewal.File                      // nil if there is no usable renewal file
	dates         []renewal.Date       // of the stamps; nil without authorities
	retired       map[uint64]time.Time // when each epoch ended, by its last size
}

// renew dates a verified file, and settles those of its trees whose signers have been replaced (rule B6).
func (v *Verified) renew(file File, o Options) {
	var p laterProofs
	name, content, err := read(file.Renewal)
	if content != nil && err == nil {
		p.File, err = renewal.Parse(content)
	}
	if err != nil {
		v.ignore("%s is not used: %v; copy it again, or run \"lacre receipt renew\"", name, err)
	}
	if o.Retirements != nil {
		if p.retired, err = renewal.VerifyRetirements(o.Retirements, o.Trust); err != nil {
			v.ignore("the retirements file is not used: %v; get the newest one, and the newest trust bundle", err)
		}
	}
	if o.Authorities != nil || p.File != nil && len(p.Stamps) > 0 {
		v.setStep(v.date(&p, o))
	}
	for _, c := range v.certificates {
		if !o.Trust.Replaced(c) {
			continue
		}
		detail, settled := p.settle(c.Checkpoint, o.Trust)
		if !settled {
			v.setStep(receipt.ReplacedSigners())
			return
		}
		v.setStep(settledBy(detail))
	}
}

// date sets v.Existed and p.dates as far as the time stamps allow.
func (v *Verified) date(p *laterProofs, o Options) receipt.Step {
	step := receipt.Step{Name: StepTimeStamp, Optional: true}
	first := -1
	if p.File != nil {
		first = p.Containing(v.certificates[0].Checkpoint, v.Receipt.Proof.Index)
	}
	switch {
	case first < 0:
		step.Detail = "the files have no time stamp that contains this record; \"lacre receipt renew\" fetches them"
		return step
	case o.Authorities == nil:
		step.Detail = "the files have time stamps, but no authority was chosen to trust (--authorities)"
		return step
	}
	var expires time.Time
	p.dates, expires = p.Dates(o.Authorities, o.now())
	date := p.dates[first]
	if date.Problem != nil {
		step.Detail = "the first time stamp is not valid: " + strings.ReplaceAll(date.Problem.Error(), "\n", "; ")
	}
	if date.Time.IsZero() {
		return step
	}
	if date.Problem != nil {
		v.ignore("%s; the date is that of a later one", step.Detail)
	}
	v.Existed = &Existed{By: date.Time, Authority: date.Authority, Expires: expires}
	step.Verdict, step.Detail = receipt.Verified, fmt.Sprintf("the record existed by %s, according to %s; renew the "+
		"file before %s", date.Time.Format(time.RFC3339), date.Authority, expires.Format(time.RFC3339))
	return step
}

const byNewestKeys = "the newest keys certify a ledger that begins with the signed tree"

// settle reports whether a tree is part of the real ledger regardless of its own certificate, and why.
func (p *laterProofs) settle(tree tlog.Checkpoint, trusted *trust.Bundle) (detail string, settled bool) {
	if p.File == nil {
		return "", false
	}
	if p.BeginsWith(p.Certificate.Checkpoint, tree) && trusted.CheckCurrent(signature.Direct{}, p.Certificate) == nil {
		return byNewestKeys, true
	}
	for i, stamp := range p.Stamps {
		if !p.BeginsWith(stamp.Certificate.Checkpoint, tree) {
			continue
		}
		// The stamp must cover valid signatures. Anyone can have a tree stamped early, and sign it after the theft.
		switch err := trusted.CheckCurrent(signature.Direct{}, stamp.Certificate); {
		case err == nil:
			return byNewestKeys, true
		case !errors.Is(err, trust.ErrReplaced) || p.dates == nil || p.dates[i].Time.IsZero():
			continue
		}
		if retired, ok := p.retired[trusted.RetiredAt(stamp.Certificate)]; ok && p.dates[i].Time.Before(retired) {
			return fmt.Sprintf("the tree was certified by %s, according to a time stamp, with keys that were in force "+
				"until %s", p.dates[i].Time.Format(time.RFC3339), retired.Format(time.RFC3339)), true
		}
	}
	return "", false
}

func settledBy(detail string) receipt.Step {
	return receipt.Step{Name: receipt.StepSigners, Verdict: receipt.Verified, Optional: true,
		Detail: "they have been replaced, but " + detail}
}

// setStep appends a step to the report, in place of any step with the same name.
func (v *Verified) setStep(step receipt.Step) {
	v.Steps = append(slices.DeleteFunc(v.Steps, func(s receipt.Step) bool { return s.Name == step.Name }), step)
}

func (v *Verified) ignore(format string, args ...any) {
	v.Ignored = append(v.Ignored, fmt.Sprintf(format, args...))
}
