package affected_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/vector"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
)

const fleetSize = 10

// fleet builds a random ledger of many scales.
type fleet struct {
	*receipttest.Network
	random *rand.Rand
	tests  int
}

func newFleet(t *testing.T, random *rand.Rand) *fleet {
	f := &fleet{Network: receipttest.FoundUnder(t, measurementstest.Mass(), state.RegisterSince), random: random}
	f.publishTable()
	for i := range fleetSize {
		f.NationalTable = []string{"br", ""}[i%2]
		f.Register(fmt.Sprintf("m-%d", i))
	}
	return f
}

func (f *fleet) publishTable() {
	table := f.Table("br")
	table.Value = "mass"
	table.Unit = "kg"
	table.Scale = -3
	f.Accept(f.Sign(table, statetest.Body()))
	f.NowUnix += 60
}

func (f *fleet) measure(meter string, height int16, change func(*sample.Header)) {
	f.Measure([]int{0, 1}, receipttest.Capture{Meter: meter, Samples: receipttest.Pulse(height, 5), Header: change})
}

func (f *fleet) must(err error) {
	f.TB.Helper()
	if err != nil {
		f.TB.Fatal(err)
	}
}

// play adds some events. The last meter never measures.
func (f *fleet) play(events int) {
	for range events {
		f.NowUnix += 600
		meter := fmt.Sprintf("m-%d", f.random.IntN(fleetSize-1))
		switch f.random.IntN(16) {
		case 0:
			f.measure(meter, 3, nil) // refused
		case 1:
			f.measure(meter, 900, func(h *sample.Header) { // after a sample that was lost
				h.Counter++
				h.Previous = digest.Digest{1}
			})
		case 2, 3, 4:
			f.beat(meter, uint64(f.random.IntN(3)/2))
		case 5:
			f.LayAnew(meter, 9)
		case 6:
			about := []string{record.SubjectMeter(meter), record.SubjectAlgorithm(f.Algorithm)}[f.random.IntN(2)]
			span := &recordv1.CaptureSpan{FromUnixNano: (f.NowUnix - 3000) * statetest.Second,
				UntilUnixNano: f.NowUnix * statetest.Second}
			f.Accept(f.Sign(f.Doubt(about, span), statetest.Body()))
		case 7:
			f.test(meter)
		case 8:
			f.publishTable()
		default:
			f.measure(meter, 900, nil)
		}
	}
}

// beat adds a heartbeat of a meter, which names some samples that have not arrived.
func (f *fleet) beat(meter string, unsent uint64) {
	chain, err := state.GetMeterChain(f.Store, meter)
	f.must(err)
	if pulse, _ := state.GetMeterPulse(f.Store, meter); pulse.GetNewestCounter() > chain.GetNewestCounter() {
		return
	}
	head := f.Store.Head()
	h := &heartbeat.Heartbeat{NetworkID: f.ID, MeterID: meter, NewestCounter: chain.GetNewestCounter() + unsent,
		AtUnixNano: f.NowUnix * statetest.Second, ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
		KnownHeight: head.Height, KnownBlock: head.Header}
	copy(h.NewestSample[:], chain.GetNewestSample())
	if unsent > 0 {
		h.NewestSample = digest.Digest{1}
	}
	leaf, err := heartbeat.Sign(statetest.Key("meter/"+meter), h)
	f.must(err)
	f.Accept(leaf)
}

