package bench

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// fate is the outcome of one measurement.
type fate uint8

const (
	unanswered fate = iota
	certified
	refused
)

// sender is one client: a meter with its key, its chain and its connection. A site controller uses only the
// connection.
type sender struct {
	run        *run
	id         string
	key        crypto.Signer
	tls        *identity.Node
	connection *grpc.ClientConn            // nil while the client is cut off
	transport  transport                   // over connection
	dial       func(context.Context) error // connects again, as connect did
	forgets    bool                        // keeps only the end of the chain, and no fates
	neighbour  bool                        // see neighbours

	mu         sync.Mutex      // guards the rest
	samples    []digest.Digest // indexed by counter minus one
	fates      []fate          // indexed likewise
	forgotten  uint64          // samples before the first in samples; 0 unless forgets is set
	capturedAt int64           // capture time of the newest sample, in Unix nanoseconds
}

// connect opens the sender's connection as the SDK does. It returns after the handshake, so that the handshake is not
// measured. Streams end when the context life ends.
func (s *sender) connect(ctx, life context.Context, gateway devnet.Node) error {
	s.dial = func(ctx context.Context) error { return s.connect(ctx, life, gateway) }
	spki, err := digest.Parse(gateway.SPKI)
	if err != nil {
		return err
	}
	config := s.tls.ClientTLS(identity.Pin(identity.SPKI(spki)))
	connection, err := grpc.NewClient(gateway.Address, append(meter.TransportOptions(),
		grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithUserAgent(userAgent))...)
	if err != nil {
		return err
	}
	s.connection = connection
	client := ingestv1.NewIngestServiceClient(connection)
	s.transport = newStreams(life, client)
	if s.run.Call == CallUnary {
		s.transport = unary{client}
	}
	return ready(ctx, connection)
}

// cutOff closes the connection. No sample may be in flight.
func (s *sender) cutOff() error {
	err := s.connection.Close()
	s.connection, s.transport = nil, nil
	return err
}

// ready waits for the handshake.
func ready(ctx context.Context, connection *grpc.ClientConn) error {
	for {
		connection.Connect()
		state := connection.GetState()
		if state == connectivity.Ready {
			return nil
		}
		if !connection.WaitForStateChange(ctx, state) {
			return fmt.Errorf("the connection is %v: %w", state, context.Cause(ctx))
		}
	}
}

// userAgent is the generator's name in the gateway's log.
const userAgent = "lacre-bench"

// shot is one signed sample in flight.
type shot struct {
	meter   string
	counter uint64
	id      digest.Digest
	request *ingestv1.SubmitRequest
	retries int // number of times that it was resent
}

// sign creates the next sample of the meter's chain from a vector and the block that the meter knows.
func (s *sender) sign(raw []byte, known meter.KnownBlock) (*shot, error) {
	encoding, err := s.run.encoding()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := max(time.Now().UnixNano(), s.capturedAt)
	header := &sample.Header{
		NetworkID: s.run.networkID, MeterID: s.id, Counter: s.forgotten + uint64(len(s.samples)) + 1,
		CapturedAtUnixNano: now, ClockSync: recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
		KnownHeight: known.Height, KnownBlock: known.Header,
		Channels: uint32(s.run.Channels), SamplesPerChannel: uint32(s.run.Samples),
		SampleRateMillihertz: s.run.sampleRateMillihertz(), Encoding: encoding, RawDigest: sample.DigestRaw(raw),
	}
	if n := len(s.samples); n > 0 {
		header.Previous = s.samples[n-1]
	}
	signed, signature, err := sample.Sign(s.key, header)
	if err != nil {
		return nil, err
	}
	if s.forgets {
		s.samples = s.samples[:0]
		s.fates = s.fates[:0]
		s.forgotten = header.Counter - 1
	}
	s.samples = append(s.samples, signed.Digest)
	s.fates = append(s.fates, unanswered)
	s.capturedAt = now
	return &shot{meter: s.id, counter: header.Counter, id: signed.Digest,
		request: &ingestv1.SubmitRequest{Header: signed.Bytes, Signature: signature, RawVector: raw}}, nil
}

func (s *sender) settle(counter uint64, f fate) {
	if s.forgets {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fates[counter-1] = f
}

// errRefused reports that a sample was refused permanently.
var errRefused = errors.New("refused")

const (
	// reconnectDelay is the first pause after a broken connection.
	reconnectDelay = 100 * time.Millisecond
	// retryDelay is the first pause after PENDING, or after a transient refusal without a hint.
	retryDelay = 250 * time.Millisecond
	// maxRetryDelay bounds both pauses.
	maxRetryDelay = 30 * time.Second
)

// backOff returns the pause before the sample is resent, as the SDK does: first doubles with each retry, and jitter
// takes off up to half. The jitter comes from the sample's digest.
func (s *shot) backOff(first time.Duration) time.Duration {
	longest := min(first<<min(s.retries, 20), maxRetryDelay)
	jitter := float64(s.id[s.retries%len(s.id)]) / 256
	return time.Duration(float64(longest) * (1 - jitter/2))
}

// begin signs a measurement, which must then be settled.
func (s *sender) begin(known meter.KnownBlock) (*shot, error) {
	tally := s.run.tally
	shot, err := s.sign(s.run.vectors.take(), known)
	if err != nil {
		err = fmt.Errorf("meter %s: %w", s.id, err)
		tally.unsigned(err)
		return nil, err
	}
	tally.begun.Add(1)
	r := shot.request
	tally.sentBytes.Add(int64(len(r.GetHeader()) + len(r.GetSignature()) + len(r.GetRawVector())))
	return shot, nil
}

// judge handles an answer or a transport error. The first result is the delay before resending the sample, or 0 if it
// is settled. A settled sample without a receipt yields an error.
func (s *sender) judge(shot *shot, response *ingestv1.SubmitResponse, broken error) (again time.Duration, err error) {
	tally := s.run.tally
	switch answer := response.GetAnswer().(type) {
	case *ingestv1.SubmitResponse_Receipt:
		return 0, s.take(shot, answer.Receipt.GetReceipt())
	case *ingestv1.SubmitResponse_Refusal:
		if answer.Refusal.GetPermanent() {
			s.settle(shot.counter, refused)
			tally.refuse(answer.Refusal.GetReason(),
				fmt.Sprintf("meter %s counter %d: %s", shot.meter, shot.counter, answer.Refusal.GetDetail()))
			return 0, errRefused
		}
		s.shed(answer.Refusal.GetReason())
		if hint := answer.Refusal.GetRetryAfterMillis(); hint > 0 {
			return time.Duration(hint) * time.Millisecond, nil
		}
		return shot.backOff(retryDelay), nil
	case *ingestv1.SubmitResponse_Pending:
		s.shed("PENDING")
		return shot.backOff(retryDelay), nil
	default:
		tally.broke(broken)
		return shot.backOff(reconnectDelay), nil
	}
}

// shed counts a transient refusal. Those of neighbours are counted separately.
func (s *sender) shed(reason string) {
	if s.neighbour {
		reason += " (neighbours)"
	}
	s.run.tally.shed(reason)
}

// take verifies a receipt and queues its endorsement set for verification.
func (s *sender) take(shot *shot, text []byte) error {
	r, err := s.run.verifier.Receipt(text, shot.id)
	if err != nil {
		s.run.tally.bad(fmt.Errorf("meter %s counter %d: %w", shot.meter, shot.counter, err))
		return err
	}
	s.settle(shot.counter, certified)
	tally := s.run.tally
	tally.certify(r, len(text))
	s.run.sets.note(shot.meter, r)
	return nil
}
