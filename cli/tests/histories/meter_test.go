package histories

// This file has the meter of a history. It uses the SDK, and keeps the founding trust bundle.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/netdir"
)

// A traffic is what the meter does during a step.
type traffic string

const (
	busy      traffic = ""
	idle      traffic = "idle"
	offline   traffic = "offline"    // it records, and delivers its backlog after the step
	fastClock traffic = "fast-clock" // like offline, because a meter that reaches a gateway refuses such a clock
	slowClock traffic = "slow-clock"
)

var (
	traffics    = []traffic{busy, idle, offline, fastClock, slowClock}
	clockErrors = map[traffic]time.Duration{fastClock: 25 * time.Second, slowClock: -time.Minute}
)

const captureEvery = 700 * time.Millisecond

// A device is the meter, and what it has recorded.
type device struct {
	sdk     *meter.Meter
	online  bool
	traffic traffic
	pause   func() // ends the periodic captures

	mu         tokenLock // held while the SDK records, so that captures are in the order of their times
	pending    []capture // without a known answer
	wrongClock bool      // the clock has been wrong
	failure    error
}

// A tokenLock is a mutex that lets simulated time pass while a goroutine waits for it.
type tokenLock chan struct{}

func (l tokenLock) Lock()   { l <- struct{}{} }
func (l tokenLock) Unlock() { <-l }

type capture struct {
	ticket     meter.Ticket
	wrongClock bool
}

// openMeter starts or restarts the meter's program.
func (n *network) openMeter(online bool) {
	n.closeMeter()
	directory, err := netdir.Load(filepath.Join(n.dir, "meter"))
	n.must(err)
	config, err := directory.LoadMeter("north")
	n.must(err)
	sending, stop := context.WithCancel(n.t.Context())
	n.t.Cleanup(stop)
	if !online {
		stop()
	}
	n.meter.sdk, err = meter.Open(sending, config)
	n.must(err)
	n.meter.online = online
}

func (n *network) closeMeter() {
	n.meter.stopCapturing()
	if n.meter.sdk != nil {
		n.must(n.meter.sdk.Close())
		n.meter.sdk = nil
	}
}

// setTraffic changes what the meter does.
func (n *network) setTraffic(next traffic) {
	d := &n.meter
	d.stopCapturing()
	d.traffic = next
	if online := next != offline && next != fastClock; d.sdk == nil || online != d.online {
		n.openMeter(online)
	}
	if next == idle {
		return
	}

	ctx, cancel := context.WithCancel(n.t.Context())
	var capturing sync.WaitGroup
	capturing.Go(func() {
		for sleep.For(ctx, captureEvery) == nil {
			_, _ = d.record(ctx, clockErrors[next]) // record keeps an unexpected error
		}
	})
	d.pause = func() {
		cancel()
		capturing.Wait()
	}
}

// reconnectMeter ends a time offline or with a wrong clock.
func (n *network) reconnectMeter() {
	if n.meter.traffic != idle {
		n.setTraffic(busy)
	}
}

func (d *device) stopCapturing() {
	if d.pause != nil {
		d.pause()
		d.pause = nil
	}
}

// record records one capture. The SDK may refuse it only for its time, and only if the clock has been wrong.
func (d *device) record(ctx context.Context, clockError time.Duration) (meter.Ticket, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wrongClock = d.wrongClock || clockError != 0
	ticket, err := d.sdk.Record(ctx, meter.Capture{
		Channels:   [][]int16{make([]int16, 8), make([]int16, 8)},
		CapturedAt: time.Now().Add(clockError),
		ClockSync:  recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
	})
	isJustified := d.wrongClock && isAboutTime(reason.Of(err))
	switch {
	case err == nil:
		d.pending = append(d.pending, capture{ticket, clockError != 0})
	case ctx.Err() == nil && !isJustified:
		d.failure = fmt.Errorf("the meter did not record a capture: %w", err)
	}
	return ticket, err
}

func isAboutTime(why reason.Reason) bool {
	return why == reason.BackDated || why == reason.FutureDated || why == reason.TimeNotMonotonic
}

// awaitReceipts records a further capture, and waits until every capture has a receipt or a justified refusal.
func (n *network) awaitReceipts() {
	n.reconnectMeter()
	d := &n.meter
	n.until("the meter records", func() error {
		_, err := d.record(n.t.Context(), 0)
		return err
	})
	d.mu.Lock()
	pending, failure := d.pending, d.failure
	d.pending = nil
	d.mu.Unlock()
	n.must(failure)

	ctx, cancel := context.WithTimeout(n.t.Context(), testwait.Patience)
	defer cancel()
	for _, c := range pending {
		_, err := d.sdk.Wait(ctx, c.ticket)
		isJustified := c.wrongClock && errors.As(err, new(*meter.RefusedError)) && isAboutTime(reason.Of(err))
		if err != nil && !isJustified {
			said, _ := n.run(n.dir, "lacre status --network "+n.machines[0].dir(), "")
			n.t.Fatalf("sample %d has no receipt: %v\n%+v\n%s", c.ticket.Counter, err, d.sdk.Stats(), said)
		}
	}
}

// receipts returns the files of all receipts.
func (n *network) receipts() []string {
	files, err := filepath.Glob(n.dir + "/meter/meters/*/outbox/receipts/*.receipt")
	n.must(err)
	return files
}

// checkRefusals checks that the meter has put a sample aside only for its time, or because a recovery dropped blocks.
func (n *network) checkRefusals() {
	if files, err := filepath.Glob(n.dir + "/meter/meters/south/outbox/refused/*.json"); err != nil || len(files) > 0 {
		n.t.Errorf("samples of the second meter were refused: %v, %v", files, err)
	}
	for refused, err := range n.meter.sdk.Refused() {
		n.must(err)
		isSignedAgain := strings.Contains(refused.Detail, "was signed again") && len(n.dropped) > 0
		isMistimed := n.meter.wrongClock && isAboutTime(refused.Reason)
		if !isSignedAgain && !isMistimed {
			n.t.Errorf("a sample was refused: %+v", refused)
		}
	}
}
