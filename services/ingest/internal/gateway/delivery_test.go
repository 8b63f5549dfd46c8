package gateway

import (
	"fmt"
	"testing"
	"time"
)

func TestStuckMeters(t *testing.T) {
	// Each meter acts every 30 s for four minutes.
	for name, c := range map[string]struct {
		act   func(d *deliveries, step uint64, now time.Time)
		stuck int
	}{
		"gets receipts": {func(d *deliveries, step uint64, now time.Time) {
			d.submitted("m", now)
			d.answered("m", step+1, true, now)
		}, 0},
		"has nothing to measure": {func(d *deliveries, _ uint64, now time.Time) { d.reported("m", 0, now) }, 0},
		"was refused once, and is idle": {func(d *deliveries, step uint64, now time.Time) {
			if step == 0 {
				d.answered("m", 1, false, now)
			}
			d.reported("m", 0, now)
		}, 0},
		"drains a backlog of older counters": {func(d *deliveries, step uint64, now time.Time) {
			d.answered("m", 100-step, true, now)
			d.reported("m", 100-step, now)
		}, 0},
		"pauses after receipts that were out of order": {func(d *deliveries, step uint64, now time.Time) {
			switch step {
			case 0:
				d.answered("m", 2, true, now)
				d.answered("m", 1, true, now)
			case 7:
				d.submitted("m", now)
			}
		}, 0},
		"repeats an overtaken sample": {func(d *deliveries, step uint64, now time.Time) {
			d.submitted("m", now)
			if step == 0 {
				d.answered("m", 2, true, now)
			}
			d.answered("m", 1, true, now)
		}, 1},
		"emptied its outbox elsewhere": {func(d *deliveries, step uint64, now time.Time) {
			d.reported("m", 1-step/7, now)
		}, 0},
		"cannot verify its receipt": {func(d *deliveries, _ uint64, now time.Time) { d.answered("m", 7, true, now) }, 1},
		"gets no answer":            {func(d *deliveries, _ uint64, now time.Time) { d.submitted("m", now) }, 1},
		"sends none of its backlog": {func(d *deliveries, _ uint64, now time.Time) { d.reported("m", 3, now) }, 1},
		"is always refused": {func(d *deliveries, step uint64, now time.Time) {
			d.answered("m", step+1, false, now)
			d.reported("m", 0, now)
		}, 1},
	} {
		d, now := new(deliveries), time.Unix(1e9, 0)
		for step := range uint64(8) {
			now = now.Add(30 * time.Second)
			c.act(d, step, now)
		}
		if got := d.summary(time.Minute, now); got.Stuck != c.stuck || len(got.Names) != c.stuck {
			t.Errorf("a meter that %s: %+v, want %d stuck", name, got, c.stuck)
		}
		now = now.Add(activeFor + time.Second)
		if got := d.summary(time.Minute, now); got.Stuck != 0 || got.Active != 0 {
			t.Errorf("a meter that %s still counts after it has gone: %+v", name, got)
		}
		d.submitted("m", now)
		if got := d.summary(time.Minute, now.Add(recountAfter)); got.Stuck != 0 || got.Active != 1 {
			t.Errorf("a meter that %s has just returned: %+v", name, got)
		}
	}
}

func stuckFleet(meters int) (*deliveries, time.Time) {
	d, now := new(deliveries), time.Unix(1e9, 0)
	for i := range meters {
		d.submitted(fmt.Sprintf("m%06d", i), now.Add(-time.Minute))
		d.submitted(fmt.Sprintf("m%06d", i), now)
	}
	return d, now
}

func TestFewStuckMetersAreNamed(t *testing.T) {
	d, now := stuckFleet(1000)
	got := d.summary(time.Minute, now)
	if got.Stuck != 1000 || len(got.Names) != maxNamed || got.Names[0] != "m000000" || got.Names[9] != "m000009" {
		t.Errorf("got %+v", got)
	}
}

func BenchmarkDeliveryOf100000Meters(b *testing.B) {
	d, now := stuckFleet(100_000)
	for b.Loop() {
		d.counted = time.Time{}
		d.summary(time.Minute, now)
	}
}
