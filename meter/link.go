package meter

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// uplink observes the connection of one session, to distinguish a dead gateway from a slow link (docs/adr/0036). It
// is safe for concurrent use.
type uplink struct {
	socket    atomic.Pointer[net.TCPConn]
	heard     atomic.Uint64 // increases whenever anything arrives from the gateway
	handshake atomic.Int64  // duration of the TLS handshake
	calls     atomic.Int32  // calls awaiting an answer
	uploading atomic.Int64  // bytes of evidence in flight
	drained   atomic.Int64  // uptime at which the link last delivered part of a backlog
	misses    atomic.Int32  // number of consecutive sessions in which this gateway stopped responding
}

// linkState is a link at one moment.
type linkState struct {
	heard     uint64
	handshake time.Duration
	inFlight  uint64 // bytes of samples and evidence without an answer
	misses    int
	tcp       tcpState
}

// tcpState is what the kernel reports of a connection.
type tcpState struct {
	known     bool
	acked     uint64 // bytes that the peer acknowledged in order
	delivered uint32 // segments that the peer acknowledged, in any order
	received  uint32 // data segments received, in any order
	queued    uint64 // bytes written and not acknowledged
	unsent    bool   // some of the queued bytes have not been sent yet
	minRTT    time.Duration
	rto       time.Duration // retransmission timeout without backoff
}

func (l *uplink) state(sampleBytes int64) linkState {
	s := linkState{heard: l.heard.Load(), handshake: time.Duration(l.handshake.Load()),
		inFlight: uint64(sampleBytes + l.uploading.Load()), misses: int(l.misses.Load())}
	if socket := l.socket.Load(); socket != nil {
		s.tcp = readTCP(socket)
	}
	return s
}

// busy reports whether the link is working through a backlog, in which case late answers are not the gateway's fault.
func (l *uplink) busy(within time.Duration) bool {
	at := time.Duration(l.drained.Load())
	return at != 0 && uptime()-at < within
}

// heartbeatGrace is how long a heartbeat waits for its answer before the link is probed. Probing at once would double
// the traffic that a heartbeat causes.
const heartbeatGrace = 5 * time.Second

// intercept counts the calls that wait for an answer.
func (l *uplink) intercept(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	switch method {
	case ingestv1.IngestService_AwaitChange_FullMethodName: // this call is expected to stay unanswered for a long time
	case ingestv1.IngestService_SubmitHeartbeat_FullMethodName:
		late := time.AfterFunc(heartbeatGrace, func() { l.calls.Add(1) })
		defer func() {
			if !late.Stop() {
				l.calls.Add(-1)
			}
		}()
	default:
		l.calls.Add(1)
		defer l.calls.Add(-1)
	}
	return invoke(ctx, method, request, reply, conn, options...)
}

// observed wraps transport credentials to attach each connection to an uplink.
type observed struct {
	credentials.TransportCredentials
	link *uplink
}

// ClientHandshake implements credentials.TransportCredentials.
func (o observed) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	socket, _ := raw.(*net.TCPConn)
	if socket != nil {
		_ = socket.SetKeepAlive(false) // Go's default keep-alives use 18 MB a month; an error here only wastes traffic
		limitUnsent(socket)
		o.link.socket.CompareAndSwap(nil, socket)
	}
	o.link.heard.Add(1)
	begun := time.Now()
	conn, info, err := o.TransportCredentials.ClientHandshake(ctx, authority, &heardConn{raw, o.link})
	if err == nil {
		o.link.socket.Store(socket) // gRPC may have tried several addresses
		o.link.handshake.Store(int64(time.Since(begun)))
	}
	return conn, info, err
}

// Clone implements credentials.TransportCredentials.
func (o observed) Clone() credentials.TransportCredentials {
	return observed{o.TransportCredentials.Clone(), o.link}
}

type heardConn struct {
	net.Conn
	link *uplink
}

func (c *heardConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.link.heard.Add(uint64(n))
	return n, err
}

// probe makes one round trip to the gateway's process. Any answer counts, including a refusal.
func probe(ctx context.Context, conn grpc.ClientConnInterface) {
	_, _ = healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
}

// silence detects a dead link by comparing successive link states.
type silence struct {
	timing timing
	last   linkState
	length time.Duration // time without a sign of life while an answer is due

	// The following fields are set once the kernel has sent the probe.
	marked bool
	mark   uint64 // the value that tcpState.acked reaches when the probe is acknowledged
	beyond uint64 // bytes before the probe that were acknowledged, but may still be in a proxy's buffer
}

// helloBytes is about the size of a TLS ClientHello.
const helloBytes = 1500

