package view

// This file chooses a replica, and verifies its newest certificate.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
)

var errNoReplica = errors.New("there is no replica to ask")

// Open returns a view that meets a need. It prefers a recent view, and tries every replica before it refuses. If the
// chosen replica fails later, another one that has the view's head takes over. Given one replica, Open asks no other.
//
// The error has each replica's cause. It wraps a *StaleError if a replica is too old, trust.ErrReplaced if a ledger
// ends under replaced keys, ErrDropped if a replica is on the other side of a recovery, and history.ErrRefuted if the
// chosen replica's answer does not verify.
func (n *Network) Open(ctx context.Context, need Need, replicas ...Replica) (*View, error) {
	surveyIsOld := len(replicas) > 1 && n.hasSurveyOlderThan(doubtSurveyAfter)
	v, err := n.choose(ctx, need, replicas)

	// A recovery since the survey leaves the sound replicas below the expected height. One that a replica proved during
	// the search may have dropped the blocks of the best view.
	foundOldView := err == nil && v.Old()
	foundNoRecentView := foundOldView || errors.As(err, new(*StaleError))
	mayHaveMissedRecovery := surveyIsOld && foundNoRecentView
	configurationChanged := err == nil && v.Trust != n.Trust()
	if mayHaveMissedRecovery || configurationChanged {
		n.forgetSurvey()
		v, err = n.choose(ctx, need, replicas)
	}
	if err != nil {
		n.forgetSurvey()
		return nil, cmp.Or(ctx.Err(), err)
	}
	n.raiseFloor(v)
	v.replicas = replicas
	v.connect(n.currentOrder(), replicas)
	return v, nil
}

func (n *Network) choose(ctx context.Context, need Need, replicas []Replica) (*View, error) {
	if len(replicas) == 0 {
		return nil, errNoReplica
	}
	c := choice{network: n, need: need, before: n.knowledge(), several: len(replicas) > 1}
	if !c.several {
		c.try(ctx, new(failover.Order), replicas)
		return c.result()
	}

	present, absent, err := n.candidates(ctx, replicas)
	if err != nil {
		return nil, err
	}
	c.try(ctx, n.currentOrder(), present)
	if c.best == nil && c.refuted == nil {
		c.try(ctx, new(failover.Order), absent)
	}
	return c.result()
}

func (n *Network) currentOrder() *failover.Order {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.order
}

// raiseFloor records that the reader has a view.
func (n *Network) raiseFloor(v *View) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if v.Ledger != nil && !v.Replaced && n.known.inForce(v.Ledger.Head.Config) {
		n.known.floor = max(n.known.floor, v.Ledger.Head.Size)
	}
}

// A choice is the state of one call of Open.
type choice struct {
	network *Network
	need    Need
	before  knowledge // concurrent calls may raise the floor during this one
	several bool      // the caller gave more than one replica

	best     *View // the best view that meets the need
	rejected *View // for an audit: a replica whose certificate was rejected
	refuted  error // an answer that did not verify; it ends the search
	failures error
}

// try considers one replica after another, until one has a recent view or gives an answer that does not verify.
func (c *choice) try(ctx context.Context, order *failover.Order, replicas []Replica) {
	if len(replicas) == 0 {
		return
	}
	listed := make([]failover.Replica, len(replicas))
	for i, r := range replicas {
		listed[i] = failover.Replica{Name: r.Name, Client: r.Client}
	}
	err := order.Try(ctx, listed, func(i int) error {
		err := c.consider(ctx, replicas[i])
		if err != nil && replicas[i].Watch != nil {
			replicas[i].Watch(err)
		}
		return err
	})
	if err != nil && len(replicas) == 1 && c.several {
		err = replicas[0].named(err) // Try does that only for a longer list
	}
	c.failures = errors.Join(c.failures, err)
}

// consider returns nil if the search should end with a replica, and otherwise the reason why not.
func (c *choice) consider(ctx context.Context, r Replica) error {
	v, err := c.network.open(ctx, r)
	if err != nil {
		return c.reject(r, err)
	}
	head := v.Ledger.Head
	if c.before.inForce(head.Config) && head.Size < c.before.floor {
		return Behind("it has %d records, want %d", head.Size, c.before.floor)
	}

	var replaced error
	if v.Replaced {
		replaced = fmt.Errorf("%w: block %d: %w; ask a replica that is up to date", history.ErrUndecided, head.Height,
			trust.ErrReplaced)
	}
	if v.Replaced && !c.need.replaced {
		return replaced
	}
	if err := c.need.CheckAge(v.AsOf()); err != nil {
		return err
	}
	if c.best == nil || v.betterThan(c.best) {
		c.best = v
	}
	return cmp.Or(replaced, Present(DefaultLimit).CheckAge(v.AsOf()))
}

