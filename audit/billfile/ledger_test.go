package billfile_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/vector"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const quarter = 15 * time.Minute

// slotTime returns the start of a numbered quarter hour. Slot 0 begins on a Friday at 22:00 UTC.
func slotTime(slot int) time.Time {
	return time.Date(2026, time.January, 2, 22, 0, 0, 0, time.UTC).Add(time.Duration(slot) * quarter)
}

func slots(from, until int) bills.Options {
	return bills.Options{FromUnixNano: slotTime(from).UnixNano(), UntilUnixNano: slotTime(until).UnixNano()}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A ledger is the real state transition in memory, with two interval meters that count in mWh.
type ledger struct {
	*receipttest.Network
	home, neighbour *statetest.Meter
	registration    uint64 // the index of home's
	served          *replica
}

func newLedger(t testing.TB, recordVersion uint32) *ledger {
	module := receipttest.Algorithm{
		Module: instrument.ModuleNamed("interval").Bytes(),
		Schema: approval.SchemaOf(interval.Schema()),
	}
	l := &ledger{Network: receipttest.FoundUnder(t, module, recordVersion)}
	l.neighbour, _ = l.register("neighbour")
	l.home, l.registration = l.register("home")
	return l
}

func (l *ledger) register(id string) (meter *statetest.Meter, index uint64) {
	meter = &statetest.Meter{Network: l.Network.Network, ID: id, Key: statetest.Key(id), Counter: 1}
	registration := l.MeterRegistration(id, meter.Key)
	registration.Channels = interval.Channels
	registration.SampleRateMillihertz = interval.RateMillihertz
	registration.Parameters = []int64{1_000_000, 0, 5000, 15, 1_000_000_000}
	return meter, l.Accept(l.Sign(registration, statetest.Body()))
}

// waitUntil advances the clock, unless that time has passed.
func (l *ledger) waitUntil(at time.Time) { l.NowUnix = max(l.NowUnix, at.Unix()) }

func (l *ledger) now() time.Time { return time.Unix(l.NowUnix, 0).UTC() }

// sign has a meter sign a table now.
func sign(meter *statetest.Meter, table interval.Sample) *statetest.Capture {
	channels := table.Channels()
	raw := must(vector.Encode(recordv1.Encoding_ENCODING_INT16, channels))
	signed := meter.Capture(func(h *sample.Header) {
		h.Channels = interval.Channels
		h.SamplesPerChannel = uint32(len(channels[0]))
		h.SampleRateMillihertz = interval.RateMillihertz
		h.RawDigest = sample.DigestRaw(raw)
	})
	signed.Raw = raw
	return signed
}

// deliver computes the results of samples, and records them in one block.
func (l *ledger) deliver(samples ...*statetest.Capture) {
	l.TB.Helper()
	batch := l.Batch(samples...)
	for i, s := range samples {
		meter := must(state.GetMeter(l.Store, s.Sample.MeterID))
		input := must(claim.Input(must(state.ParametersAt(meter, s.Sample.CapturedAtUnixNano)), s.Sample, s.Raw))
		batch.Claims[i].Input = claim.InputDigest(input)
		batch.Claims[i].Result = interval.Measure(input)
		if l.now().UnixNano()-s.Sample.CapturedAtUnixNano > l.Config.GetLimits().GetLatenessBoundNano() {
			batch.Measurements[i].Disposition = recordv1.Disposition_DISPOSITION_LATE
		}
	}
	for _, outcome := range l.Submit(batch.Records(), batch.Raw) {
		if !outcome.Accepted {
			l.TB.Fatalf("a sample is refused: %s: %s", outcome.Reason, outcome.Detail)
		}
	}
}

func (l *ledger) rollOver() {
	key := statetest.Key(fmt.Sprint("home from ", l.home.Counter))
	l.Accept(l.Sign(&recordv1.MeterKeyRollover{
		Header:       l.Header(record.SubjectMeter("home")),
		MeterId:      "home",
		Key:          statetest.Tagged(signature.Ed25519ZIP215, key),
		FirstCounter: l.home.Counter,
	}, statetest.Body(), l.home.Key))
	l.home.Key = key
}

// setParameter changes one of home's parameters from the next second onwards.
func (l *ledger) setParameter(index int, value int64) {
	l.NowUnix++
	l.Verify("home", "next certificate")
	next := l.Parameters("home", l.now().UnixNano())
	next.Parameters = slices.Clone(next.GetParameters())
	next.Parameters[index] = value
	l.Accept(l.Sign(next, statetest.Body()))
}

func (l *ledger) decommission() {
	l.NowUnix++
	l.Accept(l.Sign(&recordv1.MeterStatus{
		Header:              l.Header(record.SubjectMeter("home")),
		MeterId:             "home",
		Action:              recordv1.MeterAction_METER_ACTION_DECOMMISSION,
		EffectiveAtUnixNano: l.now().UnixNano(),
	}, statetest.Body()))
}

func (l *ledger) doubt(subject string, from, until time.Time) {
	span := &recordv1.CaptureSpan{FromUnixNano: from.UnixNano(), UntilUnixNano: until.UnixNano()}
	l.Accept(l.Sign(l.Doubt(subject, span), statetest.Body()))
}

// deliverCanary records a commitment to a signal, and then the signal. It returns the reveal, which is not recorded.
func (l *ledger) deliverCanary(signal *statetest.Capture) (reveal []byte) {
	id := fmt.Sprint("test-", len(l.Store.Leaves))
	expectation := must(wire.Encode(&recordv1.CanaryExpectation{
		Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{
			MeterId:   signal.Sample.MeterID,
			Counter:   signal.Sample.Counter,
			RawDigest: signal.Sample.RawDigest.Bytes(),
			Result:    statetest.Result(interval.Valid, 1),
		}},
	}))
	l.Accept(l.Sign(&recordv1.CanaryCommitment{
		Header:       l.Header(record.SubjectCanary(id)),
		CanaryId:     id,
		NotifiedBody: "nb",
		Commitment:   state.CanaryCommitment(expectation).Bytes(),
	}, statetest.Body()))
	l.deliver(signal)
	return l.Sign(&recordv1.CanaryReveal{
		Header:       l.Header(record.SubjectCanary(id)),
		CanaryId:     id,
		NotifiedBody: "nb",
		Expectation:  expectation,
		Verdicts:     []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH},
	}, statetest.Body())
}

