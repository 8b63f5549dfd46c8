package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

type status int

const (
	alive status = iota
	killed
	timedOut // it does not count as killed, and no further test runs with it
)

// A campaign runs tests until they have killed all mutants, or until no test is left.
type campaign struct {
	mutants []*mutant
	execute func(context.Context, test, []*mutant) (result, error)
	out     io.Writer

	postponed []test
	sound     test // the last test that passed without mutants
}

var errUnreliable = errors.New("it does not pass without mutants")

// run runs the quick tier of all packages, and then their integration tier.
func (c *campaign) run(ctx context.Context, r *runner, patterns []string) error {
	dirs, err := r.directories(ctx, patterns)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if len(c.with(alive)) == 0 {
			return nil
		}
		c.printf("%d alive before %s\n", len(c.with(alive)), dir)
		tests, err := r.build(ctx, dir)
		if err != nil {
			return err
		}
		if err := c.runTests(ctx, tests); err != nil {
			return err
		}
	}
	c.printf("%d alive before the integration tier\n", len(c.with(alive)))
	return c.runTests(ctx, c.postponed)
}

func (c *campaign) printf(format string, args ...any) { _, _ = fmt.Fprintf(c.out, format, args...) }

func (c *campaign) with(s status) []*mutant {
	return slices.DeleteFunc(slices.Clone(c.mutants), func(m *mutant) bool { return m.status != s })
}

func (c *campaign) runTests(ctx context.Context, tests []test) error {
	for _, t := range tests {
		if err := c.search(ctx, t, c.with(alive)); errors.Is(err, errUnreliable) {
			c.printf("ignoring %v: %v\n", t, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// search finds the mutants of a group that a test kills. Most tests kill none, so it activates the whole group, and
// divides it only after a failure. One mutant may hide another from the test, which can only lower the score.
func (c *campaign) search(ctx context.Context, t test, group []*mutant) error {
	if len(group) == 0 {
		return nil
	}
	r, err := c.execute(ctx, t, group)
	if err != nil {
		return err
	}
	for _, m := range r.fired {
		m.fired = true
	}
	switch half := len(r.fired) / 2; {
	case r.outcome == passed:
		return nil
	case r.outcome == postponed:
		t.integration = true
		c.postponed = append(c.postponed, t)
		return nil
	case len(r.fired) == 0:
		return errUnreliable
	case len(r.fired) == 1:
		if err := c.confirm(ctx, t, r.fired[0], r.outcome); err != nil {
			return err
		}
	default:
		for _, part := range [][]*mutant{r.fired[:half], r.fired[half:]} {
			if err := c.search(ctx, t, part); err != nil {
				return err
			}
		}
	}
	return c.search(ctx, t, r.idle) // the test may have ended before it reached them
}

// confirm sets the status of the only mutant that fired in a run that did not pass.
func (c *campaign) confirm(ctx context.Context, t test, m *mutant, first outcome) error {
	if c.sound != t {
		r, err := c.execute(ctx, t, nil)
		if err != nil {
			return err
		}
		if r.outcome != passed {
			return errUnreliable
		}
		c.sound = t
	}
	if first == stopped {
		m.status = timedOut
		return nil
	}
	r, err := c.execute(ctx, t, []*mutant{m})
	if err == nil && r.outcome == failed && len(r.fired) == 1 {
		m.status = killed
		c.printf("killed     %s  by %v\n", m.name(), t)
	}
	return err
}

// report prints the mutants that were not killed, and the score.
func (c *campaign) report() {
	c.printf("\n")
	for _, m := range c.mutants {
		label := "survived"
		switch {
		case m.status == killed:
			continue
		case m.status == timedOut:
			label = "timed out"
		case !m.fired:
			label = "unreached"
		}
		c.printf("%-10s %s  %s\n", label, m.name(), m.condition)
	}
	c.printf("%d of %d mutants killed\n", len(c.with(killed)), len(c.mutants))
}
