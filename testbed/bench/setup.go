package bench

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// submitting is the number of statements in flight. The approval service accepts 64.
const submitting = 48

// configure sets the block interval and the storage options in a network that has not started. It also makes each
// gateway prefer a different replica, as the gateways of different organisations would.
func configure(network *devnet.Network, o Options) error {
	var failures []error
	for _, node := range network.ByRole(recordv1.Role_ROLE_REPLICA) {
		failures = append(failures, editConfig(network, node.ID, func(c *replica.Config) {
			c.BlockInterval = o.BlockInterval
			c.SegmentBytes = o.segmentBytes
			if o.cold {
				c.Cold.Store = coldDir(network, node.ID)
				c.Cold.After = time.Nanosecond
				c.Cold.Records = true
			}
		}))
	}
	for i, node := range network.ByRole(recordv1.Role_ROLE_GATEWAY) {
		failures = append(failures, editConfig(network, node.ID, func(c *ingest.Config) {
			first := i % len(c.Ledger.Replicas)
			c.Ledger.Replicas = slices.Concat(c.Ledger.Replicas[first:], c.Ledger.Replicas[:first])
			c.BlockInterval = o.BlockInterval
		}))
	}
	return errors.Join(failures...)
}

// editConfig rewrites the configuration file of a node.
func editConfig[C any](network *devnet.Network, node string, edit func(*C)) error {
	path := founding.ConfigPath(network.Dir, node)
	text, err := config.Read(path)
	if err != nil {
		return err
	}
	c := new(C)
	if err := config.Decode(text, c); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	edit(c)
	if text, err = config.Example(c); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}

// approve records an approval of a module under a policy that requires the given number of organisations,
// and installs it at every endorser.
func (r *run) approve(ctx context.Context, client approvalv1.ApprovalServiceClient, m *module) error {
	terms, err := r.network.Terms(ctx, client, m.Module, r.Endorsements,
		digest.Plain([]byte("no type test: a benchmark")))
	if err != nil {
		return err
	}
	if _, _, err := r.network.Approve(ctx, client, terms); err != nil {
		return err
	}
	return r.network.Install(ctx, r.network.Endorsers(), m.Bytes())
}

// register creates a meter with in-memory keys for each client and each neighbour, registers them all, and waits until
// every node knows them.
func (r *run) register(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
	meters := r.Clients
	if r.NeighbourCost > 0 {
		meters += 2 * neighbourMeters
	}
	r.senders = make([]*sender, meters)
	heights := make([]uint64, meters)
	err := parallel(ctx, submitting, meters, func(i int) error {
		c, err := r.newSender(i)
		if err != nil {
			return err
		}
		r.senders[i] = c
		m := devnet.Simulated(c.id, c.key.Public(), c.tls)
		if !r.vehicles() {
			m = devnet.SimulatedAs(r.of(), c.id, c.key.Public(), c.tls)
		}
		m.Module = r.module.Digest
		if i >= r.Clients {
			c.neighbour = true
			m.Module = r.neighbours.module.Digest
		}
		m.SampleRateMillihertz = r.sampleRateMillihertz()
		heights[i], err = r.network.Register(ctx, client, m,
			func(draft *recordv1.MeterRegistration) { draft.Channels = uint32(r.Channels) })
		return err
	})
	if err != nil {
		return err
	}
	return r.awaitFollowers(ctx, slices.Max(heights))
}

// awaitFollowers waits until the gateways and the endorsers have reached a height. Until then, they do not know the
// newly registered meters.
func (r *run) awaitFollowers(ctx context.Context, height uint64) error {
	if err := r.head.await(ctx, height); err != nil {
		return fmt.Errorf("the gateway did not reach block %d: %w", height, err)
	}
	for _, gateway := range r.network.ByRole(recordv1.Role_ROLE_GATEWAY) {
		other, err := newHead(r.network, gateway.ID, r.verifier)
		if err != nil {
			return err
		}
		if err := errors.Join(other.await(ctx, height), other.close()); err != nil {
			return fmt.Errorf("%s did not reach block %d: %w", gateway.ID, height, err)
		}
	}
	return r.network.AwaitEndorsersOf(ctx, r.module.Digest, r.network.Endorsers(), height)
}

// newSender makes the keys of a client's meter.
func (r *run) newSender(i int) (*sender, error) {
	c := &sender{run: r, id: fmt.Sprintf("bench-%05d", i+1)}
	var err error
	if r.keyKind(i) == statement.P256 {
		c.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	} else {
		_, c.key, err = ed25519.GenerateKey(rand.Reader)
	}
	if err != nil {
		return nil, err
	}
	c.tls, err = devnet.NewIdentity()
	return c, err
}
