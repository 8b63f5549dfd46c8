package founding

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// rebuildBook rebuilds the address book of a directory whose network.json is lost. It takes the founding
// nodes from the genesis, and their addresses from the other files in the directory. The error is
// fs.ErrNotExist if the genesis is missing too.
func rebuildBook(dir string) (*Book, error) {
	genesis, err := ReadFile(filepath.Join(dir, GenesisFile))
	if err != nil {
		return nil, err
	}
	v := &verification{}
	if _, err := v.genesis(genesis); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, GenesisFile), err)
	}
	b := &Book{Name: v.Name, NetworkID: v.NetworkID}
	var founders []Registered
	for _, n := range v.nodes {
		founders = append(founders, Registered{ID: n.GetNodeId(), Organisation: n.GetOrganisation(), Role: n.GetRole(),
			SPKI: fmt.Sprintf("%x", n.GetTlsSpki())})
	}
	l := &Lesson{Book: b}
	return b, l.place(dir, founders)
}

// place adds the nodes in force that are missing from the book, if a file in dir has their address. It
// lists the rest in l.Unplaced.
func (l *Lesson) place(dir string, registered []Registered) error {
	lacking := slices.DeleteFunc(slices.Clone(registered), func(r Registered) bool {
		_, err := l.Book.Node(r.ID)
		return r.Ended || err == nil || r.Role == recordv1.Role_ROLE_AUTHORITY // an authority has no address
	})
	if len(lacking) == 0 {
		return nil
	}
	known, err := placesIn(dir)
	if err != nil {
		return err
	}
	var found []Node
	for _, r := range lacking {
		n, ok := known.of(r)
		// The address is unknown or was reused.
		if !ok || slices.ContainsFunc(slices.Concat(l.Book.Nodes, found), n.sharesAddress) {
			l.Unplaced = append(l.Unplaced, r)
			continue
		}
		found = append(found, n)
	}
	return l.Book.learn(found, nil)
}

// places holds the addresses found in a directory's files, most reliable first. An entry without an Address has the
// addresses on which a local replica listens.
type places []Node

// of returns a registered node with its address, and reports whether the address is known.
func (p places) of(r Registered) (Node, bool) {
	n := Node{ID: r.ID, Organisation: r.Organisation, Role: r.Role, SPKI: r.SPKI}
	raftListen := ""
	for _, known := range p {
		if known.ID != r.ID && (known.ID != "" || known.SPKI != r.SPKI) {
			continue
		}
		n.Address = cmp.Or(n.Address, known.Address)
		n.TilesAddress = cmp.Or(n.TilesAddress, known.TilesAddress)
		switch {
		case n.RaftAddress != "" || r.Role != recordv1.Role_ROLE_REPLICA || known.RaftAddress == "":
		case known.Address == "":
			raftListen = known.RaftAddress
		case known.Address != n.Address && raftListen != "": // the replica has moved since that file was written
			host, _, _ := net.SplitHostPort(n.Address) // both addresses come from valid configurations
			_, port, _ := net.SplitHostPort(raftListen)
			n.RaftAddress = net.JoinHostPort(host, port)
		default:
			n.RaftAddress = known.RaftAddress
		}
	}
	return n, n.Address != "" // only other replicas need the ordering address
}

// placesIn collects the addresses in dir. The node configurations come first, newest first, because those
// in use are updated with every change. The member files follow, with each node's original address.
func placesIn(dir string) (places, error) {
	var list places
	nodes, err := userdir.ReadDir(filepath.Join(dir, "nodes"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var members []string
	for _, name := range userdir.Glob(dir, "*"+memberSuffix) {
		members = append(members, filepath.Join(dir, name))
	}
	written := make(map[string]time.Time) // by path of a configuration
	for _, entry := range nodes {
		members = append(members, addedPath(dir, entry.Name()))
		if info, err := os.Stat(ConfigPath(dir, entry.Name())); err == nil {
			written[ConfigPath(dir, entry.Name())] = info.ModTime()
		}
	}
	for _, path := range slices.SortedFunc(maps.Keys(written), func(a, b string) int {
		return written[b].Compare(written[a])
	}) {
		text, err := config.Read(path)
		if err != nil {
			return nil, err
		}
		list = append(list, placesOf(text)...)
	}
	for _, path := range members {
		m, _, err := ReadMember(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		list = append(list, m.nodes()...)
	}
	return list, nil
}

// placesOf returns the addresses in a node's configuration. It infers the service from the configuration's
// keys.
func placesOf(text []byte) (list places) {
	for _, role := range NodeRoles {
		c := empty(role)
		if config.Decode(text, c) != nil {
			continue // another service's file, or a damaged one, which the node itself reports
		}
		if ledger := commonOf(c).ledger; ledger != nil {
			for _, r := range ledger.Replicas {
				list = append(list, Node{Address: r.Address, SPKI: r.SPKI})
			}
		}
		switch own := c.(type) {
		case *replica.Config:
			list = append(list, Node{ID: own.NodeID, RaftAddress: own.RaftListen, TilesAddress: own.Tiles.Listen})
			for _, p := range own.Peers {
				list = append(list, Node{ID: p.NodeID, Address: p.Address, RaftAddress: p.RaftAddress})
			}
		case *ingest.Config:
			for _, e := range own.Endorsers {
				list = append(list, Node{ID: e.NodeID, Address: e.Address})
			}
		}
		return list
	}
	return nil
}
