package raft

import (
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// AppendEntriesPipeline opens a pipeline to the peer.
func (t *transport) AppendEntriesPipeline(id hraft.ServerID,
	target hraft.ServerAddress) (hraft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{
		AppendPipeline: inner,
		rewrite:        func(m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest { return t.rewrite(id, m) },
		answered:       func(f hraft.AppendFuture) { t.appendTimes.note(id, f.Start(), f.Request(), f.Response()) },
		leaderView:     t.leaderView,
		pollInterval:   t.config.Timing.Commit,
		beat:           t.beat,
		closing:        t.done,
		answers:        make(chan hraft.AppendFuture),
		refused:        make(chan struct{}),
		done:           make(chan struct{}),
	}
	go p.relay()
	return p, nil
}

// leaderView gives a leader's senders access to the engine's state. All its functions are safe for concurrent use.
type leaderView struct {
	// changed returns a channel that is closed when an entry is stored, a batch begins to be applied, or the result
	// of one of the functions below otherwise changes.
	changed func() <-chan struct{}
	// lastIndex returns the index of the newest entry in the log.
	lastIndex func() uint64
	// committed returns the highest index known to be committed. The second result is false if this node is no longer
	// the leader in that term.
	committed func(term uint64) (index uint64, leads bool)
	// transferring reports whether a leadership transfer is in progress, in which the library waits for its senders.
	transferring func() bool
}

// pipeline wraps the library's pipeline to one follower. The library's sender for that follower calls it.
//
// It sends new information immediately, and little else. Followers learn of a commit from the next message. If no
// entry follows, the library sends each follower an empty message every one to two Timing.Commit, whether or not
// anything has changed. That is 1,000 messages a second in an idle cluster of four on one machine (Loopback), and a
// follower still waits up to that interval to learn that it may apply. So AppendEntries blocks the sender until
// there is something to send:
//   - When a later entry is in the log, the call returns and the library sends the entry. The call also returns
//     when the node no longer leads or a response was a refusal, and the library then ends the sender.
//   - When a commit has not been announced yet, an empty message announces it.
//   - After a beat, which is half of Timing.Heartbeat, the library's empty message is sent unchanged. A silently
//     broken connection goes unnoticed until then. The leader's lease is not affected, because heartbeats use
//     another connection.
//
// A message that is never sent is equivalent to one that the network lost. A message that announces a commit is
// what the library would send at that moment: it has no entries and the same previous entry. Its commit index is
// one that this node had while leading in the message's term, and is not beyond that previous entry. Both limits
// are needed. An index from a later term may refer to another leader's entries. An index beyond the entry would
// make a follower commit its own stale entries there, since it commits up to its last index.
//
// pipeline also drains responses after the library has stopped reading them. The library's reader exits at the
// first refusal. Its pipeline would then block on delivering the next response, and the sender would block on the
// pipeline. Replication to that peer would stall for the rest of the term, and so would Close.
type pipeline struct {
	hraft.AppendPipeline
	rewrite            func(*hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest
	answered           func(hraft.AppendFuture) // called with each response
	leaderView         leaderView
	pollInterval, beat time.Duration
	announced          uint64 // the newest commit index sent; owned by the sender
	closing            <-chan struct{}
	answers            chan hraft.AppendFuture
	refused            chan struct{} // closed by relay after the response that makes the library's reader exit
	done               chan struct{}
	once               sync.Once
}

// AppendEntries sends without waiting for the response. The future is nil if nothing was sent; the library ignores
// it.
func (p *pipeline) AppendEntries(args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) (sent hraft.AppendFuture, err error) {
	if p.termEnded(args.Term) {
		return nil, nil
	}
	if n := len(args.Entries); n > 0 {
		if sent, err = p.send(args, resp); err != nil {
			return nil, err
		}
		last, behind := args.Entries[n-1], *args
		behind.Entries = nil
		behind.PrevLogEntry = last.Index
		behind.PrevLogTerm = last.Term
		args, resp = &behind, new(hraft.AppendEntriesResponse)
	}
	beat := time.NewTimer(p.beat)
	defer beat.Stop()
	for {
		update, more := p.nextUpdate(args, beat.C)
		if update == nil {
			return sent, nil
		}
		if sent, err = p.send(update, resp); err != nil {
			return nil, err
		}
		if !more || p.announced >= args.PrevLogEntry {
			return sent, nil
		}
		resp = new(hraft.AppendEntriesResponse)
	}
}

func (p *pipeline) send(args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) (hraft.AppendFuture, error) {
	future, err := p.AppendPipeline.AppendEntries(p.rewrite(args), resp)
	p.announced = max(p.announced, args.LeaderCommitIndex)
	return future, err
}

// termEnded reports whether sending should stop. A message is built before it reaches the pipeline, so if its term is
// still current, it was built entirely within that term.
func (p *pipeline) termEnded(term uint64) bool {
	select {
	case <-p.refused:
		return true
	default:
	}
	_, leads := p.leaderView.committed(term)
	return !leads
}

// nextUpdate waits until an empty message is worth sending and returns it. The second result reports whether further
// messages may follow. The message is nil if there is nothing to wait for.
func (p *pipeline) nextUpdate(args *hraft.AppendEntriesRequest,
	beat <-chan time.Time) (_ *hraft.AppendEntriesRequest, more bool) {
	for last := false; ; {
		changed := p.leaderView.changed() // subscribe before checking, so that no change is missed
		committed, leads := p.leaderView.committed(args.Term)
		if !leads || p.leaderView.lastIndex() > args.PrevLogEntry {
			return nil, false
		}
		if committed = min(committed, args.PrevLogEntry); committed > p.announced {
			update := *args
			update.LeaderCommitIndex = committed
			return &update, !last
		}
		if last || p.leaderView.transferring() {
			return args, false
		}
		// Poll, because there is no notification for committed entries that are not for the Applier, or while the
		// Applier is still busy with earlier ones.
		var pollInterval <-chan time.Time
		if p.announced < args.PrevLogEntry {
			pollInterval = time.After(p.pollInterval)
		}
		select {
		case <-changed:
		case <-pollInterval:
		case <-beat:
			last = true
		case <-p.closing:
			last = true
		case <-p.refused:
			return nil, false
		}
	}
}

func (p *pipeline) Consumer() <-chan hraft.AppendFuture { return p.answers }

func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.done) })
	return p.AppendPipeline.Close()
}

func (p *pipeline) relay() {
	read := true
	for {
		select {
		case answer := <-p.AppendPipeline.Consumer():
			if !read {
				continue
			}
			p.answered(answer)
			select {
			case p.answers <- answer:
			case <-p.done:
				return
			}
			if a := answer.Response(); !a.Success || a.Term > answer.Request().Term {
				read = false
				close(p.refused)
			}
		case <-p.done:
			return
		}
	}
}

// notifier wakes all goroutines that are waiting for a change.
type notifier struct {
	mu      sync.Mutex
	waiting chan struct{} // nil while there are no waiters
}

// changed returns a channel that the next announcement closes.
func (b *notifier) changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

func (b *notifier) announce() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}
