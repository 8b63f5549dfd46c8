package devnet

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// The meters of a prepared network. There are two because only one process at a time can use a meter's outbox.
const (
	RoadMeter = "road"     // receives simulated traffic while the network runs
	OwnMeter  = "my-meter" // reserved for a developer's samples
)

// RoadTable is the national table that PrepareWithTable applies to RoadMeter.
const RoadTable = "dev"

// Prepare makes a network ready for measurements: it approves and installs the built-in module, and registers two
// meters. It does not change what is already on the ledger or in the directory, so a network that has approved an
// older version keeps it.
func (n *Network) Prepare(ctx context.Context) error {
	return n.withApprovals(func(client approvalv1.ApprovalServiceClient) error {
		if err := n.deployDefault(ctx, client); err != nil {
			return err
		}
		if err := n.AddMeter(ctx, client, RoadMeter, statement.Ed25519); err != nil {
			return err
		}
		return n.AddMeter(ctx, client, OwnMeter, statement.Ed25519)
	})
}

// PrepareWithTable is like Prepare, but registers RoadMeter under an example national table, so that its measurements
// have considered values. It waits until the table takes effect, and first calls waiting with the remaining time. If
// RoadMeter is already registered, it records no table and does not wait.
func (n *Network) PrepareWithTable(ctx context.Context, waiting func(time.Duration)) error {
	err := n.withApprovals(func(client approvalv1.ApprovalServiceClient) error {
		place, err := statement.PlaceOf(ctx, client, record.SubjectMeter(RoadMeter))
		if err != nil || place.Sequence > 1 {
			return err
		}
		from, err := n.RecordExampleTable(ctx, client, RoadTable)
		if err != nil {
			return err
		}
		waiting(time.Until(from))
		if err := n.deployDefault(ctx, client); err != nil {
			return err
		}
		// Register the meter after the wait. An interrupted start then leaves no meter whose table is not yet in force.
		if err := Pause(ctx, time.Until(from)); err != nil {
			return err
		}
		return n.AddMeter(ctx, client, RoadMeter, statement.Ed25519,
			func(m *statement.Meter) { m.NationalTable = RoadTable })
	})
	if err != nil {
		return err
	}
	return n.Prepare(ctx)
}

// withApprovals calls f with a client of the approval service.
func (n *Network) withApprovals(f func(approvalv1.ApprovalServiceClient) error) error {
	connection, err := n.Dial(Approval, nil)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	return f(approvalv1.NewApprovalServiceClient(connection))
}

// deployDefault approves the default module unless a version of it is approved, and installs it at all endorsers.
func (n *Network) deployDefault(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
	approved, err := approvedDefault(ctx, client)
	if err != nil {
		return err
	}
	if approved != nil {
		return n.installLacking(ctx, approved)
	}
	_, _, err = n.ApproveModule(ctx, client, instrument.Default(), 2)
	return err
}

// approvedDefault returns the newest version of the default module that the network has approved, or nil.
func approvedDefault(ctx context.Context, client approvalv1.ApprovalServiceClient) (*instrument.Module, error) {
	for _, m := range instrument.Default().Modules {
		place, err := statement.PlaceOf(ctx, client, record.SubjectAlgorithm(m.Digest))
		if err != nil {
			return nil, err
		}
		if place.Sequence > 1 {
			return &m, nil
		}
	}
	return nil, nil
}

// installLacking installs a module at the endorsers that lack it.
func (n *Network) installLacking(ctx context.Context, module *instrument.Module) error {
	for _, endorser := range n.Endorsers() {
		installed := false
		err := n.AtEndorsers([]string{endorser}, func(client computev1.ComputeServiceClient) error {
			response, err := client.ListAlgorithms(ctx, &computev1.ListAlgorithmsRequest{})
			for _, a := range response.GetAlgorithms() {
				installed = installed || bytes.Equal(a.GetAlgorithm(), module.Digest[:])
			}
			return err
		})
		if err == nil && !installed {
			err = n.Install(ctx, []string{endorser}, module.Bytes())
		}
		if err != nil {
			return fmt.Errorf("module %s: %w", module.Name, err)
		}
	}
	return nil
}