// step processes the next state. It reports whether to probe the gateway, and whether to consider it dead.
func (s *silence) step(now linkState, due bool, elapsed time.Duration) (ask, dead bool) {
	last := s.last
	s.last = now
	if !due || now.heard != last.heard || now.tcp.received != last.tcp.received {
		s.length = 0
		s.marked = false
		s.beyond = 0
		return false, false
	}
	probed := s.length >= s.timing.probe
	s.length += elapsed
	if !probed {
		return s.length >= s.timing.probe, false
	}
	// Acknowledgements count only up to the probe: the kernel of a frozen gateway acknowledges later samples too.
	if (now.tcp.acked != last.tcp.acked || now.tcp.delivered != last.tcp.delivered) &&
		(!s.marked || last.tcp.acked < s.mark) && last.tcp.queued > 0 {
		s.length = s.timing.probe
	}
	if !s.marked && !now.tcp.unsent {
		s.marked, s.mark = true, now.tcp.acked+now.tcp.queued
		s.beyond = now.inFlight - min(now.inFlight, now.tcp.queued)
	}
	return true, s.length >= s.timing.probe+s.probeLimit(now)
}

// probeLimit returns how long a probe may go without an answer and without progress.
func (s *silence) probeLimit(now linkState) time.Duration {
	most := max(s.timing.answer, s.timing.probeLimit)
	if now.handshake > 0 && !now.tcp.known {
		return most // progress cannot be seen on this system
	}
	// The handshake took at least as long as sending its first message, which gives a lower bound on the link's rate.
	perByte := max(now.handshake-now.tcp.minRTT, 0) / helloBytes
	wait := max(s.timing.probeLimit, 8*now.tcp.rto, 4*now.handshake) + time.Duration(s.beyond)*perByte
	return min(wait<<min(now.misses, 4), most)
}

// errDead ends a session whose gateway gives no sign of life.
var errDead = fmt.Errorf("%w, not even a probe", errSilent)

// watch ends a session whose gateway is dead, leaves a sample unanswered, or delivers no receipts.
func (s *sender) watch(ctx context.Context, cancel context.CancelCauseFunc, conn grpc.ClientConnInterface, l *uplink) {
	var probes sync.WaitGroup
	defer probes.Wait()
	var probing atomic.Bool
	begun, judge := time.Now(), silence{timing: s.timing}
	for pause := s.timing.watch; sleep.For(ctx, pause) == nil; {
		waiting, bytes := s.meter.schedule.due()
		if waiting = waiting || l.calls.Load() > 0; !waiting {
			judge, pause = silence{timing: s.timing}, 2*s.timing.watch
			if s.meter.schedule.empty() {
				continue
			}
		}
		now := l.state(bytes)
		if last := judge.last.tcp; now.tcp.acked > last.acked && now.tcp.acked < last.acked+last.queued {
			l.drained.Store(int64(uptime()))
		}
		// Time is counted in ticks, so that a pause of this process is not blamed on the gateway.
		ask, dead := judge.step(now, waiting, s.timing.watch)
		pause = s.timing.watch
		if dead {
			cancel(errDead)
		} else if ask && probing.CompareAndSwap(false, true) {
			probes.Go(func() {
				defer probing.Store(false)
				probe(ctx, conn)
			})
		}
		if err := s.overdue(l, begun); err != nil {
			cancel(err)
		}
	}
}

// slowFactor extends the deadlines for answers while the link is busy.
const slowFactor = 20

// overdue returns an error if a responsive gateway takes too long. The session started at begun.
//
// A session without receipts ends even if there is only one address, because a load balancer may then choose another
// gateway.
func (s *sender) overdue(l *uplink, begun time.Time) error {
	unanswered, unprogressed := s.meter.schedule.stalled()
	unprogressed = min(unprogressed, time.Since(begun))
	if l.busy(s.timing.answer) {
		unanswered, unprogressed = unanswered/slowFactor, unprogressed/slowFactor
	}
	switch {
	case unanswered > s.timing.answer:
		return errSilent
	case s.meter.schedule.awaitsFirstAnswer(begun):
		return nil // on a slow link, connecting may have used up the time, and would do so again
	case unprogressed > s.timing.progress:
		return errNoProgress
	}
	return nil
}

// remember records how a session ended. Each silent session doubles the probe timeout for that gateway until it
// answers a sample, so that even a link slower than estimated is eventually usable.
func (s *sender) remember(endpoint string, l *uplink, err error) {
	if errors.Is(err, errDead) {
		s.misses[endpoint] = l.misses.Load() + 1
	} else {
		delete(s.misses, endpoint)
	}
}
