package doctor

import (
	"cmp"
	"encoding/hex"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// networkDirOf returns the network directory that contains a node's configuration in the layout of "lacre init",
// or "" if the path does not match that layout.
func networkDirOf(config string) string {
	node := filepath.Dir(config)
	dir := filepath.Dir(filepath.Dir(node))
	if founding.ConfigPath(dir, filepath.Base(node)) != config {
		return ""
	}
	return dir
}

// founders returns the TLS keys that a genesis file registers, by node id, so that the peers of a stopped
// replica can still be queried. It returns nil if the file is unreadable, which the genesis check reports.
func founders(genesis string) map[string]string {
	file, err := datadir.ReadGenesis(genesis)
	if err != nil {
		return nil
	}
	keys := make(map[string]string)
	for _, leaf := range file.GetRecords() {
		r, err := record.Parse(leaf)
		if err != nil || r.GetStatement().GetPayloadType() != record.TypeNodeRegistration {
			continue
		}
		n := new(recordv1.NodeRegistration)
		if record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, n) == nil {
			keys[n.GetNodeId()] = hex.EncodeToString(n.GetTlsSpki())
		}
	}
	return keys
}

// peersOf returns the peers in a replica's configuration, with the keys that are known without the ledger.
func peersOf(n *node) []founding.Node {
	if len(n.peers) == 0 {
		return nil
	}
	registered := founders(n.genesis)
	var list []founding.Node
	for _, p := range n.peers {
		spki := cmp.Or(p.SPKI, registered[p.NodeID])
		list = append(list, founding.Node{ID: p.NodeID, Role: recordv1.Role_ROLE_REPLICA, Address: p.Address, SPKI: spki})
	}
	return list
}

// peers checks the peers in the replicas' configurations against the ledger. kept is known without the peers that were
// dialled with an outdated key, whose connections it closes. toQuery has those peers and the ones that known lacks,
// with their TLS keys from the ledger.
func (x *examination) peers(known []*contact, snapshot *follower.Snapshot) (kept, toQuery []*contact) {
	if snapshot == nil {
		return known, nil
	}
	for _, n := range x.nodes {
		for _, p := range n.peers {
			same := func(c *contact) bool { return c.Address == p.Address }
			if slices.ContainsFunc(toQuery, same) {
				continue
			}
			entry, err := state.GetNode(snapshot, p.NodeID)
			if err != nil || entry == nil {
				x.add(n.ID, "peers", Fail, "correct peers in the configuration, or register the node",
					"peer %q is not registered on the certified ledger", p.NodeID)
				continue
			}
			spki := hex.EncodeToString(entry.GetTlsSpki())
			if at := slices.IndexFunc(known, same); at >= 0 {
				keyOutdated := known[at].fromPeers && known[at].SPKI != spki
				if !keyOutdated {
					continue
				}
				known[at].close() // it was dialled with an old key and never answered
				known = slices.Delete(slices.Clone(known), at, at+1)
			}
			peer := founding.Node{ID: p.NodeID, Role: recordv1.Role_ROLE_REPLICA, Address: p.Address, SPKI: spki}
			toQuery = append(toQuery, &contact{Node: peer})
		}
	}
	return known, toQuery
}

// missingPeers fails if a replica's configuration lacks the address of another replica in the quorum, as it does after
// a restore from a backup that predates a join.
func (x *examination) missingPeers(n *node, config *state.Config) {
	if n.Role != recordv1.Role_ROLE_REPLICA || n.dataDir == "" {
		return
	}
	var missing []string
	for _, member := range config.Message.GetReplicas() {
		id := member.GetNodeId()
		if id != n.ID && !slices.ContainsFunc(n.peers, func(p replica.Peer) bool { return p.NodeID == id }) {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 {
		return
	}

	// A sync adds only the nodes that the address book lacks.
	remedy := "add the missing addresses under peers in " + n.Path
	inBook := func(known founding.Node) bool { return slices.Contains(missing, known.ID) }
	if x.book.dir != "" && !slices.ContainsFunc(x.book.nodes, inBook) {
		remedy = "run `lacre network sync " + shell.Path(x.book.dir) + " --folder FOLDER` with the folder that the " +
			"organisations share"
	}
	found := "has no address for " + strings.Join(missing, ", ")
	x.add(n.ID, "peers", Fail, remedy, "it %s", found)
	if n.obstacle == nil {
		n.obstacle = newObstacle(found, remedy)
	}
}
