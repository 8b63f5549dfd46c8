package demo

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// laggingReplica refuses requests for bundles until it has caught up.
type laggingReplica struct {
	ledgerv1.LedgerServiceClient
	refusal  reason.Reason
	caughtUp time.Time
}

func (r laggingReplica) GetBundle(context.Context, *ledgerv1.GetBundleRequest,
	...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	if time.Now().Before(r.caughtUp) {
		return nil, reason.New(r.refusal, "the replica is behind")
	}
	return &ledgerv1.GetBundleResponse{Bundle: []byte("bundle")}, nil
}

func TestReadsWaitForALaggingReplica(t *testing.T) {
	reads := map[string]func(context.Context, *demo) ([]byte, error){
		"bundle":    func(ctx context.Context, d *demo) ([]byte, error) { return d.firstBundle(ctx, "meter-01") },
		"case file": func(ctx context.Context, d *demo) ([]byte, error) { return d.fetchCase(ctx, 1) },
	}
	cases := []struct {
		refusal reason.Reason
		lag     time.Duration
		fails   bool
	}{
		{refusal: reason.NotFound, lag: time.Second},
		{refusal: reason.NotCertified, lag: time.Second},
		{refusal: reason.NotFound, lag: time.Hour, fails: true},
		{refusal: reason.DataLoss, lag: time.Second, fails: true},
	}
	synctest.Test(t, func(t *testing.T) {
		for name, read := range reads {
			for _, c := range cases {
				d := &demo{ledger: laggingReplica{refusal: c.refusal, caughtUp: time.Now().Add(c.lag)}}
				content, err := read(t.Context(), d)
				if c.fails && reason.Of(err) != c.refusal {
					t.Errorf("%s, %s for %v: got %v, want the refusal", name, c.refusal, c.lag, err)
				}
				if !c.fails && (err != nil || len(content) == 0) {
					t.Errorf("%s, %s for %v: got %d bytes and %v", name, c.refusal, c.lag, len(content), err)
				}
			}
		}
	})
}
