package founding

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
)

// Files in the directories of companions.
const (
	plannedFile     = "planned.yaml" // the Companion, until the network is founded
	observerKeyFile = "observer.pem"
	tsaFile         = "tsa"
	authoritiesFile = "authorities.pem"
	feederKeyFile   = "key.pem"
)

// A Companion is a process that follows the ledger but is not registered on it: the web site, the mirror or the feeder.
type Companion struct {
	Name        string `yaml:"name" doc:"site, mirror or feeder"`
	Listen      string `yaml:"listen" doc:"host:port to listen on; for the mirror, its admin port"`
	BehindProxy bool   `yaml:"behind_proxy" doc:"true if a reverse proxy terminates TLS for the site"`
}

// Validate returns an error unless a configuration can be written for c.
func (c Companion) Validate() error {
	if err := config.CheckListen(c.Listen); err != nil {
		return err
	}
	port, err := c.admin()
	if err != nil {
		return err
	}
	switch c.Name {
	case companion.Site:
		return public.Server{Listen: c.Listen, BehindProxy: c.BehindProxy}.Validate()
	case companion.Mirror, companion.Feeder:
		return config.Validate(&port)
	}
	return fmt.Errorf("%.80q is not site, mirror or feeder", c.Name)
}

func (c Companion) admin() (admin.Config, error) {
	if c.Name == companion.Mirror {
		return admin.Config{Listen: c.Listen}, nil
	}
	return Admin{}.of(Node{ID: c.Name, Address: c.Listen})
}

// CompanionPlan lists the companions that [AddCompanions] sets up.
type CompanionPlan struct {
	Companions []Companion
	// TSA has the URLs of the feeder's time-stamping authorities, one per line, and Authorities has their
	// certificates. Without them, the feeder uses the files that its directory already has.
	TSA, Authorities []byte
}

// AddCompanions writes the files of the planned companions, and keeps every file that exists. If the organisation in
// dir has no network yet, [Join] writes the configurations later.
func AddCompanions(dir string, plan CompanionPlan) error {
	book, err := ReadBook(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if _, _, err = own(dir); err != nil {
			return fmt.Errorf("%s has neither a network nor an organisation: add --network NETDIR, with the directory "+
				"of the network's public files", dir)
		}
	}
	if err != nil {
		return err
	}
	for _, c := range plan.Companions {
		if err := plan.prepare(dir, c); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	if book == nil {
		return nil
	}
	bundle, err := trustfile.Read(filepath.Join(dir, TrustFile))
	if err != nil {
		return err
	}
	return book.configureCompanions(dir, bundle)
}

// prepare writes those files of a companion that do not depend on the network.
func (p CompanionPlan) prepare(dir string, c Companion) error {
	if err := c.Validate(); err != nil {
		return err
	}
	home := companion.Dir(dir, c.Name)
	if exists(filepath.Join(home, "signing.pem")) {
		return fmt.Errorf("%w: %s belongs to a node with the id %s; use another directory, with --network NETDIR",
			ErrStanding, home, c.Name)
	}
	if err := makeCompanionDir(dir, c.Name); err != nil {
		return err
	}
	if c.Name == companion.Feeder && p.TSA != nil {
		urls := file{filepath.Join(home, tsaFile), p.TSA, 0o600}
		certificates := file{filepath.Join(home, authoritiesFile), p.Authorities, 0o644}
		if err := createOwned(urls, certificates); err != nil {
			return err
		}
	}
	if exists(companion.Path(dir, c.Name)) {
		return nil
	}
	if c.Name == companion.Mirror {
		if err := ensureKey(filepath.Join(home, observerKeyFile)); err != nil {
			return err
		}
	}
	text, err := config.Example(&c)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(home, plannedFile), text, 0o600)
}

