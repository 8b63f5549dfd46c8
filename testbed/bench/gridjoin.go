package bench

import (
	"context"
	"log/slog"
	"os"
	"syscall"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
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
	other, before, err := g.run.caughtUp(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if _, err := g.run.fleet.start(node); err != nil {
		return err
	}
	if err := untilSigned(ctx, other, node.ID, before); err != nil {
		return err
	}
	g.report.JoinSeconds = time.Since(began).Seconds()
	return nil
}

// untilSigned waits until a replica signs a block above the given height. A replica that has lost its disk signs only
// after the network has made empty blocks up to its safe height (rule C7).
func untilSigned(ctx context.Context, other ledgerv1.LedgerServiceClient, id string, before uint64) error {
	for devnet.Pause(ctx, time.Second/5) == nil {
		status, _ := other.GetStatus(ctx, &ledgerv1.GetStatusRequest{}) // the loop asks again
		for _, cosigner := range status.GetCosigners() {
			if cosigner.GetNodeId() == id && cosigner.GetHeight() > before {
				return nil
			}
		}
	}
	return context.Cause(ctx)
}
