package meter

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Each case is a link's state at successive ticks of simulated time, during which nothing arrives from the gateway.
func TestSilenceIsJudgedByProgress(t *testing.T) {
	const ms = time.Millisecond
	healthy := linkState{handshake: 55 * ms, inFlight: 10_000,
		tcp: tcpState{known: true, acked: 1, minRTT: 50 * ms, rto: 250 * ms}}
	for name, c := range map[string]struct {
		change      func(s *linkState, tick uint64)
		least, most time.Duration // until it is given up
	}{
		"black hole": {func(s *linkState, _ uint64) { s.tcp.queued = 10_000 }, 3 * time.Second, 4500 * ms},
		"frozen gateway whose kernel acknowledges new samples": {func(s *linkState, tick uint64) {
			s.tcp.acked, s.tcp.queued = 1+tick*1000, 500
		}, 3 * time.Second, 4500 * ms},
		"200 kB at 32 kbit/s": {func(s *linkState, tick uint64) {
			s.tcp.acked = min(tick*1000, 200_000)
			s.tcp.queued = min(200_000-s.tcp.acked, 20_000)
			s.tcp.unsent = s.tcp.queued > 5000
		}, 50 * time.Second, 55 * time.Second},
		"long round trips": {func(s *linkState, _ uint64) { s.tcp.rto = 2 * time.Second }, 16 * time.Second,
			18 * time.Second},
		"slow link behind a proxy": {func(s *linkState, _ uint64) { s.handshake, s.inFlight = 425*ms, 40_000 },
			12 * time.Second, 15 * time.Second},
		"second miss":    {func(s *linkState, _ uint64) { s.misses = 1 }, 6 * time.Second, 8 * time.Second},
		"unknown system": {func(s *linkState, _ uint64) { s.tcp = tcpState{} }, 30 * time.Second, 32 * time.Second},
	} {
		judge, probed, elapsed := silence{timing: ordinary}, false, time.Duration(0)
		for tick, dead := uint64(0), false; !dead && elapsed < time.Hour; tick++ {
			state := healthy
			c.change(&state, tick)
			var ask bool
			ask, dead = judge.step(state, true, ordinary.watch)
			probed, elapsed = probed || ask, elapsed+ordinary.watch
		}
		if !probed || elapsed < c.least || elapsed > c.most {
			t.Errorf("%s: given up after %v (probed: %v), want %v to %v", name, elapsed, probed, c.least, c.most)
		}
	}
	judge := silence{timing: ordinary}
	for tick := range uint64(1000) { // the ledger stalls, and the gateway answers probes
		healthy.heard = tick / 5
		if _, dead := judge.step(healthy, true, ordinary.watch); dead {
			t.Fatal("a gateway that answers probes is given up")
		}
	}
}

// swallowing discards what is written to it once its flag is set.
type swallowing struct {
	io.Writer
	dead *atomic.Bool
}

func (s swallowing) Write(b []byte) (int, error) {
	if s.dead.Load() {
		return len(b), nil
	}
	return s.Writer.Write(b)
}

// relay forwards connections to an address until dead is set, and then keeps them open in silence.
func relay(t *testing.T, to string, dead *atomic.Bool) string {
	return forwardTo(t, dead, func() string { return to })
}

// forwardTo is like relay, but calls choose for each connection's destination.
func forwardTo(t *testing.T, dead *atomic.Bool, choose func() string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	forward := func(to, from net.Conn) {
		io.Copy(swallowing{to, dead}, from)
		to.Close()
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", choose())
			if err != nil {
				near.Close()
				continue
			}
			go forward(near, far)
			go forward(far, near)
		}
	}()
	return listener.Addr().String()
}

func TestADeadGatewayIsReportedAndLeft(t *testing.T) {
	n := newNotary(t)
	first, second := startGateway(t, n), startGateway(t, n)
	var dead atomic.Bool
	c, raised := configOf(t, n, first, second), newAlarms()
	c.Endpoints[0], c.OnAlarm = relay(t, first.address, &dead), raised.take
	dead.Store(true)
	alert := hasty
	alert.probe, alert.probeLimit, alert.answer, alert.progress = 10*time.Millisecond, 50*time.Millisecond, time.Hour,
		time.Hour
	m := openMeter(t, c, alert)
	recordAll(t, m, 3)
	must(t, m.Flush(t.Context()))
	if a := raised.await(t, AlarmGateway, 1)[0]; a.Endpoint != c.Endpoints[0] || !errors.Is(a.Err, errDead) {
		t.Errorf("the first alarm is %+v, want one about the dead gateway", a)
	}
	if first.requests(1) != 0 || second.requests(1) == 0 {
		t.Error("the sample did not go to the second gateway")
	}
}

