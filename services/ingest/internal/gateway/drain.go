package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

// drainGrace is how long a stopping gateway waits for samples in flight.
const drainGrace = 5 * time.Second

// drainState tracks the gateway's shutdown. At first the gateway accepts samples, and after stop is called it only
// answers those that it has already accepted. Create one with newDrainState.
type drainState struct {
	accepting context.Context // ends when samples are no longer accepted
	refuse    context.CancelFunc
	working   context.Context // ends when samples in flight are abandoned; batches outlive their calls
	end       context.CancelFunc

	mu   sync.Mutex     // held while cancelling the context accepting, and while accepting a sample
	open sync.WaitGroup // samples without an answer
}

func newDrainState() *drainState {
	s := new(drainState)
	s.accepting, s.refuse = context.WithCancel(context.Background())
	s.working, s.end = context.WithCancel(context.Background())
	return s
}

// take reports whether the gateway still accepts samples. If so, it registers one sample as in flight, and the caller
// must call answered once that sample is answered.
func (s *drainState) take() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accepting.Err() != nil {
		return false
	}
	s.open.Add(1)
	return true
}

func (s *drainState) answered() { s.open.Done() }

// stop stops accepting samples, and returns when all have been answered. Work that remains after drainGrace is
// abandoned.
func (s *drainState) stop() {
	s.mu.Lock()
	s.refuse()
	s.mu.Unlock()
	cut := time.AfterFunc(drainGrace, s.end)
	defer cut.Stop()
	s.open.Wait()
	s.end()
}

// stopping returns the error for a sample that the gateway can no longer serve.
func stopping() error { return reason.New(reason.NotReady, "the gateway is stopping") }
