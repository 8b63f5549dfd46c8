package schedule

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
)

const maxBatch = record.MaxClaims

// crowd adds a sample from each of n new meters, all at one instant.
func (w *world) crowd(n, size int) {
	for range n {
		w.mustAdd(w.newSample(strconv.FormatUint(w.serial, 10), size))
	}
	w.step()
}

// expect returns the next call, which must have the given number of samples.
func (w *world) expect(t *testing.T, samples int) *Call {
	t.Helper()
	call := w.take()
	if call == nil {
		t.Fatalf("no call, want one with %d samples", samples)
	}
	if len(call.Samples) != samples {
		t.Fatalf("the call has %d samples, want %d", len(call.Samples), samples)
	}
	return call
}

func (w *world) endorse(call *Call) { w.Polled(call, Poll{Decided: true}, nil) }

func TestBatchesAdapt(t *testing.T) {
	w := newWorld(0)
	w.crowd(1, 10)
	first := w.expect(t, 1)
	for range maxBatch - 1 {
		w.crowd(1, 10)
	}
	if w.take() != nil {
		t.Error("a batch that is not full left beside the first")
	}
	w.Finish(first, 0)
	w.expect(t, maxBatch-1)
	w.crowd(maxBatch, 10)
	w.expect(t, maxBatch)
}

// Endorsers compute while replicas wait for their disks, but batches must not get smaller and smaller.
func TestABatchIsEndorsedBesideTheOtherHalfInTheLedger(t *testing.T) {
	w := newWorld(0)
	w.crowd(400, 10)
	first := w.expect(t, 400)
	w.crowd(200, 10)
	w.endorse(first)
	if w.take() != nil {
		t.Error("a third of all samples left while the rest is in flight")
	}
	w.Finish(first, 0)
	second := w.expect(t, 200)
	w.endorse(second)
	w.crowd(250, 10)
	if w.take() != nil {
		t.Error("less than half of the pending samples left beside others")
	}
	w.crowd(50, 10)
	third := w.expect(t, 300)
	w.Finish(second, 0)
	w.crowd(600, 10)
	if w.take() != nil {
		t.Error("a batch left while another is with the endorsers")
	}
	w.endorse(third)
	w.expect(t, 600)
}

func TestBatchesAreBounded(t *testing.T) {
	w := newWorld(0)
	w.crowd(3*maxBatch, 10)
	for range 3 {
		w.expect(t, maxBatch)
	}
	w.crowd(2, maxBatchBytes)
	for range 2 {
		w.expect(t, 1)
	}
}

func TestPipelineIsBounded(t *testing.T) {
	for _, c := range []struct{ sampleBytes, batches int }{
		{10, maxPipeline},
		{maxBatchBytes / maxBatch, maxWindow / maxBatchBytes},
	} {
		w := newWorld(0)
		w.crowd((c.batches+1)*maxBatch, c.sampleBytes)
		w.run(time.Second)
		if waiting, calls, _ := w.Load(); calls != c.batches || waiting != maxBatch {
			t.Errorf("%+v: %d batches are in flight and %d samples are waiting", c, calls, waiting)
		}
	}
}

// A queue that only grows would hold every sample until its meter gives up waiting.
func TestQueueIsBoundedInTime(t *testing.T) {
	w := newWorld(0)
	w.crowd(maxPipeline*maxBatch, 10)
	w.run(time.Hour)
	w.crowd(1, 10) // no sample is waiting
	w.run(maxWait)
	w.crowd(1, 10) // the oldest has waited for as long as it may

	w.run(time.Second)
	_, _, before := w.Load()
	full, _ := errors.AsType[*Full](w.Add(w.newSample("late", 10)))
	if waiting, _, bytes := w.Load(); full == nil || full.RetryAfter == 0 || bytes != before || waiting != 2 {
		t.Errorf("behind a long queue: %+v, %d further bytes held, %d waiting", full, bytes-before, waiting)
	}
	for call := w.take(); call != nil; call = w.take() {
		w.Finish(call, 0)
	}
	w.run(time.Hour)
	w.crowd(1, 10) // no sample is waiting any more
}

