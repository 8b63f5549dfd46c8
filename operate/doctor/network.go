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
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// contact is a node that can be queried over the network.
type contact struct {
	founding.Node
	connection  *grpc.ClientConn
	as          *identity.Node                  // the key with which to connect; nil for none
	status      *ledgerv1.GetStatusResponse     // nil unless a replica answered
	answeredAt  time.Time                       // local time at which status arrived
	blocked     *cause.Connection               // why calls fail; nil if they succeed or the cause is unknown
	newest      *ledgerv1.GetCheckpointResponse // a replica's newest checkpoint
	noNewest    error                           // why newest is nil
	certificate *tlog.Certificate               // newest certificate; nil unless verified
	probed      probeResult
	fromPeers   bool                         // found by peersOf, so its key may be outdated
	modules     []*computev1.LoadedAlgorithm // nil unless an endorser answered
	short       bool                         // the node is a gateway that reaches too few endorsers
	cutOff      bool                         // the node is a gateway that sees no blocks being certified
	delivery    *ingestv1.Delivery           // a gateway's delivery status; nil if it reports none
	head        gatewayHead                  // zero for other nodes
	notReady    bool                         // a node other than a replica reports that it is not ready
	callErr     error                        // why the request for its status, modules or newest block failed
	obstacle    *obstacle                    // may be nil
}

// network checks every node whose address is known.
func (x *examination) network(ctx context.Context) {
	contacts := x.contacts()
	defer func() {
		for _, c := range contacts {
			c.close()
		}
	}()
	var replicas []*contact
	x.look(ctx, contacts)
	x.followRenewals(ctx, contacts)
	contacts = x.distinct(contacts)
	for _, c := range contacts {
		if c.Role == recordv1.Role_ROLE_REPLICA {
			x.status(c)
			replicas = append(replicas, c)
		}
	}
	snapshot := x.certified(ctx, replicas)
	kept, peers := x.peers(x.withoutEnded(ctx, contacts, snapshot), snapshot)
	contacts = kept
	replicas = slices.DeleteFunc(replicas, func(c *contact) bool { return !slices.Contains(kept, c) })
	x.look(ctx, peers)
	for _, c := range x.distinct(slices.Concat(contacts, peers))[len(contacts):] {
		x.status(c)
		contacts, replicas = append(contacts, c), append(replicas, c)
	}
	x.queryServices(ctx, contacts)
	x.operators(ctx)
	for _, n := range x.nodes {
		if snapshot != nil && n.companion == "" {
			x.registration(n, snapshot)
			x.enoughReplicas(n, snapshot)
			x.orderingLog(n, replicas, snapshot.Config())
			x.missingPeers(n, snapshot.Config())
			x.backupConfiguration(n, snapshot.Config())
		}
	}
	x.findObstacles(contacts, snapshot)
	for _, c := range contacts {
		x.port(c, snapshot)
	}
	policy := x.policy(snapshot)
	for _, c := range replicas {
		x.checkpoint(c, policy, snapshot)
	}
	x.consistency(ctx, replicas)
	replicas = x.members(replicas, snapshot)
	x.reports = x.gatherReports(ctx, configOf(snapshot, replicas), replicas)
	x.standings = x.replicas(replicas)
	x.standing(replicas, snapshot)
	x.clocks(ctx, replicas)
	if snapshot != nil {
		x.algorithms(contacts, snapshot)
		x.evidence(ctx, contacts, replicas, snapshot.Head())
	}
	x.measuring(ctx, contacts, replicas, snapshot)
	x.companions(ctx, replicas, snapshot)
	x.findConsequences(contacts)
}

// contacts returns the nodes in the address book and in the configurations, one for each address.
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
			add(p)
			if len(list) > before {
				list[before].fromPeers = true
			}
		}
	}
	return list
}

// distinct removes the additional addresses of each node that has answered, so that each node counts once. A node on
// this machine is usually known by both its public address and its listen address. Any other address that fails is
// kept, so that its check reports the failure.
func (x *examination) distinct(contacts []*contact) (kept []*contact) {
	for _, c := range contacts {
		answered := slices.ContainsFunc(kept, func(k *contact) bool { return k.SPKI == c.SPKI && k.probed.spki == c.SPKI })
		local := slices.ContainsFunc(x.nodes, func(n *node) bool {
			return n.ID == c.ID && n.server.Listen != c.Address && dialable(n.server.Listen) == c.Address
		})
		if !answered || !local && c.probed.spki != c.SPKI {
			kept = append(kept, c)
		} else {
			c.close()
		}
	}
	return kept
}

// dialable converts a listen address on this machine into an address to dial.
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
	c.connection, _ = rpcclient.Dial(c.Address, rpcclient.Options{ // the port check reports a failure
		Node: c.as, Server: identity.Pin(identity.SPKI(spki)), Logger: slog.New(slog.DiscardHandler),
	})
}