// balance forwards the first connection to one address, and all later ones to another.
func balance(t *testing.T, first, later string) string {
	var used atomic.Bool
	return forwardTo(t, new(atomic.Bool), func() string {
		if used.Swap(true) {
			return later
		}
		return first
	})
}

// A gateway that reaches no replica still answers, so only the lack of receipts shows the fault.
func TestAGatewayWithoutReplicasIsLeft(t *testing.T) {
	for fault, cutOff := range map[string]func(g *gateway){
		"samples stay pending": func(g *gateway) {
			g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
				return []*ingestv1.SubmitResponse{pendingAnswer(r)}, nil
			}
		},
		"samples are deferred": func(g *gateway) {
			g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
				return []*ingestv1.SubmitResponse{refusalAnswer(r, &ingestv1.Refusal{Reason: "NOT_READY"})}, nil
			}
		},
		"the position is unknown": func(g *gateway) {
			g.place = func(*ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) { return new(ingestv1.MeterPlace), nil }
		},
	} {
		for _, addresses := range []string{"one address", "two addresses"} {
			t.Run(fault+", "+addresses, func(t *testing.T) {
				n := newNotary(t)
				bad, good := startGateway(t, n), startGateway(t, n)
				cutOff(bad)
				c := configOf(t, n, bad, good)
				c.KnownBlock = KnownBlock{Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0), BlockTime: blockTime}
				if addresses == "one address" {
					c.Endpoints = []string{balance(t, bad.address, good.address)}
				}
				impatient := hasty
				impatient.progress, impatient.start = 200*time.Millisecond, time.Millisecond
				m := openMeter(t, c, impatient)
				recordAll(t, m, 3)
				must(t, m.Flush(t.Context()))
			})
		}
	}
}

// Each case is the history of one session, in simulated time.
func TestASessionEndsAfterAMinuteWithoutReceipts(t *testing.T) {
	// A script is called once a second.
	type script func(second int, s *schedule, l *uplink)
	launch := func(s *schedule) {
		it, _ := s.pop()
		s.launch(it, digest.Zero, nil)
	}
	// answers returns a script in which a sample is always pending, and the gateway answers every 20 s.
	answers := func(receiptEvery int) script {
		return func(second int, s *schedule, _ *uplink) {
			if second%20 != 0 {
				return
			}
			if it := s.removeInFlight(digest.Zero); it != nil && second%receiptEvery != 0 {
				s.postpone(it, 0)
			} else if it != nil {
				s.finish(it)
			}
			if s.empty() {
				s.add(uint64(second), 1)
			}
			launch(s)
		}
	}
	// uploads returns a script in which the first sample is sent at one time, and has its receipt at another.
	uploads := func(from, until int, visibly bool) script {
		return func(second int, s *schedule, l *uplink) {
			switch {
			case second == 0:
				s.add(1, 1)
			case second == from:
				launch(s)
			case second == until:
				s.finish(s.removeInFlight(digest.Zero))
			case visibly:
				l.drained.Store(int64(uptime()))
			}
		}
	}
	const never = 3600
	for name, c := range map[string]struct {
		script script
		want   error
		second int
	}{
		"idle":                              {func(int, *schedule, *uplink) {}, nil, never},
		"always pending":                    {answers(never), errNoProgress, 61},
		"the position is never reported":    {uploads(never, never, false), errNoProgress, 61},
		"slow ledger":                       {answers(60), nil, never},
		"five minutes for one sample":       {uploads(1, 300, true), nil, never},
		"slow handshake, then a slow proxy": {uploads(50, 75, false), nil, never},
		"slow handshake, then no answer":    {uploads(50, never, false), errSilent, 81},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &Meter{schedule: newSchedule(0)}
			s, l := newSender(m, ordinary), new(uplink)
			begun := time.Now()
			for second := range never {
				c.script(second, m.schedule, l)
				if err := s.overdue(l, begun); err != nil {
					if !errors.Is(err, c.want) || second != c.second {
						t.Errorf("%s: %v after %d s, want %v after %d s", name, err, second, c.want, c.second)
					}
					return
				}
				<-time.After(time.Second)
			}
			if c.want != nil {
				t.Errorf("%s: the session never ends, want %v", name, c.want)
			}
		})
	}
}

