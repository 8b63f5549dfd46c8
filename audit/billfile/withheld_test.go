package billfile_test

// These tests of bills.Ledger.Read are here because they need this package's ledger, which serves blocks and receipts.

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// billHome returns home's bill from its receipts.
func (l *ledger) billHome(o bills.Options, replica ledgerv1.LedgerServiceClient) (*bills.Bill, error) {
	return bills.Ledger{Client: replica, Trust: l.Trust()}.Read(l.TB.Context(), []string{"home"}, o)
}

func TestABillNoticesAWithheldSecondSigning(t *testing.T) {
	l := threeHours(t)
	l.NowUnix += 60
	l.Accept(l.home.Heartbeat())
	contradiction := l.home.Counter
	l.sendAll(inflated(steady(4, 8)), steady(12, 16))
	l.waitUntil(l.now().Add(time.Hour))
	l.Accept(l.home.Heartbeat()) // it names a counter that the liars do not admit, so it cannot shorten the search
	honest := l.reader().Client
	if bill := must(l.billHome(slots(0, 12), honest)); bill.Complete {
		t.Fatalf("want an incomplete bill:\n%s", bill)
	}
	for name, liar := range map[string]faultyReplica{
		"among others":  {LedgerServiceClient: honest, withheld: contradiction},
		"as the newest": {LedgerServiceClient: honest, newest: contradiction - 1},
	} {
		bill, err := l.billHome(slots(0, 12), liar)
		if err == nil || !strings.Contains(err.Error(), "did not supply counter") {
			t.Errorf("withheld %s: got the error %v and the bill:\n%v", name, err, bill)
		}
	}
}

func TestABillNoticesAWithheldFirstSigning(t *testing.T) {
	l := threeHours(t)
	l.sendAll(steady(12, 16))
	first := l.home.Counter
	l.sendAll(inflated(steady(16, 20)), steady(16, 20))
	liar := faultyReplica{LedgerServiceClient: l.reader().Client, withheld: first}
	bill, err := l.billHome(slots(17, 20), liar)
	if err == nil || !strings.Contains(err.Error(), "did not supply counter") {
		t.Errorf("got the error %v and the bill:\n%v", err, bill)
	}
}

func TestAJointBillNoticesAWithheldMeter(t *testing.T) {
	l := threeHours(t)
	l.deliver(sign(l.neighbour, inflated(steady(4, 8))))
	reader := l.reader()
	l.served.OnMeter = func(id string, answer *ledgerv1.GetMeterResponse) {
		if id == "neighbour" {
			answer.NewestCounter = 0
		}
	}
	bill, err := reader.Read(t.Context(), []string{"home", "neighbour"}, slots(0, 12))
	if err == nil || !strings.Contains(err.Error(), "did not supply counter") {
		t.Errorf("got the error %v and the bill:\n%v", err, bill)
	}
}

func TestOnlyARestrictionExcusesTheSearchForWithheldSamples(t *testing.T) {
	l := threeHours(t)
	refusing := func() faultyReplica {
		return faultyReplica{LedgerServiceClient: l.reader().Client, blocksErr: errRefused}
	}
	if bill, err := l.billHome(slots(0, 12), refusing()); err == nil {
		t.Errorf("on a public network, got the bill:\n%s", bill)
	}
	if bill := must(l.billHome(slots(0, 12), l.reader().Client)); len(bill.Assumptions) > 0 {
		t.Errorf("after a search, the bill has assumptions:\n%s", bill)
	}

	l.restrictReaders("speed")
	bill := must(l.billHome(slots(0, 12), refusing()))
	if !bill.Complete || !slices.Contains(bill.Assumptions.IDs(), billing.NoHiddenSample) {
		t.Errorf("want a complete bill that assumes %s:\n%s", billing.NoHiddenSample, bill)
	}
}
