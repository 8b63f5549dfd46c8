package governance

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Predates reports whether a trust bundle was made before a configuration of the same ledger. The number of epochs
// alone cannot show this, because a bundle omits empty epochs.
func Predates(bundle *trust.Bundle, config *state.Config) bool {
	epochs := bundle.Epochs()
	if config.Message.GetHeader().GetSequence() <= uint64(len(epochs)) {
		return false
	}
	if len(epochs) == 1 {
		return true
	}

	lastEnd := epochs[len(epochs)-2].LastSize
	end := (&Configuration{Message: config.Message, Index: config.Index}).lastSizeBefore()
	if end != lastEnd || config.Message.GetRecovery() == nil {
		return end > lastEnd
	}
	// The newest epoch is either the recovery's, or the empty one that the recovery replaces.
	policy, err := state.PolicyOf(config.Message, config.NetworkID)
	return err == nil && !samePolicy(policy, bundle.Newest().Policy)
}

// compare checks that the pinned epochs are a prefix of the proven ones, of which each configuration has one. The
// pinned bundle lacks an empty epoch, unless that epoch is its open one.
func (h *History) compare(pinned, proven []trust.Epoch) error {
	if len(pinned) > len(proven) {
		return fmt.Errorf("%w: it has %d epochs, but the history gives %d: ask another replica", ErrGap, len(pinned),
			len(proven))
	}

	at := 0 // index in proven and in h.Configurations
	for i, p := range pinned {
		if at == len(proven) {
			return fmt.Errorf("%w: it lacks the bundle's epoch %d: ask another replica", ErrGap, i)
		}
		open := p.LastSize == 0 // the history may end an open epoch at any size
		empty := at > 0 && proven[at].LastSize == proven[at-1].LastSize
		if empty && (!open || !samePolicy(p.Policy, proven[at].Policy)) {
			at++
		}
		if err := h.compareEpoch(i, p, at, proven[at]); err != nil {
			return err
		}
		at++
	}
	return nil
}

// compareEpoch checks the pinned epoch number i against the proven epoch of h.Configurations[at].
func (h *History) compareEpoch(i int, pinned trust.Epoch, at int, proven trust.Epoch) error {
	c := h.Configurations[at]
	if !samePolicy(pinned.Policy, proven.Policy) {
		// The bundle may be from after a recovery that directly follows the history's newest configuration.
		mayBeEmpty := at > 0 && proven.LastSize == 0 && c.Message.GetRecovery() == nil
		if mayBeEmpty && !shareCosigner(pinned.Policy, proven.Policy) {
			return fmt.Errorf("%w: the bundle's epoch %d has none of the keys of configuration %d, as after a recovery: "+
				"ask another replica", ErrGap, i, at+1)
		}
		return fmt.Errorf("%w: epoch %d is certified by\n%sin the history, by\n%sin the bundle", ErrFork, i,
			proven.Policy.Text(), pinned.Policy.Text())
	}
	if pinned.LastSize != 0 && pinned.LastSize != proven.LastSize {
		return fmt.Errorf("%w: epoch %d ends at size %d in the history, at %d in the bundle", ErrFork, i,
			proven.LastSize, pinned.LastSize)
	}
	// A bundle names no root keys. Without the certificate, root keys that the real configuration replaced could sign
	// another one with the same replicas, and then a recovery.
	if c.uncertified {
		return fmt.Errorf("%w: configuration %d: the trust bundle has its epoch, but the history lacks its certificate: "+
			"ask another replica, or obtain the new trust bundle from the network's operators", ErrHistory, at+1)
	}
	return nil
}

func samePolicy(a, b *tlog.Policy) bool { return bytes.Equal(a.Text(), b.Text()) }

func shareCosigner(a, b *tlog.Policy) bool {
	for _, witness := range a.Witnesses {
		if slices.ContainsFunc(b.Witnesses, func(w tlog.Witness) bool { return w.Key.Public == witness.Key.Public }) {
			return true
		}
	}
	return false
}
