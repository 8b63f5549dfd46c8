package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/view"
)

var errUnreached = &calltimeout.UnreachedError{Address: "node", Silent: true}

// asking runs a test in simulated time. The client has four unconnected replicas with the addresses "0" to "3".
func asking(t *testing.T, test func(*testing.T, *Client)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &Client{open: t.Context(), config: Config{Timeout: defaultTimeout, Logger: slog.New(slog.DiscardHandler)}}
		for i := range 4 {
			c.replicas.nodes = append(c.replicas.nodes, &node{address: fmt.Sprint(i)})
		}
		test(t, c)
	})
}

func TestASilentNodeRests(t *testing.T) {
	asking(t, func(t *testing.T, c *Client) {
		asked := 0
		call := func(silent, others error) error {
			defer c.replicas.ring.Add(1)
			return c.ask(t.Context(), &c.replicas, untilTimeout, func(n *node) error {
				if n.address != "0" {
					return others
				}
				asked++
				return errors.Join(sleep.For(t.Context(), defaultTimeout), silent)
			})
		}
		for range 20 {
			if err := call(errUnreached, nil); err != nil {
				t.Fatal(err)
			}
		}
		checkError(t, call(errUnreached, errDenied), reason.PermissionDenied)
		if asked != 1 {
			t.Errorf("the silent node was asked %d times, want once", asked)
		}

		if err := call(nil, view.Behind("it lags")); err != nil {
			t.Errorf("got %v, want the answer of the only node that has one", err)
		}
	})
}

func TestARestEnds(t *testing.T) {
	asking(t, func(t *testing.T, c *Client) {
		asked := 0
		for range 2 {
			c.replicas.ring.Store(0)
			err := c.ask(t.Context(), &c.replicas, untilTimeout, func(n *node) error {
				if n.address != "0" {
					return nil
				}
				asked++
				return errors.Join(sleep.For(t.Context(), time.Second), errUnreached)
			})
			if err := errors.Join(err, sleep.For(t.Context(), time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
		if asked != 2 {
			t.Errorf("the node was asked %d times, want twice", asked)
		}
	})
}

// Package follower sets its own deadline for a proof of the register.
func TestASlowProofDoesNotEndFollowing(t *testing.T) {
	asking(t, func(t *testing.T, c *Client) {
		calls := 0
		err := c.ask(t.Context(), &c.replicas, untilCancelled, func(*node) error {
			if calls++; calls < 100 {
				return context.DeadlineExceeded
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestOneRefusalAfterAnOutageDoesNotEndFollowing(t *testing.T) {
	asking(t, func(t *testing.T, c *Client) {
		calls := 0
		err := c.ask(t.Context(), &c.replicas, untilCancelled, func(*node) error {
			switch calls++; {
			case calls == 200:
				return errDenied
			case calls < 210:
				return errUnreached
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestOneNodeCannotChooseTheReason(t *testing.T) {
	asking(t, func(t *testing.T, c *Client) {
		for _, odd := range []error{reason.New(reason.NotFound, "no such record"), view.Behind("it lags")} {
			for _, common := range []error{errDenied, errors.New("the file is refuted")} {
				c.replicas.ring.Store(0)
				err := c.ask(t.Context(), &c.replicas, untilTimeout, func(n *node) error {
					if n.address == "0" {
						return odd
					}
					return common
				})
				checkError(t, err, reason.Of(common))
			}
		}
	})
}
