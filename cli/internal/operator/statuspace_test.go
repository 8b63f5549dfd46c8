package operator

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/operate/doctor"
)

func TestWatchShowsTheRateAndTheAgeOfTheNewestBlock(t *testing.T) {
	start := time.Unix(1000, 0)
	var p pace
	for i, step := range []struct {
		height, size uint64
		want         string
	}{
		{10, 50, "block 10 is 0s old"},
		{14, 75, "block 14 is 2s old; 10.5 records per second"},
		{16, 77, "block 16 is 4s old; 0.0 records per second"}, // empty blocks
		{12, 60, "block 12 is 6s old"},                         // a replica that is behind, or a recovery
	} {
		now := start.Add(time.Duration(i) * 2 * time.Second)
		if got := p.describe(doctor.Block{Height: step.height, Size: step.size, Time: start}, now); got != step.want {
			t.Errorf("got %q, want %q", got, step.want)
		}
	}
}
