package client

// This file verifies a replica's newest block, and follows the network's configurations.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// surveyGrace is how long Open waits for further replicas once one has answered.
const surveyGrace = time.Second

// A view is one replica's ledger up to a block that the quorum in force has certified. The responses of its RPCs are
// not verified.
type view struct {
	ledgerv1.LedgerServiceClient
	ledger  *blocks.Ledger
	history *governance.History
}

// read calls f with one replica's view after another until it succeeds. No view is older than an earlier one, so a
// program reads what it has submitted. The next call begins with the next replica, so that none can keep the client on
// an old block.
func (c *Client) read(ctx context.Context, f func(*view) error) error {
	defer c.replicas.ring.Add(1)
	return c.ask(ctx, &c.replicas, untilTimeout, func(n *node) error {
		known, floor := c.newest() // concurrent calls may raise the floor while the view is opened
		v, err := c.view(ctx, n)
		if err != nil {
			return err
		}
		if v.history == known && v.ledger.Head.Size < floor {
			return behind("it has %d records, want %d", v.ledger.Head.Size, floor)
		}
		c.raiseFloor(v)
		return f(v)
	})
}

// raiseFloor records that the client has read a view.
func (c *Client) raiseFloor(v *view) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v.history == c.history {
		c.floor = max(c.floor, v.ledger.Head.Size)
	}
}

// newest returns the newest verified configurations, and the largest tree size that was read under them.
func (c *Client) newest() (*governance.History, uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history, c.floor
}

func (c *Client) configurations() *governance.History {
	known, _ := c.newest()
	return known
}

// view returns a replica's view. It fetches the configurations if the replica's newest block does not match them.
func (c *Client) view(ctx context.Context, n *node) (*view, error) {
	replica := ledgerv1.NewLedgerServiceClient(n)
	v, err := openView(ctx, replica, c.configurations())
	if errors.Is(err, blocks.ErrUntrusted) || errors.Is(err, errOtherConfiguration) {
		if err := c.learn(ctx, replica); err != nil {
			return nil, err
		}
		v, err = openView(ctx, replica, c.configurations())
	}
	if errors.Is(err, errOtherConfiguration) {
		return nil, behind("%v", err)
	}
	return v, err
}

var errOtherConfiguration = errors.New("its newest block does not name the newest configuration")

func openView(ctx context.Context, replica ledgerv1.LedgerServiceClient, h *governance.History) (*view, error) {
	ledger, err := blocks.Open(ctx, replica, h.Trust)
	if err != nil {
		return nil, err
	}
	if ledger.Head.Config != h.InForce().Digest {
		return nil, errOtherConfiguration
	}
	if !blocks.Current(h.Trust, ledger.Certificate) {
		return nil, fmt.Errorf("block %d: %w", ledger.Head.Height, trust.ErrReplaced)
	}
	return &view{LedgerServiceClient: replica, ledger: ledger, history: h}, nil
}

// survey learns the configurations from all replicas at once, so that a replica that missed a recovery cannot make the
// client start on the dropped blocks.
func (c *Client) survey(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(c.replicas.nodes))
	for _, n := range c.replicas.nodes {
		go func() {
			err := c.learn(ctx, ledgerv1.NewLedgerServiceClient(n))
			if err != nil {
				err = n.named(err)
			}
			results <- err
		}()
	}

	var failures error
	var enough <-chan time.Time
	for range c.replicas.nodes {
		select {
		case err := <-results:
			failures = errors.Join(failures, err)
			if err == nil && enough == nil {
				enough = time.After(surveyGrace)
			}
		case <-enough:
			return nil
		}
	}
	if enough == nil {
		return fmt.Errorf("no replica serves the network of the trust bundle: %w", failures)
	}
	return nil
}

// learn adopts a replica's configurations if they continue those that the client knows. It refuses a recovery that
// drops a known configuration, because replaced root keys could have signed it (docs/adr/0039).
func (c *Client) learn(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
	listed, err := follower.Configurations(ctx, replica)
	if err != nil {
		return err
	}
	offered, err := governance.Verify(listed, c.pinned)
	if errors.Is(err, governance.ErrGap) {
		return behind("%v", err)
	}
	if err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.history != nil {
		known := c.history.Configurations
		shared := min(len(known), len(offered.Configurations))
		if offered.Configurations[shared-1].Digest != known[shared-1].Digest {
			return fmt.Errorf("its configuration %d is not the one that this client has verified; if the network's "+
				"organisations confirm a recovery, open a new client with their new trust bundle", shared)
		}
		if len(offered.Configurations) < len(known) {
			return behind("it has %d configurations, want %d", len(offered.Configurations), len(known))
		}
		if len(offered.Configurations) == len(known) {
			return nil
		}
	}
	c.history = offered
	c.floor = 0 // a recovery may shorten the ledger
	return nil
}

// state returns the proven register at the view's block or a later one, and fills the chronicles up to there.
func (v *view) state(ctx context.Context, chronicles ...*history.Chronicle) (*follower.Snapshot, error) {
	s, err := history.Replica{Client: v}.Current(ctx, v.history.NetworkID, chronicles...)
	if err != nil {
		return nil, err
	}
	if head := s.Head(); head.Config != v.ledger.Head.Config || head.Size < v.ledger.Head.Size {
		return nil, behind("it proves block %d under configuration %s, want block %d under %s", head.Height,
			head.Config.Short(), v.ledger.Head.Height, v.ledger.Head.Config.Short())
	}
	return s, nil
}

// GetBundle refuses a bundle that is older than the view, because it could hide a statement that contests the value.
func (v *view) GetBundle(ctx context.Context, request *ledgerv1.GetBundleRequest,
	options ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	response, err := v.LedgerServiceClient.GetBundle(ctx, request, options...)
	if err != nil {
		return nil, err
	}
	bundle, err := receipt.ParseBundle(response.GetBundle())
	if err != nil {
		return nil, fmt.Errorf("the bundle: %w", err)
	}
	proof, err := tlog.ParseProof(bundle.GetReceipt())
	if err != nil {
		return nil, fmt.Errorf("the bundle's receipt: %w", err)
	}
	if size := proof.Certificate.Checkpoint.Size; size < v.ledger.Head.Size {
		return nil, behind("its bundle covers %d records, want %d", size, v.ledger.Head.Size)
	}
	return response, nil
}

// verifier returns a verifier for many receipts and bundles.
func (v *view) verifier() receipt.Verifier {
	return receipt.Verifier{Trust: v.history.Trust, Certificates: new(tlog.Certificates), Brief: true}
}
