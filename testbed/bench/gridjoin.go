package bench

import (
	"context"
	"log/slog"
	"os"
	"syscall"
	"time"

	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const joinTimeout = time.Hour

// join deletes the data of a replica and has it join from a snapshot. It measures the time from the replica's start
// until another replica has received its cosignature of a new block.
func (g *grid) join(ctx context.Context, node devnet.Node) error {
	var c replica.Config
	if err := config.Load(founding.ConfigPath(g.run.network.Dir, node.ID), &c); err != nil {
		return err
	}
	p, err := g.run.fleet.signal(node.ID, syscall.SIGKILL)
	if err != nil {
		return err
	}
	<-p.Done()
	if err := os.RemoveAll(c.DataDir); err != nil {
		return err
	}
	if err := datadir.JoinFromSnapshot(c, g.run.networkID, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	began := time.Now()
	if _, err := g.run.fleet.start(node); err != nil {
		return err
	}
	err = g.atApproval(func(client approvalv1.ApprovalServiceClient) error { return g.untilSigned(ctx, client, node.ID) })
	if err == nil {
		g.report.JoinSeconds = time.Since(began).Seconds()
	}
	return err
}

// untilSigned registers further meters, five a second, until a replica signs one of their blocks. A replica that has
// lost its disk signs only after the ledger has grown (rule C7).
func (g *grid) untilSigned(ctx context.Context, client approvalv1.ApprovalServiceClient, id string) error {
	notified, err := statement.ReadKey(g.run.network.KeyPath(devnet.NotifiedBody))
	if err != nil {
		return err
	}
	other, before, err := g.run.caughtUp(ctx)
	if err != nil {
		return err
	}
	for next := g.options.Households; devnet.Pause(ctx, time.Second/5) == nil; next++ {
		g.households.chains = append(g.households.chains, householdChain{})
		signed, err := g.registrations(ctx, notified, next, next+1)
		if err == nil {
			err = g.submit(ctx, client, signed)
		}
		if err != nil {
			return err
		}
		status, _ := other.GetStatus(ctx, &ledgerv1.GetStatusRequest{}) // the loop asks again
		for _, cosigner := range status.GetCosigners() {
			if cosigner.GetNodeId() == id && cosigner.GetHeight() > before {
				return nil
			}
		}
	}
	return context.Cause(ctx)
}
