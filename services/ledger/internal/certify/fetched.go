package certify

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Check verifies that text is a certificate of a local block by the quorum of that block's height.
func (c *Collector) Check(block state.BlockRef, text []byte) error {
	_, _, err := c.check(block, text)
	return err
}

func (c *Collector) check(block state.BlockRef, text []byte) (*tlog.Certificate, *state.Quorum, error) {
	certificate, err := tlog.ParseCertificate(text)
	if err != nil {
		return nil, nil, err
	}
	if got := certificate.Checkpoint; got.Size != block.Size || got.Root != block.Root {
		return nil, nil, fmt.Errorf("it is of size %d and root %s, the block has size %d and root %s", got.Size,
			got.Root.Short(), block.Size, block.Root.Short())
	}
	quorum, _, err := c.ledger.QuorumAt(block.Height)
	if err != nil {
		return nil, nil, err
	}
	if err := quorum.Check(c.verifier, certificate); err != nil {
		return nil, nil, err
	}
	return certificate, quorum, nil
}

// Accept verifies another replica's certificate of a block that this replica has applied, and keeps it like one that
// was assembled here. A valid certificate changes nothing if the block is already certified.
func (c *Collector) Accept(block state.BlockRef, text []byte) error {
	if err := c.CheckForVerifiers(block, text); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if certified := (Certified{Block: block, Text: text}); block.Height > c.newest.Block.Height {
		c.keep(certified)
		c.adopt(certified)
	}
	return nil
}

// CheckForVerifiers is like Check, but also requires a log signature that verifiers accept.
func (c *Collector) CheckForVerifiers(block state.BlockRef, text []byte) error {
	certificate, quorum, err := c.check(block, text)
	if err != nil {
		return err
	}
	// The quorum of a change also allows the log keys of the new replicas, but verifiers would refuse a receipt that is
	// signed with one of them (C6).
	policies, err := quorum.Policies()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(policies[0].Logs, func(key tlog.VerifierKey) bool {
		return certificate.Log.Verify(c.verifier, key, certificate.Checkpoint) == nil
	}) {
		return errors.New("its log signature is not from a replica of the previous configuration")
	}
	return nil
}
