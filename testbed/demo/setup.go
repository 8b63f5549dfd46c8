package demo

import (
	"context"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// required is how many of the endorsing organisations must compute the same result.
const required = 2

// tableID names the national table that applies to the speeding car.
const tableID = "demo"

// recordTable records the example table. It is the first step, so that the others run until the table takes effect.
func (d *demo) recordTable(ctx context.Context) (err error) {
	d.tableFrom, err = d.network.RecordExampleTable(ctx, d.approvals, tableID)
	return err
}

// approve records the notified body's approvals of both instruments' modules, each under a policy that requires two of
// three endorsers. It then installs the modules at the endorsers.
func (d *demo) approve(ctx context.Context) error {
	var modules []string
	for _, of := range []*instrument.Instrument{instrument.Named(energy.Name), instrument.Default()} {
		terms, answer, err := d.network.ApproveModule(ctx, d.approvals, of, required)
		if err != nil {
			return err
		}
		modules = append(modules, terms.ModuleName+" "+terms.ModuleVersion)
		d.detail("approved   module %s %s, digest %s\n           policy %s, record %d of the ledger", terms.ModuleName,
			terms.ModuleVersion, terms.Module, terms.Policy, answer.GetIndex())
	}
	d.brief("approved   a notified body signed the measuring software: modules %s", strings.Join(modules, " and "))
	d.brief("           a value counts only if %d of %d organisations compute the same result with that software",
		required, len(d.network.Endorsers()))
	return nil
}

// register generates the meters' keys and registers the meters as the notified body.
func (d *demo) register(ctx context.Context) error {
	for i := range d.Meters {
		s := &sensor{id: fmt.Sprintf("meter-%02d", i+1)}
		kind := statement.Ed25519
		if i%5 == 0 { // use the key type that secure elements have
			kind = statement.P256
		}
		err := d.network.AddMeter(ctx, d.approvals, s.id, kind, func(m *statement.Meter) {
			m.Seal, m.Site.Name = fmt.Sprintf("S-%04d", i+1), fmt.Sprintf("simulated road, km %d", i+1)
			m.Site.LatitudeE7 += int32(i) * 1000
		})
		if err != nil {
			return err
		}
		d.meters = append(d.meters, s)
	}
	d.detail("registered %s, %d of them with P-256 keys", plural.Count(len(d.meters), "meter"), (len(d.meters)+4)/5)
	return nil
}