// reject is like consider for a replica that has no verified view.
func (c *choice) reject(r Replica, err error) error {
	isRefuted := errors.Is(err, history.ErrRefuted)
	if c.need.unverified && !silent(err) && (isRefuted || c.rejected == nil) {
		c.rejected = &View{Trust: c.network.Trust(), network: c.network, replica: r}
	}
	if !isRefuted {
		return err
	}
	c.refuted = r.named(err)
	return nil
}

func (c *choice) result() (*View, error) {
	switch {
	case c.refuted == nil && c.best != nil:
		return c.best, nil
	case c.rejected != nil:
		return c.rejected, nil
	}
	return nil, cmp.Or(c.refuted, c.failures)
}

func (v *View) betterThan(other *View) bool {
	if v.Replaced != other.Replaced {
		return other.Replaced
	}
	if v.Ledger.Head.Size != other.Ledger.Head.Size {
		return v.Ledger.Head.Size > other.Ledger.Head.Size
	}
	return v.AsOf().After(other.AsOf())
}

// open verifies a replica's newest certificate. It asks for the replica's configurations unless the newest block names
// the one that is known to be in force.
func (n *Network) open(ctx context.Context, r Replica) (*View, error) {
	known := n.knowledge()
	if known.history != nil {
		ledger, err := blocks.Open(ctx, r.Client, known.trust)
		if err == nil && known.inForce(ledger.Head.Config) {
			return n.newView(r, known, ledger), nil
		}
		if err != nil && !errors.Is(err, blocks.ErrUntrusted) {
			return nil, judged(err)
		}
	}

	// A replica that cannot prove the configurations may still have a certificate that the trust bundle accepts.
	unproven := n.Learn(ctx, r.Client)
	known = n.knowledge()
	if known.trust == nil || silent(unproven) || errors.Is(unproven, ErrDropped) {
		return nil, judged(unproven)
	}
	checker := &recordingChecker{Bundle: known.trust}
	ledger, err := blocks.Open(ctx, r.Client, checker)
	if errors.Is(err, blocks.ErrUntrusted) {
		return nil, checker.explain(err, unproven)
	}
	if err != nil {
		return nil, judged(err)
	}
	if known.has(ledger.Head.Config) && !known.inForce(ledger.Head.Config) {
		return nil, Behind("its newest block does not name the newest configuration")
	}
	return n.newView(r, known, ledger), nil
}

func (n *Network) newView(r Replica, known knowledge, ledger *blocks.Ledger) *View {
	v := &View{Trust: known.trust, Ledger: ledger, network: n, replica: r}
	if blocks.Current(known.trust, ledger.Certificate) {
		return v
	}
	// The block that changed the keys has a second certificate, which the new keys signed too (rule C6). Only the old
	// keys renew the time of the first.
	if ledger.Head.Size == known.change.Size && ledger.Head.Root == known.change.Root {
		ledger.AsOfUnixNano = ledger.Head.BlockTimeUnixNano
		return v
	}
	v.Replaced = true
	return v
}

// recordingChecker is a trust bundle that keeps the certificate that it was asked to check.
type recordingChecker struct {
	*trust.Bundle
	checked *tlog.Certificate
}

func (c *recordingChecker) Check(v signature.Verifier, certificate *tlog.Certificate) error {
	c.checked = certificate
	return c.Bundle.Check(v, certificate)
}

// explain returns the error for a certificate that the bundle rejects. Its holder may be honest. unproven is the
// reason why the replica's configurations were not adopted, or nil.
func (c *recordingChecker) explain(rejection, unproven error) error {
	if c.checked == nil {
		return fmt.Errorf("%w: %w", history.ErrRefuted, rejection)
	}
	if c.BeyondEpoch(signature.Direct{}, c.checked) != "" {
		return fmt.Errorf("%w: %w: retired keys signed its %d records after their epoch had ended; read a replica that "+
			"has the recovery", history.ErrUndecided, ErrDropped, c.checked.Checkpoint.Size)
	}
	if reason.Of(unproven) == reason.UnsupportedVersion {
		return judged(unproven)
	}
	if why := c.MayBeOld(signature.Direct{}, c.checked); why != "" {
		return fmt.Errorf("%w: %w: %s", history.ErrUndecided, rejection, why)
	}
	return fmt.Errorf("%w: %w", history.ErrRefuted, rejection)
}

// judged adds history.ErrRefuted or history.ErrUndecided to the errors that mean the same.
func judged(err error) error {
	switch {
	case errors.Is(err, blocks.ErrRefuted), errors.Is(err, governance.ErrHistory):
		return fmt.Errorf("%w: %w", history.ErrRefuted, err)
	case errors.Is(err, ErrDropped), reason.Of(err) == reason.UnsupportedVersion:
		return fmt.Errorf("%w: %w", history.ErrUndecided, err)
	}
	return err
}
