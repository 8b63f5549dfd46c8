package gateway

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// heldBatch is one batch that a test lets return.
type heldBatch struct {
	batch    []*Sample
	endorsed func()
	land     chan struct{}
}

func newHeldBatcher() (*batcher, <-chan heldBatch) {
	flights := make(chan heldBatch)
	return newBatcher(digest.Zero, 0, func(f *flight) {
		held := heldBatch{f.cut(maxBatch), f.endorsed, make(chan struct{})}
		flights <- held
		<-held.land
	}), flights
}

// flying returns the number of batches in flight once the batcher is idle. It needs a synctest bubble.
func flying(b *batcher) int {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.batchesInFlight
}

func samples(n, size int) []*Sample {
	all := make([]*Sample, n)
	for i := range all {
		all[i] = &Sample{size: size}
	}
	return all
}

func TestBatchesAdapt(t *testing.T) {
	synctest.Test(t, testBatchesAdapt)
}

func testBatchesAdapt(t *testing.T) {
	b, flights := newHeldBatcher()
	b.add(samples(1, 10)...)
	first := <-flights
	if len(first.batch) != 1 {
		t.Fatalf("an idle batcher sent %d", len(first.batch))
	}
	for range maxBatch - 1 {
		b.add(samples(1, 10)...) // not worth a second batch yet
	}
	if flying(b) != 1 {
		t.Errorf("%d batches on their way, want the first only", b.batchesInFlight)
	}
	close(first.land)
	second := <-flights
	if len(second.batch) != maxBatch-1 {
		t.Errorf("the second batch has %d, want all that came meanwhile", len(second.batch))
	}
	b.add(samples(maxBatch, 10)...) // worth it
	third := <-flights
	if len(third.batch) != maxBatch {
		t.Errorf("the third batch has %d", len(third.batch))
	}
	close(second.land)
	close(third.land)
}

// While replicas wait for their disks endorsers compute, but not for batches that
// get smaller and smaller.
func TestABatchIsEndorsedBesideTheOtherHalfInTheLedger(t *testing.T) {
	synctest.Test(t, testABatchIsEndorsedBesideTheOtherHalfInTheLedger)
}

func testABatchIsEndorsedBesideTheOtherHalfInTheLedger(t *testing.T) {
	b, flights := newHeldBatcher()
	b.add(samples(400, 10)...)
	first := <-flights
	b.add(samples(200, 10)...)
	first.endorsed()
	if flying(b) != 1 {
		t.Error("a third of all samples left while the rest is on its way")
	}
	close(first.land)
	second := <-flights
	if len(second.batch) != 200 {
		t.Errorf("the second batch has %d, want all 200 that wait", len(second.batch))
	}
	second.endorsed()
	b.add(samples(250, 10)...)
	if flying(b) != 1 {
		t.Error("less than half of the samples that meters have on their way left beside others")
	}
	b.add(samples(50, 10)...)
	third := <-flights
	if len(third.batch) != 300 {
		t.Errorf("the third batch has %d, want all 300 that wait", len(third.batch))
	}
	close(second.land)
	b.add(samples(600, 10)...)
	synctest.Wait()
	b.mu.Lock()
	if len(b.waiting) != 600 {
		t.Error("a batch left while another is with the endorsers")
	}
	b.mu.Unlock()
	third.endorsed()
	fourth := <-flights
	if len(fourth.batch) != 600 {
		t.Errorf("the fourth batch has %d, want all 600 that wait", len(fourth.batch))
	}
	close(third.land)
	close(fourth.land)
}

func TestBatchesAreBounded(t *testing.T) {
	b, flights := newHeldBatcher()
	b.add(samples(3*maxBatch, 10)...)
	first := <-flights
	if len(first.batch) != maxBatch {
		t.Errorf("a batch of %d, at most %d", len(first.batch), maxBatch)
	}
	close(first.land)
	for left := 2 * maxBatch; left > 0; {
		f := <-flights
		left -= len(f.batch)
		close(f.land)
	}

	b, flights = newHeldBatcher()
	b.add(samples(2, maxBatchBytes)...) // the first goes alone although nothing larger fits
	for range 2 {
		f := <-flights
		if len(f.batch) != 1 {
			t.Errorf("%d samples of %d bytes in one batch", len(f.batch), maxBatchBytes)
		}
		close(f.land)
	}
}

func TestPipelineIsBounded(t *testing.T) {
	for _, c := range []struct{ sampleBytes, batches int }{
		{10, maxPipeline},
		{maxBatchBytes / maxBatch, maxWindow / maxBatchBytes},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, flights := newHeldBatcher()
			b.add(samples((c.batches+1)*maxBatch, c.sampleBytes)...)
			<-time.After(time.Second)
			if n := flying(b); n != c.batches || len(b.waiting) != maxBatch {
				t.Errorf("%+v: %d batches are in flight and %d samples are waiting", c, n, len(b.waiting))
			}
			for range c.batches + 1 {
				close((<-flights).land)
			}
		})
	}
}

