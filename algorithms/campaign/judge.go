package campaign

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
)

// JudgedAlone is the number of passes that an installation needs to be judged separately. With fewer, a single pass
// would use up a tenth or more of a 1 % bound.
const JudgedAlone = 1000

// bound is a limit on the figures of many passes. The bounds come from docs/accuracy.md and must not be adjusted to
// fit a result.
type bound struct {
	name  string
	held  func(Figures) bool
	found func(Figures) string
	brief func(Figures) string // describes one installation among many; if nil, the found function is used
}

func atLeast(part, whole, percent int) bool { return part*100 >= whole*percent }

var (
	withinMPE = bound{
		"every accepted value within 3 km/h, 3 % above 100 km/h",
		func(f Figures) bool { return f.Accepted > 0 && f.WithinMPE == f.Accepted },
		func(f Figures) string {
			return fmt.Sprintf("%d of %d, at most %.1f %% of the limit", f.WithinMPE, f.Accepted, f.LargestErrorPercent)
		},
		nil,
	}
	withinThird = bound{
		"99 % within a third of that",
		func(f Figures) bool { return f.Accepted > 0 && atLeast(f.WithinThird, f.Accepted, 99) },
		func(f Figures) string { return fmt.Sprintf("%.3f %%", Share(f.WithinThird, f.Accepted)) },
		nil,
	}
	covered = bound{
		"stated U (k=2) covers at least 95 %",
		func(f Figures) bool { return f.Accepted > 0 && atLeast(f.CoveredByU, f.Accepted, 95) },
		func(f Figures) string {
			return fmt.Sprintf("%.3f %% of %d", Share(f.CoveredByU, f.Accepted), f.Accepted)
		},
		nil,
	}
	medianU = bound{
		"median U at most half the limit",
		func(f Figures) bool { return f.Accepted > 0 && f.MedianUPercent <= 50 },
		func(f Figures) string { return fmt.Sprintf("%.1f %% of the limit", f.MedianUPercent) },
		nil,
	}
	lengthCovered = bound{
		"the length's stated U (k=2) covers at least 95 %",
		func(f Figures) bool { return f.Accepted > 0 && atLeast(f.LengthCoveredBy, f.Accepted, 95) },
		func(f Figures) string { return fmt.Sprintf("%.3f %%", Share(f.LengthCoveredBy, f.Accepted)) },
		nil,
	}
	refused = bound{
		"under 1 % of good passes refused",
		func(f Figures) bool { return (f.Passes-f.Accepted)*100 < f.Passes },
		func(f Figures) string {
			return fmt.Sprintf("%.3f %% %s", Share(f.Passes-f.Accepted, f.Passes), Refusals(f.Refused))
		},
		func(f Figures) string { return fmt.Sprintf("%.2f %%", Share(f.Passes-f.Accepted, f.Passes)) },
	}
	noneAbove = bound{
		"no faulty pass accepted with an error above the limit",
		func(f Figures) bool { return f.AboveMPE() == 0 },
		func(f Figures) string {
			return fmt.Sprintf("%d of %d accepted; refused %s", f.AboveMPE(), f.Accepted, Refusals(f.Refused))
		},
		func(f Figures) string { return fmt.Sprintf("%d of %d", f.AboveMPE(), f.Accepted) },
	}
	coveredBeyond = bound{"where the one-sample error is 3 % or more, stated U (k=2) still covers at least 95 %",
		covered.held, covered.found, nil}
)

// Judge computes the criteria of a report and reports whether all are met. Only passes in cells whose one-sample
// error is below BoundedBelow count. Each bound must be met by all such passes of a grid taken together. It must also
// be met separately by each installation (rate and spacing) whose number of such passes is at least JudgedAlone.
func Judge(r Report) (all []instrument.Criterion, held bool) {
	for _, g := range r.Grids {
		bounded := func(row Row) Figures { return row.Bounded }
		switch g.Kind {
		case FreeFlow:
			for _, b := range []bound{withinMPE, withinThird, covered, medianU, lengthCovered, refused} {
				all = append(all, b.judge(g, g.Bounded, bounded))
			}
		case Accelerating:
			for _, b := range []bound{withinMPE, covered} {
				all = append(all, b.judge(g, g.Bounded, bounded))
			}
		case Faulty:
			all = append(all, noneAbove.judge(g, g.Bounded, bounded))
		}
		if g.Kind != Faulty && g.Beyond.Accepted > 0 {
			all = append(all, coveredBeyond.judge(g, g.Beyond, func(row Row) Figures { return row.Beyond }))
		}
	}
	engines := driver.Engines(r.Engines)
	all = append(all, engines.Judge(driver.Dearest)...)
	held = true
	for _, c := range all {
		held = held && c.Held
	}
	return all, held
}

// judge applies a bound to a grid's passes and to its installations.
func (b bound) judge(g GridReport, together Figures, part func(Row) Figures) instrument.Criterion {
	c := instrument.Criterion{Grid: g.Name, Name: b.name, Held: b.held(together), Found: b.found(together)}
	judged := 0
	failed := []string{}
	brief := b.brief
	if brief == nil {
		brief = b.found
	}
	for _, row := range g.Installations {
		f := part(row)
		if f.Passes < JudgedAlone {
			continue
		}
		if judged++; !b.held(f) {
			failed = append(failed, fmt.Sprintf("%g Hz, %g m: %s", row.RateHz, row.SpacingM, brief(f)))
		}
	}
	switch {
	case len(failed) > 0:
		c.Held = false
		c.Found += fmt.Sprintf("; not in %d of %d installations (%s)", len(failed), judged, strings.Join(failed, "; "))
	case judged > 1:
		c.Found += fmt.Sprintf("; and in each of %d installations", judged)
	}
	return c
}

// Refusals formats counts by code, ordered by name. It returns "" if there are none.
func Refusals(refused map[string]int) string { return driver.Refusals(refused) }
