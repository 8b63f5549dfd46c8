// Package driver has the parts that the type tests of all instruments share: the workers, the call of a module, and
// the tallies of results and of the engines' diagnostics. Each instrument has its own recordings, bounds and report.
//
// Invariant: approvals refer to the reports of type tests, so no text and no count that reaches a report may change.
package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Runner runs the jobs of one type test and reports their progress.
type Runner struct {
	Workers  int                   // 0 or less means GOMAXPROCS
	Total    int                   // number of recordings in the whole test
	Progress func(done, total int) // calls are serialised; may be nil

	done int // number of finished recordings
}

// Run calls job for 0 to n-1. It starts the jobs in that order, so a single worker runs them one after the other. A
// job returns the number of recordings that it finished. Run stops at the first error, and returns it.
func (r *Runner) Run(ctx context.Context, n int, job func(ctx context.Context, i int) (int, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		workers sync.WaitGroup
		started atomic.Int64
		mu      sync.Mutex // guards first and r.done
		first   error
	)
	for range cmp.Or(max(r.Workers, 0), runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for ctx.Err() == nil {
				i := int(started.Add(1)) - 1
				if i >= n {
					return
				}
				finished, err := job(ctx, i)
				mu.Lock()
				if err != nil {
					first = cmp.Or(first, err)
					cancel()
				} else {
					r.done += finished
					if r.Progress != nil {
						r.Progress(r.done, r.Total)
					}
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return cmp.Or(first, ctx.Err())
}

// Call runs a module on an input and decodes its result. If check is set, both engines run. A subject, such as
// "window 7 of seed 1", is the prefix of an error from measure.
func Call(measure instrument.Measure, in abi.Input, check bool, subject string) (instrument.Answer, abi.Output,
	error) {
	input, err := abi.EncodeInput(in)
	if err != nil {
		return instrument.Answer{}, abi.Output{}, err
	}
	answer, err := measure(input, check)
	if err != nil {
		if subject != "" {
			err = fmt.Errorf("%s: %w", subject, err)
		}
		return answer, abi.Output{}, err
	}
	out, err := abi.DecodeOutput(answer.Output)
	return answer, out, err
}

// CodeName returns the name of a result code in a module's schema.
func CodeName(d schema.Definition, code uint32) string {
	if code == abi.CodeValid {
		return "VALID"
	}
	for _, r := range d.Refusals {
		if r.Code == code {
			return r.Name
		}
	}
	return fmt.Sprintf("CODE_%d", code)
}

// Refusals formats counts by code, ordered by name. It returns "" if there are none.
func Refusals(refused map[string]int) string {
	text, err := json.Marshal(refused)
	if err != nil || len(refused) == 0 {
		return ""
	}
	return strings.NewReplacer(`"`, "", "{", "(", "}", ")", ":", " ", ",", ", ").Replace(string(text))
}

// Values formats a result's values, one on each line. The names are padded to the given width.
func Values(d schema.Definition, values []int64, width int) string {
	var b strings.Builder
	for i, v := range values {
		f := d.Values[i]
		fmt.Fprintf(&b, "  %-*s %.*f %s\n", width, f.Name, -f.Scale, float64(v)/math.Pow10(-f.Scale), f.Unit)
	}
	return b.String()
}

// Names returns the names of a simulator's faults.
func Names[Fault fmt.Stringer](faults []Fault) []string {
	names := make([]string, len(faults))
	for i, f := range faults {
		names[i] = f.String()
	}
	return names
}
