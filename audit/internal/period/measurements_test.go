package period_test

import (
	"testing"

	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

func TestBelowDoesNotListTheHistoryBeforeAGap(t *testing.T) {
	const history, gap = 200, 2000
	n := statetest.New(t, statetest.Options{RecordVersion: 5})
	trusted := (&receipttest.Network{Network: n}).Trust()
	n.Approve()
	m := n.Register("m")
	for i := range history + 1 {
		if i == history {
			m.Capture() // lost
			m.Counter += gap - 1
		}
		batch := n.Batch(m.Capture())
		if o := n.Submit(batch.Records(), batch.Raw)[0]; !o.Accepted {
			t.Fatalf("%s: %s", o.Reason, o.Detail)
		}
	}
	n.Apply(n.Begin())

	listed := 0
	replica := periodtest.New(n)
	replica.OnList = func(answer *ledgerv1.ListMeasurementsResponse) { listed += len(answer.GetMeasurements()) }
	l, err := period.Open(t.Context(), replica, trusted)
	if err != nil {
		t.Fatal(err)
	}

	for _, counter := range []uint64{1, 2, history, history + 1, history + 2, history + 100, history + gap + 1} {
		listed = 0
		found, err := l.Below("m", counter, l.Head.Size)
		if want := min(counter-1, history); err != nil || found.Counter != want {
			t.Errorf("below %d: counter %d (%v), want %d", counter, found.Counter, err, want)
		}
		if listed > 25 { // one for each step of two searches through 2^12 counters
			t.Errorf("below %d: the replica listed %d measurements, want at most 25", counter, listed)
		}
	}
}
