package gateway

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// network caches the proofs of the network's configurations and gateways for all meters. It is refreshed from a
// replica after a new administrative record.
type network struct {
	mu      sync.Mutex
	ring    failover.Ring
	admin   digest.Digest // the running administrative digest for which the fields below are valid
	config  digest.Digest // the configuration in force at that point
	history []byte
	ends    []int             // end offset of each configuration in the history
	trust   *trust.Bundle     // derived from history
	proofs  map[uint64][]byte // verified proofs of gateway registrations, by record index
	order   []uint64          // record indices of the registrations, sorted by node ID
}

// maxPartBytes limits the size of the configurations in one answer to a caller that asks for parts. It is far below
// the gateway's message limit, because the last part also carries the proofs of the gateways.
const maxPartBytes = 256 << 10

// Network returns proofs of the configurations, if the caller does not know the one in force, and of the gateways
// that the request does not list. A caller that asks for parts gets the gateways after the last configuration,
// whose certificate proves them.
func (g *Gateway) Network(ctx context.Context, known *ingestv1.GetNetworkRequest) (*ingestv1.GetNetworkResponse,
	error) {
	n := &g.network
	n.mu.Lock()
	defer n.mu.Unlock()
	snapshot, err := g.ledger.Snapshot() // under the lock, so that a waiter cannot use an older snapshot
	if err != nil {
		return nil, err
	}
	if n.admin != snapshot.Head().Admin || n.history == nil {
		if err := n.renew(ctx, snapshot, g.networkID, g.ledger.Replicas()); err != nil {
			return nil, reason.New(reason.NotReady, "no replica can currently prove the network's configurations and "+
				"gateways: %v", err)
		}
	}
	response := n.answer(known)
	if response.GetNextSequence() == 0 {
		response.Addresses = g.changes.others()
	}
	return response, nil
}

// trusted returns the trust bundle for the configurations up to the one in force, or nil while no replica proves
// them.
func (g *Gateway) trusted(ctx context.Context) *trust.Bundle {
	n := &g.network
	n.mu.Lock()
	defer n.mu.Unlock()
	snapshot, err := g.ledger.Snapshot() // under the lock, as in Network
	if err != nil {
		return nil
	}
	if inForce := snapshot.Config().Digest; n.config != inForce {
		err = n.renew(ctx, snapshot, g.networkID, g.ledger.Replicas())
		if err != nil && n.config != inForce { // if the configuration is proven, only a gateway's registration is missing
			g.log.DebugContext(ctx, "no replica can prove the network's configurations", "error", err)
			return nil
		}
	}
	return n.trust
}

func (n *network) answer(known *ingestv1.GetNetworkRequest) *ingestv1.GetNetworkResponse {
	response := &ingestv1.GetNetworkResponse{FromSequence: known.GetFromSequence()}
	switch from := known.GetFromSequence(); {
	case bytes.Equal(known.GetConfig(), n.config[:]):
	case from == 0:
		response.Configurations = n.history
	default:
		response.Configurations, response.NextSequence = n.part(from)
	}
	if response.GetNextSequence() != 0 {
		return response
	}
	response.InForce = n.order
	for _, index := range n.order {
		if !slices.Contains(known.GetGateways(), index) {
			response.Gateways = append(response.Gateways, n.proofs[index])
		}
	}
	return response
}

// part returns the history starting at the configuration with the given number, up to maxPartBytes but at least one
// configuration. The second result is the first configuration left out, or 0 if there is none.
func (n *network) part(from uint64) (part []byte, next uint64) {
	if from > uint64(len(n.ends)) {
		return nil, 0
	}
	start, end := 0, int(from)
	if from > 1 {
		start = n.ends[from-2]
	}
	for end < len(n.ends) && n.ends[end]-start <= maxPartBytes {
		end++
	}
	if end < len(n.ends) {
		next = uint64(end) + 1
	}
	return n.history[start:n.ends[end-1]], next
}

