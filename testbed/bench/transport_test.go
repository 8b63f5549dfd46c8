package bench

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lacre-metrology/lacre/core/digest"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter"
)

// streamGateway is gRPC's own server; serve handles the stream of each connection, by
// number from 1.
type streamGateway struct {
	ingestv1.UnimplementedIngestServiceServer
	server   *grpc.Server
	listener *bufconn.Listener
	serve    func(connection int, stream ingestv1.IngestService_SubmitStreamServer) error
	streams  atomic.Int32
	end      context.CancelFunc // of the client's life
}

func (g *streamGateway) SubmitStream(stream ingestv1.IngestService_SubmitStreamServer) error {
	return g.serve(int(g.streams.Add(1)), stream)
}

// listen starts a server, which ends with the test or before.
func (g *streamGateway) listen(t *testing.T) {
	t.Helper()
	g.listener = bufconn.Listen(1 << 16)
	// A client that does not answer a ping within a second is gone.
	g.server = grpc.NewServer(grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Second, Timeout: time.Second}),
		grpc.StaticStreamWindowSize(1<<16), grpc.StaticConnWindowSize(1<<16), grpc.WaitForHandlers(true))
	ingestv1.RegisterIngestServiceServer(g.server, g)
	go g.server.Serve(g.listener)
	t.Cleanup(g.server.Stop)
}

// streamTest runs a client against such a gateway, in a bubble of its own time. ask
// sends a sample with so many bytes and gives how many the answer has.
func streamTest(t *testing.T, g *streamGateway, f func(t *testing.T, ask func(n byte, size int) (int, error))) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g.listen(t)
		dial := func(ctx context.Context, _ string) (net.Conn, error) { return g.listener.DialContext(ctx) }
		connection, err := grpc.NewClient("passthrough:gateway", append(meter.TransportOptions(),
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))...)
		if err != nil {
			t.Fatal(err)
		}
		defer connection.Close()
		var life context.Context
		life, g.end = context.WithCancel(t.Context())
		defer g.end()
		client := newStreams(life, ingestv1.NewIngestServiceClient(connection))
		f(t, func(n byte, size int) (int, error) {
			id := digest.Digest{n}
			request := &ingestv1.SubmitRequest{Header: id[:], RawVector: bytes.Repeat([]byte{n}, size)}
			var response *ingestv1.SubmitResponse
			var err error
			answered := make(chan struct{})
			client.send(t.Context(), id, request, func(r *ingestv1.SubmitResponse, e error) {
				response, err = r, e
				close(answered)
			})
			<-answered
			if err == nil && digest.Digest(response.GetSample()) != id {
				t.Errorf("the answer to sample %d is that to %x", n, response.GetSample())
			}
			return len(response.GetReceipt().GetReceipt()), err
		})
	})
}

// insist asks until it gets an answer, which must come within a minute of the bubble's time.
func insist(t *testing.T, ask func(byte, int) (int, error), n byte) {
	t.Helper()
	start := time.Now()
	testwait.Until(t, "the gateway answers", func() error {
		_, err := ask(n, 1)
		if time.Since(start) > time.Minute {
			return testwait.Final(err)
		}
		return err
	})
}

// echo answers a sample with a receipt as long as its vector, behind an answer to another.
func echo(stream ingestv1.IngestService_SubmitStreamServer) error {
	request, err := stream.Recv()
	if err != nil {
		return err
	}
	for _, id := range [][]byte{make([]byte, digest.Size), request.GetSubmit().GetHeader()} {
		err = errors.Join(err, stream.Send(&ingestv1.SubmitStreamResponse{Submit: &ingestv1.SubmitResponse{Sample: id,
			Answer: &ingestv1.SubmitResponse_Receipt{
				Receipt: &ingestv1.Receipt{Receipt: request.GetSubmit().GetRawVector()}}}}))
	}
	return err
}

