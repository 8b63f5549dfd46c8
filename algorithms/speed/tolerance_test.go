package speed_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/campaign"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// lost counts the accepted passes, and those whose uncertainty exceeds the permissible error of each example table.
type lost struct {
	accepted, oiml, brazil int
	largestPercent         int // the largest uncertainty, as a share of OIML's permissible error
}

// countLost measures 4,600 good passes at 30 to 250 km/h, with the default parameters except the spacing's
// uncertainty.
func countLost(t *testing.T, hertz uint64, spacingMillimetres, uncertaintyMillimetres int64) lost {
	t.Helper()
	in := abi.Input{SampleRateMillihertz: 1000 * hertz, Parameters: speed.DefaultParameters300(spacingMillimetres)}
	in.Parameters[speed.ParameterSpacingUncertaintyMicrometres] = 1000 * uncertaintyMillimetres
	var count lost
	for i := range uint64(4600) {
		rng := sim.NewRand(campaign.TestSeed, i)
		c := sim.Good(float64(30+10*(i%23)), float64(hertz), float64(spacingMillimetres)/1000, sim.Families, rng)
		in.Samples = sim.Flaws{}.Pass(c, rng).Samples
		out, err := abi.DecodeOutput(speed.Measure300(encode(t, in)))
		if err != nil {
			t.Fatal(err)
		}
		kmh, uncertainty, measured := speed.Speed(out.Code, out.Values)
		if !measured {
			continue
		}

		count.accepted++
		count.largestPercent = max(count.largestPercent, int(math.Ceil(100*uncertainty/campaign.MPE(kmh))))
		if uncertainty > campaign.MPE(kmh) {
			count.oiml++
		}
		if uncertainty > max(7, 0.07*math.Floor(kmh)) {
			count.brazil++
		}
	}
	return count
}

// The counts are those in docs/accuracy.md.
func TestShareOfGoodPassesThatAreTooUncertain(t *testing.T) {
	testtier.Long(t)
	for _, c := range []struct {
		hertz                uint64
		spacing, uncertainty int64 // in millimetres
		want                 lost
	}{
		{1000, 2000, 6, lost{accepted: 4596, largestPercent: 75}},
		{200, 2000, 6, lost{accepted: 4095, largestPercent: 100}},
		{1000, 2000, 60, lost{accepted: 4596, oiml: 3199, largestPercent: 125}},
	} {
		t.Run(fmt.Sprintf("%d Hz, %d ± %d mm", c.hertz, c.spacing, c.uncertainty), func(t *testing.T) {
			if got := countLost(t, c.hertz, c.spacing, c.uncertainty); got != c.want {
				t.Errorf("%+v, want %+v", got, c.want)
			}
		})
	}
}
