package foldersync

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/operate/founding"
)

// A bookUpdater updates the address book and the nodes' configurations in the organisation's directory from the
// ledger, as "lacre network learn" does. The ledger has no addresses, so these come from the folder.
type bookUpdater struct {
	dir    *organisationDir
	folder *SharedFolder
	ledger *ledgerView
	learnt founding.Lesson // what all updates have changed
}

func newBookUpdater(run *Run, ledger *ledgerView) *bookUpdater {
	return &bookUpdater{dir: run.dir, folder: run.folder, ledger: ledger}
}

// update updates the directory, and publishes the organisation's address file.
func (u *bookUpdater) update(ctx context.Context) error {
	book, err := founding.ReadBook(u.dir.path)
	if err != nil {
		return err
	}
	lesson, err := founding.LearnNews(u.dir.path, u.newsFor(ctx, book))
	if err != nil {
		return err
	}
	lesson.Gone = append(lesson.Gone, u.learnt.Gone...)
	for _, earlier := range u.learnt.Changed {
		if !slices.Contains(lesson.Changed, earlier) {
			lesson.Changed = append(lesson.Changed, earlier)
		}
	}
	u.learnt = *lesson
	return u.folder.publishAddresses(u.dir)
}

// newsFor returns the updates of book that the ledger and the folder justify.
func (u *bookUpdater) newsFor(ctx context.Context, book *founding.Book) founding.News {
	added := &founding.Book{NetworkID: book.NetworkID}
	news := founding.News{Ledger: u.ledger.registered, Books: []*founding.Book{added}}
	files := u.folder.authenticAddressFiles(u.ledger)
	for _, node := range u.ledger.registered {
		if node.Ended {
			continue
		}
		byOwner, byOthers := u.claimedAddresses(node, files)
		if known, err := book.Node(node.ID); err == nil {
			news.Moved = append(news.Moved, u.moveOf(ctx, known, byOwner)...)
			continue
		}
		claims := byOwner
		if len(claims) == 0 {
			claims = byOthers
		}
		if len(claims) > 1 { // the node has moved, and old files stay valid
			claims = slices.DeleteFunc(claims, func(claim founding.Node) bool { return !u.ledger.answers(ctx, claim) })
		}
		if len(claims) == 0 {
			continue
		}

		placed := claims[0]
		occupant, taken := u.occupantOf(placed, slices.Concat(book.Nodes, added.Nodes), news.Gone)
		switch {
		case !taken:
			added.Nodes = append(added.Nodes, placed)
		case occupant.Organisation != node.Organisation: // the node is reported as having no address
		case u.ledger.isOlder(node.ID, occupant.ID):
			news.Gone = append(news.Gone, node.ID)
		case len(byOwner) > 0 && !u.ledger.answers(ctx, occupant):
			news.Gone = append(news.Gone, occupant.ID)
			added.Nodes = append(added.Nodes, placed)
		}
	}
	return news
}

// claimedAddresses returns the distinct addresses that the node's organisation has published for it, and those that
// other organisations have.
func (u *bookUpdater) claimedAddresses(node founding.Registered,
	files []*addressFile) (byOwner, byOthers []founding.Node) {
	add := func(list []founding.Node, address, raftAddress string) []founding.Node {
		claim := founding.Node{ID: node.ID, Organisation: node.Organisation, Address: address, RaftAddress: raftAddress}
		if slices.Contains(list, claim) {
			return list
		}
		return append(list, claim)
	}
	for _, file := range u.folder.membersOf(node.Organisation) {
		if listed, err := file.member.Node(node.ID); err == nil && u.ledger.confirms(file.member, *listed) {
			byOwner = add(byOwner, listed.Address, listed.RaftAddress)
		}
	}
	for _, file := range files {
		listed, err := file.Book.Node(node.ID)
		if err != nil {
			continue
		}
		if file.Organisation == node.Organisation {
			byOwner = add(byOwner, listed.Address, listed.RaftAddress)
		} else {
			byOthers = add(byOthers, listed.Address, listed.RaftAddress)
		}
	}
	return byOwner, byOthers
}

// moveOf returns the new address of another organisation's node, if any. Old files stay valid, so a node moves only
// if it is silent at its known address, and proves its key at a claimed one.
func (u *bookUpdater) moveOf(ctx context.Context, known founding.Node, claims []founding.Node) []founding.PlannedNode {
	claims = slices.DeleteFunc(claims, func(claim founding.Node) bool { return claim.Address == known.Address })
	if len(claims) == 0 || u.dir.hasNode(known.ID) || u.ledger.answers(ctx, known) {
		return nil
	}
	for _, claim := range claims {
		if u.ledger.answers(ctx, claim) {
			return []founding.PlannedNode{{ID: claim.ID, Address: claim.Address, RaftAddress: claim.RaftAddress}}
		}
	}
	return nil
}

// occupantOf returns the one of nodes that has an address of placed, unless it has ended or is gone.
func (u *bookUpdater) occupantOf(placed founding.Node, nodes []founding.Node, gone []string) (founding.Node, bool) {
	for _, node := range nodes {
		registered, _ := u.ledger.node(node.ID)
		hasLeft := registered.Ended || slices.Contains(gone, node.ID)
		if !hasLeft && hasAddress(node, placed.Address, placed.RaftAddress) {
			return node, true
		}
	}
	return founding.Node{}, false
}

func hasAddress(node founding.Node, address, raftAddress string) bool {
	return node.Address == address || raftAddress != "" && node.RaftAddress == raftAddress
}
