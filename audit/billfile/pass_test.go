package billfile_test

// These tests of bills.Ledger.All are here because they need this package's ledger, which serves blocks and receipts.

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	waveform "github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// billAll returns home's bill from a pass over all meters.
func (l *ledger) billAll(o bills.Options, replica ledgerv1.LedgerServiceClient) (home *bills.Bill, err error) {
	reader := bills.Ledger{Client: replica, Trust: l.Trust()}
	_, err = reader.All(l.TB.Context(), o, func(bill *bills.Bill) error {
		if bill.Meter == "home" {
			home = bill
		}
		return nil
	})
	return home, err
}

// checkLiars checks that an honest replica gives an incomplete bill, and that the pass refuses each of the liars.
func (l *ledger) checkLiars(o bills.Options, liars ...ledgerv1.LedgerServiceClient) {
	l.TB.Helper()
	if bill := must(l.billAll(o, l.reader().Client)); bill.Complete {
		l.TB.Fatalf("want an incomplete bill:\n%s", bill)
	}
	for i, liar := range liars {
		bill, err := l.billAll(o, liar)
		if err == nil || !strings.Contains(err.Error(), "ask another replica") {
			l.TB.Errorf("with liar %d, the pass gives the error %v and the bill:\n%v", i, err, bill)
		}
	}
}

func TestAPassNoticesAWithheldTable(t *testing.T) {
	l := threeHours(t)
	contradiction := l.home.Counter
	l.sendAll(inflated(steady(4, 8)), steady(12, 16))
	honest := l.reader().Client
	l.checkLiars(slots(0, 12),
		faultyReplica{LedgerServiceClient: honest, withheld: contradiction},
		faultyReplica{LedgerServiceClient: honest, newest: contradiction - 1})
}

// The billing engine reads no further than the first window after the period.
func TestAPassNoticesAWithheldWindow(t *testing.T) {
	result := must(abi.EncodeOutput(abi.Output{Values: []int64{1000, 1, 0, 0, 1, 230_000, 1, 50_000}}))
	l := &ledger{Network: receipttest.FoundUnder(t, receipttest.Algorithm{
		Module:     instrument.ModuleNamed("energy").Bytes(),
		Schema:     approval.SchemaOf(waveform.Schema()),
		Parameters: waveform.TypicalParameters(),
		Run:        func([]byte, uint64) ([]byte, uint64) { return result, 1 },
	}, state.RecordVersion)}
	l.Register("home")
	l.waitUntil(l.now().Add(2 * time.Hour))
	at := func(milliseconds int64) int64 { return l.now().UnixNano() + milliseconds*int64(time.Millisecond) }
	period := bills.Options{FromUnixNano: at(0), UntilUnixNano: at(88)}

	// A window lasts 32 ms, so the fourth overlaps the third.
	for _, start := range []int64{at(0), at(32), at(64), at(80), at(112), at(144)} {
		l.Measure([]int{0, 1}, receipttest.Capture{
			Meter:   "home",
			Samples: receipttest.Pulse(900, 5),
			Header:  func(h *sample.Header) { h.CapturedAtUnixNano = start },
		})
	}
	honest := l.reader().Client
	l.checkLiars(period,
		faultyReplica{LedgerServiceClient: honest, withheld: 2},
		faultyReplica{LedgerServiceClient: honest, withheld: 4})
}

// An oldBundleReplica answers every request for a bundle with the same one.
type oldBundleReplica struct {
	ledgerv1.LedgerServiceClient
	old *ledgerv1.GetBundleResponse
}

func (r oldBundleReplica) GetBundle(context.Context, *ledgerv1.GetBundleRequest,
	...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	return r.old, nil
}

func TestAPassNoticesABundleThatPrecedesADoubt(t *testing.T) {
	l := threeHours(t)
	first := &ledgerv1.GetBundleRequest{Measurement: &ledgerv1.MeasurementKey{MeterId: "home", Counter: 1}}
	old := must(l.reader().Client.GetBundle(t.Context(), first))
	l.doubt(record.SubjectMeter("home"), slotTime(0), slotTime(13))
	l.checkLiars(slots(0, 12), oldBundleReplica{l.reader().Client, old})
}
