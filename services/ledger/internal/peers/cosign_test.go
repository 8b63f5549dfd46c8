package peers

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// taking is a replica that keeps what it is handed.
type taking struct {
	replicav1.UnimplementedReplicaServiceServer
	most        int           // heights on one stream; 0 is no bound
	resendAfter time.Duration // until a height is sent again

	mu      sync.Mutex
	heights []uint64 // as they came
	streams int
	came    chan uint64
}

func (r *taking) take(height uint64) {
	r.heights = append(r.heights, height)
	r.came <- height
}

func (r *taking) Cosignatures(stream grpc.ClientStreamingServer[replicav1.CosignaturesRequest,
	replicav1.CosignaturesResponse]) error {
	r.mu.Lock()
	r.streams++
	r.mu.Unlock()
	if err := stream.SendHeader(nil); err != nil {
		return err
	}
	for taken := 0; r.most == 0 || taken < r.most; {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		r.mu.Lock()
		for _, c := range request.GetCosignatures() {
			r.take(c.GetHeight())
			taken++
		}
		r.mu.Unlock()
	}
	return reason.New(reason.Malformed, "it has had enough")
}

// pushed hands heights 1 to n to a peer, each when it has the one before, and
// again where it is slow to come: what is on its way when a stream ends is lost.
func pushed(t *testing.T, replica *taking, n uint64) {
	t.Helper()
	node, err := identity.NewNode(statetest.Key("tls"))
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(node.ServerTLS())))
	replicav1.RegisterReplicaServiceServer(server, replica)
	listening, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listening) }()
	everybody := func(identity.SPKI) error { return nil }
	p, err := New([]Peer{{NodeID: "replica-01", Address: listening.Addr().String(), Check: everybody}}, node, 1<<20, nil,
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ran := make(chan error, 1)
	go func() { ran <- p.Run(ctx) }()
	s := signed(t, 1)
	late, done := context.WithTimeout(t.Context(), 2*time.Minute)
	defer done()
	for s.Height = 1; s.Height <= n; s.Height++ {
		p.Broadcast(s)
		for height := uint64(0); height != s.Height; {
			select {
			case height = <-replica.came: // or one before it that was only slow, and was sent again
			case <-time.After(replica.resendAfter):
				p.Broadcast(s)
			case <-late.Done():
				t.Fatalf("height %d did not come", s.Height)
			}
		}
	}
	cancel()
	<-ran
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	server.Stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
	replica.mu.Lock()
	defer replica.mu.Unlock()
	want := make([]uint64, n)
	for i := range want {
		want[i] = uint64(i) + 1
	}
	replica.heights = slices.Compact(replica.heights)
	if !slices.Equal(replica.heights, want) {
		t.Errorf("heights %v came, want 1 to %d", replica.heights, n)
	}
}

func TestCosignaturesTravelOnOneStream(t *testing.T) {
	replica := &taking{resendAfter: time.Minute, came: make(chan uint64, 1)}
	if pushed(t, replica, 20); replica.streams != 1 {
		t.Errorf("%d streams, want 1", replica.streams)
	}
}

func TestAStreamThatEndedIsOpenedAgain(t *testing.T) {
	replica := &taking{most: 4, resendAfter: 100 * time.Millisecond, came: make(chan uint64, 64)}
	if pushed(t, replica, 20); replica.streams < 5 {
		t.Errorf("%d streams, want at least 5", replica.streams)
	}
}