// TestStreamKeepsWithinWindows: both sides' windows and frames are smaller than
// what is sent, in a message and in all.
func TestStreamKeepsWithinWindows(t *testing.T) {
	g := &streamGateway{serve: func(_ int, stream ingestv1.IngestService_SubmitStreamServer) (err error) {
		for err == nil {
			err = echo(stream)
		}
		return err
	}}
	streamTest(t, g, func(t *testing.T, ask func(byte, int) (int, error)) {
		for n, size := range []int{0, 1000, 1 << 16, 3 << 20, 1, 1 << 20, 100_000} {
			if got, err := ask(byte(n+1), size); got != size || err != nil {
				t.Errorf("an answer of %d bytes and %v, want %d", got, err, size)
			}
		}
		if n := g.streams.Load(); n != 1 {
			t.Errorf("%d streams were opened, want one", n)
		}
	})
}

// TestStreamOpensAnotherStreamWhenOneIsSilent: no client waits for ever, and a
// stream that answers stays, however late it does.
func TestStreamOpensAnotherStreamWhenOneIsSilent(t *testing.T) {
	g := &streamGateway{serve: func(connection int, stream ingestv1.IngestService_SubmitStreamServer) (err error) {
		for err == nil {
			if connection == 1 {
				<-stream.Context().Done()
			}
			<-time.After(answerTimeout - time.Second)
			err = echo(stream)
		}
		return err
	}}
	streamTest(t, g, func(t *testing.T, ask func(byte, int) (int, error)) {
		start := time.Now()
		if _, err := ask(1, 1); err == nil || time.Since(start) < answerTimeout ||
			time.Since(start) > answerTimeout+time.Second {
			t.Errorf("a silent stream gave %v after %s, want an error after %s", err, time.Since(start), answerTimeout)
		}
		for n := range byte(5) {
			if _, err := ask(1+n, 1); err != nil {
				t.Errorf("sample %d: %v", 1+n, err)
			}
		}
		if n := g.streams.Load(); n != 2 {
			t.Errorf("%d streams were opened, want a silent one and one that goes on", n)
		}
	})
}

// TestStreamTellsHowTheStreamEnded: with its status, and the next sample has another.
func TestStreamTellsHowTheStreamEnded(t *testing.T) {
	refusal := status.Error(codes.ResourceExhausted, "100 % full: é")
	g := &streamGateway{serve: func(connection int, stream ingestv1.IngestService_SubmitStreamServer) error {
		if connection == 1 {
			return refusal
		}
		return echo(stream)
	}}
	streamTest(t, g, func(t *testing.T, ask func(byte, int) (int, error)) {
		_, err := ask(1, 1)
		if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "100 % full: é") {
			t.Errorf("the stream ended with %v, want %v", err, refusal)
		}
		for n := range byte(2) { // the second stream ends well after an answer
			insist(t, ask, 1+n)
		}
		if n := g.streams.Load(); n != 3 {
			t.Errorf("%d streams were opened, want one for each sample", n)
		}
	})
}

// TestStreamOutlivesAGateway: one that stops answers what it was asked, and the
// next sample goes to the one that took its place.
func TestStreamOutlivesAGateway(t *testing.T) {
	asked := make(chan struct{}, 2)
	g := &streamGateway{serve: func(_ int, stream ingestv1.IngestService_SubmitStreamServer) error {
		asked <- struct{}{}
		<-time.After(time.Second)
		return echo(stream)
	}}
	streamTest(t, g, func(t *testing.T, ask func(byte, int) (int, error)) {
		stopped := make(chan struct{})
		go func() {
			<-asked
			g.server.GracefulStop()
			close(stopped)
		}()
		if _, err := ask(1, 1); err != nil {
			t.Errorf("a gateway that stops did not answer: %v", err)
		}
		<-stopped
		if _, err := ask(2, 1); err == nil {
			t.Error("a gateway that had stopped answered")
		}
		g.listen(t)
		insist(t, ask, 2)
	})
}

// TestStreamEndsWithItsLife: at once.
func TestStreamEndsWithItsLife(t *testing.T) {
	g := &streamGateway{serve: func(_ int, stream ingestv1.IngestService_SubmitStreamServer) error {
		<-stream.Context().Done()
		return nil
	}}
	streamTest(t, g, func(t *testing.T, ask func(byte, int) (int, error)) {
		start := time.Now()
		time.AfterFunc(time.Second, g.end)
		if _, err := ask(1, 1); err == nil || time.Since(start) != time.Second {
			t.Errorf("%v after %s, want an error after a second", err, time.Since(start))
		}
	})
}
