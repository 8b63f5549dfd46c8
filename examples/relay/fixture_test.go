package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/reach"
)

// fixture is a relay on a simulated clock, between a scripted meter and a gateway to a test ledger.
type fixture struct {
	ingestv1.IngestServiceClient
	t      *testing.T
	ledger *receipttest.Network
	relay  *relay
	in     *io.PipeWriter
	ended  chan error
	sample *statetest.Capture // the meter's first sample, which the ledger has
	block  string             // the plain line for the newest block

	mu      sync.Mutex // held by the test, except while it lets the relay run
	offline bool
	head    *ingestv1.GetHeadResponse
	answer  *ingestv1.SubmitResponse
	heard   []string

	deferred map[uint64]*ingestv1.SubmitResponse // by counter; these replace answer
	failure  error                               // ends each call of Submit
	attempts map[uint64][]time.Time              // when each counter was submitted
}

// withRelay runs a test after the relay's greeting. The gateway reports no position, and certifies f.sample.
// Each option changes the fixture before the relay starts.
func withRelay(t *testing.T, test func(t *testing.T, f *fixture), options ...func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for _, option := range options {
			option(f)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		reader, writer := io.Pipe()
		f.in = writer
		defer writer.Close()
		go func() { f.ended <- f.relay.run(t.Context(), reader) }()
		f.expect(0, emptyPlace, f.block)
		test(t, f)
	})
}

var emptyPlace = "place 0 " + strings.Repeat("0", 64)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newFixture(t *testing.T) *fixture {
	n := receipttest.Found(t, receipttest.Height(1))
	n.Register("m-1")
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(100, 3)})[0]
	measured := must(record.Parse(n.Store.Leaves[index])).GetMeasurement()

	f := &fixture{t: t, ledger: n, ended: make(chan error, 1),
		deferred: map[uint64]*ingestv1.SubmitResponse{}, attempts: map[uint64][]time.Time{}}
	f.sample = &statetest.Capture{Sample: must(sample.Parse(measured.GetHeader())), Signature: measured.GetSignature(),
		Raw: n.Raw(index)}
	f.block = fmt.Sprintf("block %d %s %d", n.Store.Head().Height, n.Store.Head().Header, n.Newest().MedianTime())
	f.head = &ingestv1.GetHeadResponse{Proof: f.prove(uint64(len(n.Store.Leaves) - 1)),
		Place: &ingestv1.MeterPlace{Told: true, Checkpoint: n.Newest().Text()}}
	f.answer = receiptOf(n.Receipt(index))
	f.relay = &relay{receipts: t.TempDir(), out: f, log: io.Discard, network: &network{
		meterID: "m-1", gateway: f, path: must(reach.New("127.0.0.1:1")), verifier: meter.NewVerifier(n.Trust())}}
	return f
}

func (f *fixture) prove(index uint64) []byte {
	n := f.ledger
	return must(tlog.NewProof(n.Store.Leaves[index], index, n.Path(index), n.Newest())).Text()
}

func receiptOf(text []byte) *ingestv1.SubmitResponse {
	receipt := &ingestv1.Receipt{Receipt: text}
	return &ingestv1.SubmitResponse{Answer: &ingestv1.SubmitResponse_Receipt{Receipt: receipt}}
}

func refusalOf(why string, permanent bool) *ingestv1.SubmitResponse {
	refusal := &ingestv1.Refusal{Reason: why, Permanent: permanent}
	return &ingestv1.SubmitResponse{Answer: &ingestv1.SubmitResponse_Refusal{Refusal: refusal}}
}

func lineOf(c *statetest.Capture) string {
	return fmt.Sprintf(`{"header":"%x","signature":"%x","digest":%q,"raw_vector":"%x"}`,
		must(c.Sample.Encode()), c.Signature, c.Sample.Digest, c.Raw)
}

func (f *fixture) GetHead(context.Context, *ingestv1.GetHeadRequest,
	...grpc.CallOption) (*ingestv1.GetHeadResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.offline {
		return nil, errors.New("offline")
	}
	return proto.CloneOf(f.head), nil
}

func (f *fixture) Submit(_ context.Context, request *ingestv1.SubmitRequest,
	_ ...grpc.CallOption) (*ingestv1.SubmitResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.offline {
		return nil, errors.New("offline")
	}
	counter := must(sample.Parse(request.GetHeader())).Counter
	f.attempts[counter] = append(f.attempts[counter], time.Now())
	return cmp.Or(f.deferred[counter], f.answer), f.failure
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.heard = append(f.heard, strings.Split(strings.TrimSuffix(string(p), "\n"), "\n")...)
	return len(p), nil
}

func (f *fixture) send(line string) {
	f.mu.Unlock()
	defer f.mu.Lock()
	io.WriteString(f.in, line+"\n")
	synctest.Wait()
}

// listen lets the relay run for d, and returns the lines since the last call.
func (f *fixture) listen(d time.Duration) []string {
	f.mu.Unlock()
	<-time.After(d)
	synctest.Wait()
	f.mu.Lock()
	heard := f.heard
	f.heard = nil
	return heard
}

func (f *fixture) expect(d time.Duration, want ...string) {
	f.t.Helper()
	if got := f.listen(d); !slices.Equal(got, want) {
		f.t.Fatalf("the meter got %q, want %q", got, want)
	}
}
