package web

import (
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// From record version 5 the site starts from a proof of the register, and shows what it would show after a replay.
func TestSiteStartsWithoutAReplay(t *testing.T) {
	type list struct {
		Lights map[string]int `json:"lights"`
		Meters []meterRow     `json:"meters"`
	}
	start := func(recordVersion uint32) (meters list, blocks int64) {
		ledger := ledgerUnder(t, recordVersion)
		ledger.Do(func(n *statetest.Network) {
			for _, id := range []string{"road-1", "road-2", "road-3"} {
				n.Register(id)
			}
			n.Accept(n.Sign(n.Doubt("meter/road-1", &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
			n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("road-2")), MeterId: "road-2",
				Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, statetest.Body()))
		})
		var streamed atomic.Int64
		s := siteOf(t, ledger, nil, func(_ int, r *ledgertest.Replica) {
			r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error {
				streamed.Add(1)
				return nil
			}
		})
		if shown := get[standing](s, "/api/ledger"); shown.Verdict != same {
			t.Errorf("record version %d: the ledger page says %+v", recordVersion, shown)
		}
		return get[list](s, "/api/meters"), streamed.Load()
	}
	replayed, replayedBlocks := start(state.RegisterSince - 1)
	proven, provenBlocks := start(state.RegisterSince)
	if replayedBlocks == 0 || provenBlocks != 0 {
		t.Errorf("the site read %d blocks with a register and %d without; want none and some", provenBlocks,
			replayedBlocks)
	}
	if len(proven.Meters) != 3 || !reflect.DeepEqual(proven, replayed) {
		t.Errorf("from a proof the site shows\n%+v\nand after a replay\n%+v", proven, replayed)
	}
}
