package operator

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// initialise is the command line of `init`.
type initialise struct {
	organisation        string
	nodes               nodeFlags
	evidenceKey, folder string
	network, networkID  string
	admin               []string

	companionFlags companionFlags
	companions     founding.CompanionPlan // from companionFlags

	encrypt                 bool
	passphraseFile, program string
}

// NewInit returns the command "lacre init".
func NewInit(a *base.App) *cobra.Command {
	i := initialise{nodes: nodeFlags{}}
	c := a.Reading(&cobra.Command{
		Use:   "init DIR",
		Short: "Generate an organisation's keys, then set up its nodes",
		Long: `With --organisation, it generates the organisation's root key, its CA,
keys and certificates for its nodes, and a member file for the other
organisations. Give each node as [ID=]HOST[:PORT], and each replica as
[ID=]HOST[:PORT[,RAFTPORT]]; "lacre ports" lists the default ports.

The member file lists each node's address and is signed by every key in it.

The root key signs for your organisation. --encrypt protects it and the CA key
with a passphrase; --signer uses a key that never leaves its token. Node keys
are not encrypted, because nodes start unattended.

The CA is only for other TLS tools. Inside the network it grants nothing: a
node's role comes from the registration of its key on the ledger.

If you do not use "lacre network sync", run it again after the network is
founded. With --network, it verifies the files that "lacre network assemble"
wrote, compares them with the keys in DIR, writes the configuration of each node
and creates the ledger of each replica. This step does not need the root key:
keep it offline.

--site, --mirror and --feeder set up the web site, a mirror and the feeder.
Give them with --organisation, or alone at any later time. A party without nodes
adds --network. To choose an address, write --site=HOST:PORT. For time stamps,
the feeder needs --tsa and --authorities.

It never overwrites a file and opens no connection.`,
		Example: `  lacre init institute --organisation institute --replica ledger.institute.example --endorser compute.institute.example --encrypt
  lacre init operator --organisation operator --replica 10.0.0.5 --endorser 10.0.0.5 --gateway meters.operator.example:443
  lacre init institute --network network --network-id HEX
  lacre init institute --site --mirror`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return i.run(c.Context(), a, args[0]) },
	})
	f := c.Flags()
	f.StringVar(&i.organisation, "organisation", "", "`id` of the organisation: a-z, 0-9, '-' and '.'")
	i.nodes.flags(f, "[ID=]", " that it runs")
	base.PublicKeyVar(f, &i.evidenceKey, "evidence-key",
		"file of the public key (\"lacre evidence key\") with which meters encrypt evidence for this organisation")
	f.BoolVar(&i.encrypt, "encrypt", false, "protect the root and CA keys with a passphrase")
	base.PassphraseVar(f, &i.passphraseFile)
	f.StringVar(&i.program, "signer", "", "`command` line of an external signer for the root key, such as for an HSM "+
		"(docs/adr/0009); no key file is written")
	f.StringVar(&i.folder, "folder", "", "with --organisation: shared `folder` in which to publish the member file")
	f.StringVar(&i.network, "network", "", "`directory` that \"lacre network assemble\" wrote")
	base.DigestVar(f, &i.networkID, "network-id",
		"with --network: the expected id of the network, as \"lacre network sign\" printed it")
	f.StringArrayVar(&i.admin, "admin", nil, "with --network: ID=HOST:PORT of a node's admin port, or ID= to disable "+
		"it (default: loopback, the gRPC port + 2)")
	c.PreRun = func(c *cobra.Command, _ []string) { a.WarnOfTypedEvidenceKey(c) }
	base.Rare(c, "evidence-key", "passphrase-file", "signer", "admin")
	i.companionFlags.declare(c)
	return c
}

func (i *initialise) run(ctx context.Context, a *base.App, dir string) (err error) {
	i.companions, err = i.companionFlags.plan()
	if err != nil {
		return err
	}
	switch {
	case i.organisation != "" && i.network == "":
		return runInitialise(ctx, a, i, dir)
	case i.organisation == "" && (i.network != "" || len(i.companions.Companions) > 0):
		return runJoin(a, i, dir)
	}
	return base.Usage("give --organisation ID to make its keys, or --network NETDIR to set up its nodes; " +
		"--site, --mirror and --feeder also work alone")
}

