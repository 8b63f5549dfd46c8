package operator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// learnCommand is the command line of `network learn`.
type learnCommand struct {
	from              base.Target
	gone, keys, moved []string
}

func newNetworkLearn(a *base.App) *cobra.Command {
	var l learnCommand
	c := a.Reading(&cobra.Command{
		Use:   "learn [FILE]...",
		Short: "Update your network directory after the network has changed",
		Long: `Without FILE, it reads the certified ledger to extend the trust bundle, update
TLS keys, remove nodes that have ended and replicas that left the quorum, and
list nodes whose address is unknown. A lost network.json is regenerated first.

The ledger does not store addresses. To add nodes, give a member file
("lacre init", "lacre node new") or any copy of network.json as FILE. To move a
known node, give --address. A wrong address is harmless, because a node must
prove that it has the registered key. --without removes a node permanently, and
--spki replaces a pinned TLS key. Of these, only a copy of network.json needs a
connection, because the keys in it are not trusted. If two nodes have the same
address, the command checks the ledger to see which has ended.

A directory that is too old to reach any replica needs a current network.json as
FILE. The command then asks the replicas in that file, and adopts the address of
each node that answers only there.

The addresses are written to network.json and to the configuration of every node
in the directory ("peers" for a replica, "replicas" and "endorsers" for the
others). If a configuration lacks another node of this directory, give that
node's member file. Other settings, comments and each file's owner and mode are
preserved. Running services apply the new addresses within seconds.`,
		Example: `  lacre network learn --network /var/lib/lacre
  lacre network learn replica-institute-2.member --without replica-institute --network /var/lib/lacre
  lacre network learn --address replica-institute=ledger2.institute.example --network /var/lib/lacre`,
		RunE: func(c *cobra.Command, args []string) error { return runLearn(c.Context(), a, &l, args) },
	})
	l.from.Patience.Flags(c)
	f := c.Flags()
	base.NetworkVar(c, &l.from.Dir, "`directory` to bring up to date (default: $"+base.NetworkVariable+")")
	f.StringArrayVar(&l.moved, "address", nil,
		"new address of a node: ID=HOST[:PORT], or ID=HOST[:PORT[,RAFTPORT]] for a replica (repeat)")
	f.StringArrayVar(&l.keys, "spki", nil,
		"ID=HEX: SHA-256 of the new TLS public key of a node, in hexadecimal (repeat)")
	f.StringArrayVar(&l.gone, "without", nil, "`id` of a node to remove permanently (repeat)")
	return c
}

func runLearn(ctx context.Context, a *base.App, l *learnCommand, files []string) error {
	if l.from.Dir == "" {
		return base.Usage("give --network DIR, the directory to bring up to date")
	}
	told, err := l.learn(ctx, a, files)
	if err != nil {
		return err
	}
	return printLesson(a, told)
}

// learn updates the directory from the files, the flags and, where these need it, the ledger.
func (l *learnCommand) learn(ctx context.Context, a *base.App, files []string) (*founding.Lesson, error) {
	dir := l.from.Dir
	news, err := l.news(dir, files)
	if err != nil {
		return nil, err
	}
	var remade *founding.Lesson
	if _, err := founding.ReadBook(dir); errors.Is(err, fs.ErrNotExist) {
		if remade, err = founding.LearnNews(dir, founding.News{}); err != nil {
			return nil, err
		}
		a.Say("%s was regenerated", filepath.Join(dir, founding.BookFile))
	}
	alone := len(files)+len(l.gone)+len(l.keys)+len(l.moved) == 0
	if remade != nil || len(news.Books) > 0 || alone {
		news.Ledger, err = askLedger(ctx, &l.from, news.Books...)
		if err != nil && alone && remade == nil {
			return nil, err
		}
		if err != nil && len(news.Books) > 0 {
			return nil, fmt.Errorf("an address book must be checked against the keys on the ledger: %w; to work offline, "+
				"give member files instead", err)
		}
		if err != nil {
			a.Say("not compared with the ledger: %v", err)
		}
		news.Moved = append(l.movedIn(ctx, news), news.Moved...)
	}
	told, err := founding.LearnNews(dir, news)
	var taken interface{ SameAddress() }
	// The ledger can show that one of two nodes has ended, or that a node to be removed is not a typing error.
	if (errors.As(err, &taken) || err != nil && len(l.gone) > 0) && news.Ledger == nil {
		if news.Ledger, _ = askLedger(ctx, &l.from); news.Ledger != nil {
			told, err = founding.LearnNews(dir, news)
		}
	}
	return told, err
}

// movedIn returns the nodes that prove their registered key at another address book's address, and not at this one's.
func (l *learnCommand) movedIn(ctx context.Context, news founding.News) (moved []founding.PlannedNode) {
	own, err := founding.ReadBook(l.from.Dir)
	if err != nil {
		return nil // LearnNews reports it
	}
	for _, other := range news.Books {
		for _, r := range news.Ledger {
			here, unknown := own.Node(r.ID)
			there, missing := other.Node(r.ID)
			if unknown == nil && missing == nil && !r.Ended && here.Address != there.Address &&
				provesKey(ctx, &l.from, there.Address, r.SPKI) && !provesKey(ctx, &l.from, here.Address, r.SPKI) {
				moved = append(moved, founding.PlannedNode{ID: r.ID, Address: there.Address, RaftAddress: there.RaftAddress})
			}
		}
	}
	return moved
}

