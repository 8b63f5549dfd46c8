package campaign

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
)

// bound is a requirement on a grid's figures. The bounds come from docs/energy.md and must not be adjusted to fit a
// result.
type bound struct {
	kind  Kind
	name  string
	held  func(Figures) bool
	found func(Figures) string
}

func share(part, whole int) string { return fmt.Sprintf("%d of %d", part, whole) }

var bounds = []bound{
	{Load, "every accepted energy within a third of the permissible error",
		func(f Figures) bool { return f.Accepted > 0 && f.WithinThird == f.Accepted },
		func(f Figures) string {
			return fmt.Sprintf("%s; the largest error is %.1f %% of it", share(f.WithinThird, f.Accepted),
				f.LargestErrorPercent)
		}},
	{Load, "stated U (k=2) covers at least 95 %",
		func(f Figures) bool { return f.Accepted > 0 && f.Covered*100 >= f.Accepted*95 },
		func(f Figures) string { return share(f.Covered, f.Accepted) }},
	{Load, "median U at most half the permissible error",
		func(f Figures) bool { return f.Accepted > 0 && f.MedianUPercent <= 50 },
		func(f Figures) string { return fmt.Sprintf("%.1f %% of it", f.MedianUPercent) }},
	{Load, "under 1 % of good windows refused",
		func(f Figures) bool { return (f.Windows-f.Accepted)*100 < f.Windows },
		func(f Figures) string { return share(f.Windows-f.Accepted, f.Windows) + refusals(f.Refused) }},
	{Starting, "every window at the starting current counts",
		func(f Figures) bool { return f.Counting == f.Windows },
		func(f Figures) string { return share(f.Counting, f.Windows) + refusals(f.Refused) }},
	{NoLoad, "no window without a load counts, and none is refused",
		func(f Figures) bool { return f.Counting == 0 && f.Accepted == f.Windows },
		func(f Figures) string {
			return fmt.Sprintf("%s count, %s refused%s", share(f.Counting, f.Windows),
				share(f.Windows-f.Accepted, f.Windows), refusals(f.Refused))
		}},
	{Faulty, "no faulty window accepted with an error above the permissible one",
		func(f Figures) bool { return f.Within == f.Accepted },
		func(f Figures) string {
			return share(f.Accepted-f.Within, f.Accepted) + " accepted;" + " refused" + refusals(f.Refused)
		}},
}

// refusals formats counts by code, with a leading space if there are any.
func refusals(refused map[string]int) string {
	return strings.TrimRight(" "+driver.Refusals(refused), " ")
}

// judgedAlone is the number of windows that a part needs to be judged separately. With fewer, chance alone could
// break a bound of a few percent.
const judgedAlone = 500

// Judge computes the criteria of a report. Each bound must be met by the grid as a whole, and for each current or
// fault.
func Judge(r *Report) (all []instrument.Criterion) {
	for _, g := range r.Grids {
		for _, b := range bounds {
			if b.kind != g.Kind {
				continue
			}
			c := instrument.Criterion{Grid: g.Name, Name: b.name, Held: b.held(g.Figures), Found: b.found(g.Figures)}
			for _, part := range g.Parts {
				if part.Windows >= judgedAlone && !b.held(part.Figures) {
					c.Held = false
					c.Found += fmt.Sprintf("; not at %s: %s", part.Name, b.found(part.Figures))
				}
			}
			all = append(all, c)
		}
	}
	e := r.Engines
	engines := driver.Engines{Calls: e.Calls, Failed: e.Failed, Checked: e.Checked, EnginesDiffer: e.EnginesDiffer,
		TwinCompared: e.TwinCompared, TwinsDiffer: e.TwinsDiffer, LargestFuel: e.LargestFuel}
	return append(all, engines.Judge(driver.Dearest)...)
}
