package doctor

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

const (
	warnLagBlocks  = 16 // the usual limit on uncertified blocks; a replica further behind is lagging
	maxAnswerBytes = 64 << 10
)

// standing checks the replicas' heights, the quorum and the leader.
func (x *examination) standing(replicas []*contact, snapshot *follower.Snapshot) {
	var highest uint64
	leaders := make(map[string][]string)
	for _, c := range replicas {
		if c.status != nil {
			highest = max(highest, c.status.GetCertifiedHeight())
			leaders[c.status.GetLeader()] = append(leaders[c.status.GetLeader()], c.ID)
		}
	}
	near := 0
	sign := 0
	unconfirmed := 0
	for _, c := range replicas {
		if c.status == nil {
			continue
		}
		lag := highest - c.status.GetCertifiedHeight()
		level := OK
		if lag > warnLagBlocks {
			level = Warn
		} else {
			near++
		}
		x.add(c.ID, "height", level, "check its log (\"fetched blocks\" shows its progress) and its disk; the replica "+
			"catches up by itself as soon as it reaches its peers", "applied %d, certified %d, %s behind the "+
			"highest", c.status.GetAppliedHeight(), c.status.GetCertifiedHeight(), plural.Count(lag, "block"))
	}
	if x.answered == 0 {
		return
	}
	for _, r := range x.standings { // other replicas may reach one that we cannot
		if r.Signs {
			sign++
		}
		if r.Unconfirmed {
			unconfirmed++
		}
	}
	if snapshot != nil {
		x.quorum(near, sign, unconfirmed, snapshot)
	}
	if ids, none := leaders[""]; none {
		x.add(networkNode, "leader", Warn,
			"start any replica that is down; an election then takes a second or two; if it takes longer, check that "+
				"the replicas can reach each other's raft_listen address", "%s have no leader", strings.Join(ids, ", "))
	} else if len(leaders) > 1 {
		x.add(networkNode, "leader", Warn, "the leader may be changing: run this command again",
			"the replicas report %d different leaders", len(leaders))
	} else {
		x.add(networkNode, "leader", OK, "", "all report the same leader")
	}
}

// quorum checks how many replicas can cosign. A certificate contains exactly a quorum, so it does not show
// which replicas are missing. Reachability, lag and the age of cosignatures are used instead.
func (x *examination) quorum(near, sign, unconfirmed int, snapshot *follower.Snapshot) {
	config := snapshot.Config().Message
	n, q := len(config.GetReplicas()), int(config.GetQuorum())
	level, remedy := OK, "the first lines of the output show which replicas are missing, and what to do"
	switch {
	case sign+unconfirmed < q:
		level = Fail // nothing is certified
	case sign < n:
		level = Warn
	}
	x.add(networkNode, "cosigners", level, remedy, "%d of %d replicas answer and follow, and %d cosign; the quorum is "+
		"%d",
		near, n, sign, q)
}

// enoughReplicas warns if a node is configured with so few replicas that a single Byzantine one could
// deceive it.
func (x *examination) enoughReplicas(n *node, snapshot *follower.Snapshot) {
	configured, network := len(n.ledger.Replicas), len(snapshot.Config().Message.GetReplicas())
	if enough := follower.Enough(network); configured > 0 && configured < enough {
		x.add(n.ID, "replicas", Warn, "add more replicas under ledger.replicas in "+n.Path+", and restart the service",
			"%d of the network's %d replicas are configured, but at least %d are needed: a dishonest replica could deceive "+
				"or stop this node",
			configured, network, enough)
	}
}

