package follower

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// replicas are those that the configuration names, in its order. A list is replaced whole,
// and who works with one goes on with it: its connections stay open for that long.
type replicas struct {
	list      []*contact
	preferred atomic.Int64 // index of the replica that is followed
	leading   atomic.Int64 // index of the replica to hand submissions to; or unknown
}

// contact is a replica with the connection to it.
type contact struct {
	endpoint   Endpoint
	spki       identity.SPKI // as configured
	connection *grpc.ClientConn
	client     ledgerv1.LedgerServiceClient

	unreachable atomic.Bool // it failed to answer
	owes        atomic.Bool // an answer to a submission was late, and none has come since
	probing     atomic.Bool // it is being asked again
	ended       sync.Once   // its connection
}

// dial prepares the connections to the configured replicas; those to replicas of the list
// before stay.
func (f *Follower) dial(endpoints []Endpoint, before *replicas) (*replicas, error) {
	next := new(replicas)
	next.leading.Store(unknown)
	var opened []*contact
	for _, e := range endpoints {
		if before != nil {
			if i := slices.IndexFunc(before.list, func(c *contact) bool { return c.endpoint == e }); i >= 0 {
				if int64(i) == before.preferred.Load() {
					next.preferred.Store(int64(len(next.list)))
				}
				next.list = append(next.list, before.list[i])
				continue
			}
		}
		c, err := f.connect(e)
		if err != nil {
			return nil, errors.Join(err, closeAll(opened))
		}
		next.list, opened = append(next.list, c), append(opened, c)
	}
	return next, nil
}

func (f *Follower) connect(e Endpoint) (*contact, error) {
	spki, err := digest.ParseTyped(e.SPKI)
	if err != nil {
		return nil, err
	}
	c := &contact{endpoint: e, spki: identity.SPKI(spki)}
	options := f.options
	options.Server = f.replicaAt(c.spki)
	if c.connection, err = rpcclient.Dial(e.Address, options); err != nil {
		return nil, err
	}
	c.client = ledgerv1.NewLedgerServiceClient(c.connection)
	return c, nil
}

// replicaAt accepts the configured key until the certified ledger ends it, and that of any
// replica which the ledger registers. What a replica says is proven in either case.
func (f *Follower) replicaAt(configured identity.SPKI) identity.Check {
	return identity.PinnedOr(configured, f.servers, identity.Registered(f.servers, identity.RoleReplica))
}

// SetReplicas replaces the list of replicas. What is under way with a replica that is no
// longer in it may come to its end. After an error nothing has changed.
func (f *Follower) SetReplicas(endpoints []Endpoint) error {
	if err := checkEndpoints(endpoints); err != nil {
		return err
	}
	f.setting.Lock()
	defer f.setting.Unlock()
	before := f.replicas.Load()
	next, err := f.dial(endpoints, before)
	if err != nil {
		return err
	}
	f.replicas.Store(next)
	var gone []*contact
	for _, c := range before.list {
		if !slices.Contains(next.list, c) {
			gone = append(gone, c)
		}
	}
	if len(gone) > 0 {
		f.gone = append(f.gone, gone...)
		time.AfterFunc(2*f.patience, func() { // nothing waits for it, and Close closes them too
			if err := closeAll(gone); err != nil {
				f.log.Debug("connection to a replica that left the configuration", "error", err)
			}
		})
	}
	f.log.Info("the addresses of the replicas were read again", "replicas", len(next.list))
	return nil
}

// closeAll ends connections, each once.
func closeAll(list []*contact) error {
	var failures []error
	for _, c := range list {
		c.ended.Do(func() { failures = append(failures, c.connection.Close()) })
	}
	return errors.Join(failures...)
}

// Replicas are clients of all configured replicas, for what a follower does not hold.
// What one of them says is its word alone.
func (f *Follower) Replicas() []ledgerv1.LedgerServiceClient {
	list := f.replicas.Load().list
	clients := make([]ledgerv1.LedgerServiceClient, len(list))
	for i, c := range list {
		clients[i] = c.client
	}
	return clients
}

// Contact is a configured replica, to ask it for what a follower does not hold.
type Contact struct {
	Endpoint Endpoint
	Client   ledgerv1.LedgerServiceClient
}

// Contacts are all configured replicas, in the configuration's order. What one of them says
// is its word alone.
func (f *Follower) Contacts() []Contact {
	list := f.replicas.Load().list
	contacts := make([]Contact, len(list))
	for i, c := range list {
		contacts[i] = Contact{Endpoint: c.endpoint, Client: c.client}
	}
	return contacts
}
