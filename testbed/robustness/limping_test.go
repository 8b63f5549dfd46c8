package main

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Each seed runs on both engines, so ten seeds give each engine every kind of fault.
func TestTenSeedsHaveEveryLastingFault(t *testing.T) {
	of := layout{replicas: 4, endorsersEach: 2}.nodes()
	wanted := map[string]func(fault) bool{
		"a slow leader":     func(f fault) bool { return f.Kind == slowFlush && f.Target == leader },
		"a slow follower":   func(f fault) bool { return f.Kind == slowFlush && f.Target == follower },
		"all disks slow":    func(f fault) bool { return f.Kind == slowFlush && f.Target == everyNode },
		"a pause":           func(f fault) bool { return f.Kind == pause },
		"an unread log":     func(f fault) bool { return f.Kind == unreadLog && f.Target == everyNode },
		"a closed log":      func(f fault) bool { return f.Kind == closedLog && f.Target == everyNode },
		"a one-way link":    func(f fault) bool { return f.Kind == partition && slices.Contains(oneWay, f.Shape) },
		"a cut-off gateway": func(f fault) bool { return f.Target == secondGateway && f.Shape == stale },
		"a full disk":       func(f fault) bool { return f.Kind == fullDisk },
	}
	for first := range uint64(200) {
		var lasting []fault
		for seed := first; seed < first+10; seed++ {
			faults := limpingSchedule(seed, of)
			lasting = append(lasting, slices.DeleteFunc(faults, func(f fault) bool { return !f.Lasting })...)
		}
		if len(lasting) != 10 {
			t.Fatalf("ten seeds from %d have %d lasting faults, want one each", first, len(lasting))
		}
		for name, matches := range wanted {
			if !slices.ContainsFunc(lasting, matches) {
				t.Errorf("ten seeds from %d lack %s", first, name)
			}
		}
	}
}

func TestALimpingScheduleIsAFunctionOfItsSeed(t *testing.T) {
	of := layout{replicas: 4, endorsersEach: 2}.nodes()
	for seed := range uint64(200) {
		faults := limpingSchedule(seed, of)
		if again := limpingSchedule(seed, of); !reflect.DeepEqual(faults, again) {
			t.Fatalf("seed %d gives two schedules:\n%v\n%v", seed, faults, again)
		}
		for _, f := range faults {
			if f.Delay > 2*time.Second || f.At+f.Length > limpAt+limpFor {
				t.Errorf("seed %d: %s is too slow or too late", seed, f)
			}
		}
	}
}

func TestOnlyALateReceiptIsAViolation(t *testing.T) {
	for _, c := range []struct {
		name         string
		signed, wait time.Duration
		stalled      bool
	}{
		{"a prompt receipt", 0, time.Second, false},
		{"a slow receipt", limpFor - time.Second, receiptBound - time.Second, false},
		{"a late receipt", 0, receiptBound + time.Second, true},
		{"a late receipt for the last sample", limpFor - time.Second, receiptBound + time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			recorded := &traffic{open: make(map[*shot]bool)}
			s := &shot{slot: slot{meter: listMeter}, signed: time.Now().Add(c.signed)}
			time.AfterFunc(c.signed, func() { recorded.submitted(s) })
			time.AfterFunc(c.signed+c.wait, func() { recorded.answered(s) })
			recorded.awaitReceipts(context.Background(), time.Now().Add(limpFor))
			got := strings.Join(recorded.violations, "\n")
			if strings.Contains(got, listMeter) != c.stalled {
				t.Errorf("%s: violations %q", c.name, got)
			}
		})
	}
}

func TestLatencyLeavesOutTheTimeToAdapt(t *testing.T) {
	began := time.Unix(0, 0)
	ack := func(signed, wait time.Duration) acknowledged {
		return acknowledged{signed: began.Add(signed), at: began.Add(signed + wait)}
	}
	acks := []acknowledged{ack(0, time.Second), ack(warmUp, 20*time.Millisecond), ack(limpAt, time.Minute)}
	if got := latencyOf(acks, began); got != nil {
		t.Errorf("without a receipt after the time to adapt: %v", got)
	}
	acks = append(acks, ack(limpAt+adaptTime, 50*time.Millisecond))
	if got, want := latencyOf(acks, began), (&limpLatency{UsualMs: 20, LimpingMs: 50}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
