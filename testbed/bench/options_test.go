package bench

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestInvalidEndorserAndModuleOptions(t *testing.T) {
	for want, change := range map[string]func(*Options){
		"22 endorsers in each of 3":   func(o *Options) { o.EndorsersEach = 22 },
		"a CPU quota of 0.001":        func(o *Options) { o.EndorserCPU = 0.001 },
		"a CPU quota of NaN":          func(o *Options) { o.EndorserCPU = math.NaN() },
		"an endorser is killed":       func(o *Options) { o.KillEndorserAfter = o.Duration },
		"a module cost of 1m0s":       func(o *Options) { o.ModuleCost = time.Minute },
		"the neighbours send nothing": func(o *Options) { o.NeighbourCost = time.Millisecond },
		"the neighbours have no":      func(o *Options) { o.NeighbourBurst = 1 },
		"no endorser can be killed": func(o *Options) {
			o.Endorsements = o.Network.Endorsers
			o.KillEndorserAfter = time.Second
		},
	} {
		o := Defaults()
		change(&o)
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
