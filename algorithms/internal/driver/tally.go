package driver

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Engines counts the engines' diagnostics. Its JSON form is that of a checkpoint; each report has its own names.
type Engines struct {
	Calls, Failed, Checked, EnginesDiffer, TwinCompared, TwinsDiffer int

	LargestFuel uint64 `json:"Fuel"` // the most that one call used
}

// Add counts a call, and reports whether the engines or the twin disagreed on it.
func (e *Engines) Add(a instrument.Answer) (differ bool) {
	e.Merge(Engines{Calls: 1, Failed: One(a.Failed), Checked: One(a.Checked), EnginesDiffer: One(a.EnginesDiffer),
		TwinCompared: One(a.TwinCompared), TwinsDiffer: One(a.TwinsDiffer), LargestFuel: a.Fuel})
	return a.EnginesDiffer || a.TwinsDiffer
}

// Merge adds the counts of other calls.
func (e *Engines) Merge(o Engines) {
	e.Calls += o.Calls
	e.Failed += o.Failed
	e.Checked += o.Checked
	e.EnginesDiffer += o.EnginesDiffer
	e.TwinCompared += o.TwinCompared
	e.TwinsDiffer += o.TwinsDiffer
	e.LargestFuel = max(e.LargestFuel, o.LargestFuel)
}

// One returns 1 if the condition is true, and otherwise 0.
func One(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// Wording is the format in which a report states the largest amount of fuel.
type Wording string

// The wordings of released reports.
const (
	Dearest  Wording = "the dearest used %d of fuel"
	MostFuel Wording = "the most fuel used was %d"
)

// Judge returns the criteria that every type test has.
func (e *Engines) Judge(fuel Wording) []instrument.Criterion {
	list := []instrument.Criterion{{Name: "no trap, no lack of fuel, no malformed output", Held: e.Failed == 0,
		Found: fmt.Sprintf("%d of %d calls; "+string(fuel), e.Failed, e.Calls, e.LargestFuel)}}
	if e.Checked > 0 {
		list = append(list, instrument.Criterion{Name: "compiler and interpreter agree", Held: e.EnginesDiffer == 0,
			Found: fmt.Sprintf("%d of %d calls on both differ", e.EnginesDiffer, e.Checked)})
	}
	if e.TwinCompared > 0 {
		list = append(list, instrument.Criterion{Name: "the Go twin gives the same bytes", Held: e.TwinsDiffer == 0,
			Found: fmt.Sprintf("%d of %d results differ", e.TwinsDiffer, e.TwinCompared)})
	}
	return list
}

// Exact tallies a grid for a module that estimates nothing, so that each result is either right or wrong.
type Exact struct {
	Name     string   `json:"name"`
	Samples  int      `json:"samples"`
	AsWanted int      `json:"as_wanted"`
	Others   []string `json:"others,omitempty"` // names of the first recordings with a wrong result
}

// othersKept is how many wrong results an Exact names.
const othersKept = 10

// Run calls try for each of the grid's recordings, and counts the results. The runner must have a single worker.
func (g *Exact) Run(ctx context.Context, r *Runner, try func(i int) (asWanted bool, err error)) error {
	return r.Run(ctx, g.Samples, func(_ context.Context, i int) (int, error) {
		asWanted, err := try(i)
		if asWanted {
			g.AsWanted++
		} else if len(g.Others) < othersKept {
			g.Others = append(g.Others, Name(g.Name, i))
		}
		return 1, err
	})
}

// Judge returns the criterion that all results are right, under the given name.
func (g *Exact) Judge(name string) instrument.Criterion {
	return instrument.Criterion{Grid: g.Name, Name: name, Held: g.AsWanted == g.Samples,
		Found: fmt.Sprintf("%d of %d %s", g.AsWanted, g.Samples, strings.Join(g.Others, ", "))}
}

// Name returns the name of a recording in an Exact grid, such as good/17.
func Name(grid string, i int) string { return grid + "/" + strconv.Itoa(i) }

// ParseName is the inverse of Name.
func ParseName(name string) (grid string, i int, ok bool) {
	grid, number, _ := strings.Cut(name, "/")
	i, err := strconv.Atoi(number)
	return grid, i, err == nil && i >= 0
}