func runInitialise(ctx context.Context, a *base.App, i *initialise, dir string) error {
	if i.networkID != "" || len(i.admin) > 0 {
		return base.Usage("--network-id and --admin need --network")
	}
	if i.passphraseFile != "" && !i.encrypt {
		return base.Usage("--passphrase-file needs --encrypt")
	}
	plan, err := i.plan()
	if err != nil {
		return base.Usage("%w", err)
	}
	if err := founding.CheckEmpty(dir); err != nil {
		return err
	}
	var shared *foldersync.SharedFolder
	if i.folder != "" {
		shared, err = foldersync.ReadSharedFolder(diskFolder{a, i.folder}, a, dir)
		if err != nil {
			return err
		}
	}
	if i.encrypt {
		if plan.Passphrase, err = a.NewPassphrase("the keys of "+plan.Organisation, i.passphraseFile); err != nil {
			return err
		}
	}
	var m *founding.Member
	create := func(_ string, root crypto.Signer) (err error) {
		plan.RootKey = root
		m, err = founding.Initialise(dir, plan, time.Now())
		return err
	}
	if i.program != "" {
		err = (&base.Signing{Programs: []string{i.program}}).Each(ctx, a, create)
	} else {
		err = create("", nil)
	}
	if err != nil {
		return err
	}
	if err := founding.AddCompanions(dir, i.companions); err != nil {
		return fmt.Errorf("the keys were made; repeat the command with only --site, --mirror or --feeder: %w", err)
	}
	companions := founding.Companions(dir)
	adviseOnCompanions(a, companions)
	path := founding.MemberPath(dir, m.Organisation)
	if i.folder == "" {
		sayFolded(a, "give %s to the other organisations", path)
	} else if err := shared.PublishMember(path); err != nil {
		return fmt.Errorf("the keys were made, but \"lacre network sync\" must publish the member file: %w", err)
	}
	if i.program == "" {
		sayFolded(a, "the root key signs for your organisation: move it off this machine with "+
			"\"lacre key backup %s --out MEDIUM\"", shell.Path(dir))
	}
	if i.program == "" && !i.encrypt {
		sayFolded(a, "keys/%s.pem is not encrypted: anyone who reads the file can sign; "+
			"--encrypt makes one with a passphrase",
			m.Organisation)
	}
	sayFolded(a, "next: run \"lacre network sync %s --folder %s\"",
		shell.Path(dir), shell.Path(cmp.Or(i.folder, "SHARED")))
	var b strings.Builder
	escape.Fprintf(&b, "organisation  %s\nroot key      %x\nmember file   %s\n", m.Organisation, m.RootKey.Raw(), path)
	pins, err := founding.P256Pins(dir)
	if err != nil {
		return err
	}
	for _, n := range m.Nodes {
		escape.Fprintf(&b, "  %-24s %-22s SPKI  %s\n  %-47s P-256 %s\n", n.ID, n.Address, n.SPKI, "", pins[n.ID])
	}
	return a.Print(struct {
		*founding.Member
		P256Pins   map[string]string         `json:"p256_spki"`
		Dir        string                    `json:"dir"`
		MemberFile string                    `json:"member_file"`
		Companions []founding.CompanionSetup `json:"companions,omitempty"`
	}{m, pins, dir, path, companions}, b.String()+listCompanions(companions))
}

func runJoin(a *base.App, i *initialise, dir string) error {
	step := "--network"
	if i.network == "" {
		step = "without --organisation, --" + i.companions.Companions[0].Name
	}
	if i.encrypt || i.passphraseFile != "" || i.program != "" || i.folder != "" {
		return base.Usage("%s needs no root key: leave out --encrypt, --passphrase-file, --signer and --folder", step)
	}
	if nodes, err := i.nodes.parse(); err != nil || len(nodes) > 0 || i.evidenceKey != "" {
		return base.Usage("%s cannot be combined with nodes or an evidence key: these come from the signed member "+
			"file", step)
	}
	if len(i.companions.Companions) == 0 {
		return i.join(a, dir)
	}
	if i.network == "" || hasFile(dir, founding.BookFile) || !hasFile(dir, "*.member") {
		return runAddCompanions(a, i, dir)
	}
	if err := founding.AddCompanions(dir, i.companions); err != nil {
		return err
	}
	return i.join(a, dir)
}

// hasFile reports whether a name in dir matches pattern.
func hasFile(dir, pattern string) bool { return len(userdir.Glob(dir, pattern)) > 0 }

// join verifies an assembled network, and sets up the nodes in dir.
func (i *initialise) join(a *base.App, dir string) error {
	operator, err := parseAdminPorts(i.admin)
	if err != nil {
		return err
	}
	book, report, err := founding.Join(dir, i.network, i.networkID, operator)
	if err != nil {
		if report != nil {
			a.Say("%s", escape.Block(escape.Fields(report).Text()))
		}
		return err
	}
	if i.networkID == "" {
		sayFolded(a, "the network's id was not checked: compare it with the id that "+
			"\"lacre network sign\" printed, or give --network-id")
	}
	return printJoined(a, dir, book, report)
}

// printJoined shows the network that dir has joined, and the nodes that were set up.
func printJoined(a *base.App, dir string, book *founding.Book, report *founding.Report) error {
	var b strings.Builder
	escape.Fprintf(&b, "network  %s\n         id %s\ntrust    digest %s\ngenesis  SHA-256 %s\n",
		book.Name, book.NetworkID,
		report.TrustDigest, report.GenesisDigest)
	type set struct {
		ID      string `json:"id"`
		Program string `json:"program"`
		Config  string `json:"config"`
	}
	here := []set{}
	for _, n := range book.Nodes {
		path := founding.ConfigPath(dir, n.ID)
		if _, err := os.Stat(path); err == nil {
			here = append(here, set{n.ID, founding.Program(n.Role), path})
			escape.Fprintf(&b, "  %s -config %s\n", founding.Program(n.Role), shell.Path(path))
		}
	}
	companions := founding.Companions(dir)
	adviseOnCompanions(a, companions)
	return a.Print(struct {
		*founding.Book
		TrustDigest   string                    `json:"trust_digest"`
		GenesisDigest string                    `json:"genesis_sha256"`
		Here          []set                     `json:"here"` // the nodes that were set up
		Companions    []founding.CompanionSetup `json:"companions,omitempty"`
	}{book, report.TrustDigest, report.GenesisDigest, here, companions}, b.String()+listCompanions(companions))
}

// plan returns the nodes to set up, from the command line.
func (i *initialise) plan() (founding.Plan, error) {
	p := founding.Plan{Organisation: i.organisation, EvidenceKey: founding.EvidenceKey(i.evidenceKey)}
	var err error
	if p.Nodes, err = i.nodes.parse(); len(p.Nodes) == 0 {
		err = errors.New("no node is given: an organisation runs at least one --replica, --endorser, --gateway or " +
			"--approval-service")
	}
	p.NameNodes()
	return p, err
}
