package founding

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// ErrJoined reports that the organisation has already joined a network.
var ErrJoined = errors.New("joined already")

// own returns the organisation that was initialised in dir, and its member file.
func own(dir string) (*Member, []byte, error) {
	names, err := listDir(dir)
	if err != nil {
		return nil, nil, err
	}
	found := memberFiles(names)
	switch len(found) {
	case 0:
		return nil, nil, fmt.Errorf("%s has no member file: create it with \"lacre init %s --organisation ID ...\"", dir,
			shell.Path(dir))
	case 1:
	default:
		return nil, nil, fmt.Errorf("%s has %d member files, want the directory of one organisation", dir, len(found))
	}
	return ReadMember(filepath.Join(dir, found[0]))
}

// Join sets up an organisation's directory for an assembled network. It verifies the network, compares the
// organisation's entry with the local keys, writes each node's configuration and initialises the replicas'
// ledgers. A directory can join only once.
//
// An organisation that is not a founder was added by a later change. It must supply the network id, and its
// replicas fetch the ledger with "lacre ledger join".
func Join(dir, networkDir, networkID string, operator Admin) (*Book, *Report, error) {
	if b, err := ReadBook(dir); err == nil {
		return nil, nil, fmt.Errorf("%w: %s already has a node of network %s, id %s; nothing was changed",
			ErrJoined, dir, b.Name,
			b.NetworkID)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, nil, err
	}
	m, text, err := own(dir)
	if err != nil {
		return nil, nil, err
	}
	d, files, report, err := assembled(networkDir, networkID)
	if err != nil {
		return nil, report, err
	}
	founder := d.member(m.Organisation) != nil
	if founder {
		if err := d.hasEntry(m.Organisation, text); err != nil {
			return nil, report, err
		}
	} else if report.Verdict != receipt.Verified {
		return nil, report, fmt.Errorf("network %s has no organisation %s among its founders. If it has joined since, "+
			"give the network's id to confirm that this is the right network",
			d.Terms.Name, m.Organisation)
	}
	if err := errors.Join(hasKeys(dir, m), operator.check(m)); err != nil {
		return nil, report, err
	}
	f := &Founded{Draft: d, Genesis: files.Genesis, Trust: report.trust, Book: d.Book()}
	if founder {
		return f.Book, report, f.install(dir, operator, m.Organisation)
	}
	return f.Book, report, f.follow(dir, operator, m)
}

// follow sets up the nodes of an organisation that joined after the network was founded.
func (f *Founded) follow(dir string, operator Admin, m *Member) error {
	if err := f.Book.learn(m.nodes(), nil); err != nil {
		return err
	}
	public, err := f.public(dir)
	if err != nil {
		return err
	}
	last := len(public) - 1
	files := public[:last:last]
	for _, n := range m.nodes() {
		_, text, err := f.Book.configText(dir, n, operator, true)
		if err != nil {
			return err
		}
		files = append(files, file{ConfigPath(dir, n.ID), text, 0o600})
	}
	if err := createSame(files...); err != nil {
		return err
	}
	if err := f.Book.configureCompanions(dir, f.Trust); err != nil {
		return err
	}
	return create(public[last])
}

// assembled reads and verifies a directory that "lacre network assemble" wrote.
func assembled(networkDir, networkID string) (*Draft, Files, *Report, error) {
	files, err := ReadFiles(networkDir)
	if err != nil {
		return nil, files, nil, err
	}
	for name, text := range map[string][]byte{TrustFile: files.Trust, BookFile: files.Book, DraftFile: files.Draft} {
		if text == nil {
			return nil, files, nil, fmt.Errorf("%s has no %s: give the directory that \"lacre network assemble\" wrote",
				networkDir, name)
		}
	}
	report := Verify(files, networkID)
	// A nil trust bundle means that the genesis was not read.
	if report.Verdict == receipt.Refuted || report.trust == nil {
		return nil, files, report, fmt.Errorf("network in %s: %s", networkDir, report.Verdict)
	}
	d, err := ParseDraft(files.Draft)
	return d, files, report, err
}

// hasKeys checks that the key files in dir match the member file.
func hasKeys(dir string, m *Member) error {
	var failures []error
	for _, n := range m.Nodes {
		for _, k := range n.keys() {
			path := filepath.Join(NodeDir(dir, n.ID), k.file)
			key, err := identity.ReadKey(path)
			if err == nil && publicOf(key) != *k.public {
				err = fmt.Errorf("%s has the public key %x, but the member file has %x", path, publicOf(key).Raw(),
					k.public.Raw())
			}
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

// install sets up the nodes of the given organisations, whose keys are in dir. It writes the public files,
// each node's configuration and each replica's ledger. network.json is written last.
func (f *Founded) install(dir string, operator Admin, organisations ...string) error {
	public, err := f.public(dir)
	if err != nil {
		return err
	}
	last := len(public) - 1
	if err := createSame(public[:last]...); err != nil {
		return err
	}
	for _, n := range f.Book.Nodes {
		if !slices.Contains(organisations, n.Organisation) {
			continue
		}
		if err := f.setUp(dir, n, operator); err != nil {
			return err
		}
	}
	if err := f.Book.configureCompanions(dir, f.Trust); err != nil {
		return err
	}
	return create(public[last])
}

// setUp writes a node's configuration and initialises a replica's ledger.
func (f *Founded) setUp(dir string, n Node, operator Admin) error {
	c, text, err := f.Book.configText(dir, n, operator, false)
	if err != nil {
		return err
	}
	if err := createSame(file{ConfigPath(dir, n.ID), text, 0o600}); err != nil {
		return err
	}
	if replica, ok := c.(*replica.Config); ok {
		return begin(*replica)
	}
	return nil
}

// configText returns the configuration of a node in dir, both ready for use and as file contents.
func (b *Book) configText(dir string, n Node, operator Admin, pinned bool) (any, []byte, error) {
	port, err := operator.of(n)
	if err != nil {
		return nil, nil, err
	}
	c, err := b.config(n, port, pinned)
	if err != nil {
		return nil, nil, err
	}
	if _, err := os.Stat(filepath.Join(NodeDir(dir, n.ID), p256Files.Key)); err == nil {
		*commonOf(c).p256 = p256Here
	}
	if err := config.Validate(c); err != nil {
		return nil, nil, fmt.Errorf("configuration of %s: %w", n.ID, err)
	}
	text, err := config.Example(c)
	return c, text, errors.Join(err, config.Place(ConfigPath(dir, n.ID), c))
}

// begin initialises a replica's ledger. It keeps the ledger that an interrupted attempt made for the same replica.
func begin(c replica.Config) error {
	if runtime.GOOS == "windows" { // the library of the Raft log cannot flush a directory there
		return errors.New("a replica cannot be set up on Windows; run the Linux build of lacre in WSL")
	}
	if err := datadir.Init(c, slog.New(slog.DiscardHandler)); !errors.Is(err, datadir.ErrInitialised) {
		return err
	}
	return nil
}

// createSame is like create but accepts an existing file with the same content, which an interrupted
// attempt may have left.
func createSame(files ...file) error {
	for _, f := range files {
		if existing, err := os.ReadFile(f.path); err == nil && bytes.Equal(existing, f.content) {
			continue
		}
		err := create(f)
		if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w: %s exists with different content. If an interrupted init wrote it (for another "+
				"network, or with other flags), move it elsewhere and run init again", ErrStanding, f.path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Install sets up the nodes of all organisations in one directory. It is meant for development networks.
func (f *Founded) Install(dir string, operator Admin) error {
	return f.install(dir, operator, f.Draft.organisations()...)
}