// reader returns a client of the ledger, which is valid until the next block.
func (l *ledger) reader() bills.Ledger {
	if height := l.Store.Head().Height; l.served == nil || l.served.height != height {
		l.served = &replica{
			Replica:     periodtest.New(l.Network.Network),
			ledger:      l,
			height:      height,
			nodes:       l.Nodes(),
			certificate: l.Newest(),
		}
	}
	return bills.Ledger{Client: l.served, Trust: l.Trust()}
}

// file returns home's bill and its file.
func (l *ledger) file(o bills.Options) (*bills.Bill, *bills.File) {
	l.TB.Helper()
	bill, file, err := l.reader().File(l.TB.Context(), "home", o)
	if err != nil {
		l.TB.Fatal(err)
	}
	return bill, file
}

func (l *ledger) verify(content []byte) (*billfile.Verified, error) {
	return billfile.Verify("bill.zip", content, receiptcheck.Options{Trust: l.Trust()})
}

// A replica adds receipts and bundles to a periodtest.Replica.
type replica struct {
	*periodtest.Replica
	ledger      *ledger
	height      uint64
	nodes       tlog.Nodes
	certificate *tlog.Certificate
}

func (r *replica) path(index uint64) []digest.Digest {
	return must(tlog.InclusionProof(r.nodes, index, r.certificate.Checkpoint.Size))
}

func (r *replica) receipt(index uint64) []byte {
	return must(receipt.Build(r.ledger.Store.Leaves[index], index, r.path(index), r.certificate))
}

func (r *replica) ListMeasuredValues(ctx context.Context, request *ledgerv1.ListMeasuredValuesRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasuredValuesResponse, error) {
	next, _ := strconv.ParseUint(request.GetPageToken(), 10, 64) // 0 without a token
	page := must(r.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{
		MeterId:                 request.GetMeterId(),
		FromCounter:             max(next, request.GetFromCounter()),
		FromCapturedAtUnixNano:  request.GetFromCapturedAtUnixNano(),
		UntilCapturedAtUnixNano: request.GetUntilCapturedAtUnixNano(),
		PageSize:                100,
	}))
	response := new(ledgerv1.ListMeasuredValuesResponse)
	for _, listed := range page.GetMeasurements() {
		counter := must(receipt.ParseMeasurement(listed.GetRecord())).Sample.Counter
		if last := request.GetUntilCounter(); last > 0 && counter > last {
			return response, nil
		}
		response.Measurements = append(response.Measurements,
			&ledgerv1.MeasuredValues{Counter: counter, Index: listed.GetIndex(), Receipt: r.receipt(listed.GetIndex())})
		next = counter + 1
	}
	if page.GetNextPageToken() != "" {
		response.NextPageToken = fmt.Sprint(next)
	}
	return response, nil
}

func (r *replica) GetReceipt(_ context.Context, request *ledgerv1.GetReceiptRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetReceiptResponse, error) {
	wanted := request.GetMeasurement()
	index, found, err := state.IndexOf(r.ledger.Store, wanted.GetMeterId(), wanted.GetCounter())
	if !found {
		return nil, reason.New(reason.NotFound, "no such counter")
	}
	return &ledgerv1.GetReceiptResponse{Receipt: r.receipt(index)}, err
}

func (r *replica) GetBundle(_ context.Context, request *ledgerv1.GetBundleRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	wanted := request.GetMeasurement()
	index, _, err := state.IndexOf(r.ledger.Store, wanted.GetMeterId(), wanted.GetCounter())
	if err != nil {
		return nil, err
	}
	bundle := r.ledger.BundleWithStanding(index)
	if bundle.GetConfig().GetIndex() > index {
		bundle.Config = r.ledger.Prove(0) // no test has more than two configurations
	}
	encoded, err := receipt.BuildBundle(bundle)
	return &ledgerv1.GetBundleResponse{Bundle: encoded, RegisterProof: r.ledger.RegisterProof(bundle)}, err
}
