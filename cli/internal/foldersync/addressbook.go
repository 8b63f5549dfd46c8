package foldersync

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/operate/founding"
)

// updateDirectory updates the organisation's directory from the ledger, as "lacre network learn" does, and adds what
// has changed to s.learnt. The ledger has no addresses, so these come from the folder.
func (s *Run) updateDirectory(ctx context.Context) error {
	book, err := founding.ReadBook(s.dir.path)
	if err != nil {
		return err
	}
	update, err := founding.LearnNews(s.dir.path, s.newsFor(ctx, book))
	if err != nil {
		return err
	}
	update.Gone = append(update.Gone, s.learnt.Gone...)
	for _, earlier := range s.learnt.Changed {
		if !slices.Contains(update.Changed, earlier) {
			update.Changed = append(update.Changed, earlier)
		}
	}
	s.learnt = *update
	return s.folder.publishAddresses(s.dir)
}

// newsFor returns the updates of book that the ledger and the folder justify.
func (s *Run) newsFor(ctx context.Context, book *founding.Book) founding.News {
	added := &founding.Book{NetworkID: book.NetworkID}
	news := founding.News{Ledger: s.ledger.registered, Books: []*founding.Book{added}}
	files := s.authenticAddressFiles()
	for _, node := range s.ledger.registered {
		if node.Ended {
			continue
		}
		byOwner, byOthers := s.claimedAddresses(node, files)
		if known, err := book.Node(node.ID); err == nil {
			news.Moved = append(news.Moved, s.moveOf(ctx, known, byOwner)...)
			continue
		}
		claims := byOwner
		if len(claims) == 0 {
			claims = byOthers
		}
		if len(claims) > 1 { // the node has moved, and old files stay valid
			claims = slices.DeleteFunc(claims, func(claim founding.Node) bool { return !s.answers(ctx, claim) })
		}
		if len(claims) == 0 {
			continue
		}

		placed := claims[0]
		occupant, taken := s.occupantOf(placed, slices.Concat(book.Nodes, added.Nodes), news.Gone)
		switch {
		case !taken:
			added.Nodes = append(added.Nodes, placed)
		case occupant.Organisation != node.Organisation: // the node is reported as having no address
		case s.isOlder(node.ID, occupant.ID):
			news.Gone = append(news.Gone, node.ID)
		case len(byOwner) > 0 && !s.answers(ctx, occupant):
			news.Gone = append(news.Gone, occupant.ID)
			added.Nodes = append(added.Nodes, placed)
		}
	}
	return news
}

// authenticAddressFiles returns the folder's address files that an active node has signed.
func (s *Run) authenticAddressFiles() []*addressFile {
	files := slices.Clone(s.folder.addressFiles)
	return slices.DeleteFunc(files, func(file *addressFile) bool { return !s.ledger.isAuthentic(file) })
}

// claimedAddresses returns the distinct addresses that the node's organisation has published for it, and those that
// other organisations have.
func (s *Run) claimedAddresses(node founding.Registered,
	files []*addressFile) (byOwner, byOthers []founding.Node) {
	add := func(list []founding.Node, address, raftAddress string) []founding.Node {
		claim := founding.Node{ID: node.ID, Organisation: node.Organisation, Address: address, RaftAddress: raftAddress}
		if slices.Contains(list, claim) {
			return list
		}
		return append(list, claim)
	}
	for _, file := range s.folder.membersOf(node.Organisation) {
		if listed, err := file.member.Node(node.ID); err == nil && s.ledger.confirms(file.member, *listed) {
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
func (s *Run) moveOf(ctx context.Context, known founding.Node, claims []founding.Node) []founding.PlannedNode {
	claims = slices.DeleteFunc(claims, func(claim founding.Node) bool { return claim.Address == known.Address })
	if len(claims) == 0 || s.dir.hasNode(known.ID) || s.answers(ctx, known) {
		return nil
	}
	for _, claim := range claims {
		if s.answers(ctx, claim) {
			return []founding.PlannedNode{{ID: claim.ID, Address: claim.Address, RaftAddress: claim.RaftAddress}}
		}
	}
	return nil
}

// occupantOf returns the one of nodes that has an address of placed, unless it has ended or is gone.
func (s *Run) occupantOf(placed founding.Node, nodes []founding.Node, gone []string) (founding.Node, bool) {
	for _, node := range nodes {
		registered, _ := s.ledger.node(node.ID)
		if hasAddress(node, placed.Address, placed.RaftAddress) && !registered.Ended && !slices.Contains(gone, node.ID) {
			return node, true
		}
	}
	return founding.Node{}, false
}

func hasAddress(node founding.Node, address, raftAddress string) bool {
	return node.Address == address || raftAddress != "" && node.RaftAddress == raftAddress
}

// isOlder reports whether a registered node was registered before another, which may not be registered yet.
func (s *Run) isOlder(id, otherID string) bool {
	other := s.ledger.states[otherID]
	return other == nil || s.ledger.states[id].GetRegistrationIndex() < other.GetRegistrationIndex()
}

// answers reports whether node proves its registered key at its address.
func (s *Run) answers(ctx context.Context, node founding.Node) bool {
	registered, ok := s.ledger.node(node.ID)
	return ok && node.Address != "" && s.desk.Nodes.Answers(ctx, node.Address, registered.SPKI)
}

// unawareOf returns the other organisations that have published no address file that lists a node.
func (s *Run) unawareOf(nodeID string) []string {
	aware := map[string]bool{s.dir.organisation(): true}
	for _, file := range s.authenticAddressFiles() {
		if _, err := file.Book.Node(nodeID); err == nil {
			aware[file.Organisation] = true
		}
	}
	var unaware []string
	for _, node := range s.ledger.registered { // an organisation without nodes needs no address
		if !node.Ended && !aware[node.Organisation] {
			unaware = append(unaware, node.Organisation)
		}
	}
	slices.Sort(unaware)
	return slices.Compact(unaware)
}
