package meter

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

func receiptCounters(t *testing.T, m *Meter) (counters []uint64) {
	t.Helper()
	items, err := m.box.Receipts()
	must(t, err)
	for _, item := range items {
		counters = append(counters, item.Counter)
	}
	return counters
}

func TestMaxReceiptsDeletesTheOldest(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	m := openMeter(t, c)
	tickets := recordAll(t, m, 10)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())
	if got := receiptCounters(t, m); !slices.Equal(got, oneTo(10)) {
		t.Fatalf("receipts of %v without a limit, want 1 to 10", got)
	}

	c.MaxReceipts = 1
	c.OnReceipt = func(r Receipt) {
		if _, err := os.Stat(r.Path); err != nil {
			t.Errorf("OnReceipt: %v", err)
		}
	}
	m = openMeter(t, c)
	done := m.awaited.add(11) // as a call of Wait does
	recordAll(t, m, 20)
	must(t, m.Flush(t.Context()))
	m.stop()
	m.stopped.Wait()
	if got := receiptCounters(t, m); !slices.Equal(got, []uint64{11, 30}) {
		t.Errorf("receipts of %v, want the awaited 11 and the newest, 30", got)
	}
	done()
	must(t, m.Close())
	if got := receiptCounters(t, m); !slices.Equal(got, []uint64{30}) || m.Stats().Receipts != 1 {
		t.Errorf("receipts of %v, counted as %d; want only 30", got, m.Stats().Receipts)
	}
	if _, err := m.Wait(t.Context(), tickets[0]); !errors.Is(err, ErrUnknownTicket) {
		t.Errorf("wait for a deleted receipt: %v, want %v", err, ErrUnknownTicket)
	}
}

func TestC8_MaxReceiptsKeepsThoseOfAbandonedBlocks(t *testing.T) {
	n := receipttest.Found(t, receipttest.Height(1))
	n.Register("m-1")
	measure := func(n *receipttest.Network) []byte {
		pulse := receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 3)}
		return n.Receipt(n.Measure([]int{0, 1}, pulse)[0])
	}
	before := measure(n)
	continued := n.Clone(t)
	end := n.Store.Head().Size
	abandoned := measure(n)
	continued.Recover()
	config, err := state.GetConfig(continued.Store)
	must(t, err)
	policy, err := state.PolicyOf(config.Message, n.ID)
	must(t, err)
	bundle, err := n.Trust().Extend(end, policy)
	must(t, err)

	dir := outbox.Unlocked(t.TempDir())
	m := &Meter{config: Config{MeterID: "m-1"}, dir: dir, verifier: newVerifier(bundle)}
	m.network = newNetwork(nil, m.verifier)
	recovery := &recordv1.NetworkConfig{Recovery: config.Message.GetRecovery()}
	m.network.history.Store(&governance.History{Configurations: []governance.Configuration{{Message: recovery}}})
	m.box, err = outbox.Open(dir, outbox.Options{NetworkID: n.ID, MeterID: "m-1"})
	must(t, err)
	must(t, dir.Write(outbox.ReceiptName(1), before))
	must(t, dir.Write(outbox.ReceiptName(2), abandoned))
	if first, second := m.retention(1), m.retention(2); first != outbox.Delete || second != outbox.Exempt {
		t.Errorf("decisions %v and %v, want to delete the first and to keep the abandoned one", first, second)
	}
	if got := receiptCounters(t, m); !slices.Equal(got, oneTo(2)) {
		t.Errorf("receipts of %v, want 1 and 2: an abandoned receipt is not damaged", got)
	}
}
