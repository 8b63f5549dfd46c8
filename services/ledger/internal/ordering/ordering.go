// Package ordering defines the boundary between the engine that orders entries and the state machine that applies
// them.
//
// Source: architecture "What orders is behind an interface", rules C5, C6, R0 to R5. Only package ordering/engine
// knows which engines exist; code above it must not distinguish between them.
//
// Invariants, for every engine:
//   - Every replica's Applier sees the same entries with the same indices, in ascending order. Indices start at 1
//     and have gaps, because engines use some internally.
//   - No index is ever applied with two different entries. A replica on which that would happen stops with
//     reason.DataLoss.
//   - A node that stopped with an error applies nothing more in this process.
//   - An engine guarantees order, not validity: a leader may order invalid entries, or none. The Applier validates
//     every record itself, and a block becomes final through certification, not ordering.
package ordering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// Orderer puts entries into one order for all replicas. All methods may be
// called from any goroutine.
type Orderer interface {
	// Submit submits an entry for ordering. It does not copy entry, so the caller must never modify it. Entries from
	// one goroutine are ordered in the order of submission, as long as none of them fails. Submit waits only until the
	// engine's queue has space or ctx ends, and the Proposal reports the outcome. Once Submit has returned, ctx no
	// longer affects the Proposal.
	Submit(ctx context.Context, entry []byte) Proposal

	// Accepts reports whether this node currently accepts entries. An engine may accept them on every node or only
	// on its leader, in which case Submit on the other nodes yields a *NotLeaderError.
	Accepts() bool

	// Leader returns the current leader, as far as this node knows. An entry submitted to the leader is ordered
	// soonest. The result is a hint and may be out of date.
	Leader() (nodeID string, ok bool)

	// IsLeader reports whether this node believes that it is the leader.
	IsLeader() bool

	// LeaderChanges returns a channel that is ready whenever Leader or IsLeader may have changed since the last
	// receive. Multiple changes are coalesced. Call the returned function when done. The channel is never closed.
	LeaderChanges() (changes <-chan struct{}, stop func())

	// Barrier waits until this node has applied everything that was ordered before the call, on any node. It never
	// relies on a single node's claim. The error is ErrNotLeader if Accepts is false, or ErrBusy, ErrLost or the
	// context's error.
	Barrier(ctx context.Context) error

	// TransferLeadership asks another node to lead. It returns nil if this node is not the leader, or is about to be
	// replaced.
	TransferLeadership(ctx context.Context) error

	// Follow tells the engine which nodes take part (rule C6: the certified configuration decides, and the engine
	// follows). Call it on every node, and repeat the call after an error and for as long as the roster is in
	// force, because the node that has to make a change may be a different one later. It returns nil if this node
	// has nothing to do.
	Follow(ctx context.Context, roster Roster) error

	// Includes reports whether the engine relies on a node or sends it entries.
	Includes(nodeID string) bool

	// LogTime returns how long the writes to the log that order one entry have recently taken together.
	LogTime() time.Duration

	// Recheck closes the connections of replicas that are no longer registered. Call it after a certified change of
	// registrations.
	Recheck()

	// CheckFiles returns reason.DataLoss if the engine's log was deleted or replaced since the engine opened it.
	CheckFiles() error

	// Probe returns promptly unless the engine has a hang that a restart cures. It waits for no other node, and not for
	// the Applier.
	Probe()

	// Run supervises the engine until ctx ends or the engine fails. It then stops and closes the engine, so that
	// the other replicas can continue immediately. It returns nil if ctx ended, and otherwise the cause of the
	// failure. After reason.DataLoss, the process must not be restarted blindly.
	Run(ctx context.Context) error

	// Close stops the engine at once. It is idempotent, and not needed after Run.
	Close() error
}

// Roster lists the nodes that take part in the ordering, according to this node's ledger.
type Roster struct {
	Replicas []Replica // the ordering replicas, from the newest configuration applied here

	// Certified reports whether that configuration is in force. Until it is, no node leaves and no new node starts
	// ordering. The replicas that it names already receive entries, because its certificate may need their
	// cosignatures.
	Certified bool

	Joining []string // nodes that also receive entries while they wait for a configuration that names them
	Waiting []string // nodes that keep receiving entries if they already receive them
}

// Replica is a node that takes part in ordering.
type Replica struct {
	NodeID string
	Key    []byte // its cosigner key, which never changes; verifies its votes if the engine signs votes
}

