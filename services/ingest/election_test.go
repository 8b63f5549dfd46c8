package ingest_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// A heartbeat and a reading of evidence succeed across a leader change. The reading is recorded once, whether the
// leader was lost before or after it stored the record.
func TestCallersDoNotNoticeAnElection(t *testing.T) {
	for _, why := range []reason.Reason{reason.NotLeader, reason.NotCertified} {
		t.Run(string(why), func(t *testing.T) {
			var electing atomic.Bool
			once := func() error {
				if electing.Swap(false) {
					return reason.New(why, "election")
				}
				return nil
			}
			b := newBench(t, func(r *ledgertest.Replica) {
				if why == reason.NotLeader {
					r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { return once() }
				} else {
					r.OnAnswer = func(*ledgerv1.SubmitResponse) error { return once() }
				}
			})
			reader := withAuthority(t, b)
			want, piece := sealed(t, []byte("plate"), "org-00")
			meter := evidencev1.NewEvidenceServiceClient(b.connection)
			if _, err := put(t, b, meter, piece.Digest, len(want), want); err != nil {
				t.Fatal(err)
			}
			var leaf []byte
			b.do(func(*statetest.Network) { leaf = b.meter.Heartbeat() })

			electing.Store(true)
			beat, err := b.client.SubmitHeartbeat(b.ctx, &ingestv1.SubmitHeartbeatRequest{Record: leaf})
			if err != nil || beat.GetIndex() == 0 {
				t.Errorf("heartbeat: %v, %v", beat, err)
			}
			electing.Store(true)
			got, index, err := get(b, reader, piece.Digest, "case 17")
			if err != nil || !bytes.Equal(got, want) || index <= beat.GetIndex() {
				t.Errorf("reading: %d bytes, record %d, %v", len(got), index, err)
			}
			if events := b.ledger.Events(t); len(events) != 1 {
				t.Errorf("%d events, want 1", len(events))
			}
		})
	}
}
