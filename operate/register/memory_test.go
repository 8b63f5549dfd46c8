package register

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"google.golang.org/grpc"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

const largeMeters = 10_000

// large is a replica that allocates each page anew, as a gRPC client does. It records the largest live heap at a
// request.
type large struct {
	*growing
	peakBytes int64
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func (l *large) ListMeters(_ context.Context, r *ledgerv1.ListMetersRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMetersResponse, error) {
	l.peakBytes = max(l.peakBytes, liveBytes())
	page := new(ledgerv1.ListMetersResponse)
	from, _ := strconv.Atoi(r.GetPageToken())
	for i := range pageSize {
		page.Meters = append(page.Meters, listed(fmt.Sprintf("%07d", from+i), 365))
	}
	if from+pageSize < largeMeters {
		page.NextPageToken = strconv.Itoa(from + pageSize)
	}
	return page, nil
}

func TestAReloadKeepsLittleForEachMeter(t *testing.T) {
	const limitBytes = 450 // for the old list and the new one together
	replica := &large{growing: newGrowing(0)}
	before := liveBytes()
	var c Cache
	for range 2 {
		if err := c.Reload(t.Context(), replica, now); err != nil {
			t.Fatal(err)
		}
	}
	if each := (replica.peakBytes - before) / largeMeters; each > limitBytes || len(c.meters) != largeMeters {
		t.Errorf("%d bytes for each of %d meters, want at most %d", each, len(c.meters), limitBytes)
	}
}

func TestListKeepsNothingOfOtherMeters(t *testing.T) {
	const limitBytes = 100
	replica := new(large)
	before := liveBytes()
	r, err := List(t.Context(), replica, Filter{Search: "0004711"}, now)
	if err != nil || ids(r) != "0004711" {
		t.Fatalf("got %v, %v; want one meter", r, err)
	}
	if each := (replica.peakBytes - before) / largeMeters; each > limitBytes {
		t.Errorf("%d bytes for each of %d meters, want at most %d", each, r.Registered, limitBytes)
	}
}
