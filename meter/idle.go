package meter

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// idler lets a meter that records nothing stop polling for heads, as long as its gateway announces changes
// (docs/adr/0036). Only the goroutine that polls for heads uses it.
type idler struct {
	sender  *sender
	client  ingestv1.IngestServiceClient
	started bool
	running sync.WaitGroup
	live    atomic.Bool   // the gateway announces changes
	changed chan struct{} // capacity 1; signals that the gateway announced a change or stopped announcing
}

func newIdler(s *sender, client ingestv1.IngestServiceClient) *idler {
	return &idler{sender: s, client: client, changed: make(chan struct{}, 1)}
}

// rest waits until the next head is needed: after a capture, after a change, or after timing.idleHead. It returns
// false at once unless the meter has nothing to send and is up to date with its newest head, which is given as proof.
func (i *idler) rest(ctx context.Context, proof []byte) bool {
	s := i.sender
	if !i.started { // start only now, because a meter that is closed within seconds never needs to listen
		i.started = true
		i.running.Go(func() { i.listen(ctx) })
	}
	var due <-chan time.Time
	if i.live.Load() && s.meter.schedule.empty() && s.upToDate(proof) {
		due = time.After(s.timing.idleHead)
	} else if len(i.changed) == 0 {
		return false
	}
	select {
	case <-ctx.Done():
	case <-due:
		return true
	case <-s.captured:
	case <-i.changed:
		s.meter.network.outdate()
	}
	return false
}

// listen calls AwaitChange until ctx ends.
func (i *idler) listen(ctx context.Context) {
	request := &ingestv1.AwaitChangeRequest{MeterId: i.sender.meter.config.MeterID}
	for failures := 0; ; {
		call, done := context.WithTimeout(ctx, time.Hour) // without a deadline, the gateway would set a short one
		response, err := i.client.AwaitChange(call, request)
		done()
		if wasLive := i.live.Swap(err == nil); wasLive && err != nil ||
			err == nil && !bytes.Equal(response.GetVersion(), request.GetVersion()) {
			signal(i.changed)
		}
		if failures++; err == nil {
			failures, request.Version = 0, response.GetVersion()
		}
		if sleep.For(ctx, i.sender.timing.retry.delay(failures)) != nil {
			return
		}
	}
}

// upToDate reports whether a head verifies, and the meter knows the network as of that head.
func (s *sender) upToDate(proof []byte) bool {
	header, err := s.meter.verifier.header(proof)
	if err != nil {
		return false
	}
	admin, err := digest.FromBytes(header.GetAdmin())
	return err == nil && s.meter.network.knows(admin)
}

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
