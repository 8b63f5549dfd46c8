package roster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

const (
	grace         = time.Second // wait for further replicas once one has answered
	maxBlockBytes = 64 << 20    // bounds a block of many statements
)

// A StateReader returns a replica's newest certified state. It calls progress for each block that it replays.
type StateReader func(ctx context.Context, client ledgerv1.LedgerServiceClient,
	progress func(height uint64)) (*follower.Snapshot, error)

// Query describes where to read a roster, and how to verify it.
type Query struct {
	NetworkID digest.Digest // may be zero if Trust is set
	Replicas  []string      // addresses
	Pins      []string      // the keys, in hexadecimal, that the roster can look up; malformed ones are ignored
	Timeout   time.Duration // how long a replica may make no progress

	Trust *trust.Bundle // optional: the ledger must have all of its configurations
	Known digest.Digest // optional: the ledger must have this configuration
	State StateReader   // optional: replaces the reader, which caches nothing
}

// offer is a replica with verified configurations. Its height is only a claim.
type offer struct {
	Position
	address string
	client  ledgerv1.LedgerServiceClient
	history *governance.History
	err     error
}

// Read returns the roster of the newest certified ledger that the replicas serve.
func (q Query) Read(ctx context.Context) (*Roster, error) {
	ctx, closeConnections := context.WithCancel(ctx)
	defer closeConnections()
	offers, failures := q.survey(ctx)
	var newest *Roster
	for _, o := range offers {
		if newest != nil && !o.After(newest.Position) {
			break
		}
		r, err := q.readFrom(ctx, o)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", o.address, err))
		} else if newest == nil || r.After(newest.Position) {
			newest = r
		}
	}
	if newest == nil {
		return nil, cmp.Or(failures, errors.New("no replica answered"))
	}
	return newest, nil
}

// survey asks all replicas at once, and returns their offers, newest first.
func (q Query) survey(ctx context.Context) (offers []offer, failures error) {
	answers := make(chan offer, len(q.Replicas))
	for _, address := range q.Replicas {
		go func() {
			o := offer{address: address}
			o.err = q.ask(ctx, &o)
			answers <- o
		}()
	}
	var enough <-chan time.Time
collect:
	for range q.Replicas {
		select {
		case o := <-answers:
			if o.err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", o.address, o.err))
				continue
			}
			offers = append(offers, o)
			enough = time.After(grace)
		case <-enough:
			break collect
		}
	}
	slices.SortStableFunc(offers, func(a, b offer) int {
		return cmp.Or(cmp.Compare(b.Configuration, a.Configuration), cmp.Compare(b.Height, a.Height))
	})
	return offers, failures
}

// ask connects to the address of o, and fills in the rest of o. The connection closes when ctx ends.
func (q Query) ask(ctx context.Context, o *offer) error {
	connection, err := rpcclient.Dial(o.address, rpcclient.Options{
		Server:          func(identity.SPKI) error { return nil },
		MaxMessageBytes: maxBlockBytes,
		Logger:          slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // Close fails only if it is called twice
	o.client = ledgerv1.NewLedgerServiceClient(connection)

	ctx, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	status, err := o.client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	if o.history, err = q.configurations(ctx, o.client); err != nil {
		return err
	}
	o.Configuration = uint64(len(o.history.Configurations))
	o.Height = status.GetCertifiedHeight()
	return nil
}

// configurations returns a replica's configurations, if they continue those that the caller knows.
func (q Query) configurations(ctx context.Context, client ledgerv1.LedgerServiceClient) (*governance.History, error) {
	listed, err := follower.Configurations(ctx, client)
	if err != nil {
		return nil, err
	}
	if q.Trust != nil {
		trusted, err := governance.Verify(listed, q.Trust)
		if err != nil {
			return nil, err
		}
		q.NetworkID = cmp.Or(q.NetworkID, trusted.NetworkID)
	}
	history, err := governance.VerifyFrom(listed, q.NetworkID)
	if err != nil {
		return nil, err
	}
	if q.Known != digest.Zero && !recoveries.Has(history, q.Known) {
		return nil, fmt.Errorf("its ledger lacks configuration %s", q.Known.Short())
	}
	return history, nil
}

func (q Query) readFrom(ctx context.Context, o offer) (*Roster, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(q.Timeout, cancel)
	defer stalled.Stop()
	q.NetworkID = o.history.NetworkID
	read := q.State
	if read == nil {
		read = q.readState
	}
	ledger, err := read(ctx, o.client, func(uint64) { stalled.Reset(q.Timeout) })
	if err != nil {
		return nil, err
	}
	if ledger.Config().Digest != o.history.InForce().Digest { // the network may have changed since the survey
		if o.history, err = q.configurations(ctx, o.client); err != nil {
			return nil, err
		}
	}
	if ledger.Config().Digest != o.history.InForce().Digest {
		return nil, errors.New("its newest block does not name its newest configuration")
	}
	return newRoster(ctx, ledger, o.history, q.Pins)
}

// readState is the default StateReader. Before record version 5, it has to replay the statements.
func (q Query) readState(ctx context.Context, client ledgerv1.LedgerServiceClient,
	progress func(uint64)) (*follower.Snapshot, error) {
	ledger, err := follower.Prove(ctx, client, q.NetworkID)
	if !errors.Is(err, follower.ErrNoRegister) {
		return ledger, err
	}
	chain := follower.NewChain(q.NetworkID)
	request := &ledgerv1.StreamBlocksRequest{View: blocks.Statements, StopAtHead: true, Subtrees: true}
	for block, err := range blocks.Bounded(blocks.Stream(ctx, client, request)) {
		if err != nil {
			return nil, err
		}
		leaves, err := blocks.Leaves(block)
		if err != nil {
			return nil, err
		}
		if err := chain.Add(block.GetHeight(), leaves, block.GetCertificate()); err != nil {
			return nil, err
		}
		progress(block.GetHeight())
	}
	if chain.Certified() == nil {
		return nil, errors.New("no block has a certificate")
	}
	return chain.Certified(), nil
}
