package founding

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Equip makes a node that AddNode created ready to start. It adds the node to the address book in dir, removes the
// given permanently lost nodes, writes the node's configuration, and updates the configurations of the other nodes in
// dir as LearnNews does. A replica's ledger is initialised separately, by "lacre ledger join".
//
// Equip keeps a configuration that an earlier call wrote. If it returns a path with an error, the node's
// configuration is written but the address book is not. LearnNews with the node's member file completes the work.
//
// If dir has not joined a network yet, as on a new machine, Equip copies the public files from networkDir.
// That directory must come from "lacre network assemble" and match networkID.
func Equip(dir, networkDir, networkID string, m *Member, replaces []string) (configPath string, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	b, err := ReadBook(dir)
	if errors.Is(err, fs.ErrNotExist) && networkDir != "" {
		d, files, report, err := assembled(networkDir, networkID)
		if err != nil {
			return "", err
		}
		if report.Verdict != receipt.Verified {
			return "", fmt.Errorf("network in %s: %s: give its id to confirm that it is the right network", networkDir,
				report.Verdict)
		}
		b = d.Book()
		public, err := (&Founded{Draft: d, Genesis: files.Genesis, Trust: report.trust, Book: b}).public(dir)
		if err != nil {
			return "", err
		}
		if err := createSame(public...); err != nil {
			return "", err
		}
	} else if err != nil {
		return "", err
	}
	n, before := m.nodes()[0], slices.Clone(b.Nodes)
	if err := b.learn(m.nodes(), replaces); err != nil {
		return "", err
	}
	_, text, err := b.configText(dir, n, nil, true)
	if err != nil {
		return "", err
	}
	if err := create(file{ConfigPath(dir, n.ID), text, 0o600}); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	if _, err := b.rewrite(dir, before, nil, nil); err != nil {
		return ConfigPath(dir, n.ID), err
	}
	return ConfigPath(dir, n.ID), b.keep(dir)
}

// Learnt describes a node or a [Companion] whose configuration was changed.
type Learnt struct {
	ID      string   `json:"id"`
	Role    RoleName `json:"role,omitempty"` // zero for a companion
	Config  string   `json:"config"`
	Restart bool     `json:"restart"` // its listen address changed; otherwise a reload is enough
	Program string   `json:"program"`
}

// News holds the updates that [LearnNews] applies to an organisation's address book. Every field is optional.
type News struct {
	Members []*Member                // provide the addresses of new nodes
	Books   []*Book                  // other address books, possibly old; used for nodes that this book lacks
	Moved   []PlannedNode            // new addresses of known nodes, by id; the role is ignored
	Gone    []string                 // ids of nodes that are permanently gone
	Renewed map[string]digest.Digest // new SPKIs by node id
	Ledger  []Registered             // every node ever registered on the certified ledger
}

// Registered is a node as recorded on the ledger, which has no addresses.
type Registered struct {
	ID           string        `json:"id"`
	Organisation string        `json:"organisation"`
	Role         recordv1.Role `json:"role"`
	SPKI         string        `json:"spki"`
	Ended        bool          `json:"-"`
}

// Lesson reports what [LearnNews] changed, and what the operator must still resolve.
type Lesson struct {
	Book     *Book        // the updated address book
	Changed  []Learnt     // local nodes whose configuration was rewritten
	Gone     []string     // nodes removed from the address book
	Unplaced []Registered // nodes in force whose address is unknown
	Disputed []Node       // entries of other address books with a conflicting address
}

