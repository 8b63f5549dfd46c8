package raft

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	hraft "github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// The library's message types, which it does not export (raft v1.7.3, net_transport.go). The type is the first byte
// of a message.
const (
	appendEntries byte = iota
	requestVote
	installSnapshot
	timeoutNow
	requestPreVote
)

const (
	// maxAhead limits how many bytes or list elements are allocated for a length that a message announces, before the
	// data has arrived. A typical proposal is smaller, so it is allocated once and copied straight from the
	// connection. The library's transport allows 256 KB and copies everything each time it needs more, which amounts
	// to 2.5 MB for a message of 1 MB.
	maxAhead = 2 << 20
	// maxTLSRecord is the largest number of bytes that one read from a TLS connection returns. It is the size of the
	// read buffer, which larger reads bypass.
	maxTLSRecord = 16 << 10
)

// receive serves an authenticated connection until it ends. It is the receiving
// half of the library's NetworkTransport and speaks its protocol: a message is
// answered before the next one is read.
func (t *transport) receive(peer string, conn net.Conn) {
	defer func() { _ = conn.Close() }()
	err := t.answer(peer, conn)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) { // closed by the peer, or locally
		t.config.Logger.Warn("raft: connection abandoned", "peer", peer, "error", err)
	}
}

func (t *transport) answer(peer string, conn net.Conn) error {
	in := newMessages(conn, int64(t.config.MaxAppendEntries+1)*segment.MaxEntrySize) // +1 for the other fields
	w := bufio.NewWriter(conn)
	enc := codec.NewEncoder(w, new(codec.MsgpackHandle))
	for {
		rpc, err := in.next()
		if err != nil {
			return err
		}
		answers := make(chan hraft.RPCResponse, 1)
		rpc.RespChan = answers
		t.dispatch(peer, rpc)
		select {
		case a := <-answers:
			refusal := ""
			if a.Error != nil {
				refusal = a.Error.Error()
			}
			if err := errors.Join(enc.Encode(refusal), enc.Encode(a.Response), w.Flush()); err != nil {
				return err
			}
		case <-t.done:
			return nil
		}
	}
}

// dispatch forwards a message to the library if it passes the check. Only one message per peer waits for the library
// at a time, however many connections the peer has, so that a Byzantine peer cannot hold up the leader's messages.
func (t *transport) dispatch(peer string, rpc hraft.RPC) {
	var late <-chan time.Time
	if isHeartbeat(rpc) && t.term != nil {
		late = time.After(t.config.Timing.Heartbeat / 10)
	}
	semaphoreOf := t.semaphoreOf(peer)
	select {
	case semaphoreOf <- struct{}{}:
		defer func() { <-semaphoreOf }()
	case <-late:
		t.acknowledge(rpc)
		return
	case <-t.done:
		return
	}
	if err := t.check(peer, rpc); err != nil {
		t.config.Logger.Warn("raft: message refused", "peer", peer, "error", err)
		if rpc.Reader != nil {
			// The connection's next message starts after the snapshot.
			_, _ = io.Copy(io.Discard, rpc.Reader)
		}
		rpc.Respond(nil, err)
		return
	}
	select {
	case t.rpcs <- rpc:
	case <-late:
		t.acknowledge(rpc)
	case <-t.done:
	}
}

// isHeartbeat reports whether a message is a heartbeat, by the library's definition.
func isHeartbeat(rpc hraft.RPC) bool {
	m, ok := rpc.Command.(*hraft.AppendEntriesRequest)
	return ok && m.PrevLogEntry == 0 && len(m.Entries) == 0 && m.LeaderCommitIndex == 0
}

// acknowledge answers a heartbeat in place of the library, whose main goroutine is busy, usually with a write. The
// leader would otherwise lose its lease whenever its followers' disks are slow. The answer changes no state here (rule
// R1), and commits nothing: it only keeps the leader from stepping down. Rule R3 bounds how long a write can hang.
func (t *transport) acknowledge(heartbeat hraft.RPC) {
	m, _ := heartbeat.Command.(*hraft.AppendEntriesRequest) // isHeartbeat has checked the type
	theirs := m.Term
	ours := t.term()
	self := []byte(t.config.NodeID)
	heartbeat.Respond(&hraft.AppendEntriesResponse{
		RPCHeader: hraft.RPCHeader{ProtocolVersion: hraft.ProtocolVersionMax, ID: self, Addr: self},
		Term:      max(ours, theirs),
		LastLog:   t.leaderView.lastIndex(),
		Success:   theirs >= ours,
	}, nil)
}

// semaphoreOf returns the semaphore that is held while one of the peer's messages is forwarded.
func (t *transport) semaphoreOf(peer string) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.semaphores[peer] == nil {
		t.semaphores[peer] = make(chan struct{}, 1)
	}
	return t.semaphores[peer]
}

// messages reads the messages of one connection.
type messages struct {
	conn io.LimitedReader
	most int64 // maximum bytes in one message, give or take one buffer
	r    *bufio.Reader
	dec  *codec.Decoder
}

func newMessages(conn io.Reader, most int64) *messages {
	m := &messages{conn: io.LimitedReader{R: conn}, most: most}
	m.r = bufio.NewReaderSize(&m.conn, maxTLSRecord)
	format := new(codec.MsgpackHandle)
	format.MaxInitLen = maxAhead
	m.dec = codec.NewDecoder(m.r, format)
	return m
}

// next reads a message. After an error nothing more can be read.
func (m *messages) next() (hraft.RPC, error) {
	m.conn.N = m.most
	kind, err := m.r.ReadByte()
	if err != nil {
		return hraft.RPC{}, err
	}
	rpc := hraft.RPC{}
	switch kind {
	case appendEntries:
		rpc.Command = new(hraft.AppendEntriesRequest)
	case requestVote:
		rpc.Command = new(hraft.RequestVoteRequest)
	case installSnapshot:
		rpc.Command = new(hraft.InstallSnapshotRequest)
	case timeoutNow:
		rpc.Command = new(hraft.TimeoutNowRequest)
	case requestPreVote:
		rpc.Command = new(hraft.RequestPreVoteRequest)
	default:
		return hraft.RPC{}, fmt.Errorf("unknown type of message %d", kind)
	}
	if err := m.dec.Decode(rpc.Command); err != nil {
		if m.conn.N <= 0 {
			err = fmt.Errorf("a message has more than %d bytes", m.most)
		}
		return hraft.RPC{}, err
	}
	if snapshot, ok := rpc.Command.(*hraft.InstallSnapshotRequest); ok {
		rpc.Reader = io.LimitReader(m.r, snapshot.Size)
	}
	return rpc, nil
}
