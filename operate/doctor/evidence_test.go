package doctor

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func TestRecentEvidenceReadsOnlyTheNewestBlocks(t *testing.T) {
	const measurements, perBlock = 150, 3 // a block has an endorsement set, a measurement and a header
	l := ledgertest.New(t, statetest.Options{RecordVersion: 5})
	var head state.BlockRef
	l.Do(func(n *statetest.Network) {
		n.Approve()
		m := n.Register("m-1")
		for i := range measurements {
			n.AcceptCaptures(m.Capture(func(h *sample.Header) {
				h.Evidence = []sample.Evidence{{Digest: digest.Plain(fmt.Append(nil, i)), Size: 1, MediaType: "image/jpeg"}}
			}))
		}
		head = n.Store.Head()
	})
	var streamed atomic.Int64
	replica := l.Serve(t, "replica", func(r *ledgertest.Replica) {
		r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error { streamed.Add(1); return nil }
	})
	c := &contact{Node: founding.Node{Address: replica.Address, SPKI: replica.SPKI},
		status: &ledgerv1.GetStatusResponse{}}
	c.connect()
	defer c.connection.Close()
	for recent, want := range map[bool]int{false: measurements, true: recentRecords/perBlock + 1} {
		streamed.Store(0)
		x := &examination{Options: Options{RecentEvidence: recent, Timeout: time.Minute}}
		named, from, err := x.namedPieces(t.Context(), []*contact{c}, head)
		if err != nil || len(named) != want || (from > 0) != recent || streamed.Load() > int64(want)+3 {
			t.Errorf("recent %t: %d pieces from block %d on, want %d; %d blocks were streamed: %v", recent, len(named), from,
				want, streamed.Load(), err)
		}
	}
}
