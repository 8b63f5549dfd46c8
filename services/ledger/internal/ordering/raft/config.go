package raft

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// Config configures an Engine. The fields up to and including Fatal are required. The defaults of the others suit a
// few replicas within one country and proposals of a few megabytes.
type Config struct {
	NodeID   string           // this replica's node id, as in its registration
	Dir      string           // the engine's own directory; created when missing
	Listener net.Listener     // plain TCP; the engine adds TLS, owns it and closes it
	TLS      link.PeerTLS     // how peers are authenticated
	Applier  ordering.Applier // the replicated state

	// Resolve returns a replica's host:port from this node's local configuration. Raft itself knows only node ids,
	// so an address can change with a restart and a leader cannot redirect other nodes.
	Resolve func(nodeID string) (address string, err error)

	// Fatal ends the process immediately, without cleanup. It is called when a write to the log hangs (rule R3), in
	// which case cleanup would hang too.
	Fatal func(error)

	// Ahead is called, in order, with the data of each entry that is about to be written to the local log. The
	// entry may never be committed. If it is, ApplyBatch receives the same slice, unless the entry was read back
	// from disk. Ahead must return immediately. It may be nil.
	Ahead func(data []byte)

	// Dial opens the TCP connection to a resolved address; nil means net.Dialer.
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Logger *slog.Logger // nil means slog.Default()

	Timing Timing // zero fields default to those of LAN()

	// RoundTrip returns the current round-trip time to the farthest replica. Timing is raised to match it; nil means 0.
	RoundTrip func() time.Duration

	// LogWriteDeadline bounds one write to the log (rule R3). Zero means 10 s.
	LogWriteDeadline time.Duration

	// MaxAppendEntries bounds the entries in one message to a follower, in one group commit and in one ApplyBatch.
	// Zero means 8: with entries of 4 MB, a message has 32 MB, which must be transferred within Timing.RPC.
	MaxAppendEntries int

	// MaxRPCsInFlight bounds the messages in flight to one follower, not counting one more that announces a commit.
	// A value of 1 turns pipelining off. Zero means 2.
	MaxRPCsInFlight int

	// TrailingLogs is the number of entries kept in the log below the last snapshot. A replica that is further
	// behind receives a pointer and fetches blocks. It must finish before the entries after that pointer are
	// removed too, or it receives another. Zero means 4096; NoTrailingLogs means none.
	TrailingLogs uint64

	// LogBytes bounds the log's files, which every start reads. Applied entries beyond it are removed, whatever
	// TrailingLogs and SnapshotThreshold are. The log is removed in segments of a quarter of this size, so it can be
	// larger by that much. Zero means 256 MiB.
	LogBytes int64

	// SnapshotThreshold is how many entries must follow the last snapshot before
	// another is made. Zero means 1024.
	SnapshotThreshold uint64

	// SnapshotInterval is how often the threshold is checked. Zero means 30 s.
	SnapshotInterval time.Duration
}

// NoTrailingLogs is the value of TrailingLogs that keeps no entry below a snapshot.
const NoTrailingLogs = ^uint64(0)

// ConfigOf converts the configuration common to all engines to a Config.
func ConfigOf(c ordering.Config) Config {
	timing := LAN()
	if c.Loopback {
		timing = Loopback()
	}
	return Config{
		NodeID: c.Links.NodeID, Dir: c.Dir, Listener: c.Links.Listener, TLS: c.Links.TLS, Resolve: c.Links.Resolve,
		Dial: c.Links.Dial, Applier: c.Applier, Fatal: c.Fatal, Ahead: c.Ahead, Logger: c.Log, Timing: timing,
		RoundTrip: c.RoundTrip,
	}
}

// Timing holds the engine's time-outs. Raft needs LeaderLease <= Heartbeat <= Election, and Commit must be much
// shorter than LeaderLease. Heartbeat and Election grow during an election among slow disks (adapt.go).
type Timing struct {
	// Heartbeat is how long the leader may be silent before a follower starts an election, although the follower may
	// wait up to three times as long. Heartbeats are sent at a tenth of this interval.
	Heartbeat   time.Duration
	Election    time.Duration // how long a candidate waits for votes
	LeaderLease time.Duration // a leader steps down after this long without hearing from a quorum
	// Commit is the interval after which a leader sends any remaining entries and checks for unannounced commits
	// (see pipeline). The actual wait is between one and two times this value.
	Commit time.Duration
	RPC    time.Duration // I/O deadline of one message, dialling included
}

