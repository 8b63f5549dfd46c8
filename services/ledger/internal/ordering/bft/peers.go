package bft

import (
	"context"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// peers communicates with the other replicas. It queues messages, and asks questions synchronously.
type peers struct {
	links    *link.Links
	self     uint64
	timing   func() Timing
	lines    lines
	heard    heard
	outboxes map[uint64]*outbox // for every replica that has been a member since Open
	posting  sync.WaitGroup
}

// outbox queues the parcels for one replica. A parcel is dropped if the queue is full or it cannot be sent, which the
// protocol tolerates.
type outbox struct {
	parcels chan []part
	bytes   atomic.Int64
}

func sizeOf(parcel []part) (n int64) {
	for _, p := range parcel {
		n += int64(len(p.content))
	}
	return n
}

func (o *outbox) put(parcel ...part) {
	if o.bytes.Add(sizeOf(parcel)) <= maxParcelBytes || len(o.parcels) == 0 {
		select {
		case o.parcels <- parcel:
			return
		default:
		}
	}
	o.bytes.Add(-sizeOf(parcel))
}

// connect returns the outboxes of the other members, which are drained until ctx ends. Only supervise calls it.
func (p *peers) connect(ctx context.Context, present *members) map[uint64]*outbox {
	outboxes := make(map[uint64]*outbox)
	for number, id := range present.ids {
		if number == p.self {
			continue
		}
		if p.outboxes[number] == nil {
			o := &outbox{parcels: make(chan []part, maxParcels)}
			p.outboxes[number] = o
			p.posting.Go(func() { p.post(ctx, id, o) })
		}
		outboxes[number] = p.outboxes[number]
	}
	return outboxes
}

// written records when entries were written to a connection. A pending request is sent again with every heartbeat and
// view. On a slow link, the copies of its entry would queue up without end, ahead of the votes. All copies share one
// slice, so its address identifies the entry.
type written map[weak.Pointer[byte]]time.Time

const (
	// rewriteAfter is the time after which an entry is written again, in case the peer has discarded it.
	rewriteAfter = 30 * time.Second
	// minRemembered is the size below which an entry is always written.
	minRemembered = 16 << 10
)

// repeats reports whether p is an entry that was written recently. Otherwise it records p as written.
func (w written) repeats(p part, now time.Time) bool {
	if p.kind != partEntry || len(p.content) < minRemembered {
		return false
	}
	maps.DeleteFunc(w, func(_ weak.Pointer[byte], at time.Time) bool { return now.Sub(at) >= rewriteAfter })
	entry := weak.Make(&p.content[0])
	_, known := w[entry]
	if !known {
		w[entry] = now
	}
	return known
}

// maxDialDoublings limits how often the time for a connection doubles. On an overloaded machine, handshakes that are
// abandoned and repeated would otherwise take the processor time that any one of them needs.
const maxDialDoublings = 4

// post sends the parcels in an outbox to a replica.
func (p *peers) post(ctx context.Context, to string, o *outbox) {
	var conn net.Conn
	var sent written // entries already written to conn
	failedDials := 0
	defer func() {
		if conn != nil {
			_ = conn.Close()
		}
	}()
	for {
		select {
		case parcel := <-o.parcels:
			for tries := 0; tries < 2; tries++ { // the peer may have closed an idle connection
				var err error
				if conn == nil {
					if conn, err = p.links.Dial(to, p.timing().Dial<<failedDials); err != nil {
						conn = nil
						failedDials = min(failedDials+1, maxDialDoublings)
						break
					}
					failedDials = 0
					sent = make(written)
				}
				_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
				for _, part := range parcel {
					if sent.repeats(part, time.Now()) {
						continue
					}
					if err = writePart(conn, part); err != nil {
						break
					}
				}
				if err == nil {
					break
				}
				_ = conn.Close()
				conn = nil
			}
			o.bytes.Add(-sizeOf(parcel))
		case <-ctx.Done():
			return
		}
	}
}
