package ordering

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestALatencyIsTheLongestRecentOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Latency
		expect := func(when string, want time.Duration) {
			t.Helper()
			if got := l.Longest(); got != want {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		expect("at first", 0)
		end := l.Begin()
		<-time.After(2 * time.Second)
		expect("during an operation", 2*time.Second)
		end()
		for range latencySamples {
			expect("after it", 2*time.Second)
			l.Add(time.Millisecond)
		}
		expect("after several quick ones", time.Millisecond)
		<-time.After(latencyMemory)
		expect("much later", 0)
	})
}