// registration compares a node's keys with its registration on the ledger.
func (x *examination) registration(n *node, snapshot *follower.Snapshot) {
	const remedy = "register the node's keys, signed by the organisation's root key, or give the node the registered keys"
	entry, err := state.GetNode(snapshot, n.ID)
	switch {
	case err != nil:
		x.add(n.ID, "registration", Fail, remedy, "%v", err)
		return
	case entry == nil:
		x.add(n.ID, "registration", Fail, remedy, "the certified ledger registers no node %q", n.ID)
		return
	case entry.GetRevoked():
		x.add(n.ID, "registration", Fail, "a revoked id cannot be used again: register the node with a new id",
			"the registration of %q is revoked", n.ID)
		return
	case snapshot.Config().Ended(entry) != nil:
		x.add(n.ID, "registration", Fail,
			"register it again (`lacre node renew-tls`, with its current TLS key), signed by the organisation's current "+
				"root key and by the node's own key; see docs/operate/keys.md#replace-a-root-key",
			"node %q %s: its signatures do not count", n.ID, snapshot.Config().Ended(entry).Why)
		return
	case entry.GetRole() != int32(n.Role):
		x.add(n.ID, "registration", Fail, remedy, "the ledger registers %q as %v, but it is configured as %v", n.ID,
			recordv1.Role(entry.GetRole()), n.Role)
		return
	}
	wrong := false
	compare := func(use, have, want string) {
		if have != "" && have != want {
			wrong = true
			advice := remedy
			if use == tlsKey {
				advice = lostKeyRemedy(n.ID, n.Role)
			}
			x.add(n.ID, "registration", Fail, advice, "%s is %s, but the ledger registers %s", use, have, want)
		}
	}
	compare(tlsKey, n.spki(), hex.EncodeToString(entry.GetTlsSpki()))
	compare(signingKey, n.tagged(signingKey, signature.Ed25519ZIP215), hex.EncodeToString(entry.GetKey()))
	n.recovered = n.appliedRecovery(snapshot.Config())
	if replica := snapshot.Config().Replica(n.ID); n.Role == recordv1.Role_ROLE_REPLICA && replica == nil {
		wrong = true
		x.outside(n, snapshot, entry.GetRegistrationIndex())
	} else if n.recovered {
		wrong = true
		x.add(n.ID, "recovery", Fail, "finish the recovery: "+recoveryGuide,
			"it has the keys of a recovery that is not certified yet")
	} else if n.Role == recordv1.Role_ROLE_REPLICA {
		compare(cosignerKey, n.tagged(cosignerKey, signature.Ed25519), hex.EncodeToString(replica.GetCosignerKey()))
		compare(logKey, n.tagged(logKey, signature.Ed25519), hex.EncodeToString(replica.GetLogKey()))
	}
	if !wrong {
		x.add(n.ID, "registration", OK, "", "its keys match its registration on the ledger")
	}
}

// outside adds an item for a registered replica that is not in the configuration, because it is joining or
// was removed.
func (x *examination) outside(n *node, snapshot *follower.Snapshot, registered uint64) {
	config := snapshot.Config()
	if before := (state.Config{Message: config.Previous}); config.Previous != nil && before.Replica(n.ID) != nil {
		x.add(n.ID, "registration", Fail, "do not start it again: a removed replica stops by itself, with exit code 6",
			"configuration %d removed replica %q", config.Message.GetHeader().GetSequence(), n.ID)
		return
	}
	remedy := "when it has caught up, add it to the configuration, signed by a majority of the organisations; see " +
		"docs/operate/change.md#add-a-replica"
	since, ok, err := snapshot.Block(config.Height)
	if registered < config.Index || err == nil && ok && registered < since.Size {
		remedy = "register it again (`lacre node renew-tls`, with its current TLS key): the other replicas accept a new " +
			"replica only if it was registered after the current configuration was recorded; see " +
			"docs/operate/change.md#add-a-replica"
	}
	x.add(n.ID, "joining", Warn, remedy,
		"replica %q is registered by record %d but is not in a configuration yet; it follows without a "+
			"vote", n.ID, registered)
}

// tagged returns a node's public key in the encoding used in statements, or "" if the key could not be
// read.
func (n *node) tagged(use string, kind signature.Kind) string {
	key, ok := n.keys[use]
	if !ok {
		return ""
	}
	tagged, err := signature.KeyOf(kind, key.Public())
	if err != nil {
		return ""
	}
	return hex.EncodeToString(tagged.Bytes())
}

// algorithms checks that a module is approved, and that some endorser has each approved module.
func (x *examination) algorithms(contacts []*contact, snapshot *follower.Snapshot) {
	held, asked := make(map[string]int), 0
	for _, c := range contacts {
		if c.modules == nil {
			continue
		}
		asked++
		for _, a := range c.modules {
			held[hex.EncodeToString(a.GetAlgorithm())]++
			if n := a.GetUndefinedResults(); n > 0 {
				x.add(c.ID, "results", Fail, "ask the notified body, because the module and its approval do not match; see "+
					"docs/operate/approvals.md#a-module-returns-undefined-results",
					"algorithm %x gave %s that its approval does not define; these samples were refused",
					a.GetAlgorithm(), plural.Count(n, "result"))
			}
		}
	}
	approved := 0
	var failed error
	snapshot.Keys(state.PrefixAlgorithm, func(key string) {
		id, err := digest.Parse(strings.TrimPrefix(key, state.PrefixAlgorithm))
		if err != nil {
			failed = err
			return
		}
		entry, err := state.GetAlgorithm(snapshot, id)
		if err != nil || entry.GetWithdrawn() {
			return
		}
		approved++
		switch {
		case asked == 0:
			x.add(networkNode, "modules", Skipped, "", "no endorser could be asked for algorithm %s", id.Short())
		case held[id.String()] == 0:
			x.add(networkNode, "modules", Warn,
				"run lacre module install FILE.wasm on the machine with the gateway's key to send it to all endorsers",
				"none of the %d endorsers has the approved algorithm %s", asked, id.Short())
		default:
			x.add(networkNode, "modules", OK, "", "%d of %d endorsers have algorithm %s", held[id.String()], asked, id.Short())
		}
	})
	switch {
	case failed != nil:
		x.add(networkNode, "algorithms", Fail, "run `lacre audit`", "%v", failed)
	case approved == 0:
		x.add(networkNode, "algorithms", Warn,
			"lacre approval draft, then lacre statement sign and submit; see docs/tutorials/notified-body.md",
			"no algorithm is approved: nothing can be measured")
	default:
		x.add(networkNode, "algorithms", OK, "", "%d approved", approved)
	}
}

