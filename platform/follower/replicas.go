package follower

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/node/roundtrip"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// replicas lists the configured replicas, in order. The list is replaced as a whole. An operation that has loaded a
// list keeps using it, and the list's connections stay open long enough for that.
type replicas struct {
	list      []*contact
	preferred failover.Ring // the replica that is followed and asked first
	leading   atomic.Int64  // index of the replica that gets submissions first, or the constant unknown
}

// contact is a replica and the connection to it.
type contact struct {
	endpoint   Endpoint
	spki       identity.SPKI // as configured
	connection *grpc.ClientConn
	client     ledgerv1.LedgerServiceClient

	accepted  atomic.Pointer[identity.SPKI] // see key
	refused   atomic.Pointer[identity.SPKI] // key of a refused handshake, until it is examined
	stranger  atomic.Pointer[identity.SPKI] // key of the last handshake, if it was refused
	proven    atomic.Pointer[provenKey]     // result of the last successful examination
	examining atomic.Bool

	unreachable atomic.Bool // the replica failed to respond
	overdue     atomic.Bool // a response to a submission was late, and none has arrived since
	probing     atomic.Bool // a status probe is in flight
	ended       sync.Once   // closes the connection once
	roundTrip   roundtrip.Estimate
}

// atLeast returns the given timeout or the duration of a number of round trips to the replica, whichever is longer.
func (c *contact) atLeast(timeout time.Duration, roundTrips int) time.Duration {
	return max(timeout, time.Duration(roundTrips)*c.roundTrip.Get())
}

// status asks the replica for its status, and measures the round trip.
func (c *contact) status(ctx context.Context, timeout time.Duration) (*ledgerv1.GetStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, c.atLeast(timeout, pingTrips))
	defer cancel()
	began := time.Now()
	status, err := c.client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err == nil {
		c.roundTrip.Add(time.Since(began))
	}
	return status, err
}

// dial prepares connections to the configured replicas. It reuses the connections of replicas that are also in the
// previous list.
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
	options.Server = f.replicaAt(c)
	if c.connection, err = rpcclient.Dial(e.Address, options); err != nil {
		return nil, err
	}
	c.client = ledgerv1.NewLedgerServiceClient(c.connection)
	return c, nil
}

// key returns the key of the last accepted handshake, or the configured key before the first one.
func (c *contact) key() identity.SPKI {
	if accepted := c.accepted.Load(); accepted != nil {
		return *accepted
	}
	return c.spki
}

// nodeAt returns the id of the registered node that has or had a contact's key, or "" if there is none.
func (f *Follower) nodeAt(c *contact) string {
	key := c.key()
	if peer, ok := f.servers.Role(key); ok {
		return peer.ID
	}
	s := f.snapshot.Load()
	if s == nil {
		return ""
	}
	subject := string(s.values[state.PrefixTLS+string(key[:])])
	id, isNode := strings.CutPrefix(subject, record.SubjectNode(""))
	if !isNode {
		return ""
	}
	node, err := state.GetNode(local{s}, id)
	if err != nil || node == nil || s.config.Lapsed(node) != nil {
		return ""
	}
	return id
}

// SetReplicas replaces the list of replicas. Calls in flight to a removed replica are allowed to finish. On error,
// nothing changes.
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
		time.AfterFunc(2*f.patience, func() { // nothing waits for this; Close also closes them
			if err := closeAll(gone); err != nil {
				f.log.Debug("connection to a replica that left the configuration", "error", err)
			}
		})
	}
	f.log.Info("the addresses of the replicas were reloaded", "replicas", len(next.list))
	return nil
}

// closeAll closes the connections, each at most once.
func closeAll(list []*contact) error {
	var failures []error
	for _, c := range list {
		c.ended.Do(func() { failures = append(failures, c.connection.Close()) })
	}
	return errors.Join(failures...)
}

// Replicas returns clients for all configured replicas, for data that a follower does not hold. Their responses are
// not verified.
func (f *Follower) Replicas() []ledgerv1.LedgerServiceClient {
	list := f.replicas.Load().list
	clients := make([]ledgerv1.LedgerServiceClient, len(list))
	for i, c := range list {
		clients[i] = c.client
	}
	return clients
}

// Contact is a configured replica, for requesting data that a follower does not hold.
type Contact struct {
	Endpoint Endpoint
	Client   ledgerv1.LedgerServiceClient
	NodeID   string // the registered node at the address, even if it has renewed its key; "" if unknown
}

// Contacts returns all configured replicas, in the configuration's order. Their responses are not verified.
func (f *Follower) Contacts() []Contact {
	list := f.replicas.Load().list
	contacts := make([]Contact, len(list))
	for i, c := range list {
		contacts[i] = Contact{Endpoint: c.endpoint, Client: c.client, NodeID: f.nodeAt(c)}
	}
	return contacts
}
