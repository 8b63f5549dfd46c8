package meter

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// pulses is a gateway that only counts heartbeats.
type pulses struct {
	ingestv1.IngestServiceClient
	got  chan []byte
	fail atomic.Bool
}

func (p *pulses) SubmitHeartbeat(_ context.Context, r *ingestv1.SubmitHeartbeatRequest,
	_ ...grpc.CallOption) (*ingestv1.SubmitHeartbeatResponse, error) {
	fail := p.fail.Load() // before the test goes on
	p.got <- r.GetRecord()
	if fail {
		return nil, context.DeadlineExceeded
	}
	return &ingestv1.SubmitHeartbeatResponse{}, nil
}

// A meter that records nothing signs that it lives, with its newest counter; one
// that records does not.
func TestHeartbeatWhileNothingIsRecorded(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = -1 // the test gives the intervals
	m := openMeter(t, c)
	ticket, err := m.Record(t.Context(), capture(0))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	gateway, intervals, ended := &pulses{got: make(chan []byte)}, make(chan time.Time), make(chan struct{})
	go func() { m.sender.beat(ctx, gateway, intervals); close(ended) }()
	intervals <- time.Time{}
	b := heartbeatOf(t, m, <-gateway.got)
	if b.NewestCounter != ticket.Counter || b.NewestSample != ticket.Sample || b.MeterID != c.MeterID ||
		b.NetworkID != c.NetworkID {
		t.Errorf("heartbeat %+v, want one of counter %d and sample %s", b, ticket.Counter, ticket.Sample)
	}
	if b.KnownBlock.IsZero() || b.AtUnixNano < captureTime.UnixNano() {
		t.Errorf("heartbeat %+v names no block or no time", b)
	}
	gateway.fail.Store(true)
	intervals <- time.Time{}
	<-gateway.got
	if _, err := m.Record(t.Context(), capture(1)); err != nil {
		t.Fatal(err)
	}
	intervals <- time.Time{} // the sample is the sign of life
	intervals <- time.Time{}
	if b := heartbeatOf(t, m, <-gateway.got); b.NewestCounter != ticket.Counter+1 {
		t.Errorf("after another sample: %+v", b)
	}
	cancel()
	<-ended
	if got := m.Stats().Heartbeats; got != 1 {
		t.Errorf("%d heartbeats were taken, want the first alone", got)
	}
}

