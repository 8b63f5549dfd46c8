package operator

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/keysafe"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// nodeNew is the command line of `node new`.
type nodeNew struct {
	nodes              nodeFlags
	replaces, learn    []string
	key                base.RootKey
	network, networkID string
	medium, folder     string
	register           bool
	answers            statements.Answered
}

func newNodeNew(a *base.App) *cobra.Command {
	n := nodeNew{nodes: nodeFlags{}}
	c := a.Reading(&cobra.Command{
		Use:   "new DIR",
		Short: "Generate the keys for additional nodes of an organisation",
		Long: `Generates the keys, certificate, configuration and member file of each new node
in the organisation's directory. With --folder, it also registers the nodes.
"lacre network sync" then adds a replica to the quorum, and revokes the nodes
of --replaces.

On an empty machine, give --medium, a medium written by "lacre key backup". The
public files are copied from it; the private keys stay on the medium.

Without --folder, use the member file nodes/ID/ID.member with
"lacre node register" and "lacre network change draft --add-replica", and send
it to the other organisations for "lacre network learn". If the network has
changed since the medium was written, give --learn the network.json of another
organisation. If DIR has only the organisation's member file and keys, give
--network (written by "lacre network assemble") and --network-id to check it.

--enlist registers the nodes without a folder, creates a replica's data
directory ("lacre ledger join"), and revokes the nodes of --replaces, except a
replica that is still in the quorum. If no approval service answers, a replica in
DIR submits the registrations.

The command asks before it revokes a gateway and, with --folder, before it
signs. A script answers with --revoke-gateway and --yes.

If the command is interrupted or fails, run it again. It keeps the nodes that it
has made, and does what is left.

Exit code with --folder: 2 while something is awaited.`,
		Example: `  lacre node new institute --key institute/keys/institute.pem --endorser second=compute2.institute.example --folder shared
  lacre node new county --key county/keys/county.pem --replica replica-county=ledger.county.example
  lacre node new /var/lib/lacre --medium /media/a --key /media/a/keys/county.pem --replica replica-county-2=ledger.county.example --replaces replica-county --folder /mnt/shared`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !c.Flags().Changed("network") && n.networkID == "" {
				n.network = "" // LACRE_NETWORK alone does not ask DIR to join that network
			}
			if _, err := founding.ReadBook(args[0]); err == nil && n.network != "" {
				a.NoEffect(c, "on a directory that has joined a network", "network", "network-id")
			}
			return runNodeNew(c.Context(), a, &n, args[0])
		},
	})
	f := c.Flags()
	n.key.Flags(f)
	n.answers.Flags(f, statements.AboutOwnDrafts...)
	base.NetworkVar(c, &n.network, "`directory` that \"lacre network assemble\" wrote, if DIR has joined no "+
		"network yet (default with --network-id: $"+base.NetworkVariable+")")
	base.DigestVar(f, &n.networkID, "network-id", "with --network: the expected id of the network")
	f.StringArrayVar(&n.replaces, "replaces", nil, "`id` of a retired node that this one replaces (repeat)")
	f.StringVar(&n.medium, "medium", "",
		"`medium` that \"lacre key backup\" wrote, with the public files and the CA's key")
	f.StringArrayVar(&n.learn, "learn", nil, "`file` to pass to \"lacre network learn\" first (repeat)")
	f.BoolVar(&n.register, "enlist", false, "also register the nodes, and revoke those that they replace")
	f.StringVar(&n.folder, "folder", "", "shared `folder` through which \"lacre network sync\" continues")
	n.nodes.flags(f, "ID=", "")
	base.Rare(c, "passphrase-file", "signer", "network", "network-id", "learn", "enlist", "revoke-gateway")
	base.OnlyWith(c, "folder", "yes")
	base.IgnoredWith(c, "folder", "learn", "enlist")
	base.OnlyWith(c, "network", "network-id")
	return c
}

func runNodeNew(ctx context.Context, a *base.App, order *nodeNew, dir string) error {
	planned, err := order.nodes.parse()
	if err != nil {
		return base.Usage("%w", err)
	}
	if len(planned) == 0 {
		return base.Usage("give one --replica, --endorser, --gateway or --approval-service, or several")
	}
	if slices.ContainsFunc(planned, func(n founding.PlannedNode) bool { return n.ID == "" }) {
		return base.Usage("the node needs an id: give ID=HOST")
	}
	if order.medium != "" {
		if err := restoreDirectory(order.medium, dir); err != nil {
			return err
		}
	}
	if order.folder != "" {
		return order.runWithFolder(ctx, a, dir, planned)
	}
	replaces, err := order.update(ctx, a, dir, planned[0].ID)
	if err != nil {
		return err
	}
	basis, err := signers.FromDirectory(dir) // the root key may have been replaced since init
	if err != nil {
		return err
	}
	if order.register && basis == nil && order.network == "" {
		return base.Usage("--enlist needs a directory that has joined a network: give --medium or --network")
	}
	keys := founding.Offline{Passphrase: a.Passphrases(order.key.PassphraseFile), Medium: order.medium}
	if basis != nil {
		keys.InForce = basis.Config.Message
	}
	return order.key.Use(ctx, a, func(root crypto.Signer) error {
		keys.Root = root
		var added []*founding.Member
		for _, n := range planned {
			m, path, err := keys.AddNode(dir, n, time.Now())
			if err != nil {
				return err
			}
			node, err := equip(a, order, dir, m, path, replaces)
			if err != nil {
				return err
			}
			if err := a.Print(node, escape.Fields(node).text()); err != nil {
				return err
			}
			added, replaces = append(added, m), nil // the first node removes them from network.json
		}
		if !order.register {
			return nil
		}
		if err := enlist(ctx, operatorUser{a, order.answers}, dir, root, added, order.replaces); err != nil {
			return remedy.With(err, "the nodes' files are written; correct that and run this command again. "+
				"If the network has lost its approval service, see "+
				"docs/operate/incidents.md#no-approval-service-is-left")
		}
		return nil
	})
}