// Between two sessions, an error still names the gateway's answer.
func TestReconnectingDoesNotHideTheObstacle(t *testing.T) {
	m := new(Meter)
	s := newSender(m, ordinary)
	m.obstructed("gateway.example:7421", errPending)
	s.disconnected(t.Context(), "gateway.example:7421", errNoProgress)
	if err := s.without(context.DeadlineExceeded); !errors.Is(err, errPending) {
		t.Errorf("got %v, want %v", err, errPending)
	}
}

// parts is the state of a gateway that takes evidence in parts.
type parts struct {
	mu       sync.Mutex
	content  []byte
	received int           // bytes of all chunks
	stopAt   int           // parts fail from this length on; 0 for never
	stopped  chan struct{} // capacity 1
}

func (v *vault) PutPart(_ context.Context, r *evidencev1.PutPartRequest) (*evidencev1.PutPartResponse, error) {
	p := v.parts
	if p == nil {
		return nil, status.Error(codes.Internal, "no temporary space")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopAt > 0 && len(p.content) >= p.stopAt {
		signal(p.stopped)
		return nil, status.Error(codes.Unavailable, "the link is down")
	}
	if p.received += len(r.GetChunk()); r.GetOffset() == uint64(len(p.content)) {
		p.content = append(p.content, r.GetChunk()...)
	}
	size := uint64(len(p.content))
	return &evidencev1.PutPartResponse{Offset: size, Kept: size == r.GetPiece().GetSize()}, nil
}

func TestAnUploadResumesAfterARestart(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	p := &parts{stopAt: 50_000, stopped: make(chan struct{}, 1)}
	g.vault.parts = p
	c := configOf(t, n, g)
	c.EvidenceKey = authority(t).PublicKey().Bytes()
	m := openMeter(t, c)
	piece, err := m.AddEvidence("image/jpeg", bytes.NewReader(make([]byte, 1<<20)))
	must(t, err)
	<-p.stopped
	recordAll(t, m, 2)
	must(t, m.Flush(t.Context())) // samples do not wait for the upload
	if b, err := ReadBacklog(c.Dir); err != nil || b.Evidence != 1 || uint64(b.EvidenceBytes) != piece.Size {
		t.Errorf("backlog %+v, %v, want one piece of %d bytes", b, err, piece.Size)
	}
	must(t, m.Close())

	p.mu.Lock()
	p.stopAt = 0
	p.mu.Unlock()
	testwait.Until(t, "the evidence is delivered", noEvidencePending(openMeter(t, c)))
	p.mu.Lock()
	defer p.mu.Unlock()
	if digest.Of(digest.Evidence, p.content) != piece.Digest || uint64(p.received) != piece.Size {
		t.Errorf("%d bytes were sent and %d kept, want the %d of the piece once", p.received, len(p.content), piece.Size)
	}
}

func TestPartsFollowTheLinksRate(t *testing.T) {
	const trip = 300 * time.Millisecond
	u := uploader{size: leastPart}
	u.resize(0, trip)
	for _, c := range []struct{ rate, want int }{{10 << 20, mostPart}, {4000, 4000}, {100, leastPart}, {8000, 8000}} {
		for range 12 {
			u.resize(u.size, trip+time.Duration(u.size)*time.Second/time.Duration(c.rate))
		}
		if u.size < c.want*9/10 || u.size > c.want*11/10 {
			t.Errorf("parts of %d bytes at %d bytes a second, want about %d", u.size, c.rate, c.want)
		}
	}
}

// announcing is a gateway that answers AwaitChange with the versions that a test sends.
type announcing struct {
	ingestv1.IngestServiceClient
	versions chan []byte
}

func (a announcing) AwaitChange(ctx context.Context, _ *ingestv1.AwaitChangeRequest,
	_ ...grpc.CallOption) (*ingestv1.AwaitChangeResponse, error) {
	select {
	case v := <-a.versions:
		if v == nil {
			return nil, status.Error(codes.Unavailable, "the gateway is overloaded")
		}
		return &ingestv1.AwaitChangeResponse{Version: v}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// An idle meter asks for a head after the idle interval, a capture or a change. It does not rest unless it is up to
// date and the gateway announces changes. The durations are simulated.
func TestAnIdleMeterRests(t *testing.T) {
	n, _, bundles := changedNetwork(t, 0)
	last := n.Store.Head().Size - 1
	certificate, err := tlog.ParseCertificate(n.Certificate(n.Store.Head().Height, n.Replicas[:3]...))
	must(t, err)
	head, err := tlog.NewProof(n.Store.Leaves[last], last, (&receipttest.Network{Network: n}).Path(last), certificate)
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		v := newVerifier(bundles[0])
		m := &Meter{verifier: v, network: newNetwork(nil, v), schedule: newSchedule(0)}
		s, g := newSender(m, ordinary), announcing{versions: make(chan []byte)}
		header, err := v.header(head.Text())
		must(t, err)
		learn := func() { m.network.admin = digest.Digest(header.GetAdmin()) }
		idle := newIdler(s, g)
		ctx, cancel := context.WithCancel(t.Context())
		rests := func(when string, want time.Duration) {
			t.Helper()
			begun := time.Now()
			idle.rest(ctx, head.Text())
			if got := time.Since(begun); got != want {
				t.Errorf("%s: it rests for %v, want %v", when, got, want)
			}
		}
		learn()
		rests("before the gateway has answered", 0)
		g.versions <- []byte{1}
		synctest.Wait()
		rests("at the first version", 0)
		rests("before it has asked for the network", 0)
		learn()
		rests("up to date", ordinary.idleHead)
		time.AfterFunc(time.Minute, func() { g.versions <- []byte{1} })
		rests("with the same version", ordinary.idleHead)
		time.AfterFunc(time.Minute, func() { signal(s.captured) })
		rests("until a capture", time.Minute)
		time.AfterFunc(time.Minute, func() { g.versions <- []byte{2} })
		rests("until a change", time.Minute)
		learn()
		time.AfterFunc(time.Minute, func() { g.versions <- nil })
		rests("until announcements end", time.Minute)
		learn()
		rests("without announcements", 0)
		cancel()
		idle.running.Wait()
	})
}

// Addresses count only for gateways whose registration is proven and accepted, and survive a restart.
func TestN1_AddressesOfAcceptedGatewaysAreLearnt(t *testing.T) {
	n, _, bundles := changedNetwork(t, 0)
	told := networkFile{Gateways: [][]byte{proveNode(t, n, n.Gateway.ID)}, Addresses: map[string]string{
		"later": "later.example:7403", "foreign": "foreign.example:7403", "unknown": "unknown.example:7403",
		"path": "unix:///no/such/socket", "scheme": "unix:1"}}
	for _, id := range []string{"later", "foreign", "path", "scheme"} {
		node := statetest.Node{ID: id, Organisation: n.Gateway.Organisation, Role: recordv1.Role_ROLE_GATEWAY,
			Key: statetest.Key("node/" + id)}
		if id == "foreign" {
			node.Organisation = "org-01"
		}
		n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root(node.Organisation), node.Key))
		told.Gateways = append(told.Gateways, proveNode(t, n, id))
	}
	dir, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer dir.Close()
	learnt, teller := newNetwork(dir, newVerifier(bundles[0])), identity.SPKI(statetest.SPKI(n.Gateway.ID))
	must(t, learnt.take(told, &teller))
	must(t, learnt.keep())
	again := newNetwork(dir, learnt.verifier)
	again.load()
	s := newSender(&Meter{config: Config{Endpoints: []string{"first.example:7403"}}, network: again}, hasty)
	if got := s.endpoints(); !slices.Equal(got, []string{"first.example:7403", "later.example:7403"}) {
		t.Errorf("endpoints after a restart: %v", got)
	}
	told.Gateways = told.Gateways[:1] // the others were revoked
	must(t, again.take(told, &teller))
	if got := s.endpoints(); len(got) != 1 {
		t.Errorf("endpoints after the revocation: %v", got)
	}
}

func TestTheBacklogOfARunningMeterIsRead(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
		s, err := sample.Parse(r.GetHeader())
		if err != nil || s.Counter > 2 {
			return nil, err
		}
		if s.Counter == 2 {
			return []*ingestv1.SubmitResponse{refusalAnswer(r, &ingestv1.Refusal{Reason: "TOO_LATE", Permanent: true})}, nil
		}
		a, err := honest(n, r)
		return []*ingestv1.SubmitResponse{a}, err
	}
	c := configOf(t, n, g)
	m := openMeter(t, c)
	tickets := recordAll(t, m, 5)
	_, err := m.Wait(t.Context(), tickets[0])
	must(t, err)
	if _, err := m.Wait(t.Context(), tickets[1]); !errors.As(err, new(*RefusedError)) {
		t.Fatal(err)
	}
	b, err := ReadBacklog(c.Dir)
	must(t, err)
	if b.NextCounter != 6 || b.Pending != 3 || b.PendingBytes != m.Stats().PendingBytes || b.Receipts != 1 ||
		len(b.Refused) != 1 || b.Refused[0].Counter != 2 {
		t.Errorf("backlog %+v", b)
	}
}
