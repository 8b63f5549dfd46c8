package pace

import (
	"testing"
	"time"
)

func TestSettings(t *testing.T) {
	for setting, want := range map[time.Duration]time.Duration{0: Default, -time.Second: 0, Max: Max} {
		if got, err := Interval(setting), Check(setting); got != want || err != nil {
			t.Errorf("%s selects %s, %v; want %s", setting, got, err, want)
		}
	}
	if Check(Max+1) == nil {
		t.Error("an interval above the maximum is accepted")
	}
}

func TestBucket(t *testing.T) {
	b, now := Bucket{Interval: Default}, time.Now()
	taken := 0
	for ; !b.Empty(now); taken++ {
		b.Take(now)
	}
	if taken != Burst {
		t.Errorf("a full bucket gave %d tokens, want %d", taken, Burst)
	}
	for i := range 1000 {
		b.Take(now)
		if now = now.Add(Default); !b.Empty(now) {
			t.Fatalf("the bucket has a token after %d paced blocks", i)
		}
	}
	if b.Empty(now.Add(2 * (overdraft + 1) * Default)) {
		t.Error("the bucket owes more than its overdraft")
	}
}