// What cannot be done soon is refused: a queue that only grows would hold every
// sample until its meter gives up waiting.
func TestQueueIsBoundedInTime(t *testing.T) {
	b, flights := newHeldBatcher()
	var batchesInFlight []heldBatch
	for range maxPipeline {
		b.add(samples(maxBatch, 10)...)
		batchesInFlight = append(batchesInFlight, <-flights)
	}
	now := time.Now()
	if queue := b.full(now.Add(time.Hour), maxHeldBytes); queue != "" {
		t.Errorf("nothing waits: %s", queue)
	}
	b.add(samples(1, 10)...)
	began := b.waiting[0].queued
	if queue := b.full(began.Add(maxWait), maxHeldBytes); queue != "" {
		t.Errorf("the oldest has waited for as long as it may: %s", queue)
	}
	if b.full(began.Add(maxWait+time.Second), maxHeldBytes) == "" {
		t.Error("the oldest has waited too long, and another is let in")
	}
	g := New(digest.Zero, "gateway", nil, nil, nil, slog.New(slog.DiscardHandler))
	g.batchers[digest.Zero] = b
	b.waiting[0].queued = began.Add(-2 * maxWait)
	if err := g.budget.take(10, now); err != nil {
		t.Fatal(err)
	}
	if _, err := g.begin(&Sample{size: 10}, digest.Zero); reason.Of(err) != reason.Overloaded || g.budget.held() != 0 ||
		len(b.waiting) != 1 {
		t.Errorf("a sample at the door of a long queue: %v, %d bytes held, %d waiting", err, g.budget.held(),
			len(b.waiting))
	}
	if _, err := g.begin(&Sample{size: 10}, digest.Plain(nil)); err != nil {
		t.Errorf("a sample of another algorithm: %v", err)
	}
	for _, f := range batchesInFlight {
		close(f.land)
	}
	last := <-flights // what waited
	if queue := b.full(now.Add(time.Hour), maxHeldBytes); queue != "" {
		t.Errorf("nothing waits any more: %s", queue)
	}
	close(last.land)
}

func TestRateIsLimitedBySource(t *testing.T) {
	l := newLimits()
	exhaust := func(source Source, meter string) error {
		for range 1_000_000 {
			if err := l.take(source, meter); err != nil {
				return err
			}
		}
		return nil
	}
	meter := Source{ID: "meter-01"}
	if err := exhaust(meter, "meter-02"); reason.Of(err) != reason.Overloaded || rpcerror.Delay(err) == 0 {
		t.Fatalf("a meter without a bound: %v", err)
	}
	if err := l.take(Source{ID: "meter-02"}, "meter-02"); err != nil {
		t.Errorf("a meter pays for what another sent in its name: %v", err)
	}
	controller := Source{ID: "gateway-07", Relays: true}
	if err := exhaust(controller, "meter-01"); err == nil {
		t.Error("a relayed meter has no bound")
	}
	if err := l.take(controller, "meter-02"); err != nil {
		t.Errorf("a relayed meter pays for another: %v", err)
	}
}

func TestBatchesShrinkOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sampleBytes, timeout = 4 << 10, 10 * time.Second
		var perSecond atomic.Int64 // bytes
		delivered := make(chan int, 1<<12)
		var onLink atomic.Int64 // bytes of the batches that share the link
		b := newBatcher(digest.Zero, 0, func(f *flight) {
			batch := f.cut(maxBatch)
			size := int64(len(batch) * sampleBytes)
			onLink.Add(size)
			defer onLink.Add(-size)
			<-time.After(time.Microsecond) // lets the other batches start
			took := time.Duration(onLink.Load()) * time.Second / time.Duration(perSecond.Load())
			<-time.After(min(took, timeout))
			if took > timeout {
				f.batcher.add(batch...)
				return
			}
			delivered <- len(batch)
		})
		deliver := func(rate int64, n int) (largest int) {
			perSecond.Store(rate)
			b.add(samples(n, sampleBytes)...)
			for late := time.After(time.Hour); n > 0; {
				select {
				case got := <-delivered:
					n, largest = n-got, max(largest, got)
				case <-late:
					perSecond.Store(1 << 30) // lets the batches end
					t.Errorf("%d samples are not delivered at %d bytes a second", n, rate)
				}
			}
			return largest
		}
		deliver(40<<10, 1000)
		if got := deliver(1<<30, 8000); got*sampleBytes != maxBatchBytes {
			t.Errorf("on a fast link the largest batch has %d bytes, want %d", got*sampleBytes, maxBatchBytes)
		}
	})
}
