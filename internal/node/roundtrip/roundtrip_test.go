package roundtrip

import (
	"testing"
	"time"
)

func TestEstimate(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		calls []time.Duration
		want  time.Duration
	}{
		"too few calls":                 {[]time.Duration{300 * ms, 300 * ms, 300 * ms}, 0},
		"slow calls are ignored":        {[]time.Duration{1200 * ms, 310 * ms, 900 * ms, 300 * ms}, 300 * ms},
		"a busy neighbour stays near":   {[]time.Duration{ms, 400 * ms, 400 * ms, 400 * ms}, ms},
		"a longer route is learnt":      {[]time.Duration{ms, 400 * ms, 400 * ms, 400 * ms, 400 * ms}, 400 * ms},
		"a slow liar reaches the bound": {[]time.Duration{time.Hour, time.Hour, time.Hour, time.Hour}, Max},
	} {
		var e Estimate
		for _, took := range c.calls {
			e.Add(took)
		}
		if got := e.Get(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
