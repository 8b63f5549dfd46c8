package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
	certification "github.com/lacre-metrology/lacre/testbed/robustness/internal/model"
)

func (n *network) stepsPath() string { return filepath.Join(n.live(), "steps.log") }

// checkSteps checks the replicas' recorded steps against the model of certification. The model must notice a double
// signer and a disk that was rolled back, and allow every other step.
func (n *network) checkSteps(ctx context.Context, s *striker, r *result) error {
	recorded, err := os.ReadFile(n.stepsPath())
	if err != nil {
		return err
	}
	v, err := certification.Replay(ctx, string(recorded))
	if err != nil {
		return err
	}
	r.Steps = v.Steps
	var forged, old bool
	for _, step := range v.Refused {
		switch {
		case step.Rule == "C1_durable" && s.told["double-sign"] && slices.Contains(s.liars(), step.Node):
			forged = true
		case step.Rule == "old_disk" && (step.Node == s.rolledBack || step.Node == s.damaged):
			old = true
		default: // later refusals may only follow from this one
			return fmt.Errorf("%s breaks %s in line %d of steps.log", step.Node, step.Rule, step.Line)
		}
	}
	switch {
	case r.DoubleSigner != "" && !forged, s.rolledBack != "" && !old:
		return fmt.Errorf("the fault of %s went unnoticed", r.DoubleSigner+s.rolledBack)
	case v.Certified < r.Blocks:
		return fmt.Errorf("the recorded cosignatures certify block %d, but the ledger has %d", v.Certified, r.Blocks)
	}
	return nil
}

// rollBack copies a replica's data, lets the replica run for a time, and restarts it from the copy.
func (s *striker) rollBack(ctx context.Context, p *process, after time.Duration) error {
	s.rolledBack = p.node.ID
	data := filepath.Join(s.network.NodeDir(p.node.ID), "data")
	p.kill()
	err := errors.Join(copyTree(data, data+".old"), p.start(), s.network.WaitReady(ctx, p.node.ID),
		devnet.Pause(ctx, after))
	p.kill()
	return errors.Join(err, os.RemoveAll(data), os.Rename(data+".old", data), p.start())
}
