package operator

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// learnMembers is like "network learn". It takes an address from the folder only for a node that has none, and only
// from a member file that the node's registered TLS key and its organisation's root key in force have signed.
func (s *syncing) learnMembers(ctx context.Context) error {
	ledger, err := s.askLedger(ctx)
	basis, failed := signers.FromDirectory(s.from.Dir)
	book, unread := founding.ReadBook(s.from.Dir)
	if err := cmp.Or(err, failed, unread); err != nil {
		return err
	}
	news := founding.News{Ledger: ledger}
	for _, f := range s.members {
		m := *f.value
		m.Nodes = slices.DeleteFunc(slices.Clone(m.Nodes), func(n founding.MemberNode) bool {
			r := founding.Registered{ID: n.ID, Organisation: m.Organisation, Role: recordv1.Role(n.Role), SPKI: n.SPKI}
			return !slices.Contains(ledger, r) || slices.ContainsFunc(book.Nodes, func(known founding.Node) bool {
				ended := slices.ContainsFunc(ledger, func(r founding.Registered) bool { return r.ID == known.ID && r.Ended })
				return known.ID == n.ID || known.Address == n.Address && !ended
			})
		})
		if bytes.Equal(m.RootKey.Bytes(), basis.Config.Organisation(m.Organisation).GetRootKey()) {
			news.Members = append(news.Members, &m)
		}
	}
	lesson, err := founding.LearnNews(s.from.Dir, news)
	if err != nil {
		return err
	}
	return printLesson(s.a, lesson)
}
