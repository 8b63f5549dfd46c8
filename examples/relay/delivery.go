package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	maxBackoff = 30 * time.Second
	maxHint    = 5 * time.Minute // cap on the delay that a gateway can request
	// holdAtMost is how long later samples wait for a sample that the gateway defers, unless maxOvertaken is reached.
	// After a brief overload, the samples therefore still arrive in order.
	holdAtMost = 30 * time.Second
	// maxOvertaken bounds the samples that later ones may overtake. Each can leave a gap in the meter's counters,
	// and the ledger allows 64 by default.
	maxOvertaken = 16
)

// attempt is the outcome of submitting a sample once.
type attempt struct {
	settled  bool          // the meter got a final answer
	deferred bool          // the gateway answered "pending", or with a transient refusal
	hint     time.Duration // the delay that the gateway requested; 0 if it knows none
}

// failedAttempt returns the outcome of a call that ended with err.
func failedAttempt(err error) attempt {
	gatewayErr, ok := errors.AsType[*meter.GatewayError](err)
	if !ok || reason.Of(gatewayErr.Err) == "" {
		return attempt{}
	}
	return attempt{deferred: true, hint: rpcerror.Delay(gatewayErr.Err)}
}

// backoff computes the delays between the attempts for one sample.
type backoff struct{ limit time.Duration }

// next returns the delay after an attempt. The delay doubles with each deferral, and is random so that relays do not
// retry together. It does not grow during an outage, because gRPC already backs off between its attempts to connect.
func (b *backoff) next(a attempt) time.Duration {
	if !a.deferred {
		return retryAfter
	}
	b.limit = min(max(2*b.limit, retryAfter), maxBackoff)
	delay := b.limit/2 + rand.N(b.limit/2)
	return max(delay, min(a.hint, maxHint))
}

// deliveries submits samples until each has a final answer.
type deliveries struct {
	forward   func(context.Context, *request) attempt
	done      func(*request) // called when a sample needs no further attempt
	overtaken chan struct{}  // has one element for each sample that is retried in the background
	running   sync.WaitGroup
}

// deliver returns when the next sample may be submitted. If the gateway keeps deferring q, the retries continue in the
// background.
func (d *deliveries) deliver(ctx context.Context, q *request) {
	mayProceed := make(chan struct{})
	d.running.Go(func() {
		proceed := sync.OnceFunc(func() { close(mayProceed) })
		defer proceed()
		defer d.done(q)
		d.retry(ctx, q, proceed)
	})
	<-mayProceed
}

// retry submits q until it is settled or ctx ends. It calls proceed when later samples may overtake q.
func (d *deliveries) retry(ctx context.Context, q *request, proceed func()) {
	holdUntil := time.Now().Add(holdAtMost)
	holding := true
	var delays backoff
	for a := d.forward(ctx, q); !a.settled; a = d.forward(ctx, q) {
		delay := delays.next(a)
		if holding && a.deferred && time.Until(holdUntil) < delay {
			select {
			case d.overtaken <- struct{}{}:
				holding = false
				proceed()
			default: // too many gaps, so keep the order
			}
		}
		if !pause(ctx, delay) {
			break
		}
	}
	if !holding {
		<-d.overtaken
	}
}
