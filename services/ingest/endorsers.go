package ingest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/services/ingest/internal/gateway"
)

// endorserPool holds the connections to the contracted endorsers. The list changes when the configuration is reloaded.
type endorserPool struct {
	options  rpcclient.Options // shared by all connections, except for the check of the server's identity
	registry identity.Registry

	mu      sync.Mutex // guards the rest
	list    []*endorser
	removed []*endorser // removed endorsers, whose connections close soon
}

// endorser is a contracted endorser and its connection.
type endorser struct {
	config     Endorser
	connection *grpc.ClientConn
	client     computev1.ComputeServiceClient
	ended      sync.Once // ensures that the connection is closed only once
}

func (e *endorser) NodeID() string { return e.config.NodeID }
func (e *endorser) Endorse(ctx context.Context, request *computev1.EndorseRequest) (*computev1.EndorseResponse,
	error) {
	return e.client.Endorse(ctx, request)
}

// closeDelay is how long a batch may still use an endorser that was removed from the configuration.
const closeDelay = time.Minute

// set replaces the list of endorsers. It first calls applyOthers, if not nil, to apply related changes. Unchanged
// endorsers keep their connections. If it returns an error, nothing has changed.
func (p *endorserPool) set(configured []Endorser, applyOthers func() error) ([]gateway.Endorser, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var list, opened []*endorser
	for _, c := range configured {
		if i := slices.IndexFunc(p.list, func(e *endorser) bool { return e.config == c }); i >= 0 {
			list = append(list, p.list[i])
			continue
		}
		e, err := p.connect(c)
		if err != nil {
			return nil, errors.Join(err, closeAll(opened))
		}
		list, opened = append(list, e), append(opened, e)
	}
	if applyOthers != nil {
		if err := applyOthers(); err != nil {
			return nil, errors.Join(err, closeAll(opened))
		}
	}
	var removed []*endorser
	endorsers := make([]gateway.Endorser, len(list))
	for i, e := range list {
		endorsers[i] = e
	}
	for _, e := range p.list {
		if !slices.Contains(list, e) {
			removed = append(removed, e)
		}
	}
	p.list = list
	if len(removed) > 0 {
		p.removed = append(p.removed, removed...)
		time.AfterFunc(closeDelay, func() {
			if err := closeAll(removed); err != nil {
				p.options.Logger.Debug("cannot close the connection to an endorser that was removed from the "+
					"configuration", "error", err)
			}
		})
	}
	return endorsers, nil
}

// current returns the configured endorsers.
func (p *endorserPool) current() []*endorser {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list // the list is replaced as a whole, never modified
}

// connect dials an endorser. It accepts the key that the ledger registers for the node. It also accepts the configured
// key, until the certified ledger shows that this key is no longer valid.
func (p *endorserPool) connect(c Endorser) (*endorser, error) {
	spki, err := digest.ParseTyped(c.SPKI)
	if err != nil {
		return nil, err
	}
	options := p.options
	options.Server = identity.PinnedOr(identity.SPKI(spki), p.registry, registry.Node(p.registry, c.NodeID))
	connection, err := rpcclient.Dial(c.Address, options)
	if err != nil {
		return nil, err
	}
	return &endorser{config: c, connection: connection, client: computev1.NewComputeServiceClient(connection)}, nil
}

func closeAll(list []*endorser) error {
	var failures []error
	for _, e := range list {
		e.ended.Do(func() { failures = append(failures, e.connection.Close()) })
	}
	return errors.Join(failures...)
}

func (p *endorserPool) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return closeAll(slices.Concat(p.list, p.removed))
}