// Heartbeat sends one now, whatever was recorded, and hands the gateway's answer on.
func TestHeartbeatOnDemand(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	c := configOf(t, n, g)
	c.Heartbeat = -1
	m := openMeter(t, c)
	ticket := recordAll(t, m, 1)[0]
	must(t, m.Heartbeat(t.Context()))
	g.mu.Lock()
	got := g.heartbeats
	g.heartbeatError = reason.New(reason.TooSoon, "at most every 10 s")
	g.mu.Unlock()
	if len(got) != 1 || heartbeatOf(t, m, got[0]).NewestSample != ticket.Sample || m.Stats().Heartbeats != 1 {
		t.Errorf("%d heartbeats came, %d were counted", len(got), m.Stats().Heartbeats)
	}
	if err := m.Heartbeat(t.Context()); err == nil || m.Stats().Heartbeats != 1 {
		t.Errorf("a refused heartbeat: %v, %d counted", err, m.Stats().Heartbeats)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if err := m.Heartbeat(gone); err == nil {
		t.Error("a heartbeat after its time")
	}
	must(t, m.Close())
	if err := m.Heartbeat(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("a closed meter's heartbeat: %v", err)
	}
}

func TestNoHeartbeatIsSignedUntilEveryHoldIsReleased(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = -1 // the test gives the intervals
	c.OnAlarm = func(alarm Alarm) {
		if errors.Is(alarm.Err, ErrHeartbeatsHeld) {
			t.Errorf("a hold raised the alarm %s", alarm.Kind)
		}
	}
	m := openMeter(t, c)
	must(t, m.AwaitBlock(t.Context()))
	releaseFirst := m.HoldHeartbeats()
	releaseSecond := m.HoldHeartbeats()
	releaseFirst()
	releaseFirst() // this must not release the second hold
	if err := m.Heartbeat(t.Context()); !errors.Is(err, ErrHeartbeatsHeld) {
		t.Errorf("a heartbeat on demand: got %v, want ErrHeartbeatsHeld", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	gateway := &pulses{got: make(chan []byte, 2)}
	intervals := make(chan time.Time)
	var beating sync.WaitGroup
	beating.Go(func() { m.sender.beat(ctx, gateway, intervals) })
	intervals <- time.Time{}
	intervals <- time.Time{} // received only after the first interval was handled
	cancel()
	beating.Wait()
	if len(gateway.got) > 0 {
		t.Fatal("an idle interval produced a heartbeat during a hold")
	}

	ticket := recordAll(t, m, 1)[0]
	releaseSecond()
	must(t, m.sender.beatOnce(t.Context(), gateway))
	if b := heartbeatOf(t, m, <-gateway.got); b.NewestCounter != ticket.Counter {
		t.Errorf("after the hold: got counter %d, want %d", b.NewestCounter, ticket.Counter)
	}
}

// The SDK asks for the clock's state after it has read a heartbeat's time, so a capture can begin at that point.
func TestAHoldStopsAHeartbeatThatIsBeingPrepared(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = -1
	var opened atomic.Pointer[Meter]
	c.ClockSync = func() recordv1.ClockSync {
		if m := opened.Load(); m != nil {
			m.HoldHeartbeats()
		}
		return recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED
	}
	m := openMeter(t, c)
	opened.Store(m)
	if err := m.Heartbeat(t.Context()); !errors.Is(err, ErrHeartbeatsHeld) {
		t.Errorf("got %v, want ErrHeartbeatsHeld", err)
	}
}

// cut is a gateway whose stream ends while it is asked.
type cut struct {
	ingestv1.IngestServiceClient
	end func()
}

func (c *cut) SubmitHeartbeat(ctx context.Context, _ *ingestv1.SubmitHeartbeatRequest,
	_ ...grpc.CallOption) (*ingestv1.SubmitHeartbeatResponse, error) {
	c.end()
	<-ctx.Done()
	return nil, ctx.Err()
}

// A heartbeat that the end of its session cancels says why the session ended.
func TestHeartbeatSaysWhyTheSessionEnded(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = -1
	m := openMeter(t, c)
	recordAll(t, m, 1) // a block is known
	ctx, cancel := context.WithCancelCause(t.Context())
	refused := reason.New(reason.PermissionDenied, "the meter is barred")
	if err := m.sender.beatOnce(ctx, &cut{end: func() { cancel(refused) }}); !errors.Is(err, refused) {
		t.Errorf("%v, want %v", err, refused)
	}
}

// heartbeatOf reads a leaf and verifies the meter's signature.
func heartbeatOf(t *testing.T, m *Meter, leaf []byte) *heartbeat.Heartbeat {
	t.Helper()
	r, err := record.Parse(leaf)
	if err != nil {
		t.Fatal(err)
	}
	h, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
	if err != nil {
		t.Fatal(err)
	}
	kind, err := sample.KindOf(m.config.Signer.Public())
	if err != nil {
		t.Fatal(err)
	}
	key, err := signature.KeyOf(kind, m.config.Signer.Public())
	if err != nil || !signature.Verify(kind, key, heartbeat.Message(r.GetHeartbeat().GetHeartbeat()),
		r.GetHeartbeat().GetSignature()) {
		t.Errorf("the heartbeat does not verify (%v)", err)
	}
	return h
}

func TestHeartbeatIntervalIsBounded(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = leastHeartbeat - 1
	if _, err := Open(t.Context(), c); err == nil {
		t.Error("an interval below 10 s is taken")
	}
}

// Behind a proxy with a short timeout, no session lasts a whole interval.
func TestShortSessionsStillSendHeartbeats(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = time.Hour // the meter's own session sends none
	m := openMeter(t, c)
	must(t, m.AwaitBlock(t.Context()))
	sessions := newSender(m, m.sender.timing)
	gateway := &pulses{got: make(chan []byte, 8)}
	for i, session := range []struct {
		minute   int
		captures bool // just before the session
		want     int  // heartbeats so far
	}{
		{0, false, 0}, {40, false, 0}, {80, false, 1}, {120, false, 1}, {160, false, 1},
		{200, true, 1}, {240, false, 1}, {280, false, 2},
	} {
		if session.captures {
			recordAll(t, m, 1)
		}
		sessions.beatIfMissed(t.Context(), gateway, captureTime.Add(time.Duration(session.minute)*time.Minute))
		if len(gateway.got) != session.want {
			t.Fatalf("%d heartbeats after session %d, want %d", len(gateway.got), i+1, session.want)
		}
	}
}

// The ledger would refuse a second heartbeat as TOO_SOON, and Meter.Heartbeat would return that refusal.
func TestAMissedHeartbeatAnswersAWaitingCall(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	c.Heartbeat = time.Hour
	m := openMeter(t, c)
	must(t, m.AwaitBlock(t.Context()))
	sessions := newSender(m, m.sender.timing)
	gateway := &pulses{got: make(chan []byte, 8)}
	sessions.beatIfMissed(t.Context(), gateway, captureTime)

	answer := make(chan error, 1)
	sessions.demands = make(chan chan<- error, 1)
	sessions.demands <- answer
	sessions.beatIfMissed(t.Context(), gateway, captureTime.Add(2*time.Hour))
	if len(gateway.got) != 1 || len(answer) != 1 {
		t.Fatalf("%d heartbeats and %d answers, want one of each", len(gateway.got), len(answer))
	}
	must(t, <-answer)
}