// runWithFolder implements `node new --folder`.
func (order *nodeNew) runWithFolder(ctx context.Context, a *base.App, dir string, nodes []founding.PlannedNode) error {
	if err := order.key.Check(); err != nil {
		return err
	}
	run, err := foldersync.Open(newSyncDesk(a, &base.Target{Dir: dir}, order.folder, order.key.Signing(),
		order.answers))
	if err != nil {
		return err
	}

	var made []*equippedNode
	err = run.AddNodes(ctx, foldersync.NodeRequest{
		Nodes:      nodes,
		Replaces:   order.replaces,
		Medium:     order.medium,
		Passphrase: a.Passphrases(order.key.PassphraseFile),
		Equip: func(member *founding.Member, memberFile string, displaced []string) error {
			node, err := equip(a, order, dir, member, memberFile, displaced)
			if err != nil {
				return err
			}
			made = append(made, node)
			if a.JSON {
				return nil // the node's object also has what is awaited, which is not known yet
			}
			return a.Print(node, escape.Fields(node).text())
		},
	})
	if err == nil {
		a.Say("continue with \"lacre network sync %s --folder %s\"", shell.Path(dir), shell.Path(order.folder))
		rememberAwaited(a, dir, order.folder, nil, run.Awaited())
		err = reportAwaited(a, run.Awaited())
	}
	if !a.JSON {
		return err
	}
	return a.Both(err, printNodesAsJSON(a, made, run.Awaited()))
}

// printNodesAsJSON prints one object for each node. Each object repeats the list awaited.
func printNodesAsJSON(a *base.App, nodes []*equippedNode, awaited []string) error {
	for _, node := range nodes {
		shown := struct {
			*equippedNode
			Awaited []string `json:"awaited"`
		}{node, append([]string{}, awaited...)}
		if err := a.Print(shown, ""); err != nil {
			return err
		}
	}
	return nil
}

// update brings the directory up to date before any key is made. It returns the replaced nodes that the address book
// still lists. firstID is the id of the first new node.
func (order *nodeNew) update(ctx context.Context, a *base.App, dir, firstID string) (listed []string, err error) {
	book, err := founding.ReadBook(dir)
	if errors.Is(err, fs.ErrNotExist) && len(order.learn) == 0 {
		return order.replaces, nil // Equip checks them against --network
	} else if err != nil {
		return nil, err
	}
	_, unmade := book.Node(firstID)
	if len(order.learn) > 0 {
		l := learnCommand{from: base.Target{Dir: dir}, gone: order.replaces}
		_, err := l.learn(ctx, a, order.learn)
		return nil, err
	}
	for _, id := range order.replaces {
		if _, err := book.Node(id); err == nil {
			listed = append(listed, id)
		} else if unmade != nil { // otherwise an earlier run has removed it
			return nil, base.Usage("--replaces: %w; nothing was changed", err)
		}
	}
	return listed, nil
}

// restoreDirectory fills the directory of an organisation on a new machine from a medium.
func restoreDirectory(medium, dir string) error {
	if err := keysafe.RestorePublic(medium, dir); err != nil {
		return err
	}
	nodes := founding.NodeDir(dir, "")
	if err := os.Mkdir(nodes, 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return os.Chmod(nodes, 0o711) //nolint:gosec // each service's user must reach its node's directory, which is private.
}

// An equippedNode is a new node as the command prints it.
type equippedNode struct {
	*founding.Member
	P256SPKI   string `json:"p256_spki,omitempty"`
	MemberFile string `json:"member_file"`
	Config     string `json:"config,omitempty"`
}

func (e *equippedNode) text() string {
	n := e.Nodes[0]
	text := escape.Sprintf("node         %s of %s at %s\nSPKI         %s\n", n.ID, e.Organisation, n.Address, n.SPKI)
	if e.P256SPKI != "" {
		text += "P-256 SPKI   " + e.P256SPKI + "\n"
	}
	text += "member file  " + e.MemberFile + "\n"
	if e.Config != "" {
		text += "config       " + e.Config + "\n"
	}
	return text
}

// equip writes the configuration of a new node. path is the node's member file.
func equip(a *base.App, order *nodeNew, dir string, m *founding.Member, path string,
	replaces []string) (*equippedNode, error) {
	n := m.Nodes[0]
	configuration, err := founding.Equip(dir, order.network, order.networkID, m, replaces)
	switch {
	case errors.Is(err, fs.ErrNotExist) && order.network == "":
		a.Say("%s has joined no network yet, so the node has no configuration: give --network to make one", dir)
	case err != nil && configuration != "":
		learn := "lacre network learn " + shell.Path(path)
		for _, id := range replaces {
			learn += " --without " + id
		}
		err = fmt.Errorf("the files of %s are written, but the other nodes do not know it: %w", n.ID, err)
		return nil, remedy.With(err, fmt.Sprintf(`correct that, then run "%s --network %s"`, learn, shell.Path(dir)))
	case err != nil:
		return nil, fmt.Errorf("the keys and the member file %s are written, but not the configuration: %w", path, err)
	}
	pin, err := founding.P256Pin(dir, n.ID)
	if err != nil {
		return nil, err
	}
	if pin == "" {
		a.Say("the node has no P-256 key, which BoringSSL and Mbed TLS need, because the organisation's CA has "+
			"none: \"lacre certificate issue %s %s --p256\" makes both", shell.Path(dir), n.ID)
	}
	return &equippedNode{Member: m, P256SPKI: pin, MemberFile: path, Config: configuration}, nil
}
