package counterproof

import (
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/audittest"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

func TestAPeriodIsReadWithItsLateMeasurements(t *testing.T) {
	const day = 86_400
	n := ledgerUnder(t, state.RegisterSince)
	from := (n.NowUnix + 10*day) * statetest.Second
	var known state.BlockRef
	var inside uint64
	for i := range 160 { // 40 days
		n.NowUnix += day / 4
		index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 5)})[0]
		if i == 40 {
			known, inside = n.Store.Head(), index
		}
	}
	n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-2", Samples: receipttest.Pulse(600, 5), Late: true,
		Header: func(h *sample.Header) {
			h.CapturedAtUnixNano, h.KnownHeight, h.KnownBlock = known.BlockTimeUnixNano, known.Height, known.Header
		}})
	replica := periodtest.New(n.Network)
	replica.Raw = n.Raw
	s := schema()
	o := Options{Trust: n.Trust(), Module: measuring(3), Schema: &s, FromUnixNano: from,
		UntilUnixNano: from + day*statetest.Second}
	want, _, err := Of(t.Context(), source{n: n}, o)
	if err != nil || want.Differ != 5 {
		t.Fatalf("a replay gives %+v (%v), want 4 measurements and a LATE one", want, err)
	}

	o.Replica = replica
	got, report, err := Of(t.Context(), new(audittest.Source), o)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v (%v, %v), want %+v", got, report, err, want)
	}
	if sent := replica.Sent.Load(); sent > 8+1+2*9+4 { // two days, the LATE block, two searches, single headers
		t.Errorf("read %d of %d blocks", sent, len(n.Store.Blocks))
	}

	for kind, raw := range map[audit.Kind][]byte{audit.RawVectorAltered: {1}, audit.DataLoss: nil} {
		replica.Raw = func(index uint64) []byte {
			if index == inside {
				return raw
			}
			return n.Raw(index)
		}
		got, report, err := Of(t.Context(), new(audittest.Source), o)
		if got != nil || err != nil || report.Verdict != receipt.Refuted || report.Findings[0].Kind != kind {
			t.Errorf("%s: %+v, %v, %v", kind, got, report, err)
		}
	}
}