// makeCompanionDir creates a companion's directory. At the first start, systemd gives it to the service's user.
func makeCompanionDir(dir, name string) error {
	home := companion.Dir(dir, name)
	if name == companion.Feeder {
		return os.MkdirAll(home, 0o755) //nolint:gosec // the site reads the folder public in it.
	}
	if err := os.MkdirAll(home, 0o700); err != nil {
		return err
	}
	nodes, err := os.Stat(filepath.Dir(home))
	if err != nil {
		return err
	}
	return os.Chmod(filepath.Dir(home), nodes.Mode()|0o011) // the service's user must reach its directory
}

func ensureKey(path string) error {
	if exists(path) {
		return nil
	}
	if _, err := keyfile.GenerateKey(path, keyfile.Ed25519); err != nil {
		return err
	}
	return durable.OwnLike(path, filepath.Dir(path))
}

// createOwned is like createSame but gives each file to the owner of its directory. systemd does not change the owners
// of files in a directory that already belongs to the service's user.
func createOwned(files ...file) error {
	for _, f := range files {
		if err := createSame(f); err != nil {
			return err
		}
		if err := durable.OwnLike(f.path, filepath.Dir(f.path)); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// configureCompanions writes the configuration of each companion that is planned in dir.
func (b *Book) configureCompanions(dir string, bundle *trust.Bundle) error {
	for _, name := range companion.Names {
		planned := filepath.Join(companion.Dir(dir, name), plannedFile)
		if !exists(planned) {
			continue
		}
		var c Companion
		if err := config.Load(planned, &c); err != nil {
			return err
		}
		if err := b.configureCompanion(dir, c, bundle); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := os.Remove(planned); err != nil {
			return err
		}
	}
	return nil
}

func (b *Book) configureCompanion(dir string, c Companion, bundle *trust.Bundle) error {
	home := companion.Dir(dir, c.Name)
	path := companion.Path(dir, c.Name)
	if exists(path) { // an interrupted run wrote it
		return durable.OwnLike(path, home)
	}
	settings, err := b.companionConfig(home, c)
	if err != nil {
		return err
	}
	if err := config.Validate(settings); err != nil {
		return err
	}
	text, err := config.Example(settings)
	if err != nil {
		return err
	}
	trustCopy := filepath.Join(home, TrustFile) // a container mounts only this directory
	if c.Name != companion.Site && !exists(trustCopy) {
		if err := createOwned(file{trustCopy, bundle.Bytes(), 0o644}); err != nil {
			return err
		}
	}
	return createOwned(file{path, text, 0o600})
}

// companionConfig returns the configuration of the companion whose directory is home.
func (b *Book) companionConfig(home string, c Companion) (any, error) {
	port, err := c.admin()
	if err != nil {
		return nil, err
	}
	switch c.Name {
	case companion.Site:
		site := &public.Config{
			Server: public.Server{Listen: c.Listen, BehindProxy: c.BehindProxy},
			Ledger: b.followerConfig(),
			Daily:  besideConfig("../../daily"),
			Admin:  port,
		}
		if exists(filepath.Join(home, "..", "..", companion.Feeder)) {
			site.Witnesses = besideConfig("../../" + companion.Feeder + "/" + feeder.PublicDir)
		}
		for _, e := range b.ByRole(recordv1.Role_ROLE_ENDORSER) {
			site.Endorsers = append(site.Endorsers, public.Endorser{Address: e.Address, SPKI: e.SPKI})
		}
		return site, nil
	case companion.Mirror:
		return &mirror.Config{
			Database: mirror.Database{SQLite: besideConfig("lacre.db")},
			Trust:    besideConfig(TrustFile),
			Ledger:   b.followerConfig(),
			TLSKey:   besideConfig(observerKeyFile),
			Admin:    port,
		}, nil
	}
	feed := &feeder.ServiceConfig{Dir: config.Here, Trust: besideConfig(TrustFile), Ledger: b.followerConfig(),
		Listen: c.Listen, Admin: port}
	if exists(filepath.Join(home, tsaFile)) {
		feed.Timestamps.URLFile = besideConfig(tsaFile)
		feed.Timestamps.Authorities = besideConfig(authoritiesFile)
	}
	if exists(filepath.Join(home, feeder.PolicyFile)) && exists(filepath.Join(home, feederKeyFile)) {
		feed.Witnesses.Policy = besideConfig(feeder.PolicyFile)
		feed.Witnesses.Key = besideConfig(feederKeyFile)
	}
	return feed, nil
}

// CompanionSetup describes a companion that is planned or configured in a directory.
type CompanionSetup struct {
	Name        string   `json:"name"`
	Config      string   `json:"config,omitempty"` // empty until the network is founded
	Command     string   `json:"command,omitempty"`
	Unit        string   `json:"unit,omitempty"`
	ObserverKey string   `json:"observer_key,omitempty"` // file of the key with which the mirror reads
	Missing     []string `json:"missing,omitempty"`      // what the operator must still configure
}

// Companions describes the companions that [AddCompanions] manages in dir.
func Companions(dir string) []CompanionSetup {
	var list []CompanionSetup
	for _, name := range companion.Names {
		home := companion.Dir(dir, name)
		setup := CompanionSetup{Name: name}
		if key := filepath.Join(home, observerKeyFile); exists(key) {
			setup.ObserverKey = key
		}
		if path := companion.Path(dir, name); exists(path) {
			setup.Config = path
			setup.Command = companion.Command(name, path)
			setup.Unit = companion.Unit(name, path)
			setup.Missing = missingSettings(name, path)
		} else if !exists(filepath.Join(home, plannedFile)) {
			continue
		}
		list = append(list, setup)
	}
	return list
}

// missingSettings returns what the configuration at path lacks.
func missingSettings(name, path string) (missing []string) {
	settings := companion.Empty(name)
	if err := config.Load(path, settings); err != nil {
		return []string{err.Error()}
	}
	feed, ok := settings.(*feeder.ServiceConfig)
	if !ok {
		return nil
	}
	home := filepath.Dir(path)
	if !feed.Timestamps.Enabled() && exists(filepath.Join(home, tsaFile)) {
		missing = append(missing, fmt.Sprintf("to obtain time stamps, set timestamps.url_file to %s and "+
			"timestamps.authorities to %s in %s", besideConfig(tsaFile), besideConfig(authoritiesFile), path))
	}
	if !feed.Witnesses.Enabled() && exists(filepath.Join(home, feeder.PolicyFile)) {
		missing = append(missing, fmt.Sprintf("to ask the witnesses, set witnesses.policy to %s and witnesses.key to "+
			"%s in %s", besideConfig(feeder.PolicyFile), besideConfig(feederKeyFile), path))
	}
	if len(missing) == 0 && !feed.Timestamps.Enabled() && !feed.Witnesses.Enabled() {
		missing = append(missing, "it does not start until you set timestamps or witnesses in "+path+
			" (docs/operate/timestamps.md, docs/operate/witnesses.md)")
	}
	return missing
}

// CopyNetwork verifies the network in networkDir and copies its public files to dir, for a party that runs companions
// but no node. It changes nothing if dir has that network already.
func CopyNetwork(dir, networkDir, networkID string) (*Report, error) {
	draft, files, report, err := assembled(networkDir, networkID)
	if err != nil {
		return report, err
	}
	network := &Founded{Draft: draft, Genesis: files.Genesis, Trust: report.trust, Book: draft.Book()}
	if book, err := ReadBook(dir); err == nil {
		if book.NetworkID != network.Book.NetworkID {
			return nil, fmt.Errorf("%w: %s has network %s, but %s has %s; choose another directory", ErrJoined, dir,
				book.NetworkID, networkDir, network.Book.NetworkID)
		}
		return report, nil
	}
	copies, err := network.public(dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // each service's user must reach its directory.
		return nil, err
	}
	if err := createSame(copies...); err != nil {
		return nil, err
	}
	return report, nil
}
