package demo

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// required is how many of the endorsing organisations must compute the same result.
const required = 2

// recordVersion returns the record version in force, from the configurations that a replica proves.
func (d *demo) recordVersion(ctx context.Context) (uint32, error) {
	proven, err := change.Fetch(ctx, d.ledger)
	if err != nil {
		return 0, err
	}
	history, err := governance.Verify(proven, d.trust)
	if err != nil {
		return 0, err
	}
	return history.Configurations[len(history.Configurations)-1].Message.GetRecordVersion(), nil
}

// approve records the notified body's approvals of both instruments' modules, each under a policy that requires two of
// three endorsers. It then installs the modules at the endorsers.
func (d *demo) approve(ctx context.Context) error {

	for _, of := range []*instrument.Instrument{instrument.Named(energy.Name), instrument.Default()} {
		terms, answer, err := d.network.ApproveModule(ctx, d.approvals, of, required)
		if err != nil {
			return err
		}
		d.say("approved   module %s %s, digest %s\n           policy %s, record %d of the ledger", terms.ModuleName,
			terms.ModuleVersion, terms.Module, terms.Policy, answer.GetIndex())
	}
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
	d.say("registered %d meters, %d of them with P-256 keys", len(d.meters), (len(d.meters)+4)/5)
	return nil
}