// test adds a canary test with one signal, and its reveal.
func (f *fleet) test(meter string) {
	chain, err := state.GetMeterChain(f.Store, meter)
	f.must(err)
	raw, err := vector.Encode(recordv1.Encoding_ENCODING_INT16, receipttest.Pulse(800, 5))
	f.must(err)
	signal := &recordv1.CanaryVector{MeterId: meter, Counter: chain.GetNewestCounter() + 1,
		RawDigest: sample.DigestRaw(raw).Bytes(), Result: statetest.Result(0, 1, 2, 3)}
	expectation := wire.MustEncode(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{signal}})
	f.tests++
	id := fmt.Sprintf("test-%d", f.tests)
	f.Accept(f.Sign(&recordv1.CanaryCommitment{Header: f.Header(record.SubjectCanary(id)), CanaryId: id,
		NotifiedBody: "nb", Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
	f.measure(meter, 800, nil)
	f.Accept(f.Sign(&recordv1.CanaryReveal{Header: f.Header(record.SubjectCanary(id)), CanaryId: id, NotifiedBody: "nb",
		Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH}},
		statetest.Body()))
}

// scope finds the scope of a question on the ledger so far.
func (f *fleet) scope(q affected.Question) (*affected.Scope, error) {
	replica := history.Replica{Client: &measurementstest.Replica{N: f.Network}}
	register, err := replica.Register(context.Background(), f.Trust())
	f.must(err)
	return affected.Find(register, q)
}

// fleetReplica serves both blocks and receipts, and counts the requests for bundles.
type fleetReplica struct {
	*periodtest.Replica
	receipts   *measurementstest.Replica
	restricted bool // only observers may read the measurements in blocks
	bundles    atomic.Int64
}

func (f *fleet) replica() *fleetReplica {
	return &fleetReplica{Replica: periodtest.New(f.Network.Network), receipts: &measurementstest.Replica{N: f.Network}}
}

func (r *fleetReplica) GetBundle(ctx context.Context, q *ledgerv1.GetBundleRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	r.bundles.Add(1)
	return r.receipts.GetBundle(ctx, q)
}

func (r *fleetReplica) GetReceipt(ctx context.Context, q *ledgerv1.GetReceiptRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetReceiptResponse, error) {
	return r.receipts.GetReceipt(ctx, q)
}

func (r *fleetReplica) ListMeasuredValues(ctx context.Context, q *ledgerv1.ListMeasuredValuesRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasuredValuesResponse, error) {
	page, err := r.receipts.ListMeasuredValues(ctx, q)
	if err != nil {
		return nil, err
	}
	meter, err := state.GetMeter(r.Network.Store, q.GetMeterId())
	if err != nil {
		return nil, err
	}
	for _, listed := range page.GetMeasurements() {
		m, err := receipt.ParseMeasurement(r.Network.Store.Leaves[listed.GetIndex()])
		if err != nil {
			return nil, err
		}
		parameters, err := state.ParametersAt(meter, m.Sample.CapturedAtUnixNano)
		if err != nil {
			return nil, err
		}
		if parameters.NationalTable == "" {
			listed.Considered = nil
		}
	}
	return page, nil
}

func (r *fleetReplica) StreamBlocks(ctx context.Context, q *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	if r.restricted && q.GetView() == blocks.Records {
		return nil, reason.New(reason.PermissionDenied, "only observers may read all measurements")
	}
	return r.Replica.StreamBlocks(ctx, q)
}

// answer returns the rows of a scope as lines of JSON, followed by the total. An output file already has the given
// rows.
func (f *fleet) answer(r *fleetReplica, scope *affected.Scope, have []measurements.Place) ([]string, error) {
	reader := scope.Reader(r, affected.Options{Trust: f.Trust()})
	for _, place := range have {
		f.must(reader.Have(place))
	}
	var lines []string
	add := func(v any) {
		line, err := json.Marshal(v)
		f.must(err)
		lines = append(lines, string(line))
	}
	for row, err := range reader.Rows(f.TB.Context()) {
		if err != nil {
			return nil, err
		}
		add(row)
	}
	add(reader.Total)
	return lines, nil
}

// placesOf returns every second row of an answer, as a file has it.
func (f *fleet) placesOf(lines []string) (places []measurements.Place) {
	for i := 0; i < len(lines)-1; i += 2 {
		var row measurements.Row
		f.must(json.Unmarshal([]byte(lines[i]), &row))
		places = append(places, measurements.Place{Meter: row.Meter, Counter: row.Counter, Record: row.Record,
			CapturedAt: row.CapturedAt})
	}
	return places
}

func TestAScanGivesTheSameAnswerAsReceipts(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	f := newFleet(t, random)
	start := f.NowUnix
	f.play(60)
	at := func(percent int64) int64 { return (start + (f.NowUnix-start)*percent/100) * statetest.Second }
	var scopes []*affected.Scope
	for _, period := range [][2]int64{{0, 0}, {at(40), 0}, {0, at(50)}, {at(30), at(70)}, {at(90), at(95)}} {
		scope, err := f.scope(affected.Question{Module: "test", FromUnixNano: period[0], UntilUnixNano: period[1]})
		f.must(err)
		scopes = append(scopes, scope)
	}
	// The scopes lack these statements.
	f.NowUnix += 600
	f.test("m-1")
	f.Accept(f.Sign(f.BrokenSeal("m-2", at(20)), statetest.Body()))
	f.Accept(f.Sign(f.Doubt("meter/m-3", &recordv1.CaptureSpan{FromUnixNano: at(50)}), statetest.Body()))

	for i, scope := range scopes {
		var have []measurements.Place
		for _, file := range []string{"new", "continued"} {
			affected.SetLimits(t, math.MaxInt, 0)
			want, err := f.answer(f.replica(), scope, have)
			f.must(err)
			for _, maxBytes := range []int{math.MaxInt, 12_000, 1} { // one scan, several, and none that fits
				affected.SetLimits(t, 1, maxBytes)
				r := f.replica()
				got, err := f.answer(r, scope, have)
				f.must(err)
				if !slices.Equal(got, want) {
					t.Fatalf("period %d, %s file, %d bytes: the scan gives\n%s\nand receipts give\n%s", i, file, maxBytes,
						without(got, want), without(want, got))
				}
				if n := r.bundles.Load(); maxBytes == math.MaxInt && n > 0 {
					t.Errorf("period %d, %s file: the scan needs %d bundles", i, file, n)
				}
			}
			have = f.placesOf(want)
		}
	}
}

// without joins the lines that are not among the others.
func without(lines, others []string) string {
	isOther := func(line string) bool { return slices.Contains(others, line) }
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), isOther), "\n")
}

