package modulefetch

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

// fakeEndorser answers every request with the same bytes or error.
type fakeEndorser struct {
	computev1.UnimplementedComputeServiceServer
	module []byte
	err    error
	delay  time.Duration
	calls  atomic.Int32
}

func (f *fakeEndorser) GetAlgorithm(ctx context.Context,
	_ *computev1.GetAlgorithmRequest) (*computev1.GetAlgorithmResponse, error) {
	f.calls.Add(1)
	select {
	case <-time.After(f.delay):
		return &computev1.GetAlgorithmResponse{Module: f.module}, f.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serve runs f as a gRPC server in memory.
func (f *fakeEndorser) serve(t *testing.T) Endorser {
	listener := bufconn.Listen(1 << 20)
	server := grpc.NewServer()
	computev1.RegisterComputeServiceServer(server, f)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	connection, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return listener.DialContext(ctx)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	dial := func(context.Context) (grpc.ClientConnInterface, error) { return connection, nil }
	return Endorser{Name: "fake", Dial: dial}
}

var largest = bytes.Repeat([]byte{7}, receipt.MaxModuleBytes)

func TestAFaultyEndorserNeitherSuppliesNorBlocksAModule(t *testing.T) {
	for cause, faulty := range map[string]*fakeEndorser{
		"instead of":         {module: largest[1:]},
		"SHA-256 e3b0":       {}, // the digest of no bytes
		"larger than max":    {module: make([]byte, len(largest)+1)},
		"DeadlineExceeded":   {module: largest, delay: time.Hour},
		"module is withheld": {err: errors.New("module is withheld")},
	} {
		synctest.Test(t, func(t *testing.T) {
			cache := &Cache{Endorsers: []Endorser{faulty.serve(t)}}
			got, err := cache.Get(t.Context(), digest.Plain(largest))
			if got != nil || err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("got %d bytes and %v, want the error %q", len(got), err, cause)
			}
			honest := &fakeEndorser{module: largest, delay: time.Second}
			cache = &Cache{Endorsers: []Endorser{faulty.serve(t), honest.serve(t)}}
			ctx, cancel := context.WithTimeout(t.Context(), 2*honest.delay)
			defer cancel()
			if got, err := cache.Get(ctx, digest.Plain(largest)); !bytes.Equal(got, largest) {
				t.Errorf("%s: got %d bytes and %v beside an honest endorser", cause, len(got), err)
			}
		})
	}
}

func TestAModuleIsRequestedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		module          []byte
		retryAfter      time.Duration
		calls, failures int32
	}{
		"success":           {largest, time.Second, 1, 0},
		"failure":           {nil, 0, 1, 1},
		"failure and retry": {nil, time.Second, 2, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			endorser := &fakeEndorser{module: c.module, delay: time.Second}
			var failures atomic.Int32
			cache := &Cache{Endorsers: []Endorser{endorser.serve(t)}, RetryAfter: c.retryAfter,
				OnFailure: func(digest.Digest, error) { failures.Add(1) }}
			cancelled, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := cache.Get(cancelled, digest.Plain(largest)); !errors.Is(err, context.Canceled) {
				t.Errorf("%s: a cancelled caller got %v", name, err)
			}
			for range 2 {
				var callers sync.WaitGroup
				for range 20 {
					callers.Go(func() {
						if got, err := cache.Get(t.Context(), digest.Plain(largest)); !bytes.Equal(got, c.module) {
							t.Errorf("%s: got %d bytes and %v", name, len(got), err)
						}
					})
				}
				callers.Wait()
				<-time.After(time.Minute)
			}
			if endorser.calls.Load() != c.calls || failures.Load() != c.failures {
				t.Errorf("%s: %d calls and %d failures, want %d and %d", name, endorser.calls.Load(), failures.Load(),
					c.calls, c.failures)
			}
		})
	}
}