// close closes the connection, if there is one. No call may be in flight.
func (c *contact) close() {
	if c.connection != nil {
		_ = c.connection.Close()
	}
}

// status counts a replica's answer and checks its network id.
func (x *examination) status(c *contact) {
	status := c.status
	if status == nil {
		return // the port check reports the cause
	}
	x.answered++
	if c.ID == c.Address {
		c.ID = status.GetNodeId() // self-reported, used only for display
	}
	if id := hex.EncodeToString(status.GetNetworkId()); x.book.networkID == "" {
		x.book.networkID = id
	} else if id != x.book.networkID {
		x.add(c.ID, "network_id", Fail, networkRemedy, "the replica at %s belongs to network %s, but the files name "+
			"%s", c.Address,
			id, x.book.networkID)
	}
}

// policy returns the trust bundle for verifying certificates: the one in the network directory, or else one
// built from the verified configuration in force.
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
		x.add(c.ID, "checkpoint", Warn, "wait until a quorum signs: the first lines of the output show which replicas "+
			"are missing",
			"no certified checkpoint: %v", err)
		return
	}
	certificate, err := tlog.ParseCertificate(response.GetCertificate())
	if err == nil && bundle != nil {
		if err = bundle.Check(signature.Direct{}, certificate); err != nil && x.outgrown(bundle, snapshot, certificate) {
			x.add(c.ID, "checkpoint", Warn, "lacre trust update --network "+shell.Path(x.book.dir),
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

// outgrown reports whether a trust bundle rejects a certificate only because the bundle is outdated, that
// is, whether a newer configuration in force accepts the certificate.
func (x *examination) outgrown(bundle *trust.Bundle, snapshot *follower.Snapshot, certificate *tlog.Certificate) bool {
	if snapshot == nil || !governance.Predates(bundle, snapshot.Config()) {
		return false
	}
	policy, err := state.PolicyOf(snapshot.Config().Message, snapshot.Config().NetworkID)
	return err == nil && policy.Check(signature.Direct{}, certificate) == nil
}

// consistency sorts the replicas by tree size and checks that each tree is consistent with the next.
func (x *examination) consistency(ctx context.Context, replicas []*contact) {
	const remedy = "treat it as an attack until it is explained: either a quorum signed two trees, or a disk was " +
		"changed. Do not restart either replica, and keep the logs of all replicas; see docs/operate/incidents.md#data-loss"
	shown := slices.DeleteFunc(slices.Clone(replicas), func(c *contact) bool { return c.certificate == nil })
	slices.SortStableFunc(shown, func(a, b *contact) int {
		return cmp.Compare(a.certificate.Checkpoint.Size, b.certificate.Checkpoint.Size)
	})
	for i := 1; i < len(shown); i++ {
		a, b := shown[i-1], shown[i]
		proof, err := x.consistencyProof(ctx, a, b)
		if err != nil {
			x.add(networkNode, "consistency", Warn, "run the command again; if it still fails, read the log of "+b.ID,
				"replicas %s and %s were not checked: %v", a.ID, b.ID, err)
			continue
		}
		if err := checkConsistent(a.certificate.Checkpoint, b.certificate.Checkpoint, proof); err != nil {
			x.add(networkNode, "consistency", Fail, remedy, "replicas %s and %s: %v", a.ID, b.ID, err)
		} else {
			x.add(networkNode, "consistency", OK, "", "%s and %s have the same tree", a.ID, b.ID)
		}
	}
}

// consistencyProof asks larger for the proof that its tree extends that of smaller. Trees of one size need no proof.
func (x *examination) consistencyProof(ctx context.Context, smaller, larger *contact) ([][]byte, error) {
	from := smaller.certificate.Checkpoint.Size
	to := larger.certificate.Checkpoint.Size
	if from == to {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	response, err := ledgerv1.NewLedgerServiceClient(larger.connection).GetConsistencyProof(ctx,
		&ledgerv1.GetConsistencyProofRequest{FromSize: from, ToSize: to})
	if err != nil {
		return nil, fmt.Errorf("the request for the proof from size %d to %d failed: %w", from, to, err)
	}
	return response.GetProof(), nil
}

// checkConsistent checks that the tree to begins with the tree from.
func checkConsistent(from, to tlog.Checkpoint, proof [][]byte) (err error) {
	if from.Size == to.Size {
		if from.Root != to.Root {
			return fmt.Errorf("at size %d their roots differ: %s and %s", from.Size, from.Root, to.Root)
		}
		return nil
	}
	path := make([]digest.Digest, len(proof))
	for i, node := range proof {
		if path[i], err = digest.FromBytes(node); err != nil {
			return err
		}
	}
	return tlog.VerifyConsistency(from.Size, to.Size, path, from.Root, to.Root)
}