// Replicas returns the replicas of a configuration.
func Replicas(config *state.Config) []Replica {
	list := make([]Replica, 0, len(config.Message.GetReplicas()))
	for _, r := range config.Message.GetReplicas() {
		list = append(list, Replica{r.GetNodeId(), r.GetCosignerKey()})
	}
	return list
}

// NodeIDs returns the node ids of replicas.
func NodeIDs(replicas []Replica) []string {
	ids := make([]string, len(replicas))
	for i, r := range replicas {
		ids[i] = r.NodeID
	}
	return ids
}

// votePrefix starts every message that replicas sign for ordering, so that the message cannot be mistaken for
// anything else that the key signs. An honest replica may vote for two entries at the same position merely because
// messages were lost, and that must never look like two cosignatures (rule C1).
const votePrefix = "lacre/ordering/v1\x00"

// Vote returns the bytes that a replica signs for a message of its engine.
func Vote(message []byte) []byte { return append([]byte(votePrefix), message...) }

// Config is the configuration common to all engines. All fields are required, but an engine whose replicas trust
// each other never asks for a signed vote.
type Config struct {
	Dir     string      // the engine's own directory; created when missing
	Links   link.Config // how the other replicas are reached; the engine closes the listener
	Applier Applier     // the replicated state

	// Fatal ends the process immediately, without cleanup. It is called when a write to the engine's log hangs
	// (rule R3), in which case cleanup would hang too.
	Fatal func(error)

	// Ahead is called, in order, with the data of each entry that is about to be written to the local log. The
	// entry may never be ordered. If it is, ApplyBatch receives the same slice, unless the entry was read back from
	// disk. Ahead must return immediately.
	Ahead func(data []byte)

	Network  digest.Digest // signatures are valid only in this network
	Replicas []Replica     // from the newest locally certified configuration; queried while no members are known

	// Sign signs Vote(message) with this replica's key.
	Sign func(message []byte) ([]byte, error)

	// Silent reports whether this replica must not vote yet. That is the case while its disk is older than what it
	// has signed (rule C7), because it could cast a second, conflicting vote. Once false, it stays false.
	Silent func() bool

	// RoundTrip returns the current round-trip time to the farthest replica. The value has an upper bound. Timeouts
	// grow with it.
	RoundTrip func() time.Duration

	Loopback bool // all replicas are on one machine: time-outs are shorter
	Log      *slog.Logger
}

// Proposal is an entry in flight.
type Proposal interface {
	// Done returns a channel that is closed when the outcome is known.
	Done() <-chan struct{}

	// Wait returns the outcome. If ctx ends first, it returns the context's error and the entry remains in flight.
	// On success, the entry was ordered and this node's Applier has applied it durably.
	//
	// A *NotLeaderError (which matches ErrNotLeader) or ErrBusy means that the entry was definitely not ordered and
	// may be resubmitted to any node. ErrLost means that the outcome is not yet known.
	Wait(ctx context.Context) (Applied, error)
}

// Applied is the outcome of a proposal.
type Applied struct {
	Index    uint64 // the entry's index
	Response any    // the local Applier's response to this entry
}

// Errors returned by an engine.
var (
	// ErrNotLeader means that this node is not the leader and did not accept the entry.
	ErrNotLeader = errors.New("this node is not the ordering leader")
	// ErrLost means that leadership was lost, or the node stopped, while the entry was in flight. The entry may or
	// may not be ordered later. The submitter finds out from what is applied, and resubmits only idempotent
	// entries.
	ErrLost = errors.New("the entry's outcome is unknown")
	// ErrBusy means that the engine's queue was full until the deadline. The entry was not ordered.
	ErrBusy = errors.New("the ordering queue is full")
	// ErrNotEmpty means that the directory to be initialised has already been used by an engine.
	ErrNotEmpty = errors.New("the ordering directory is not empty")
)

// NotLeaderError is ErrNotLeader with a hint about the current leader.
type NotLeaderError struct {
	Leader string // node id of the leader; "" when none is known
}

func (e *NotLeaderError) Error() string {
	if e.Leader == "" {
		return ErrNotLeader.Error() + "; no leader is known"
	}
	return fmt.Sprintf("%s; the leader is %q", ErrNotLeader.Error(), e.Leader)
}

// Is makes errors.Is(err, ErrNotLeader) true.
func (e *NotLeaderError) Is(target error) bool { return target == ErrNotLeader }
