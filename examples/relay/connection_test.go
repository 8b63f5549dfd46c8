package main

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
)

// link is a network in memory between the relay and the fixture's gateway.
type link struct {
	ingestv1.UnimplementedIngestServiceServer
	fixture  *fixture
	dialled  atomic.Int32
	silenced atomic.Int32 // the number of connections, from the first, that lose what the relay writes
	cutOff   atomic.Int32 // the number of connections, from the first, whose gateway reaches no replica
}

// attach makes the relay call the gateway by gRPC over l.
func (l *link) attach(f *fixture) {
	l.fixture = f
	listener := bufconn.Listen(1 << 20)
	server := grpc.NewServer()
	ingestv1.RegisterIngestServiceServer(server, l)
	go server.Serve(listener)
	f.t.Cleanup(server.Stop)

	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := listener.DialContext(ctx)
		return &lossyConn{Conn: conn, link: l, number: l.dialled.Add(1)}, err
	}
	c := must(newConnection(func() (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:gateway", grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
	}))
	f.t.Cleanup(func() { c.Close() })
	f.relay.network.gateway = ingestv1.NewIngestServiceClient(c)
}

func (l *link) GetHead(ctx context.Context, request *ingestv1.GetHeadRequest) (*ingestv1.GetHeadResponse, error) {
	head, err := l.fixture.GetHead(ctx, request)
	if err == nil && l.isCutOff() {
		head.Place = new(ingestv1.MeterPlace)
	}
	return head, err
}

func (l *link) Submit(ctx context.Context, request *ingestv1.SubmitRequest) (*ingestv1.SubmitResponse, error) {
	if l.isCutOff() {
		return &ingestv1.SubmitResponse{Answer: &ingestv1.SubmitResponse_Pending{Pending: new(ingestv1.Pending)}}, nil
	}
	return l.fixture.Submit(ctx, request)
}

func (l *link) isCutOff() bool { return l.dialled.Load() <= l.cutOff.Load() }

func (l *link) wantDialled(want int32) {
	l.fixture.t.Helper()
	if got := l.dialled.Load(); got != want {
		l.fixture.t.Fatalf("the relay made %d connections, want %d", got, want)
	}
}

type lossyConn struct {
	net.Conn
	link   *link
	number int32
}

func (c *lossyConn) Write(b []byte) (int, error) {
	if c.number <= c.link.silenced.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestASilentConnectionIsReplaced(t *testing.T) {
	l := new(link)
	withRelay(t, func(t *testing.T, f *fixture) {
		f.offline = true // an error is an answer
		f.listen(time.Minute)
		f.offline = false
		f.listen(time.Minute)
		l.wantDialled(1)

		l.silenced.Store(1) // while the relay is idle
		if got := f.listen(answerWithin + 2*blockEvery); !slices.Contains(got, f.block) {
			t.Fatalf("the meter got %q, want a block", got)
		}
		l.wantDialled(2)

		l.silenced.Store(2) // with two calls in flight
		f.send(lineOf(f.sample))
		f.send(positionQuestion)
		if got := f.answers(answerWithin + retryAfter); !slices.Equal(got, []string{"receipt 1"}) {
			t.Fatalf("the meter got %q, want the receipt", got)
		}
		l.wantDialled(3)
	}, l.attach)
}

func TestAGatewayWithoutReplicasIsLeft(t *testing.T) {
	l := new(link)
	withRelay(t, func(t *testing.T, f *fixture) {
		l.cutOff.Store(1)
		f.listen(10 * reconnectAfter) // nothing is pending
		f.send(lineOf(f.sample))
		f.listen(reconnectAfter - time.Second)
		l.wantDialled(1)
		if got := f.answers(maxBackoff + time.Second); !slices.Equal(got, []string{"receipt 1"}) {
			t.Fatalf("the meter got %q, want the receipt", got)
		}
		l.wantDialled(2)

		f.listen(10 * reconnectAfter) // the receipt has ended the wait
		f.send(lineOf(f.sample))
		f.listen(time.Second)
		l.wantDialled(2)

		l.cutOff.Store(2)
		f.send("a damaged line") // the meter must be told its position again
		if got := f.listen(reconnectAfter + 2*blockEvery); !slices.Contains(got, emptyPlace) {
			t.Fatalf("the meter got %q, want its position", got)
		}
		l.wantDialled(3)
	}, l.attach)
}