// LearnNews updates the node addresses in the address book of dir and in the configurations there,
// including those of the web site, the mirror and the feeder.
//
// Other settings and comments are preserved. A lost address book is rebuilt from the genesis, the member files
// and the configurations. Addresses and pinned keys are not trusted: the node that answers must hold the
// key that the ledger registers.
//
// A known node that a configuration omits stays omitted, with two exceptions. The replicas of one organisation always
// list each other, as do its gateways. A member file of a node in dir adds that node wherever it is missing.
func LearnNews(dir string, news News) (*Lesson, error) {
	book, err := readOrRebuildBook(dir)
	if err != nil {
		return nil, err
	}
	before := slices.Clone(book.Nodes)
	lesson := &Lesson{Book: book}

	// Update the address book in memory. A node in news.Gone is removed, whatever else news has about it.
	updated, err := lesson.updatedNodes(news)
	if err != nil {
		return nil, err
	}
	updated = slices.DeleteFunc(updated, func(n Node) bool { return slices.Contains(news.Gone, n.ID) })
	if err := book.learn(updated, news.nodesToRemove(book)); err != nil {
		return nil, err
	}
	registered := slices.Clone(news.Ledger)
	registered = slices.DeleteFunc(registered, func(r Registered) bool { return slices.Contains(news.Gone, r.ID) })
	if err := lesson.place(dir, registered); err != nil {
		return nil, err
	}
	for _, n := range before {
		if !among(n.ID, book.Nodes) {
			lesson.Gone = append(lesson.Gone, n.ID)
		}
	}

	// Write the nodes' configurations, and then the address book.
	lesson.Changed, err = book.rewrite(dir, before, book.local(dir, news.Members), news.Ledger)
	if err != nil {
		return nil, err
	}
	return lesson, book.keep(dir)
}

// readOrRebuildBook reads the address book of dir, or rebuilds it if it is lost.
func readOrRebuildBook(dir string) (*Book, error) {
	book, readErr := ReadBook(dir)
	if !errors.Is(readErr, fs.ErrNotExist) {
		return book, readErr
	}
	book, rebuildErr := rebuildBook(dir)
	if errors.Is(rebuildErr, fs.ErrNotExist) { // without a genesis there is no network
		return nil, readErr
	}
	return book, rebuildErr
}

