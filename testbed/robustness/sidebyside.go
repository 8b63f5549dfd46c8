package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/core/notation"
)

// runLimping runs the limping history of each seed on each engine. These histories mostly wait, so several run at a
// time, each on a separate network.
func (o options) runLimping(ctx context.Context) (all []*result, err error) {
	if o.jobs < 1 || o.seeds < 0 {
		return nil, fmt.Errorf("-jobs is %d and -seeds is %d, want at least 1 and 0", o.jobs, o.seeds)
	}
	engines := []notation.Engine{notation.BFT, notation.Raft}
	if o.ordering != nil {
		engines = []notation.Engine{*o.ordering}
	}
	var mu sync.Mutex
	var jobs errgroup.Group
	jobs.SetLimit(o.jobs)
	for i := range uint64(cmp.Or(o.seeds, len(limps))) {
		for _, engine := range engines {
			jobs.Go(func() error {
				r, err := o.limp(ctx, o.seed+i, engine)
				if err != nil {
					return fmt.Errorf("seed %d over %s: %w", o.seed+i, engine, err)
				}
				mu.Lock()
				defer mu.Unlock()
				all = append(all, r)
				r.print()
				return o.note(r)
			})
		}
	}
	err = jobs.Wait()
	return all, err
}

// limp founds a network and runs one limping history on it. It keeps the files only if the history fails.
func (o options) limp(ctx context.Context, seed uint64, engine notation.Engine) (*result, error) {
	name := fmt.Sprintf("%s-%d", engine, seed)
	dir := filepath.Join(o.dir, name)
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	n, err := found(setup, o.bin, dir, engine, o.layout)
	if err != nil {
		return nil, err
	}
	r, err := n.one(ctx, seed, limpingSchedule(seed, o.layout.nodes()), limpAt+limpFor, o.sayer(name+": "))
	if err := errors.Join(err, n.close(), ctx.Err()); err != nil { // an interrupted history has no result
		return nil, err
	}
	if len(r.Violations) > 0 {
		return r, nil
	}
	return r, os.RemoveAll(dir)
}