// renew refreshes the cache, trying each replica in turn.
func (n *network) renew(ctx context.Context, snapshot *follower.Snapshot, id digest.Digest,
	replicas []ledgerv1.LedgerServiceClient) error {
	order, err := gatewaysIn(snapshot)
	if err != nil {
		return err
	}
	if err := n.ring.Try(ctx, len(replicas), func(i int) (string, error) {
		return fmt.Sprint("replica ", i+1), n.ask(ctx, snapshot, id, replicas[i], order)
	}); err != nil {
		return err
	}
	n.admin, n.order = snapshot.Head().Admin, order
	maps.DeleteFunc(n.proofs, func(index uint64, _ []byte) bool { return !slices.Contains(order, index) })
	return nil
}

// historyTimeout is how long a replica may take to return all configurations.
const historyTimeout = 5 * time.Second

func (n *network) ask(ctx context.Context, snapshot *follower.Snapshot, id digest.Digest,
	replica ledgerv1.LedgerServiceClient, gateways []uint64) error {
	if inForce := snapshot.Config(); n.config != inForce.Digest || n.history == nil {
		ctx, cancel := context.WithTimeout(ctx, historyTimeout)
		defer cancel()
		history, err := follower.Configurations(ctx, replica)
		if err != nil {
			return err
		}
		verified, err := governance.VerifyFrom(history, id)
		if err != nil {
			return err
		}
		if got, want := uint64(len(verified.Configurations)), inForce.Message.GetHeader().GetSequence(); got < want {
			return fmt.Errorf("a replica is behind: it has configuration %d, want %d", got, want)
		}
		encoded, ends, err := encodeHistory(history)
		if err != nil {
			return err
		}
		n.config = verified.InForce().Digest
		n.history = encoded
		n.ends = ends
		n.trust = verified.Trust
	}
	return n.prove(ctx, replica, gateways)
}

// encodeHistory encodes a history, and returns the end offset of each configuration. The encoding is the
// concatenation of single-configuration histories.
func encodeHistory(history *recordv1.ConfigurationHistory) (encoded []byte, ends []int, err error) {
	for _, c := range history.GetConfigurations() {
		one, err := governance.Encode(&recordv1.ConfigurationHistory{Configurations: []*recordv1.CertifiedConfiguration{c}})
		if err != nil {
			return nil, nil, err
		}
		encoded = append(encoded, one...)
		ends = append(ends, len(encoded))
	}
	return encoded, ends, nil
}

// prove asks a replica for the missing proofs. It keeps each valid one, so that the next replica need not send it
// again.
func (n *network) prove(ctx context.Context, replica ledgerv1.LedgerServiceClient, gateways []uint64) error {
	if n.proofs == nil {
		n.proofs = make(map[uint64][]byte)
	}
	for _, index := range gateways {
		if n.proofs[index] != nil {
			continue
		}
		call, cancel := context.WithTimeout(ctx, placeTimeout)
		text, err := proofOf(call, replica, index)
		cancel()
		if err != nil {
			return err
		}
		proof, err := tlog.ParseProof(text)
		if err == nil {
			_, err = proof.VerifyRecord(signature.Direct{}, n.trust)
		}
		if err != nil {
			return fmt.Errorf("a replica returned an invalid proof of record %d: %w", index, err)
		}
		n.proofs[index] = text
	}
	return nil
}

// gatewaysIn returns the indexes of the registrations of the gateways in force, sorted by node ID.
func gatewaysIn(snapshot *follower.Snapshot) (records []uint64, err error) {
	for _, id := range snapshot.IDs(state.PrefixNode) {
		node, err := state.ActiveNode(snapshot, id)
		if reason.Of(err) == reason.NotAuthorised {
			continue // its registration has ended
		}
		if err != nil {
			return nil, err
		}
		if recordv1.Role(node.GetRole()) == recordv1.Role_ROLE_GATEWAY {
			records = append(records, node.GetRegistrationIndex())
		}
	}
	return records, nil
}
