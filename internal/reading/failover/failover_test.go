package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// fake is a replica with the blocks up to height, and one record in each.
type fake struct {
	height  atomic.Uint64
	silent  bool          // every call times out
	refuses reason.Reason // its answer to a request for a block from the following height on
	from    uint64
	asked   int // calls other than GetStatus
}

func at(height uint64) *fake {
	f := new(fake)
	f.height.Store(height)
	return f
}

func refusing(height uint64, why reason.Reason, from uint64) *fake {
	f := at(height)
	f.refuses, f.from = why, from
	return f
}

func (f *fake) block(height uint64) error {
	if f.refuses != "" && height >= f.from {
		return reason.New(f.refuses, "block %d", height)
	}
	if height > f.height.Load() {
		return reason.New(reason.NotFound, "block %d", height)
	}
	return nil
}

func (f *fake) Invoke(ctx context.Context, _ string, request, reply any, _ ...grpc.CallOption) error {
	r, isRecord := request.(*ledgerv1.GetRecordRequest)
	if isRecord {
		f.asked++
	}
	switch {
	case f.silent:
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		<-ctx.Done()
		return errors.New("no answer")
	case isRecord:
		return f.block(r.GetIndex())
	}
	reply.(*ledgerv1.GetStatusResponse).CertifiedHeight = f.height.Load()
	return nil
}

func (f *fake) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	f.asked++
	return &fakeStream{of: f}, nil
}

type fakeStream struct {
	grpc.ClientStream
	of   *fake
	next uint64
}

func (s *fakeStream) CloseSend() error { return nil }

func (s *fakeStream) SendMsg(request any) error {
	s.next = request.(*ledgerv1.StreamBlocksRequest).GetFromHeight()
	return nil
}

func (s *fakeStream) RecvMsg(block any) error {
	if s.next > s.of.height.Load() {
		return io.EOF
	}
	block.(*ledgerv1.StreamBlocksResponse).Height = s.next
	s.next++
	return s.of.block(s.next - 1)
}

func connect(fakes ...*fake) (*Conn, ledgerv1.LedgerServiceClient) {
	c := &Conn{Order: new(Order)}
	for i, f := range fakes {
		c.Replicas = append(c.Replicas, Replica{fmt.Sprint("replica-", i), ledgerv1.NewLedgerServiceClient(f), f})
	}
	return c, ledgerv1.NewLedgerServiceClient(c)
}

func TestWhichReplicaAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		fakes  []*fake
		record uint64
		want   reason.Reason
		asked  []int // after two calls
	}{
		"the first":      {[]*fake{at(9), at(9), at(9)}, 5, "", []int{2, 0, 0}},
		"behind":         {[]*fake{at(6), at(9), at(9)}, 5, "", []int{0, 2, 0}},
		"silent":         {[]*fake{{silent: true}, at(9)}, 5, "", []int{0, 2}},
		"overstating":    {[]*fake{at(9), at(9), at(1 << 60), at(9)}, 5, "", []int{2, 0, 0, 0}},
		"no cold store":  {[]*fake{refusing(9, reason.NotReady, 0), at(9)}, 5, "", []int{1, 2}},
		"just certified": {[]*fake{at(9), at(9), at(10)}, 10, "", []int{1, 1, 2}},
		"absent":         {[]*fake{at(9), {silent: true}, at(9)}, 10, reason.NotFound, []int{2, 0, 2}},
		"denied": {[]*fake{refusing(9, reason.PermissionDenied, 0), at(9)}, 5, reason.PermissionDenied,
			[]int{2, 0}},
		"a replica that is behind cannot report absence": {[]*fake{refusing(9, reason.NotReady, 0), at(2)}, 5,
			reason.NotReady, []int{2, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, client := connect(c.fakes...)
				for range 2 {
					_, err := client.GetRecord(t.Context(), &ledgerv1.GetRecordRequest{Index: c.record})
					if reason.Of(err) != c.want || c.want == "" && err != nil {
						t.Errorf("got %v, want %q", err, c.want)
					}
				}
				for i, f := range c.fakes {
					if f.asked != c.asked[i] {
						t.Errorf("replica %d was asked %d times, want %d", i, f.asked, c.asked[i])
					}
				}
			})
		})
	}
}

func TestASilentReplicaCostsOneDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client := connect(&fake{silent: true}, at(9))
		began := time.Now() // simulated
		for index := range uint64(100) {
			if _, err := client.GetRecord(t.Context(), &ledgerv1.GetRecordRequest{Index: index}); Failed(err) {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited > patience {
			t.Errorf("waited %s, want at most %s", waited, patience)
		}
	})
}

func TestAReplicaThatFallsBehindIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := at(9)
		_, client := connect(at(9), other)
		for _, want := range []uint64{9, 20} {
			other.height.Store(want)
			if s, err := client.GetStatus(t.Context(), &ledgerv1.GetStatusRequest{}); s.GetCertifiedHeight() != want {
				t.Errorf("got %v (%v), want height %d", s, err, want)
			}
			<-time.After(2 * surveyEvery)
		}
	})
}

func TestTheErrorHasEveryCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, client := connect(refusing(9, reason.NotReady, 0), at(2), &fake{silent: true}, refusing(9, reason.DataLoss, 0))
		_, err := client.GetRecord(t.Context(), &ledgerv1.GetRecordRequest{Index: 5})
		for _, want := range []string{"replica-0: NOT_READY", "replica-1: NOT_READY: behind: it has block 2, want 9",
			"replica-2: no answer", "replica-3: DATA_LOSS"} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestAStreamContinuesAtAReplicaThatHasTheHead(t *testing.T) {
	for name, c := range map[string]struct {
		fakes   []*fake
		servers []string // of the blocks from 1 on
		failed  []string
		end     reason.Reason // "" for the end of the stream
	}{
		"two breaks": {[]*fake{refusing(4, reason.NotReady, 2), refusing(4, reason.DataLoss, 4), at(4)},
			[]string{"replica-0", "replica-1", "replica-1", "replica-2"}, []string{"replica-0", "replica-1"}, ""},
		// The others are fit, but would end the stream before the head that the first has reported.
		"no early end": {[]*fake{refusing(4, reason.NotReady, 2), at(3), at(3)},
			[]string{"replica-0"}, []string{"replica-0"}, reason.NotReady},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn, client := connect(c.fakes...)
				if _, err := client.GetStatus(t.Context(), &ledgerv1.GetStatusRequest{}); err != nil {
					t.Fatal(err)
				}
				var servers, failed []string
				conn.Watch = func(name string, err error) {
					if err == nil {
						servers = append(servers, name)
					} else if Failed(err) {
						failed = append(failed, name)
					}
				}
				stream, err := client.StreamBlocks(t.Context(), &ledgerv1.StreamBlocksRequest{FromHeight: 1})
				for want := uint64(1); err == nil; want++ {
					var b *ledgerv1.StreamBlocksResponse
					if b, err = stream.Recv(); err == nil && b.GetHeight() != want {
						t.Fatalf("got block %d, want %d", b.GetHeight(), want)
					}
				}
				if reason.Of(err) != c.end || errors.Is(err, io.EOF) != (c.end == "") ||
					!slices.Equal(servers, c.servers) || !slices.Equal(failed, c.failed) {
					t.Errorf("served by %v, failed %v, ended with %v; want %v, %v, %v", servers, failed, err, c.servers,
						c.failed, c.end)
				}
			})
		})
	}
}

func TestRing(t *testing.T) {
	var r Ring
	try := func(ctx context.Context, n, working int) (asked []int, err error) {
		err = r.Try(ctx, n, func(i int) (string, error) {
			if asked = append(asked, i); i == working {
				return "", nil
			}
			return fmt.Sprint("r", i), reason.New(reason.NotFound, "no block")
		})
		return asked, err
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if asked, err := try(ended, 4, 3); err == nil || len(asked) != 1 || r.Load() != 0 {
		t.Errorf("after the context ended: asked %v (%v), and the next is %d", asked, err, r.Load())
	}
	for _, c := range []struct {
		n, working int
		want       []int
	}{{4, 3, []int{0, 1, 2, 3}}, {4, 3, []int{3}}, {2, 0, []int{1, 0}}, {3, -1, []int{0, 1, 2}}, {0, -1, nil}} {
		asked, err := try(t.Context(), c.n, c.working)
		if !slices.Equal(asked, c.want) || (err == nil) != (c.working >= 0) {
			t.Fatalf("%+v: asked %v: %v", c, asked, err)
		}
		if err != nil && strings.Count(err.Error(), "no block") != c.n {
			t.Errorf("%v, want the cause for each of %d replicas", err, c.n)
		}
	}
}

func TestNoReplicaIsNotASuccess(t *testing.T) {
	for _, err := range []error{new(Order).Try(t.Context(), nil, nil), new(Ring).Try(t.Context(), 0, nil)} {
		if !errors.Is(err, errNoReplica) {
			t.Errorf("got %v, want %v", err, errNoReplica)
		}
	}
}
