package main

import (
	"context"
	"errors"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/trust"
)

// stateDir is the subdirectory in which the relay remembers replaced keys, and the blocks that followed them.
const stateDir = "relay"

// follow extends the trust bundle if a head shows that the network has changed. A failure matters only if the head
// does not verify.
func (n *network) follow(ctx context.Context, head []byte) error {
	followErr := n.verifier.Follow(ctx, n.gateway, head)
	if _, err := n.verifier.Head(head); err != nil {
		return unverified(errors.Join(err, followErr))
	}
	return nil
}

// verifyReceipt verifies a sample's receipt. Its signers may be newer than the trust bundle, or replaced (rule B6).
func (n *network) verifyReceipt(ctx context.Context, text []byte, sample digest.Digest) error {
	_, err := n.verifier.Receipt(text, sample)
	if err == nil {
		return nil
	}
	// Both cases need the newest block, which the relay does not otherwise fetch while a sample is pending.
	if _, headErr := n.getHead(ctx, ""); headErr != nil {
		return errors.Join(unverified(err), headErr)
	}
	_, err = n.verifier.Receipt(text, sample)
	return unverified(err)
}

// isMisconfigured reports whether an error at the start is likely due to a wrong argument. An answer by replaced
// signers is not, because the gateway may only be behind.
func isMisconfigured(err error) bool {
	return errors.Is(err, errUnverified) && !errors.Is(err, trust.ErrReplaced)
}
