package bft

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// lines holds, for each replica, an idle connection for questions and the outcome of the last question. An idle
// network asks every replica once per heartbeat, which would otherwise cost a handshake each time. The zero value is
// ready to use.
type lines struct {
	mu   sync.Mutex
	idle map[string]net.Conn      // closed by link.Links.Close
	took map[string]time.Duration // duration of the last question; the constant unanswered if it failed
}

const unanswered = time.Duration(math.MaxInt64)

// take removes and returns the idle connection to a replica, or nil.
func (l *lines) take(peer string) net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	conn := l.idle[peer]
	delete(l.idle, peer)
	return conn
}

// keep stores a connection for the next question, or closes it if one is stored already.
func (l *lines) keep(peer string, conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle[peer] != nil {
		_ = conn.Close()
		return
	}
	if l.idle == nil {
		l.idle = make(map[string]net.Conn)
	}
	l.idle[peer] = conn
}

func (l *lines) record(peer string, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.took == nil {
		l.took = make(map[string]time.Duration)
	}
	l.took[peer] = took
}

// failed reports whether the last question to a replica failed.
func (l *lines) failed(peer string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.took[peer] == unanswered
}

// quickest returns the other members, ordered by the time that their last answer took. In a fixed order, slow or
// silent replicas at the front could use up every deadline.
func (p *peers) quickest(among *members) []string {
	self := among.ids[p.self]
	ids := slices.DeleteFunc(slices.Collect(maps.Values(among.ids)), func(id string) bool { return id == self })
	p.lines.mu.Lock()
	defer p.lines.mu.Unlock()
	slices.SortFunc(ids, func(a, b string) int { return cmp.Compare(p.lines.took[a], p.lines.took[b]) })
	return ids
}

// ask sends one question to a replica and passes the answers to the callback until it has enough. It gives up when the
// peer is silent for too long or ctx ends, because the library's goroutines wait for this call.
func (p *peers) ask(ctx context.Context, peer string, question part,
	take func(part) (done bool, err error)) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	began := time.Now()
	defer func() {
		took := time.Since(began)
		if err != nil {
			took = unanswered
		}
		p.lines.record(peer, took)
	}()
	if conn := p.lines.take(peer); conn != nil {
		answered, err := p.exchange(ctx, peer, conn, question, take)
		if answered || ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		// The peer has closed the connection, as it does when it restarts.
	}
	conn, err := p.links.Dial(peer, p.timing().Dial)
	if err != nil {
		return err
	}
	_, err = p.exchange(ctx, peer, conn, question, take)
	return err
}

// exchange asks on one connection, and reports whether any answer arrived. It keeps the connection if it read the last
// answer, and closes it otherwise.
func (p *peers) exchange(ctx context.Context, peer string, conn net.Conn, question part,
	take func(part) (done bool, err error)) (answered bool, err error) {
	complete := false
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer func() {
		if stop() && complete && err == nil {
			p.lines.keep(peer, conn)
		} else {
			_ = conn.Close()
		}
	}()
	patient := idleTimeoutConn{conn, p.timing().Quiet}
	_ = conn.SetWriteDeadline(time.Now().Add(patient.quiet))
	if err := writePart(conn, question); err != nil {
		return false, err
	}
	for {
		answer, err := readPart(patient)
		if err != nil {
			return answered, err
		}
		answered = true
		p.heard.from(numberOf(peer))
		complete = answer.kind == partEnd || answer.kind == partGone ||
			question.kind == partWanted && answer.kind == partEntry
		if done, err := take(answer); err != nil || done || complete {
			return true, err
		}
	}
}

// idleTimeoutConn applies a timeout to each read.
type idleTimeoutConn struct {
	net.Conn
	quiet time.Duration
}

func (c idleTimeoutConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.quiet))
	return c.Conn.Read(b)
}
