package bft

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// members is a membership: the replicas that order entries between two changes of members.
//
// A change is itself a decision, made by the old members. Each of them votes for it only once its own ledger has
// certified the new configuration (rule C6). After the change the library starts as for a new network, at sequence 1
// and view 0. If it kept running, it would require the new quorum's signatures on the last decision, which the old
// quorum made. It would also resume the votes that it found in its log at startup (viewchanger.go,
// ValidateLastDecision; state.go, Restore).
type members struct {
	since   uint64 // the sequence of the decision that created this membership; 0 for the first
	ids     map[uint64]string
	keys    map[uint64]signature.Key
	numbers []uint64 // ascending, as the library sorts them
	quorum  int
	faults  int           // F, the number of Byzantine members that is tolerated
	ended   chan struct{} // closed when this membership is replaced
}

// numberOf derives the library's non-zero identifier for a replica from its node id. All replicas derive the same one.
func numberOf(nodeID string) uint64 {
	d := digest.Plain([]byte(nodeID))
	return max(1, binary.BigEndian.Uint64(d[:]))
}

// noMembers returns the empty membership of a replica that has not learnt the members yet.
func noMembers() *members { return &members{quorum: math.MaxInt, ended: make(chan struct{})} }

func newMembers(since uint64, replicas []ordering.Replica) (*members, error) {
	m := &members{since: since, ids: make(map[uint64]string), keys: make(map[uint64]signature.Key),
		ended: make(chan struct{})}
	for _, r := range replicas {
		n := numberOf(r.NodeID)
		if other, taken := m.ids[n]; taken {
			return nil, fmt.Errorf("replicas %q and %q have the same number", other, r.NodeID)
		}
		key, err := signature.ParseKey(r.Key)
		if err != nil {
			return nil, fmt.Errorf("replica %q: %w", r.NodeID, err)
		}
		m.ids[n], m.keys[n] = r.NodeID, key
		m.numbers = append(m.numbers, n)
	}
	if len(replicas) == 0 {
		return nil, errors.New("ordering: the membership has no replicas")
	}
	slices.Sort(m.numbers)
	m.faults = tlog.MaxFaulty(len(replicas))
	m.quorum = (len(replicas) + m.faults + 2) / 2 // the library's ceil((n+f+1)/2)
	return m, nil
}

func (m *members) include(number uint64) bool { return m.ids[number] != "" }

// leaderOf returns the member that leads a view.
func (m *members) leaderOf(view uint64) uint64 { return m.numbers[view%uint64(len(m.numbers))] }

// encode returns the membership's identifier (since) in 8 bytes, followed by each member's node id and key, each
// preceded by its length in 2 bytes.
func (m *members) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, m.since)
	for _, n := range m.numbers {
		for _, field := range [][]byte{[]byte(m.ids[n]), m.keys[n].Bytes()} {
			b = binary.BigEndian.AppendUint16(b, uint16(len(field)))
			b = append(b, field...)
		}
	}
	return b
}

func parseMembers(b []byte) (*members, error) {
	if len(b) < 8 {
		return nil, fmt.Errorf("membership is too short: %d bytes", len(b))
	}
	var replicas []ordering.Replica
	for rest := b[8:]; len(rest) > 0; {
		var fields [2][]byte
		for i := range fields {
			if len(rest) < 2 || len(rest)-2 < int(binary.BigEndian.Uint16(rest)) {
				return nil, errors.New("membership is truncated")
			}
			n := 2 + int(binary.BigEndian.Uint16(rest))
			fields[i], rest = rest[2:n], rest[n:]
		}
		replicas = append(replicas, ordering.Replica{NodeID: string(fields[0]), Key: fields[1]})
	}
	return newMembers(binary.BigEndian.Uint64(b), replicas)
}

// change is a request to replace the members. It is identical on all replicas and is never sent, because each replica
// derives it from its own ledger.
type change struct {
	since   uint64    // identifies the membership that must decide it
	at      time.Time // when this replica first requested it
	request request
	entry   []byte // the encoded new members, with the since value of the current members
}

// Follow implements ordering.Orderer. It returns once the members are the replicas of the certified roster. It ignores
// a roster that is not certified, because a replica that is not yet a member fetches the entries itself.
func (e *Engine) Follow(ctx context.Context, roster ordering.Roster) error {
	if !roster.Certified {
		return nil
	}
	e.catchUp.known.Store(&roster.Replicas)
	for {
		present := e.order.members.Load()
		next, err := newMembers(present.since, roster.Replicas)
		if err != nil {
			return err
		}
		entry := next.encode()
		if bytes.Equal(entry, present.encode()) || !present.include(e.number) {
			e.want(nil)
			return nil
		}
		e.want(&change{present.since, time.Now(), changeOf(digest.Of(digest.Entry, entry)), entry})
		select {
		case <-present.ended:
		case <-e.ctx.Done():
			return fmt.Errorf("%w: the engine stopped", ordering.ErrLost)
		case <-ctx.Done():
			return fmt.Errorf("ordering: the change of members is not ordered yet: %w", ctx.Err())
		}
	}
}

// want requests a change and withdraws the previous one. If it were not withdrawn, the others would reject the
// previous change, and this replica would complain that it is not ordered.
func (e *Engine) want(c *change) {
	before, s := e.wanted.Load(), e.sessions.present.Load()
	if c != nil && before != nil && c.request == before.request {
		return
	}
	e.wanted.Store(c)
	if before != nil {
		if s != nil && s.leader() != 0 {
			_ = s.consensus.Pool.RemoveRequest(before.request.info())
		}
		e.order.entries.remove(before.request.entry())
	}
	if c != nil {
		e.order.entries.add(e.number, c.entry)
		e.order.entries.ask(c.request.entry())
		if s != nil {
			s.requestChange(c)
		}
	}
}

func (s *session) requestChange(c *change) {
	if c != nil && c.since == s.members.since {
		s.request(c.request)
	}
}

// forgets reports whether the library has dropped a change that is still wanted. That happens when too many replicas
// are down for minutes. The library does not accept the same request twice in one session.
func (s *session) forgets(now time.Time) bool {
	c, then := s.engine.wanted.Load(), now.Add(-maxPendingTime)
	return c != nil && c.since == s.members.since && c.at.Before(then) && s.at.Before(then)
}

// agree waits until this replica wants the same change. The configuration's certificate may reach this replica shortly
// after it reached the leader.
func (s *session) agree(ctx context.Context, r request) error {
	for {
		if c := s.engine.wanted.Load(); c != nil && c.request == r && c.since == s.members.since {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.New("the proposed change of members does not match this replica's certified configuration")
		case <-time.After(askAgain):
		}
	}
}

// Includes implements ordering.Orderer.
func (e *Engine) Includes(nodeID string) bool {
	return e.order.members.Load().include(numberOf(nodeID))
}
