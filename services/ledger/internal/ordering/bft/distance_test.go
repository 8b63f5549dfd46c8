package bft

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// impersonate serves a replica's address with a function in place of its engine.
func (c *cluster) impersonate(id string, serve func(net.Conn)) {
	config := c.nodes[id].config.Links
	config.Listener = c.network.Listen(c.t, id)
	links := link.New(config, func(_ string, conn net.Conn) { serve(conn); _ = conn.Close() })
	links.Serve()
	c.t.Cleanup(links.Close)
}

// unhurried prevents timeouts of questions on a busy machine.
func unhurried(config *Config) {
	config.Timing.Dial, config.Timing.Quiet, config.Timing.Fetch = patience, patience, patience
}

func TestTimeoutsFollowTheRoundTrip(t *testing.T) {
	t.Parallel()
	const far = 300 * time.Millisecond // longer than Usual().Dial
	c := newCluster(t, "a", "b", "c", "d")
	var measured atomic.Int64
	c.tune = func(config *Config) {
		config.RoundTrip = func() time.Duration { return time.Duration(measured.Load()) }
		dial := config.Links.Dial
		config.Links.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if !pause(ctx, far) {
				return nil, ctx.Err()
			}
			return dial(ctx, address)
		}
	}
	c.start(c.ids...)
	for _, n := range c.nodes {
		testwait.Until(t, "the library runs", n.engine.running)
	}
	measured.Store(int64(far))
	for _, n := range c.nodes {
		testwait.Until(t, "the library has longer timeouts", func() error {
			timeout := n.engine.sessions.present.Load().consensus.Config.LeaderHeartbeatTimeout
			return testwait.Want(timeout > Usual().Heartbeat, "the heartbeat timeout of %s is %v", n.id, timeout)
		})
	}
	c.submit("a", "from afar")
	c.same("from afar", c.ids...)
}

func TestALocalNetworkKeepsItsTimeouts(t *testing.T) {
	if got := Usual().at(30 * time.Millisecond); got != Usual() {
		t.Errorf("at 30 ms the timing is %+v, want %+v", got, Usual())
	}
}

func TestOutgrown(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		started, current, age time.Duration
		want                  bool
	}{
		{0, 70 * ms, time.Hour, false},
		{0, 300 * ms, 0, true},
		{300 * ms, 400 * ms, time.Hour, false},
		{500 * ms, 0, time.Minute, false},
		{500 * ms, 0, time.Hour, true},
		{60 * ms, 0, time.Hour, false},
	} {
		if got := outgrown(c.started, c.current, c.age); got != c.want {
			t.Errorf("outgrown(%v, %v, %v) = %t, want %t", c.started, c.current, c.age, got, c.want)
		}
	}
}

// askPlaces asks a replica for its landmarks several times.
func (c *cluster) askPlaces(from, to string, times int) {
	c.t.Helper()
	for i := range times {
		err := c.nodes[from].engine.peers.ask(c.t.Context(), to, part{kind: partPlaces},
			func(part) (bool, error) { return false, nil })
		if err != nil {
			c.t.Fatalf("question %d: %v", i, err)
		}
	}
}

func TestQuestionsShareAConnection(t *testing.T) {
	t.Parallel()
	const questions = 100
	c := newCluster(t, "a", "b")
	c.tune = unhurried
	var dials atomic.Int32
	dial := c.nodes["a"].config.Links.Dial
	c.nodes["a"].config.Links.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, address)
	}
	c.start("b", "a")
	c.askPlaces("a", "b", questions)
	if got := dials.Load(); got > questions/2 { // the engine's own messages and questions need a few
		t.Errorf("%d connections for %d questions", got, questions)
	}
}

// Released builds close the connection after one answer.
func TestAReplicaThatAnswersOncePerConnection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b")
	c.tune = unhurried
	c.impersonate("b", func(conn net.Conn) {
		if _, err := readPart(conn); err == nil {
			_ = writePart(conn, part{kind: partEnd})
		}
	})
	c.start("a")
	c.askPlaces("a", "b", 5)
}

// Two silent replicas of seven use up the whole deadline for fetching if they are always asked first.
func TestTwoSilentReplicasDoNotPreventCatchingUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d", "e", "f", "g")
	ids := slices.SortedFunc(slices.Values(c.ids), func(a, b string) int { return cmp.Compare(numberOf(a), numberOf(b)) })
	late := ids[6]
	c.start(ids[:6]...)
	c.submit(ids[2], "missed")
	c.same("missed", ids[:6]...)
	c.stop(ids[:2]...)
	for _, id := range ids[:2] {
		c.impersonate(id, func(net.Conn) { <-t.Context().Done() })
	}
	c.start(late)
	c.until(late, "missed")
}

func TestALargeEntryIsWrittenOnce(t *testing.T) {
	w, now := make(written), time.Now()
	entry, other := part{partEntry, make([]byte, minRemembered)}, part{partEntry, make([]byte, minRemembered)}
	message := part{partMessage, make([]byte, minRemembered)}
	for i, step := range []struct {
		part  part
		after time.Duration
		want  bool
	}{
		{entry, 0, false}, {entry, time.Second, true}, {other, time.Second, false},
		{message, time.Second, false}, {message, time.Second, false}, {entry, rewriteAfter, false},
	} {
		if got := w.repeats(step.part, now.Add(step.after)); got != step.want {
			t.Errorf("step %d: repeats = %t, want %t", i, got, step.want)
		}
	}
}

func TestLibrariesThatDecideNothingAreRestarted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.tune = func(config *Config) { config.Timing.ViewChange = 500 * time.Millisecond }
	for _, n := range c.nodes {
		n.seams.sending = func(e *Engine, _ string, parcel []part) []part {
			if e.sessions.restarts.Load() == 0 { // the first library of each replica is mute
				return kept(parcel, partMessage)
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "after the restart")
	c.same("after the restart", c.ids...)
}
