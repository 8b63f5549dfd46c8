package operator

import (
	"bytes"
	"context"
	"slices"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// updateDirectory updates the organisation's directory from the ledger, as "lacre network learn" does.
//
// The ledger has no addresses, so those of new nodes come from the member files in the folder. A member file is signed
// by the root key and the TLS keys that it lists. Anyone can make one, so an address counts only if the ledger has the
// same keys.
func (s *syncCommand) updateDirectory(ctx context.Context) error {
	learn := &learnCommand{from: s.target}
	registered, err := learn.askLedger(ctx)
	if err != nil {
		return err
	}
	inForce, err := signers.FromDirectory(s.dir.path) // askLedger has just extended the directory's trust bundle
	if err != nil {
		return err
	}
	book, err := founding.ReadBook(s.dir.path)
	if err != nil {
		return err
	}

	news := founding.News{Ledger: registered}
	for _, file := range s.folder.members {
		rootKey := inForce.Config.Organisation(file.member.Organisation).GetRootKey()
		if bytes.Equal(file.member.RootKey.Bytes(), rootKey) {
			news.Members = append(news.Members, withOnlyNewNodes(file.member, book, registered))
		}
	}
	update, err := founding.LearnNews(s.dir.path, news)
	if err != nil {
		return err
	}
	return printLesson(s.app, update)
}

// withOnlyNewNodes returns a copy of member with only the nodes that are in force on the ledger and new to book.
func withOnlyNewNodes(member *founding.Member, book *founding.Book,
	registered []founding.Registered) *founding.Member {
	filtered := *member
	filtered.Nodes = nil
	for _, node := range member.Nodes {
		claimed := founding.Registered{
			ID:           node.ID,
			Organisation: member.Organisation,
			Role:         recordv1.Role(node.Role),
			SPKI:         node.SPKI,
			Ended:        false,
		}
		if slices.Contains(registered, claimed) && isNewToBook(node, book, registered) {
			filtered.Nodes = append(filtered.Nodes, node)
		}
	}
	return &filtered
}

// isNewToBook reports whether book lacks node, and the node's address is free.
func isNewToBook(node founding.MemberNode, book *founding.Book, registered []founding.Registered) bool {
	for _, known := range book.Nodes {
		if known.ID == node.ID {
			return false // an old member file stays valid, so the folder must never move a known node
		}
		if known.Address == node.Address && !hasEnded(known.ID, registered) {
			return false
		}
	}
	return true
}

func hasEnded(nodeID string, registered []founding.Registered) bool {
	return slices.ContainsFunc(registered, func(r founding.Registered) bool { return r.ID == nodeID && r.Ended })
}