// measured returns a fleet in which each meter has measured once, and the scope of its module.
func measured(t *testing.T) (*fleet, *affected.Scope) {
	f := newFleet(t, nil)
	for i := range fleetSize {
		f.measure(fmt.Sprintf("m-%d", i), 900, nil)
	}
	scope, err := f.scope(affected.Question{Module: "test"})
	f.must(err)
	return f, scope
}

func TestAScanReportsAReplicaThatAltersABlock(t *testing.T) {
	f, scope := measured(t)
	height := f.Store.Head().Height - 3
	for name := range blockstest.Lies {
		r := f.replica()
		r.Lie(name, height, blocks.Records)
		if _, err := f.answer(r, scope, nil); !errors.Is(err, history.ErrRefuted) {
			t.Errorf("%s: got %v, want a refutation", name, err)
		}
	}
	r := f.replica()
	r.Serve = func(b *ledgerv1.StreamBlocksResponse, view ledgerv1.StreamView) []*ledgerv1.StreamBlocksResponse {
		if b.GetHeight() == height && view == blocks.Records {
			b.Certificate = f.Certificate(height - 1)
		}
		return []*ledgerv1.StreamBlocksResponse{b}
	}
	if _, err := f.answer(r, scope, nil); !errors.Is(err, history.ErrRefuted) {
		t.Errorf("the certificate of another block: got %v, want a refutation", err)
	}
}

func TestReceiptsReplaceAScanThatIsNotAllowed(t *testing.T) {
	f, scope := measured(t)
	r := f.replica()
	r.restricted = true
	lines, err := f.answer(r, scope, nil)
	if err != nil || len(lines) != fleetSize+1 || r.bundles.Load() != fleetSize {
		t.Errorf("got %d lines from %d bundles (%v)", len(lines), r.bundles.Load(), err)
	}
}