func TestALongQueueDoesNotRefuseAnotherAlgorithm(t *testing.T) {
	w := newWorld(0)
	w.crowd(maxPipeline*maxBatch+1, 10)
	w.run(2 * maxWait)
	other := w.newSample("other", 10)
	other.Algorithm = digest.Plain(nil)
	if err := w.Add(other); err != nil {
		t.Error(err)
	}
}

func TestABurstLeavesMemoryForOtherAlgorithms(t *testing.T) {
	const size = 512 << 10
	w := newWorld(0)
	w.MemoryLimit = 64 << 20
	for meter := 0; w.Add(w.newSample(strconv.Itoa(meter), size)) == nil; {
		meter++ // no call is filled, as if the endorsers were busy
	}
	if _, _, bytes := w.Load(); bytes < w.MemoryLimit/4*3 {
		t.Errorf("one algorithm gets only %d bytes", bytes)
	}
	other := w.newSample("other", size)
	other.Algorithm = digest.Plain(nil)
	if err := w.Add(other); err != nil {
		t.Errorf("a sample of another algorithm: %v", err)
	}
}

func TestBatchesShrinkOnASlowLink(t *testing.T) {
	const sampleBytes = 4 << 10
	var bytesPerSecond, onLink, delivered, largest int
	w := newWorld(0)
	w.onCall = func(call *Call) {
		onLink += call.bytes
		w.after(time.Microsecond, func() { // lets the other batches start
			took := time.Duration(onLink) * time.Second / time.Duration(bytesPerSecond)
			w.after(min(took, CallTimeout), func() {
				onLink -= call.bytes
				if took <= CallTimeout {
					delivered += len(call.Samples)
					largest = max(largest, call.bytes)
					w.certify(call)
					return
				}
				for _, s := range call.Samples {
					w.Retry(s)
				}
				w.Finish(call, 0)
			})
		})
	}
	// send repeats a sample after each refusal, as a meter does.
	var send func(meter string)
	send = func(meter string) {
		again := func() { w.after(time.Second, func() { send(meter) }) }
		s := w.newSample(meter, sampleBytes)
		s.Payload = func(a Answer) {
			if a.Err != nil {
				again()
			}
		}
		if w.Add(s) != nil {
			again()
		}
	}

	for _, c := range []struct{ bytesPerSecond, samples int }{{40 << 10, 1000}, {1 << 30, 8000}} {
		bytesPerSecond = c.bytesPerSecond
		delivered = 0
		largest = 0
		for meter := range c.samples {
			send(strconv.Itoa(meter))
		}
		w.run(time.Hour)
		if delivered != c.samples {
			t.Fatalf("%+v: %d samples are delivered", c, delivered)
		}
	}
	if largest != maxBatchBytes {
		t.Errorf("on a fast link the largest batch has %d bytes, want %d", largest, maxBatchBytes)
	}
}

// With flushes of 2 s, a block takes about 14 s, and a round waits for several blocks.
func TestSlowDisksCauseNoRefusals(t *testing.T) {
	const round, diskAllowance = 70 * time.Second, 84 * time.Second
	for _, interval := range []time.Duration{0, 200 * time.Millisecond} {
		w := newWorld(interval)
		w.onCall = func(call *Call) {
			if waited := w.now.Sub(call.Samples[0].queued); waited > maxWait {
				t.Errorf("with the interval %s, a sample waited %s for its batch", interval, waited)
			}
			w.endorse(call)
			w.after(round, func() { w.Finish(call, diskAllowance) })
		}
		for range 50 * 300 { // five minutes
			w.crowd(1, 3<<10)
			w.run(time.Second / 50)
		}
	}
}
