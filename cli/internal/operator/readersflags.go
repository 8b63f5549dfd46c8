package operator

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// readersFlags holds the flags that select who may read a network's measurements.
type readersFlags struct{ readers, newInstruments, observers []string }

func (r *readersFlags) flags(c *cobra.Command, byDefault ...string) {
	c.Flags().StringArrayVar(&r.readers, "readers", byDefault,
		"who may read measurements: "+founding.Everybody+" or "+founding.Concerned+
			", or INSTRUMENT="+founding.Everybody+" for one kind of instrument, named as its approved module (repeat)")
	c.Flags().StringArrayVar(&r.newInstruments, "new-instrument", nil,
		"`name` in --readers that is correct, although it resembles that of another instrument (repeat)")
	base.OnlyWith(c, "readers", "new-instrument")
	base.Rare(c, "new-instrument")
	c.Flags().StringArrayVar(&r.observers, "observer", nil,
		"ID=FILE of an observer, who may read every measurement: its public key, or that key's SPKI digest (repeat)")
}

// parse returns the entries of the flags. approved has the names of the network's modules, as far as they are known.
func (r *readersFlags) parse(a *base.App, approved []string) (readers []founding.Readers,
	observers []founding.Observer, err error) {
	known := slices.Concat(instrument.Names(), approved, r.newInstruments)
	for _, text := range r.readers {
		one, err := founding.ParseReaders(text)
		if err != nil {
			return nil, nil, base.Usage("--readers %w", err)
		}
		if meant := nearest.Name(one.Instrument, known); meant != "" && !slices.Contains(known, one.Instrument) {
			return nil, nil, base.Usage("--readers names the unknown instrument %+q; did you mean %q? If the name is "+
				"correct, confirm it with --new-instrument", one.Instrument, meant)
		}
		if one.Instrument != "" && one.Audience == founding.Concerned {
			a.Say(warn.Operation+"--readers restricts only a module that is named exactly %+q; it is safer to restrict "+
				"all with --readers %s, and to name those that are open", one.Instrument, founding.Concerned)
		}
		readers = append(readers, one)
	}
	entries, err := a.ResolveNamedKeys("observer", r.observers, base.TLSDigest)
	if err != nil {
		return nil, nil, err
	}
	for _, text := range entries {
		one, err := founding.ParseObserver(text)
		if err != nil {
			return nil, nil, base.Usage("--observer %w", err)
		}
		observers = append(observers, one)
	}
	return readers, observers, nil
}

// namesInstrument reports whether --readers has an entry for one instrument.
func (r *readersFlags) namesInstrument() bool {
	return slices.ContainsFunc(r.readers, func(text string) bool {
		one, err := founding.ParseReaders(text)
		return err == nil && one.Instrument != ""
	})
}

// approvedInstruments returns the name of every module that the network has ever approved.
func approvedInstruments(ctx context.Context, from *base.Target, network digest.Digest) ([]string, error) {
	ledger, err := from.History().Certified(ctx, network.String())
	if err != nil {
		return nil, fmt.Errorf("cannot check the instruments in --readers: %w", err)
	}
	var names []string
	for _, id := range ledger.IDs(state.PrefixAlgorithm) {
		module, err := digest.Parse(id)
		if err != nil {
			return nil, err
		}
		name, err := state.Instrument(ledger, module)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}
