package raft

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

func TestTimeoutsFollowTheRoundTrip(t *testing.T) { simulate(t, testTimeoutsFollowTheRoundTrip) }

func testTimeoutsFollowTheRoundTrip(t *testing.T) {
	if got := LAN().at(100 * time.Millisecond); got != LAN() {
		t.Errorf("at 100 ms the timing is %+v, want %+v", got, LAN())
	}
	var measured atomic.Int64
	c := newCluster(t, func(config *Config) {
		config.Timing = LAN()
		config.RoundTrip = func() time.Duration { return time.Duration(measured.Load()) }
	}, "a")
	c.start("a")
	engine := c.leader("a").engine
	for _, step := range [][2]time.Duration{{300 * time.Millisecond, 1500 * time.Millisecond}, {0, LAN().Heartbeat}} {
		measured.Store(int64(step[0]))
		testwait.Until(t, "the timeouts follow the round trip", func() error {
			got := engine.raft.ReloadableConfig()
			return testwait.Want(got.HeartbeatTimeout == step[1], "at %v they are %+v, want %v", step[0], got, step[1])
		})
	}
}
