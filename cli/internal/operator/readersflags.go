package operator

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// readersFlags holds the flags that select who may read a network's measurements.
type readersFlags struct{ readers, observers []string }

func (r *readersFlags) flags(c *cobra.Command, byDefault ...string) {
	c.Flags().StringArrayVar(&r.readers, "readers", byDefault,
		"who may read measurements: "+founding.Everybody+" or "+founding.Concerned+
			", or INSTRUMENT="+founding.Everybody+" for one kind of instrument, named as its approved module (repeat)")
	c.Flags().StringArrayVar(&r.observers, "observer", nil,
		"ID=FILE of an observer, who may read every measurement: its public key, or that key's SPKI digest (repeat)")
}

func (r *readersFlags) parse(a *base.App) (readers []founding.Readers, observers []founding.Observer, err error) {
	for _, text := range r.readers {
		one, err := founding.ParseReaders(text)
		if err != nil {
			return nil, nil, base.Usage("--readers %w", err)
		}
		if one.Instrument != "" && one.Audience == founding.Concerned {
			a.Say("warning: --readers restricts only a module that is named exactly %+q; it is safer to restrict "+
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
