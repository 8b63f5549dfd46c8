package billfile_test

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
)

func assumesNoTest(b *bills.Bill) bool {
	return slices.Contains(b.Assumptions.IDs(), billing.NoHiddenTest)
}

func TestABillAndItsFileNameAHiddenTestOnlyWhereItCanBe(t *testing.T) {
	l := newLedger(t, 5)
	l.sendAll(steady(0, 4))
	reveal := l.deliverCanary(l.signAtEnd(steady(4, 8)))
	l.sendAll(steady(8, 12))
	check := func(from, until int, want bool) {
		t.Helper()
		bill, file := l.file(slots(from, until))
		if !bill.Complete || assumesNoTest(bill) != want || assumesNoTest(file.Verified.Bill) != want {
			t.Errorf("slots %d to %d: want the assumption: %v\nbill: %s\nfile: %s", from, until, want, bill,
				file.Verified.Bill)
		}
	}
	check(0, 4, false)
	check(4, 8, true)
	check(8, 12, true) // the commitment does not show how many signals it covers

	l.Accept(reveal)
	check(8, 12, false)
	l.deliverCanary(l.signAtEnd(steady(12, 16)))
	check(8, 12, false)
}

func TestABillReplaysTheTestsOfALedgerWithoutARegister(t *testing.T) {
	l := newLedger(t, 4)
	l.sendAll(steady(0, 4))
	l.deliverCanary(l.signAtEnd(steady(4, 8)))
	for until, want := range map[int]bool{4: false, 8: true} {
		bill := must(l.reader().Read(t.Context(), []string{"home"}, slots(0, until)))
		if !bill.Complete || assumesNoTest(bill) != want {
			t.Errorf("until slot %d, want a complete bill, and the assumption: %v\n%s", until, want, bill)
		}
	}
}

// A growingReplica answers from the ledger's newest block.
type growingReplica struct{ *replica }

func TestATestThatBeginsWhileABillIsReadIsNoticed(t *testing.T) {
	l := newLedger(t, 5)
	l.reader()
	client := &growingReplica{l.served}
	list := must(canaries.Read(t.Context(), client, l.Trust()))
	wantRisk := func(index uint64, want billing.CanaryRisk) {
		t.Helper()
		l.reader()
		client.replica = l.served
		if got := must(list.Risk(t.Context(), index)); got != want {
			t.Errorf("record %d: got risk %d, want %d", index, got, want)
		}
	}
	newest := func() uint64 { return l.Store.Head().Size - 2 } // a header ends each block

	l.sendAll(steady(0, 4))
	wantRisk(newest(), billing.NoCanaryRisk)
	reveal := l.deliverCanary(l.signAtEnd(steady(4, 8)))
	signal := newest()
	l.Accept(reveal) // too late for the reader, which has the earlier reveals
	wantRisk(signal, billing.CanaryUnrevealed)
}