// LAN returns the default timing. The library checks for a silent leader at intervals of one to two Heartbeats, and a
// follower grants no vote until it has noticed that the leader is gone. When four replicas lose their leader, all
// three survivors are needed, so the slowest determines the delay: 2.2 Heartbeats at the median, 2.9 at the 99th
// percentile, and 3 at most. The first write after a failure must succeed within 3 s, which is impossible with the
// library's default Heartbeat of one second.
func LAN() Timing {
	return Timing{
		Heartbeat:   700 * time.Millisecond,
		Election:    700 * time.Millisecond,
		LeaderLease: 600 * time.Millisecond,
		Commit:      5 * time.Millisecond,
		RPC:         10 * time.Second,
	}
}

// Loopback returns a timing for replicas on one machine: fail-over takes 0.7 to 1.5 s.
func Loopback() Timing {
	return Timing{
		Heartbeat:   500 * time.Millisecond,
		Election:    500 * time.Millisecond,
		LeaderLease: 400 * time.Millisecond,
		Commit:      2 * time.Millisecond,
		RPC:         5 * time.Second,
	}
}

// withDefaults replaces zero values with defaults and reports all problems with the configuration.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	required := func(present bool, name string) {
		if !present {
			errs = append(errs, fmt.Errorf("raft: Config.%s is required", name))
		}
	}
	required(c.NodeID != "", "NodeID")
	required(c.Dir != "", "Dir")
	required(c.Listener != nil, "Listener")
	required(c.Applier != nil, "Applier")
	required(c.Resolve != nil, "Resolve")
	required(c.Fatal != nil, "Fatal")
	required(c.TLS.ServerConfig != nil, "TLS.ServerConfig")
	required(c.TLS.ClientConfig != nil, "TLS.ClientConfig")
	required(c.TLS.PeerID != nil, "TLS.PeerID")
	if s := c.TLS.ServerConfig; s != nil && s.ClientAuth != tls.RequireAnyClientCert &&
		s.ClientAuth != tls.RequireAndVerifyClientCert {
		errs = append(errs, fmt.Errorf("raft: Config.TLS.ServerConfig.ClientAuth is %v, it must require a certificate",
			s.ClientAuth))
	}

	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Ahead == nil {
		c.Ahead = func([]byte) {}
	}
	lan := LAN()
	orElse(&c.Timing.Heartbeat, lan.Heartbeat)
	orElse(&c.Timing.Election, max(lan.Election, c.Timing.Heartbeat))
	orElse(&c.Timing.LeaderLease, min(lan.LeaderLease, c.Timing.Heartbeat))
	orElse(&c.Timing.Commit, lan.Commit)
	orElse(&c.Timing.RPC, lan.RPC)
	if c.RoundTrip != nil {
		c.Timing = c.Timing.at(c.RoundTrip())
	}
	orElse(&c.LogWriteDeadline, 10*time.Second)
	orElse(&c.MaxAppendEntries, 8)
	orElse(&c.MaxRPCsInFlight, 2)
	orElse(&c.TrailingLogs, 4096)
	if c.TrailingLogs == NoTrailingLogs {
		c.TrailingLogs = 0
	}
	orElse(&c.LogBytes, 256<<20)
	orElse(&c.SnapshotThreshold, 1024)
	orElse(&c.SnapshotInterval, 30*time.Second)

	if c.NodeID != "" {
		if err := hraft.ValidateConfig(c.engine()); err != nil {
			errs = append(errs, fmt.Errorf("raft: %w", err))
		}
	}
	return c, errors.Join(errs...)
}

// engine returns the library's configuration. The library restores no snapshot at start, because recoverState has
// already done so.
func (c Config) engine() *hraft.Config {
	config := hraft.DefaultConfig()
	config.LocalID = hraft.ServerID(c.NodeID)
	config.HeartbeatTimeout = c.Timing.Heartbeat
	config.ElectionTimeout = c.Timing.Election
	config.LeaderLeaseTimeout = c.Timing.LeaderLease
	config.CommitTimeout = c.Timing.Commit
	config.MaxAppendEntries = c.MaxAppendEntries
	config.BatchApplyCh = true
	config.TrailingLogs = c.TrailingLogs
	config.SnapshotThreshold = c.SnapshotThreshold
	config.SnapshotInterval = c.SnapshotInterval
	config.ShutdownOnRemove = false // Run decides when this process ends
	config.NoSnapshotRestoreOnStart = true
	config.NoLegacyTelemetry = true
	config.Logger = newLogger(c.Logger)
	return config
}

func orElse[T comparable](field *T, otherwise T) {
	var zero T
	if *field == zero {
		*field = otherwise
	}
}