// readiness is the answer of an admin port at /readyz.
type readiness struct {
	Ready    bool            `json:"ready"`
	Services map[string]bool `json:"services"`
	Why      []string        `json:"why"`
}

// operators queries the admin ports on this machine.
func (x *examination) operators(ctx context.Context) {
	versions := make(map[string][]string)
	for _, n := range x.nodes {
		if n.admin.Listen == "" {
			continue
		}
		var v admin.Version
		if err := x.get(ctx, n.admin.Listen, "/version", &v); err != nil {
			n.adminErr = err
			if n.companion == "" {
				x.add(n.ID, "admin", Skipped, "", "%v", err)
			}
			continue
		}
		if v.Node != n.ID && (n.companion == "" || v.Service != n.Service) {
			x.add(n.ID, "admin", Fail, "give every node a different admin.listen address",
				"another node answers at %s: %q", n.admin.Listen,
				cmp.Or(v.Node, v.Service))
			continue
		}
		versions[v.Version] = append(versions[v.Version], n.ID)
		n.runs = true
		if n.companion != "" {
			continue
		}
		var ready readiness
		if err := x.get(ctx, n.admin.Listen, "/readyz", &ready); err != nil {
			x.add(n.ID, "ready", Fail, "check the node's log", "%v", err)
			continue
		}
		x.readiness(n.ID, ready.Ready, ready.Services, ready.Why)
		n.why = ready.Why
		if writable, reported := ready.Services["disk"]; reported && !writable && n.obstacle == nil {
			n.obstacle = certainObstacle("waits until its disk can be written", diskRemedy)
		}
		// A replica that waits for its disk runs without the lock.
		saysStopped := func(i Item) bool { return i.Node == n.ID && i.Check == "lock" && i.Level == Warn }
		x.items = slices.DeleteFunc(x.items, saysStopped)
	}
	switch {
	case len(versions) == 1:
		for v, ids := range versions {
			x.add(networkNode, "versions", OK, "", "%s %s", plural.Phrase(len(ids), "node runs", "nodes run"), v)
		}
	case len(versions) > 1:
		x.add(networkNode, "versions", Warn,
			"finish the update: all replicas must run the same version before a new format is used", "%v", versions)
	}
}

// lacks lists the dependencies that might be unavailable to a running node. Report.Answer already covers them.
var lacks = []string{rpcserver.Cosigning, rpcserver.Certification, rpcserver.Ordering, rpcserver.Endorsers}

// seeAnswer is the remedy for a running node whose missing dependencies Report.Answer explains.
const seeAnswer = "run `lacre status`: its first lines show whether the network can measure, and what to do"

const diskRemedy = "free up space on the disk, or mount it writable; the node then continues by itself: " +
	"docs/reference/ports.md"

// readiness adds an item that shows what a node is waiting for. A replica with an unwritable disk serves
// nothing except this status.
func (x *examination) readiness(id string, ready bool, services map[string]bool, why []string) {
	var waits []string
	for name, serving := range services {
		if !serving && name != "" { // "" is the process as a whole
			waits = append(waits, name)
		}
	}
	slices.Sort(waits)
	switch {
	case ready:
		x.add(id, "ready", OK, "", "it is serving requests")
	case slices.Contains(waits, "disk"):
		x.add(id, "ready", Fail, diskRemedy, "its disk cannot be written, so the node waits and answers nothing")
	case slices.Equal(waits, []string{rpcserver.History}):
		x.add(id, "ready", Warn, awaitHistory, "not ready: %s", strings.Join(why, "; "))
	case len(why) > 0:
		remedy := "check its log"
		if !slices.ContainsFunc(waits, func(w string) bool { return !slices.Contains(lacks, w) }) {
			remedy = seeAnswer
		}
		x.add(id, "ready", Warn, remedy, "not ready: %s", strings.Join(why, "; "))
	default:
		x.add(id, "ready", Warn, "check its log, which shows what it is waiting for: a node is ready when it follows the "+
			"certified ledger", "not ready: %s", strings.Join(waits, ", "))
	}
}

// get reads JSON from an admin port, regardless of the HTTP status.
func (x *examination) get(ctx context.Context, address, path string, into any) error {
	text, err := x.fetch(ctx, address, path)
	if err != nil {
		return err
	}
	return json.NewDecoder(bytes.NewReader(text)).Decode(into)
}

// fetch returns the body of an answer of an admin port.
func (x *examination) fetch(ctx context.Context, address, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+dialable(address)+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := sockets.HTTPClient().Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
}