// provesKey reports whether the node at address has the TLS key whose digest is spki.
func provesKey(ctx context.Context, t *base.Target, address, spki string) bool {
	key, err := digest.Parse(spki)
	return err == nil && nil == t.CallAt(ctx, address, identity.SPKI(key), nil,
		func(ctx context.Context, c grpc.ClientConnInterface) error {
			_, err := healthv1.NewHealthClient(c).Check(ctx, &healthv1.HealthCheckRequest{})
			return err
		})
}

// news collects the updates given on the command line.
func (l *learnCommand) news(dir string, files []string) (news founding.News, err error) {
	news.Gone, news.Renewed = l.gone, make(map[string]digest.Digest)
	for _, text := range l.keys {
		id, hex, _ := strings.Cut(text, "=")
		spki, err := digest.ParseTyped(hex)
		if err != nil {
			return news, base.Usage("--spki is %q, want ID=HEX: %w", text, err)
		}
		news.Renewed[id] = spki
	}
	for _, text := range l.moved {
		if err := l.move(&news, dir, text); err != nil {
			return news, err
		}
	}
	var failures []error
	for _, path := range files {
		m, book, err := readNews(path)
		switch {
		case err != nil:
			failures = append(failures, err)
		case book != nil:
			news.Books = append(news.Books, book)
		default:
			news.Members = append(news.Members, m)
		}
	}
	return news, errors.Join(failures...)
}

// move parses a node's new address. The node's role determines its ports.
func (l *learnCommand) move(news *founding.News, dir, text string) error {
	id, _, ok := strings.Cut(text, "=")
	if !ok {
		return base.Usage("--address is %q, want ID=HOST[:PORT]", text)
	}
	book, err := founding.ReadBook(dir)
	if err != nil {
		return err
	}
	known, err := book.Node(id)
	if err != nil {
		return err
	}
	n, err := founding.ParseNode(known.Role, text)
	if err != nil {
		return base.Usage("--address is %q: %w", text, err)
	}
	news.Moved = append(news.Moved, n)
	return nil
}

// readNews reads a member file, or the address book of another organisation.
func readNews(path string) (*founding.Member, *founding.Book, error) {
	text, err := founding.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	book := new(founding.Book)
	plain, err := userfile.Text(text)
	if err == nil && filelimit.UnmarshalJSON(plain, book) == nil && book.NetworkID != "" {
		return nil, book, nil
	}
	m, _, err := founding.ReadMember(path)
	return m, nil, err
}

// askLedger extends the trust bundle and returns all nodes registered on the certified ledger. If the directory's
// replicas fail, it asks those of the other address books. The trust bundle checks every answer.
func askLedger(ctx context.Context, from *base.Target, others ...*founding.Book) ([]founding.Registered, error) {
	var trust base.TrustFlags // no flags: the bundle is the directory's
	ask := func(t *base.Target) ([]founding.Registered, error) {
		if _, _, _, err := t.ExtendTrust(ctx, &trust, ""); err != nil {
			return nil, err
		}
		return registeredNodes(ctx, t, &trust)
	}
	registered, err := ask(from)
	for _, book := range others {
		for _, n := range book.ByRole(recordv1.Role_ROLE_REPLICA) {
			if !base.Unreached(err) {
				return registered, err
			}
			registered, err = ask(from.Through(n.Address, n.SPKI))
		}
	}
	return registered, err
}

// registeredNodes lists every node of the certified ledger. A replica that was removed from the configuration counts
// as ended.
func registeredNodes(ctx context.Context, t *base.Target, f *base.TrustFlags) ([]founding.Registered, error) {
	list, err := ledgerNodes(ctx, t.History(), f)
	if err != nil {
		return nil, err
	}
	_, history, err := t.VerifiedHistory(ctx, f, "")
	if err != nil {
		return nil, err
	}
	registered := make([]founding.Registered, len(list.Nodes))
	for i, n := range list.Nodes {
		registered[i] = founding.Registered{ID: n.ID, Organisation: n.Organisation,
			Role: recordv1.Role(recordv1.Role_value["ROLE_"+strings.ToUpper(n.Role)]), SPKI: n.TLSSPKI,
			Ended: !n.InForce || change.Removed(history.Configurations, n.ID, n.Record)}
	}
	return registered, nil
}

func printLesson(a *base.App, l *founding.Lesson) error {
	if len(l.Changed) > 0 {
		a.Say("services reload their configuration by themselves")
	}
	var b strings.Builder
	escape.Fprintf(&b, "network  %s, %s\n", l.Book.Name, plural.Count(len(l.Book.Nodes), "node"))
	for _, id := range l.Gone {
		escape.Fprintf(&b, "  %-24s is gone\n", id)
	}
	for _, n := range l.Changed {
		next := "reload"
		if n.Restart {
			next = "restart"
		}
		escape.Fprintf(&b, "  %-24s %s: %s %s\n", n.ID, n.Config, next, n.Program)
	}
	for _, n := range l.Disputed {
		here, _ := l.Book.Node(n.ID) // the node is always in the book
		escape.Fprintf(&b, "  %-24s stays at %s; if the file is right, give --address %s=%s\n",
			n.ID, here.Address, n.ID, n.Address)
	}
	for _, r := range l.Unplaced {
		escape.Fprintf(&b, "  %-24s address unknown: ask %s for its member file, or get a current "+
			"network.json, and pass it to this command\n", r.ID, r.Organisation)
	}
	return a.Print(struct {
		*founding.Book
		Changed  []founding.Learnt     `json:"changed"`
		Gone     []string              `json:"gone"`
		Unplaced []founding.Registered `json:"address_unknown"`
	}{l.Book, l.Changed, l.Gone, l.Unplaced}, b.String())
}
