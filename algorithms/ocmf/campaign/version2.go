package campaign

import (
	"math/rand/v2"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/sim2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	station "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Version2 returns the type test of version 2 of the module. Run and Repeat implement the test of version 1.0.0.
func Version2() instrument.TypeTest {
	var valid []string
	for _, c := range curve.All {
		valid = append(valid, c.Name)
	}
	s := &suite{valid: append(valid, extracts, longest), faults: sim2.Faults(), simulate: simulate2}
	return instrument.TypeTest{Run: s.run, Repeat: s.repeat}
}

// Grids of valid sessions, in addition to the grid for each curve.
const (
	extracts = "driver"  // sessions that name a driver, including some with more pages than the module accepts
	longest  = "longest" // the most pages and nearly the longest text
)

// simulate2 makes session i of a grid. Unless the grid is for one curve, its sessions take the curves in turn. Every
// second faulty session names a driver.
func simulate2(grid string, i int, wh int64, rng *rand.Rand) (r recording, err error) {
	c, o := curve.All[(i+len(grid))%len(curve.All)], sim2.Options{WattHours: wh}
	switch named := curve.ByName(grid); {
	case named != nil:
		c, o.Pages = named, 1+i%4
	case grid == extracts:
		o.Driver, o.Pages = true, 1+rng.IntN(4*ocmf2.MaxPages)
	case grid == longest:
		c = curve.All[len(curve.All)-1-i%len(curve.All)]
		o.Pages = ocmf2.MaxPages
		o.Long = true
	default:
		o.Fault = grid
		o.Driver = i%2 == 1
		o.Pages = 1 + i%3
	}
	key := station.KeyOn(c, station.Station)
	r.parameters, r.slow = key.Parameters(), slices.Contains([]string{longest, "too-many-pages"}, grid)
	r.text, r.code, err = sim2.Recording(key, o, rng)
	return r, err
}
