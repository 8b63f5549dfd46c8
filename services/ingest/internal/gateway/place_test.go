package gateway

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// standing is a replica that knows where one meter stands; any other call panics.
type standing struct {
	ledgerv1.LedgerServiceClient
	newest, height uint64
	silent         bool
	delay          time.Duration
	failure        error
}

func (s *standing) GetMeter(ctx context.Context, r *ledgerv1.GetMeterRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetMeterResponse, error) {
	if s.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if err := sleep.For(ctx, s.delay); err != nil {
		return nil, err
	}
	if r.GetMeterId() != "meter-1" {
		return nil, reason.New(reason.NotFound, "no such meter")
	}
	return &ledgerv1.GetMeterResponse{NewestCounter: s.newest, CertifiedHeight: s.height}, s.failure
}

func (s *standing) GetReceipt(_ context.Context, r *ledgerv1.GetReceiptRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetReceiptResponse, error) {
	counter := r.GetMeasurement().GetCounter()
	if counter > s.newest {
		return nil, reason.New(reason.NotFound, "counter %d is not on the ledger", counter)
	}
	return &ledgerv1.GetReceiptResponse{Receipt: []byte{byte(counter)}}, s.failure
}

// Every replica is asked where a meter stands, and one that can tell is enough: what one
// of them hides, or does not have yet, another one shows.
func TestEveryReplicaIsAskedForAPlace(t *testing.T) {
	refusal := reason.New(reason.NotReady, "starting")
	for _, c := range []struct {
		name     string
		replicas []*standing
		counter  uint64
		want     []byte // one byte for each proof
		told     bool
	}{
		{"all say the same", []*standing{{newest: 7, height: 9}, {newest: 7, height: 9}}, 0, []byte{7}, true},
		{"one hides the newest", []*standing{{newest: 5, height: 9}, {newest: 7, height: 9}}, 0, []byte{5, 7}, true},
		{"one is behind", []*standing{{newest: 5, height: 8}, {newest: 7, height: 9}}, 0, []byte{7}, true},
		{"one is gone, one is starting", []*standing{{silent: true}, {failure: refusal}, {newest: 7, height: 9}}, 0,
			[]byte{7}, true},
		{"all are behind", []*standing{{newest: 5, height: 8}, {newest: 7, height: 8}}, 0, nil, false},
		{"all are gone", []*standing{{silent: true}, {silent: true}}, 0, nil, false},
		{"all have slow disks", []*standing{{newest: 5, height: 9, delay: slowBlock},
			{newest: 7, height: 9, delay: slowBlock + time.Second}}, 0, []byte{5, 7}, true},
		{"nothing was measured", []*standing{{height: 9}}, 0, nil, true},
		{"a counter", []*standing{{newest: 5, height: 9}, {newest: 7, height: 9}}, 6, []byte{6}, true},
		{"a counter that is not there", []*standing{{newest: 5, height: 9}}, 6, nil, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var replicas []ledgerv1.LedgerServiceClient
				for _, r := range c.replicas {
					replicas = append(replicas, r)
				}
				q := placeQuery{meterID: "meter-1", counter: c.counter, height: 9, grace: maxPlaceGrace}
				proofs, told := q.ask(t.Context(), replicas, slog.New(slog.DiscardHandler))
				got := slices.Concat(proofs...)
				if slices.Sort(got); !slices.Equal(got, c.want) || told != c.told {
					t.Errorf("proofs of %v, told %v; want %v, %v", got, told, c.want, c.told)
				}
			})
		})
	}
}
