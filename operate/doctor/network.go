package doctor

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// contact is a node that can be asked over the network.
type contact struct {
	founding.Node
	connection  *grpc.ClientConn
	status      *ledgerv1.GetStatusResponse     // of a replica that answered
	answeredAt  time.Time                       // by this machine's clock, when status came
	blocked     *cause.Connection               // why calls do not reach it; nil if they do, or it is not known
	newest      *ledgerv1.GetCheckpointResponse // of a replica that answered
	noNewest    error                           // why newest is nil
	certificate *tlog.Certificate               // its newest, verified; nil otherwise
	door        door
	founder     bool                         // its key is the one of the genesis file, which may be an old one
	modules     []*computev1.LoadedAlgorithm // of an endorser that answered; nil otherwise
	short       bool                         // a gateway that reaches too few endorsers
}

// network asks every node that an address is known of.
func (x *examination) network(ctx context.Context) {
	contacts := x.contacts()
	defer func() {
		for _, c := range contacts {
			if c.connection != nil {
				_ = c.connection.Close() // nothing is on its way any more
			}
		}
	}()
	var replicas []*contact
	x.look(ctx, contacts)
	for _, c := range contacts {
		if c.Role == recordv1.Role_ROLE_REPLICA {
			x.status(c)
			replicas = append(replicas, c)
		}
	}
	snapshot := x.certified(ctx, replicas)
	left, peers := x.peers(contacts, snapshot)
	contacts = left
	replicas = slices.DeleteFunc(replicas, func(c *contact) bool { return !slices.Contains(left, c) })
	x.look(ctx, peers)
	for _, c := range peers {
		x.status(c)
		contacts, replicas = append(contacts, c), append(replicas, c)
	}
	x.attend(ctx, contacts)
	for _, c := range contacts {
		x.port(c, snapshot)
	}
	policy := x.policy(snapshot)
	for _, c := range replicas {
		x.checkpoint(c, policy, snapshot)
	}
	x.consistency(ctx, replicas)
	x.standings = x.replicas(replicas)
	x.standing(replicas, snapshot)
	x.clocks(ctx, replicas)
	if snapshot != nil {
		for _, n := range x.nodes {
			if n.Service != site {
				x.registration(n, snapshot)
				x.enoughReplicas(n, snapshot)
			}
		}
		x.algorithms(contacts, snapshot)
		x.evidence(ctx, contacts, replicas, snapshot.Head())
	}
	x.measuring(contacts, replicas, snapshot)
	x.operators(ctx)
}

// contacts are the nodes of the address book, and those that configurations
// name, each once by its address.
func (x *examination) contacts() []*contact {
	var list []*contact
	add := func(n founding.Node) {
		if n.Address != "" && n.SPKI != "" && !slices.ContainsFunc(list,
			func(c *contact) bool { return c.Address == n.Address }) {
			list = append(list, &contact{Node: n})
		}
	}
	for _, n := range x.book.nodes {
		add(n)
	}
	for _, n := range x.nodes {
		add(founding.Node{ID: n.ID, Role: n.Role, Address: dialable(n.server.Listen), SPKI: n.spki()})
		for _, r := range n.ledger.Replicas {
			add(founding.Node{ID: r.Address, Role: recordv1.Role_ROLE_REPLICA, Address: r.Address, SPKI: r.SPKI})
		}
		for _, e := range n.endorsers {
			add(founding.Node{ID: e.NodeID, Role: recordv1.Role_ROLE_ENDORSER, Address: e.Address, SPKI: e.SPKI})
		}
		for _, p := range peersOf(n) {
			before := len(list)
			if add(p); len(list) > before {
				list[before].founder = true
			}
		}
	}
	return list
}

// dialable is where a node on this machine answers that listens at an address.
func dialable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

func (c *contact) connect() {
	spki, err := digest.Parse(c.SPKI)
	if err != nil {
		return
	}
	c.connection, _ = rpcclient.Dial(c.Address, rpcclient.Options{ // without a connection the port's check says why
		Server: identity.Pin(identity.SPKI(spki)), Logger: slog.New(slog.DiscardHandler),
	})
}

// status takes a replica's answer into account.
func (x *examination) status(c *contact) {
	status := c.status
	if status == nil {
		return // the port's check says why
	}
	x.answered++
	if c.ID == c.Address {
		c.ID = status.GetNodeId() // its own word, for the report's sake
	}
	if id := hex.EncodeToString(status.GetNetworkId()); x.book.networkID == "" {
		x.book.networkID = id
	} else if id != x.book.networkID {
		x.add(c.ID, "network_id", Fail, networkRemedy, "the replica at %s is of network %s, the files name %s", c.Address,
			id, x.book.networkID)
	}
}

