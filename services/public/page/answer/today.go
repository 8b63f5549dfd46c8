package answer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// todaysLedger is the server's response to a comparison. None of it is trusted.
type todaysLedger struct {
	receiptcheck.Current
	// Files has the measurement's newest bundle, without the raw vector, and its companion files.
	Files struct {
		Bundle   []byte `json:"bundle"`
		Register []byte `json:"register"`
		Table    []byte `json:"table"`
		// Equivocations rests on the server's word, because no proof for one meter exists.
		Equivocations *receipt.Equivocations `json:"equivocations"`
	} `json:"files"`
}

// codeOf returns the notice code of a receipt's measurement.
func codeOf(r *receipt.Receipt) string {
	check := notice.CheckOf(r.Message.GetSignature())
	return notice.Code{MeterID: r.Sample.MeterID, Counter: r.Sample.Counter, Check: check}.String()
}

// compare checks that today's ledger contains a verified file's record. If q.Reassess is set, it also replaces the
// file's standing with today's, or marks that standing as incomplete. It returns the resulting assessment.
func compare(v *receiptcheck.Verified, q Question, o receiptcheck.Options) receipt.Assessment {
	var today todaysLedger
	var unavailable error
	if json.Unmarshal(q.Current, &today) != nil {
		unavailable = errors.New("the server sent no proof")
	}
	err := v.Confirm(o.Trust, today.Current, unavailable)
	if err != nil || v.Verdict != receipt.Verified || !q.Reassess {
		return v.Assessment() // the report has any failure
	}
	newest, err := today.verify(v, o)
	if err != nil {
		if v.Summary.Standing != nil {
			v.Summary.Standing.Whole = false
		}
		setStep(v, receipt.Step{Name: receipt.StepStanding, Verdict: receipt.Undecidable, Optional: true,
			Detail: err.Error()})
		return v.Assessment()
	}
	newest.Summary.Ledger = v.Summary.Ledger // the page still describes the visitor's file
	v.Summary = newest.Summary
	v.Contents = newest.Contents
	v.Unused = newest.Unused
	v.Ignored = append(v.Ignored, newest.Ignored...)
	setStep(v, newest.Step(receipt.StepNationalTable))
	setStep(v, newest.Step(receipt.StepStanding))
	assessment := v.Assessment()
	assessment.Missing = newest.Assessment().Missing
	return assessment
}

// verify verifies the server's bundle, and checks that it is today's bundle of the file's record.
func (t *todaysLedger) verify(file *receiptcheck.Verified, o receiptcheck.Options) (*receiptcheck.Verified, error) {
	content, err := t.bundleWith(cmp.Or(file.Contents, new(receipt.Contents)))
	if err != nil {
		return nil, err
	}
	newest, err := receiptcheck.Verify(receiptcheck.File{
		Name:     "the server's bundle",
		Content:  content,
		Register: companion("the server's register file", t.Files.Register),
		Table:    companion("the server's table file", t.Files.Table),
	}, receiptcheck.Options{Trust: o.Trust, Runner: o.Runner})
	if err != nil {
		return nil, err
	}
	if newest.Verdict != receipt.Verified {
		return nil, fmt.Errorf("the server's bundle is %s: %s", newest.Verdict, newest.Conclusion)
	}
	ledger, err := tlog.ParseCertificate(t.Certificate) // Confirm has verified it
	if err != nil {
		return nil, err
	}
	proof := newest.Receipt.Proof
	switch tree := proof.Certificate.Checkpoint; {
	case !bytes.Equal(newest.Receipt.Record, file.Receipt.Record) || proof.Index != file.Receipt.Proof.Index:
		return nil, errors.New("the server's bundle has another record than the file")
	case tree.Size < ledger.Checkpoint.Size:
		return nil, fmt.Errorf("the server's bundle covers %d records, but today's ledger has %d", tree.Size,
			ledger.Checkpoint.Size)
	case tree != ledger.Checkpoint && o.Trust.Replaced(proof.Certificate):
		return nil, errors.New("the keys that signed the server's bundle have been replaced")
	case newest.Summary.Standing == nil:
		return nil, errors.New("the server's bundle lacks the meter's history")
	}
	if err := newest.LearnEquivocations(t.Files.Equivocations); err != nil {
		return nil, err
	}
	return newest, keepsObjections(newest.Summary.Standing, file.Objections())
}

// bundleWith returns the server's bundle with the file's raw vector and module, which a recalculation needs.
func (t *todaysLedger) bundleWith(own *receipt.Contents) ([]byte, error) {
	b, err := receipt.ParseBundle(t.Files.Bundle)
	if err != nil || b.GetStanding() == nil {
		return nil, errors.New("the server sent no bundle with today's statements")
	}
	b.RawVector = own.RawVector
	b.Module = own.Module
	return receipt.BuildBundle(b)
}

// keepsObjections returns an error if a newer standing may have lost an objection because a statement was left out.
// Only a complete standing shows that an objection has ended, and the reveal of a canary never ends.
func keepsObjections(newer *receipt.Standing, earlier []receipt.Objection) error {
	for _, o := range earlier {
		kept := slices.ContainsFunc(newer.Objections, func(n receipt.Objection) bool { return n.Record == o.Record })
		if !kept && (!newer.Whole || o.ID == receipt.CanaryRevealed) {
			return fmt.Errorf("the server's bundle lacks the objection in record %d, which the file has", o.Record)
		}
	}
	return nil
}

// setStep adds a step to the report, or replaces the step of that name.
func setStep(v *receiptcheck.Verified, step receipt.Step) {
	if i := slices.IndexFunc(v.Steps, func(s receipt.Step) bool { return s.Name == step.Name }); i >= 0 {
		v.Steps[i] = step
		return
	}
	v.Steps = append(v.Steps, step)
}
