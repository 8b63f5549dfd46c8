package bench

import (
	"context"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/meter"
)

// outbox is a measuring client. It signs samples, resends each until it is answered, and verifies the receipts. It
// accepts any number of measurements, however many are unanswered. One goroutine signs and sends, answers are
// handled by the goroutine that reads them, and refused samples wait on timers. An overload leaves a hundred
// thousand measurements unanswered, and a goroutine for each would use as much CPU as a replica.
type outbox struct {
	sender *sender
	wake   chan struct{} // there is something to send

	mu     sync.Mutex // guards the rest
	window *meter.Window
	flying int      // sent and not answered
	due    []*entry // to be signed; a meter signs at capture time, even if it cannot send
	queue  []*entry // signed and to be sent, in this order
	open   map[*entry]struct{}
	ended  error // why sending has stopped
}

// entry is a measurement that is not settled.
type entry struct {
	shot *shot
	sent time.Time   // when it was last sent
	then func(error) // called once, when it is settled
}

// newOutbox starts an outbox, which ends with ctx. The given number limits the samples in flight; 0 selects the SDK's
// limit.
func (s *sender) newOutbox(ctx context.Context, most int) *outbox {
	o := &outbox{sender: s, wake: make(chan struct{}, 1), window: meter.NewWindow(most),
		open: make(map[*entry]struct{})}
	go o.work(ctx)
	return o
}

// measure queues a measurement to be signed and sent until it is settled. An error explains why it has no receipt.
func (o *outbox) measure(then func(error)) { o.add(&entry{then: then}) }

// forward is like measure for a sample that is already signed.
func (o *outbox) forward(signed *shot, then func(error)) { o.add(&entry{shot: signed, then: then}) }

func (o *outbox) add(e *entry) {
	o.mu.Lock()
	ended := o.ended
	if ended == nil {
		o.open[e] = struct{}{}
		if e.shot == nil {
			o.due = append(o.due, e)
		} else {
			o.queue = append(o.queue, e)
		}
		o.signal()
	}
	o.mu.Unlock()
	if ended != nil {
		e.then(ended)
	}
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default: // it is awake
	}
}

// work sends until ctx ends, and then settles the remaining measurements with the cause.
func (o *outbox) work(ctx context.Context) {
	for {
		select {
		case <-o.wake:
		case <-ctx.Done():
			o.end(context.Cause(ctx))
			return
		}
		for ctx.Err() == nil && (o.sign() || o.send(ctx)) {
		}
	}
}

// sign signs the measurements that are due, and reports whether there were any.
func (o *outbox) sign() bool {
	o.mu.Lock()
	due := o.due
	o.due = nil
	o.mu.Unlock()
	for _, e := range due {
		var err error
		if e.shot, err = o.sender.begin(o.sender.run.head.newest()); err != nil {
			o.settle(e, err)
			continue
		}
		o.put(e)
	}
	return len(due) > 0
}

// put queues a signed measurement for sending.
func (o *outbox) put(e *entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue = append(o.queue, e)
	o.signal()
}

// next returns the next entry to send, or nil if there is none or the in-flight limit is reached.
func (o *outbox) next() *entry {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queue) == 0 || !o.window.Room(o.flying) {
		return nil
	}
	e := o.queue[0]
	o.queue = o.queue[1:]
	o.flying++
	e.sent = time.Now()
	return e
}

// landed records an answer.
func (o *outbox) landed(e *entry, response *ingestv1.SubmitResponse) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.flying--
	if response.GetReceipt() != nil {
		o.window.Served()
	} else if response.GetRefusal().GetReason() == string(reason.Overloaded) {
		o.window.Overloaded(e.sent, time.Now())
	}
	o.signal()
}

// send sends the next entry. It returns false if there is none or the in-flight limit is reached.
func (o *outbox) send(ctx context.Context) bool {
	e := o.next()
	if e == nil {
		return false
	}
	o.sender.transport.send(ctx, e.shot.id, e.shot.request, func(response *ingestv1.SubmitResponse, err error) {
		if ctx.Err() != nil {
			return // it is settled when the outbox ends
		}
		o.landed(e, response)
		if again, err := o.sender.judge(e.shot, response, err); again == 0 {
			o.settle(e, err)
		} else {
			e.shot.retries++
			time.AfterFunc(again, func() { o.put(e) }) // the queue is not read after the outbox ends
		}
	})
	return true
}

func (o *outbox) settle(e *entry, err error) {
	o.mu.Lock()
	_, open := o.open[e]
	delete(o.open, e)
	o.mu.Unlock()
	if open {
		e.then(err)
	}
}

func (o *outbox) end(why error) {
	o.mu.Lock()
	o.ended = why
	open := o.open
	o.open = nil
	o.mu.Unlock()
	for e := range open {
		e.then(why)
	}
}
