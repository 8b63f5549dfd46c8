package billfile_test

import (
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// doubtedLater returns a complete file, and a ledger that has since doubted its records.
func doubtedLater(t *testing.T) (*ledger, []byte) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.waitUntil(slotTime(100))
	l.doubt(record.SubjectMeter("home"), slotTime(0), slotTime(5))
	return l, file.Content
}

func TestUpdateFindsALaterDoubt(t *testing.T) {
	l, content := doubtedLater(t)
	v := must(l.verify(content))
	wantOutcome(t, v, billfile.Complete)
	if err := v.Update(l.Trust(), must(l.reader().Today(t.Context(), v))); err != nil || !v.AsOf.Equal(l.now()) {
		t.Fatalf("as of %v with the error %v, want %v", v.AsOf, err, l.now())
	}
	wantOutcome(t, v, billfile.Contested)
}

func TestALyingReplicaNeitherConfirmsNorDiscreditsAFile(t *testing.T) {
	l, content := doubtedLater(t)
	file := unzip(content)
	for name, lie := range map[string]func(*billfile.Today){
		"no answer":            func(a *billfile.Today) { *a = billfile.Today{} },
		"no standing":          func(a *billfile.Today) { a.Standing = billfile.Standing{} },
		"another root":         func(a *billfile.Today) { a.Current.Prefixes[0].Root[0] ^= 1 },
		"no consistency proof": func(a *billfile.Today) { a.Current.Prefixes = nil },
		"the old register":     func(a *billfile.Today) { a.Standing.Register = file["bill.proof"] },
		"the old standing": func(a *billfile.Today) {
			a.Standing = billfile.Standing{Statements: file["bill.statements"], Register: file["bill.proof"]}
		},
		"the doubt is left out": func(a *billfile.Today) {
			headers, list := decodeStatements(a.Standing.Statements)
			a.Standing.Statements = file.withStatements(headers, list[:len(list)-1])["bill.statements"]
		},
		"no quorum": func(a *billfile.Today) {
			certificate := l.Newest()
			certificate.Cosignatures = certificate.Cosignatures[:1]
			a.Current.Certificate = certificate.Text()
		},
	} {
		v := must(l.verify(content))
		answer := must(l.reader().Today(t.Context(), v))
		lie(&answer)
		err := v.Update(l.Trust(), answer)
		undecided := v.Outcome == billfile.Uncheckable || v.Outcome == billfile.Unconfirmed && !v.Bill.Complete
		if err == nil || !undecided {
			t.Errorf("%s: the error is %v:\n%s", name, err, v)
		}
	}
}

func TestAFileFromAForkIsForged(t *testing.T) {
	fork := newLedger(t, state.RecordVersion)
	fork.sendAll(inflated(steady(0, 12)))
	_, file := fork.file(slots(0, 12))
	l := threeHours(t)
	if err := file.Verified.Update(l.Trust(), must(l.reader().Today(t.Context(), file.Verified))); err != nil {
		t.Fatal(err)
	}
	wantOutcome(t, file.Verified, billfile.Forged)
}

// A later date on an old tree would hide the objections in between.
func TestStrangersCannotPostdateTheStatements(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	padded := l.Newest()
	for i := range 6 {
		name := fmt.Sprint("unknown-", i)
		cosignature := must(tlog.Cosign(statetest.Key(name), name, padded.Checkpoint, uint64(slotTime(9000).Unix())))
		padded.Cosignatures = append(padded.Cosignatures, cosignature)
	}

	records := l.treeBefore(0).records("home", 1, 3)
	records.Certificate = padded.Text()
	if v := must(l.verify(unzip(file.Content).withRecords(records).zip())); v.AsOf.After(l.now()) {
		t.Errorf("a supplier has postdated the statements:\n%s", v.Lead())
	}

	v := file.Verified
	answer := must(l.reader().Today(t.Context(), v))
	answer.Current.Certificate = padded.Text()
	if err := v.Update(l.Trust(), answer); err != nil || !v.AsOf.Equal(l.now()) {
		t.Errorf("a replica has postdated the statements (error: %v):\n%s", err, v.Lead())
	}
}

func TestRetiredKeysCannotPostdateTheStatements(t *testing.T) {
	l := threeHours(t)
	lastBlock := l.now()
	l.waitUntil(slotTime(9000))
	_, file := l.file(slots(0, 12))
	v := must(billfile.Verify("bill.zip", file.Content, receiptcheck.Options{Trust: l.RetiredTrust()}))
	wantOutcome(t, v, billfile.Unconfirmed)
	if !file.Verified.AsOf.Equal(l.now()) || !v.AsOf.Equal(lastBlock) {
		t.Errorf("as of %v under current keys and %v under retired ones, want %v and %v",
			file.Verified.AsOf, v.AsOf, l.now(), lastBlock)
	}
}