// nodesToRemove returns the ids of the nodes that are gone or have ended. It keeps an id of news.Gone that neither
// book nor the ledger has, so that [Book.learn] reports the typing error.
func (news News) nodesToRemove(book *Book) []string {
	var ids []string
	for _, id := range news.Gone {
		onLedger := slices.ContainsFunc(news.Ledger, func(r Registered) bool { return r.ID == id })
		removedEarlier := onLedger && !among(id, book.Nodes)
		if !removedEarlier {
			ids = append(ids, id)
		}
	}
	for _, r := range news.Ledger {
		if r.Ended && among(r.ID, book.Nodes) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// updatedNodes returns the updated entries of the nodes that news mentions, and fills in l.Disputed.
func (l *Lesson) updatedNodes(news News) (nodes []Node, err error) {
	b := l.Book
	for _, m := range news.Members {
		nodes = append(nodes, m.nodes()...)
	}
	nodes = slices.DeleteFunc(nodes, func(n Node) bool {
		return slices.ContainsFunc(news.Ledger, func(r Registered) bool { return r.ID == n.ID && r.Ended })
	})
	for _, other := range news.Books {
		if other.NetworkID != b.NetworkID {
			return nil, fmt.Errorf("the address book is for network %.80q, id %.80q, but this directory is for %.80q, id "+
				"%.80q",
				other.Name, other.NetworkID, b.Name, b.NetworkID)
		}
		for _, n := range other.Nodes {
			known, err := b.Node(n.ID)
			at := slices.IndexFunc(news.Ledger, func(r Registered) bool { return r.ID == n.ID && !r.Ended })
			switch {
			case at < 0: // not registered, or ended
			case err != nil:
				r := news.Ledger[at]
				nodes = append(nodes, Node{ID: r.ID, Organisation: r.Organisation, Role: r.Role, Address: n.Address,
					RaftAddress: n.RaftAddress, SPKI: r.SPKI}) // only addresses come from the book
			case known.Address != n.Address &&
				!slices.ContainsFunc(news.Moved, func(m PlannedNode) bool { return m.ID == n.ID }):
				l.Disputed = append(l.Disputed, n)
			}
		}
	}
	update := func(id string, change func(n *Node)) error {
		if i := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
			change(&nodes[i])
			return nil
		}
		n, err := b.Node(id)
		if err != nil {
			return err
		}
		change(&n)
		nodes = append(nodes, n)
		return nil
	}
	for _, m := range news.Moved {
		if err := checkAddress(m.Address); err != nil {
			return nil, fmt.Errorf("node %s: %w", m.ID, err)
		}
		if err := update(m.ID, func(n *Node) {
			n.Address = m.Address
			if n.Role == recordv1.Role_ROLE_REPLICA {
				n.RaftAddress = m.RaftAddress
			}
		}); err != nil {
			return nil, err
		}
	}
	for id, spki := range news.Renewed {
		if err := update(id, func(n *Node) { n.SPKI = spki.String() }); err != nil {
			return nil, err
		}
	}
	for _, r := range news.Ledger {
		if known, err := b.Node(r.ID); err == nil && !r.Ended && known.SPKI != r.SPKI {
			if err := update(r.ID, func(n *Node) { n.SPKI = r.SPKI }); err != nil {
				return nil, err
			}
		}
	}
	return nodes, nil
}

// local returns the book's entries for those nodes of the members that are configured in dir.
func (b *Book) local(dir string, members []*Member) (nodes []Node) {
	for _, n := range b.Nodes {
		named := slices.ContainsFunc(members, func(m *Member) bool { return among(n.ID, m.nodes()) })
		if _, err := os.Stat(ConfigPath(dir, n.ID)); named && err == nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// rewrite updates the configurations of the nodes and companions in dir. It writes none unless all can be updated. The
// wanted nodes are added where they are missing, even if the previous address book had them. ledger is nil unless b was
// compared with the ledger.
func (b *Book) rewrite(dir string, before, wanted []Node, ledger []Registered) ([]Learnt, error) {
	update := companionUpdate{book: b, before: before, wanted: wanted, fromLedger: ledger != nil}
	rewrites, changed, err := update.rewrites(dir)
	if err != nil {
		return nil, err
	}
	for _, n := range b.Nodes {
		path := ConfigPath(dir, n.ID)
		text, err := config.Read(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // another organisation's node
		}
		if err != nil {
			return nil, err
		}
		again, moved, err := b.reconfigure(n, text, before, wanted)
		if err != nil {
			return nil, fmt.Errorf("configuration %s: %w", path, err)
		}
		if again != nil {
			rewrites = append(rewrites, file{path: path, content: again})
			changed = append(changed, Learnt{n.ID, RoleName(n.Role), path, moved, Program(n.Role)})
		}
	}
	for _, r := range rewrites {
		if err := durable.ReplaceFile(r.path, r.content); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// keep writes network.json.
func (b *Book) keep(dir string) error {
	text, err := b.encode()
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, BookFile), text, 0o644)
}

// learn adds or updates nodes, and removes those with the given ids.
func (b *Book) learn(nodes []Node, gone []string) error {
	for _, id := range gone {
		if _, err := b.Node(id); err != nil {
			return err
		}
	}
	b.Nodes = slices.DeleteFunc(b.Nodes, func(n Node) bool { return slices.Contains(gone, n.ID) })
	for _, n := range nodes {
		for i, other := range b.Nodes {
			switch {
			case other.ID == n.ID && (other.Organisation != n.Organisation || other.Role != n.Role):
				return fmt.Errorf("node %s is a %s of %s in this directory, but a %s of %s in the member file", n.ID,
					RoleName(other.Role), other.Organisation, RoleName(n.Role), n.Organisation)
			case other.ID == n.ID:
				n.TilesAddress = other.TilesAddress
				b.Nodes[i] = n
			case other.sharesAddress(n):
				return &addressError{other, n}
			}
		}
		if _, err := b.Node(n.ID); err != nil {
			b.Nodes = append(b.Nodes, n)
		}
	}
	slices.SortFunc(b.Nodes, func(a, c Node) int { return strings.Compare(a.ID, c.ID) })
	return nil
}

func (n Node) sharesAddress(other Node) bool {
	return n.Address == other.Address || n.RaftAddress != "" && n.RaftAddress == other.RaftAddress
}

// addressError reports that a new node has the address of a known one.
type addressError struct{ known, added Node }

func (e *addressError) Error() string {
	return fmt.Sprintf("%s of %s and %s of %s have the same address %s: leave out the node that has ended; if that is "+
		"%[1]s, use --without or --replaces (\"lacre node list\" shows both)", e.known.ID, e.known.Organisation,
		e.added.ID, e.added.Organisation, e.added.Address)
}

// SameAddress marks the error for callers that can ask the ledger which node has ended.
func (*addressError) SameAddress() {}
