package client

// This file opens the ledger through package view, one replica at a time.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/view"
)

// A replicaView is the view of one replica, whose newest block names the configuration in force.
type replicaView struct {
	*view.View
	history *governance.History

	client *Client
	node   *node
	need   view.Need
}

// AsOf returns the time up to which the client knew the ledger when it last read a replica. It is the time that the
// result of the preceding call describes, unless other calls run concurrently.
func (c *Client) AsOf() time.Time { return time.Unix(0, c.asOfUnixNano.Load()).UTC() }

// present returns the need of an answer that a later statement could change.
func (c *Client) present() view.Need { return view.Present(c.config.MaxAge) }

// read calls f with one replica's view after another until it succeeds. No view is older than an earlier one, so a
// program reads what it has submitted. The next call begins with the next replica, so that none can keep the client on
// an old block.
func (c *Client) read(ctx context.Context, need view.Need, f func(*replicaView) error) error {
	defer c.replicas.ring.Add(1)
	_, err := c.readFrom(ctx, &c.replicas, untilTimeout, need, f)
	return err
}

// readFrom is like read for some replicas, and returns the one that succeeded.
func (c *Client) readFrom(ctx context.Context, replicas *pool, wait persistence, need view.Need,
	f func(*replicaView) error) (used *node, err error) {
	err = c.ask(ctx, replicas, wait, func(n *node) error {
		v, err := c.openView(ctx, n, need)
		if err != nil {
			return err
		}
		used = n
		return f(v)
	})
	return used, err
}

// confirm calls read until more replicas have succeeded than can be faulty. It is for answers that have no proof. read
// gets the replicas that have not succeeded yet, and returns the one that has.
func (c *Client) confirm(read func(*pool) (*node, error)) error {
	remaining := slices.Clone(c.replicas.nodes)
	for range tlog.MaxFaulty(len(remaining)) + 1 {
		used, err := read(&pool{nodes: remaining})
		if err != nil {
			return err
		}
		remaining = slices.DeleteFunc(remaining, func(n *node) bool { return n == used })
	}
	return nil
}

// openView returns a replica's view. It accepts an old one only if no other replica has later blocks.
func (c *Client) openView(ctx context.Context, n *node, need view.Need) (*replicaView, error) {
	opened, err := c.network.Open(ctx, need, n.replica())
	if err == nil && opened.Old() {
		c.compareReplicas(ctx)
		opened, err = c.network.Open(ctx, need, n.replica())
	}
	if errors.As(err, new(*view.StaleError)) {
		return nil, reason.New(reason.NotReady, "%v, so it may lack later statements; to accept a state that is "+
			"older than %s, raise Config.MaxAge", err, c.config.MaxAge)
	}
	if err != nil {
		return nil, err
	}

	known := c.network.Configurations()
	if known.InForce().Digest != opened.Ledger.Head.Config {
		return nil, view.Behind("its newest block does not name the newest configuration that it proves")
	}
	c.asOfUnixNano.Store(opened.Ledger.AsOfUnixNano)
	return &replicaView{View: opened, history: known, client: c, node: n, need: need}, nil
}

// survey learns the configurations from all replicas, and the block from which the client reads.
func (c *Client) survey(ctx context.Context) error {
	if err := c.network.Survey(ctx, c.allReplicas()...); err != nil {
		return fmt.Errorf("no replica serves the network of the trust bundle: %w", err)
	}
	c.compareReplicas(ctx)
	return nil
}

// compareReplicas opens the view of a replica that is up to date. The network then refuses those that are behind it.
func (c *Client) compareReplicas(ctx context.Context) {
	replicas := c.allReplicas()
	for len(replicas) > 0 {
		opened, err := c.network.Open(ctx, view.History(), replicas...)
		if err == nil {
			c.asOfUnixNano.Store(opened.Ledger.AsOfUnixNano)
		}
		if !errors.Is(err, history.ErrRefuted) { // the call that follows reports any other failure
			return
		}
		replicas = replicas[1:] // an answer that does not verify has ended the search
	}
}

func (c *Client) allReplicas() (all []view.Replica) {
	for _, n := range c.replicas.nodes {
		all = append(all, n.replica())
	}
	return all
}

func (n *node) replica() view.Replica { return view.NewReplica(n.address, n) }

// expired reports whether the view has become too old for an answer about the present.
func (v *replicaView) expired() bool { return v.client.present().CheckAge(v.AsOf()) != nil }

// reopen returns a later view of the same replica. It fails if the configuration has changed, because a recovery may
// have dropped what the caller has read from v.
func (v *replicaView) reopen(ctx context.Context) (*replicaView, error) {
	later, err := v.client.openView(ctx, v.node, v.need)
	if err != nil {
		return nil, err
	}
	if later.Ledger.Head.Config != v.Ledger.Head.Config {
		return nil, reason.New(reason.NotReady, "the network's configuration changed while the replica was read")
	}
	return later, nil
}