// policy is what certificates are verified by: the network directory's trust
// bundle, else the configuration that was followed from the genesis block.
func (x *examination) policy(snapshot *follower.Snapshot) *trust.Bundle {
	const remedy = "use the trust bundle of the network's directory, and compare its digest with one from another source"
	var bundle *trust.Bundle
	var err error
	switch {
	case x.book.trustFile != "":
		bundle, err = change.ReadTrust(x.book.trustFile)
	case snapshot != nil:
		var p *tlog.Policy
		if p, err = state.PolicyOf(snapshot.Config().Message, snapshot.Config().NetworkID); err == nil {
			bundle, err = trust.New(trust.Epoch{Policy: p})
		}
	default:
		return nil
	}
	if !x.judge(networkNode, "trust", err, remedy, "trust bundle of %s", originOf(bundle)) {
		return nil
	}
	return bundle
}

func originOf(b *trust.Bundle) string {
	if b == nil {
		return ""
	}
	return b.Origin()
}

// checkpoint verifies a replica's newest certificate.
func (x *examination) checkpoint(c *contact, bundle *trust.Bundle, snapshot *follower.Snapshot) {
	const remedy = "do not trust this replica: keep its data directory, and run `lacre audit` on it and on another " +
		"replica"
	if c.status == nil {
		return
	}
	response, err := c.newest, c.noNewest
	if err != nil {
		x.add(c.ID, "checkpoint", Warn, "wait until a quorum signs: the first lines say who is missing",
			"no certified checkpoint: %v", err)
		return
	}
	certificate, err := tlog.ParseCertificate(response.GetCertificate())
	if err == nil && bundle != nil {
		if err = bundle.Check(signature.Direct{}, certificate); err != nil && x.outgrown(bundle, snapshot, certificate) {
			x.add(c.ID, "checkpoint", Warn, "lacre trust update --network "+x.book.dir,
				"the trust bundle %s is older than configuration %d, which the replica uses",
				x.book.trustFile, snapshot.Config().Message.GetHeader().GetSequence())
			c.certificate = certificate
			return
		}
	}
	if err != nil {
		x.add(c.ID, "checkpoint", Fail, remedy, "%v", err)
		return
	}
	if bundle == nil {
		x.add(c.ID, "checkpoint", Skipped, "", "height %d, not verified, because there is no trust bundle",
			response.GetHeight())
		return
	}
	c.certificate = certificate
	x.add(c.ID, "checkpoint", OK, "", "height %d, tree size %d, root %s", response.GetHeight(),
		certificate.Checkpoint.Size, certificate.Checkpoint.Root.Short())
}

// outgrown reports that a trust bundle refuses a certificate only because it is older than
// the configuration in force, as the ledger was followed to it: that one accepts it.
func (x *examination) outgrown(bundle *trust.Bundle, snapshot *follower.Snapshot, certificate *tlog.Certificate) bool {
	if snapshot == nil || snapshot.Config().Message.GetHeader().GetSequence() <= uint64(len(bundle.Epochs())) {
		return false
	}
	policy, err := state.PolicyOf(snapshot.Config().Message, snapshot.Config().NetworkID)
	return err == nil && policy.Check(signature.Direct{}, certificate) == nil
}

// consistency wants each two replicas that follow in size to show one tree.
func (x *examination) consistency(ctx context.Context, replicas []*contact) {
	const remedy = "treat it as an attack until explained, and restart neither: keep the logs of all replicas; either a " +
		"quorum signed two trees, or a disk was changed; see docs/operate/incidents.md#data-loss"
	var shown []*contact
	for _, c := range replicas {
		if c.certificate != nil {
			shown = append(shown, c)
		}
	}
	slices.SortStableFunc(shown, func(a, b *contact) int {
		return cmp.Compare(a.certificate.Checkpoint.Size, b.certificate.Checkpoint.Size)
	})
	for i := 1; i < len(shown); i++ {
		a, b := shown[i-1], shown[i]
		if err := x.consistent(ctx, a, b); err != nil {
			x.add(networkNode, "consistency", Fail, remedy, "replicas %s and %s: %v", a.ID, b.ID, err)
		} else {
			x.add(networkNode, "consistency", OK, "", "%s and %s have the same tree", a.ID, b.ID)
		}
	}
}

func (x *examination) consistent(ctx context.Context, a, b *contact) error {
	from, to := a.certificate.Checkpoint, b.certificate.Checkpoint
	if from.Size == to.Size {
		if from.Root != to.Root {
			return fmt.Errorf("at size %d their roots differ: %s and %s", from.Size, from.Root, to.Root)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	response, err := ledgerv1.NewLedgerServiceClient(b.connection).GetConsistencyProof(ctx,
		&ledgerv1.GetConsistencyProofRequest{FromSize: from.Size, ToSize: to.Size})
	if err != nil {
		return fmt.Errorf("the larger tree does not prove that it extends the smaller one, from size %d to %d: %w",
			from.Size, to.Size, err)
	}
	path := make([]digest.Digest, len(response.GetProof()))
	for i, node := range response.GetProof() {
		if path[i], err = digest.FromBytes(node); err != nil {
			return err
		}
	}
	return tlog.VerifyConsistency(from.Size, to.Size, path, from.Root, to.Root)
}
