package attack

import (
	"context"
	"crypto"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/vector"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	retryAfter = 50 * time.Millisecond
	maxTries   = 200
)

// sensor is a registered meter that signs arbitrary samples.
type sensor struct {
	stage  *stage
	id     string
	key    crypto.Signer
	tls    *identity.Node
	ingest ingestv1.IngestServiceClient

	first    *ingestv1.SubmitRequest // the first sample, which has a receipt
	counter  uint64                  // counter of the newest sample
	previous digest.Digest
}

// sensor generates a meter's keys, registers the meter as the notified body, and makes one measurement, so that all
// nodes involved know the meter.
func (s *stage) sensor(ctx context.Context, id string) (*sensor, error) {
	m, err := s.unregistered(id)
	if err != nil {
		return nil, err
	}
	registered := devnet.SimulatedAs(s.of, id, m.key.Public(), m.tls)
	height, err := s.network.Register(ctx, s.approvals, registered)
	if err != nil {
		return nil, err
	}
	if err := s.known(ctx, height); err != nil {
		return nil, err
	}
	m.first, err = m.honest(ctx)
	return m, err
}

// unregistered generates a meter's keys without registering it.
func (s *stage) unregistered(id string) (*sensor, error) {
	key, tls, err := devnet.GenerateMeterKeys(s.network.MeterDir(id), statement.Ed25519)
	if err != nil {
		return nil, err
	}
	connection, err := s.dial(devnet.Gateway, tls)
	if err != nil {
		return nil, err
	}
	return &sensor{stage: s, id: id, key: key, tls: tls, ingest: ingestv1.NewIngestServiceClient(connection)}, nil
}

// recording returns a recording of a typical value, such as a vehicle at 80 km/h.
func (s *stage) recording() ([][]int16, error) {
	usual := s.of.Simulator.Usual
	r, err := s.of.Simulator.Record(instrument.Conditions{Parameters: s.of.Current().Typical, Channels: s.of.Channels,
		SampleRateMillihertz: s.of.SampleRateMillihertz, Varied: usual[len(usual)/2]}, instrument.NewRand(1, 1))
	return r.Samples, err
}

// capture builds the next sample, lets the caller modify it, and signs it with the given key.
func (m *sensor) capture(ctx context.Context, key crypto.Signer,
	change ...func(*sample.Header)) (*ingestv1.SubmitRequest, *sample.Sample, error) {
	height, block, err := m.stage.head(ctx)
	if err != nil {
		return nil, nil, err
	}
	channels, err := m.stage.recording()
	if err != nil {
		return nil, nil, err
	}
	raw, err := vector.Encode(recordv1.Encoding_ENCODING_RICE, channels)
	if err != nil {
		return nil, nil, err
	}
	h := &sample.Header{
		NetworkID: m.stage.networkID, MeterID: m.id, Counter: m.counter + 1, Previous: m.previous,
		CapturedAtUnixNano: time.Now().UnixNano(), ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
		KnownHeight: height, KnownBlock: block, Channels: uint32(len(channels)),
		SamplesPerChannel:    uint32(len(channels[0])),
		SampleRateMillihertz: m.stage.of.SampleRateMillihertz, Encoding: recordv1.Encoding_ENCODING_RICE,
		RawDigest: sample.DigestRaw(raw),
	}
	for _, f := range change {
		f(h)
	}
	signed, sig, err := sample.Sign(key, h)
	if err != nil {
		return nil, nil, err
	}
	return &ingestv1.SubmitRequest{Header: signed.Bytes, Signature: sig, RawVector: raw}, signed, nil
}

// send submits a sample to the gateway. It returns nil if the sample gets a receipt.
func (m *sensor) send(ctx context.Context, request *ingestv1.SubmitRequest) error {
	response, err := m.ingest.Submit(ctx, request)
	if err != nil {
		return err
	}
	switch {
	case response.GetReceipt() != nil:
		return nil
	case response.GetRefusal() != nil:
		return &reason.Error{Reason: reason.Reason(response.GetRefusal().GetReason()),
			Detail: response.GetRefusal().GetDetail()}
	}
	return fmt.Errorf("meter %s: the gateway has no answer yet", m.id)
}

// honest makes one valid measurement.
func (m *sensor) honest(ctx context.Context) (*ingestv1.SubmitRequest, error) {
	request, signed, err := m.capture(ctx, m.key)
	if err != nil {
		return nil, err
	}
	if err := patiently(ctx, func() error { return m.send(ctx, request) }); err != nil {
		return nil, fmt.Errorf("an honest sample: %w", err)
	}
	m.counter, m.previous = signed.Counter, signed.Digest
	return request, nil
}

// patiently retries while the refusal is transient, as a meter's outbox does. The caller may know a newer block than
// the node that answers.
func patiently(ctx context.Context, ask func() error) error {
	err := ask()
	for tries := 0; err != nil && tries < maxTries && !rpcerror.Permanent(reason.Of(err)); tries++ {
		if err := devnet.Pause(ctx, retryAfter); err != nil {
			return err
		}
		err = ask()
	}
	return err
}

// attempt sends a sample that must be refused, and then a valid one that must be accepted. This shows that the
// attack does not harm the meter.
func (m *sensor) attempt(ctx context.Context, request *ingestv1.SubmitRequest, want reason.Reason) (string, error) {
	seen, err := wantRefusal(m.send(ctx, request), want)
	if err != nil {
		return "", err
	}
	_, err = m.honest(ctx)
	return seen, err
}

// head returns the newest block that the gateway proves.
func (s *stage) head(ctx context.Context) (uint64, digest.Digest, error) {
	response, err := s.gateway.GetHead(ctx, &ingestv1.GetHeadRequest{})
	if err != nil {
		return 0, digest.Zero, err
	}
	proof, err := tlog.ParseProof(response.GetProof())
	if err != nil {
		return 0, digest.Zero, err
	}
	r, err := record.Parse(proof.Extra)
	if err != nil {
		return 0, digest.Zero, err
	}
	return r.GetBlockHeader().GetHeight(), record.HeaderDigest(proof.Extra), nil
}
