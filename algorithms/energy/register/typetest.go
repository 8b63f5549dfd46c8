package register

import (
	"context"
	"errors"

	"github.com/lacre-metrology/lacre/algorithms/energy/campaign"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

const note = "validated on simulated loads; no conformity with any legal requirement is claimed"

// run runs the campaign that the options select. It takes minutes at most, so it uses no checkpoint.
func run(ctx context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings, error) {
	if o.Resume != "" {
		return nil, errors.New("the type test of an electricity meter takes minutes, and keeps no finished parts: leave " +
			"out --state")
	}
	c := campaign.TypeTest(max(o.Passes, 1))
	if o.Full {
		c = campaign.Full()
	}
	if o.Seed != 0 {
		c.Seed = o.Seed
	}
	r, err := campaign.Run(ctx, c, measure, campaign.Options{Workers: o.Workers, Progress: o.Progress})
	if err != nil {
		return nil, err
	}
	f := &instrument.Findings{Report: r, Criteria: campaign.Judge(r), Seed: c.Seed, Note: note}
	for _, g := range r.Grids {
		if g.Kind == campaign.Faulty {
			f.Faulty += g.Windows
		} else {
			f.Good += g.Windows
		}
	}
	return f, nil
}
