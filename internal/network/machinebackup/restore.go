package machinebackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

const replaceAdvice = "use a newer backup, or replace the node: docs/operate/change.md#replace-a-lost-machine"

// parentMode lets services pass through the directories that a restore creates above their files.
const parentMode = 0o755

type restorer struct {
	from    *generation
	dir     string
	facts   Facts
	layout  *layout
	report  *Report
	owners  owners
	buckets map[string]bucket.Store
	retired []string // nodes whose saved signing keys are no longer in force
	erased  int
	differ  int // existing files that differ from their copies
}

// Restore puts the missing files of a backup into dir, an absolute path, and back at their paths outside it. Once dir
// has the network's public files, Restore calls ask for the current facts. The report lists what was not restored.
func Restore(ctx context.Context, backupDir, dir string, ask func() Facts) (_ *Report, err error) {
	from, err := openExisting(backupDir)
	if err != nil {
		return nil, err
	}
	r := &restorer{from: from, dir: dir, report: from.report(), owners: owners{}, buckets: map[string]bucket.Store{}}
	defer func() {
		for _, store := range r.buckets {
			err = errors.Join(err, store.Close())
		}
	}()
	for _, problem := range from.Problems {
		r.note("an earlier copy is used, if there is one, because %s", problem)
	}
	r.report.FromIncomplete = len(from.Problems) > 0
	r.report.Problems = nil
	if from.NeedsCold {
		r.note("the ledger needs its cold storage; if that is lost, see docs/operate/incidents.md#cold-storage")
	}
	if err := r.checkTarget(); err != nil {
		return nil, err
	}
	var later []string
	for _, name := range from.names() {
		switch e := from.Entries[name]; {
		case e.isDir():
			if err := r.restoreDirectory(name, e); err != nil {
				return nil, err
			}
		case e.Kind == kindFile && filepath.Dir(name) == insideArea:
			r.fail(r.restoreFile(name, e))
		default:
			later = append(later, name)
		}
	}
	r.facts = ask()
	r.facts.Ended = append(r.facts.Ended, from.Ended...)
	for _, name := range later {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		r.fail(r.restoreEntry(ctx, name))
	}
	for _, service := range r.readServices() {
		r.fail(r.prepareService(service))
	}
	if home := filepath.Join(dir, feederDir); exists(home) && !exists(filepath.Join(home, "config.yaml")) {
		r.note("the feeder has no config.yaml; start it with its earlier flags or systemd drop-in")
	}
	if r.erased > 0 {
		r.note("left out %s of evidence whose erasure the ledger orders", plural.Count(r.erased, "piece"))
	}
	if r.differ > 0 {
		r.note("kept %s with other content than in the backup", plural.Count(r.differ, "existing file"))
	}
	return r.report, nil
}

func (r *restorer) note(format string, args ...any) {
	r.report.Notes = append(r.report.Notes, fmt.Sprintf(format, args...))
}

func (r *restorer) fail(err error) {
	if err != nil {
		r.report.Problems = append(r.report.Problems, err.Error())
	}
}

// checkTarget refuses to mix the backup with another network's files, or with another series of time stamps.
func (r *restorer) checkTarget() error {
	if within(resolved(filepath.Dir(r.from.dir)), resolved(r.dir)) {
		return remedy.With(fmt.Errorf("%s is inside the backup", r.dir), "give --out the organisation's directory")
	}
	if book, err := founding.ReadBook(r.dir); err == nil && book.NetworkID != r.from.NetworkID {
		return remedy.With(fmt.Errorf("%s belongs to network %s, and the backup to %s", r.dir, book.NetworkID,
			r.from.NetworkID), "give another backup, or an empty directory")
	}
	for name, e := range r.from.Entries {
		if e.Kind != kindStamp || filepath.Ext(name) == "" { // the index and the retirements grow
			continue
		}
		path := pathOf(r.dir, name)
		if sum, err := hashOf(serviceOpener(path)); err == nil && sum != e.SHA256 {
			return remedy.With(fmt.Errorf("%s differs from the time stamp in the backup", path),
				"stop the feeder, move its folder of stamps elsewhere and keep it, and run the command again")
		}
	}
	return nil
}

func (r *restorer) restoreDirectory(name string, e entry) error {
	path := pathOf(r.dir, name)
	root, err := safepath.MakeDir(path, parentMode)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // nothing is buffered.
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	if children, _ := dir.ReadDir(2); slices.ContainsFunc(children, isContent) { // one may be lost+found
		return dir.Close()
	}
	if err := errors.Join(r.owners.apply(dir, e.Owner, e.Mode), dir.Close()); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

func isContent(child os.DirEntry) bool { return child.Name() != portable.LostAndFound }

func (r *restorer) restoreEntry(ctx context.Context, name string) error {
	switch e := r.from.Entries[name]; {
	case e.Kind == kindLedger: // see restoreLedger
		return nil
	case e.Kind == kindKey:
		return r.restoreKey(name, e)
	case e.Kind == kindEvidence && r.facts.erased(r.from.path(name)):
		r.erased++
		return nil
	case e.Bucket != "":
		return r.restoreObject(ctx, name, e)
	default:
		return r.restoreFile(name, e)
	}
}

// restoreFile creates a missing file atomically.
func (r *restorer) restoreFile(name string, e entry) error {
	path := pathOf(r.dir, name)
	if exists(path) {
		sum, err := hashOf(serviceOpener(path))
		if err != nil || sum == e.SHA256 {
			return err
		}
		if e.Kind == kindEvidence || e.Kind == kindModule {
			return fmt.Errorf("%s is damaged; move it elsewhere, and run the command again", path)
		}
		r.differ++
		return nil
	}
	if err := r.from.checkFile(name); err != nil {
		return err
	}
	if err := r.createFile(path, name, e); err != nil {
		return fmt.Errorf("%s was not restored: %w", path, err)
	}
	return durable.SyncDir(filepath.Dir(path))
}

// createFile copies a saved file to path.
func (r *restorer) createFile(path, name string, e entry) error {
	source, err := os.Open(r.from.path(name))
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // opened for reading.
	return r.writeFile(path, source, e)
}

// writeFile creates a file with the owner and mode of e. It holds the directory open, so that a new link cannot
// redirect a step.
func (r *restorer) writeFile(path string, source io.Reader, e entry) error {
	const temporary = ".restoring.0.tmp"
	parent, err := safepath.MakeDir(filepath.Dir(path), parentMode)
	if err != nil {
		return err
	}
	defer parent.Close() //nolint:errcheck // nothing is buffered.

	if err := parent.RemoveAll(temporary); err != nil { // left by an interrupted restore
		return err
	}
	file, err := parent.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, source)
	if err := errors.Join(err, r.owners.apply(file, e.Owner, e.Mode), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, parent.Remove(temporary))
	}
	return parent.Rename(temporary, filepath.Base(path))
}

func removeRestored(path string) error {
	parent, err := safepath.OpenDir(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(parent.Remove(filepath.Base(path)), parent.Close())
}

// restoreKey restores a key unless it is retired. An outdated TLS key stays, because a renewal replaces it.
func (r *restorer) restoreKey(name string, e entry) error {
	if r.facts.ended(e.Node) {
		return nil
	}
	path := pathOf(r.dir, name)
	existed := exists(path)
	if err := r.restoreFile(name, e); err != nil {
		return err
	}
	err := r.facts.checkKey(path, e)
	if !errors.Is(err, errOtherKey) {
		return err
	}
	if e.Setting == "tls_key" {
		return fmt.Errorf("%w; use a newer backup, or start the node and renew the key: "+
			"docs/operate/change.md#give-a-node-a-new-tls-key", err)
	}
	r.retired = append(r.retired, e.Node)
	err = fmt.Errorf("%w; %s", err, replaceAdvice)
	if existed {
		return err
	}
	return errors.Join(err, removeRestored(path))
}

func (r *restorer) restoreObject(ctx context.Context, name string, e entry) (err error) {
	store := r.buckets[e.Bucket]
	if store == nil {
		if store, err = bucket.OpenExisting(e.Bucket); err != nil {
			return err
		}
		r.buckets[e.Bucket] = store
	}
	piece := filepath.Base(name)
	if has, err := store.Has(ctx, piece); err != nil || has {
		return err
	}
	if err := r.from.checkFile(name); err != nil {
		return err
	}
	file, err := os.Open(r.from.path(name))
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		err = store.Put(ctx, piece, file, info.Size())
	}
	return errors.Join(err, file.Close())
}

// readServices reads the restored configurations, and collects their claims.
func (r *restorer) readServices() []*service {
	var services []*service
	for _, file := range configFiles(r.dir) {
		service, err := readService(r.dir, file)
		if err != nil {
			r.fail(fmt.Errorf("%s: %w", file, err))
			continue
		}
		services = append(services, service)
	}
	r.layout = newLayout(r.dir, filepath.Dir(r.from.dir), services, r.facts)
	return services
}

// prepareService restores a replica's ledger, and lists the unit of a service that can start.
func (r *restorer) prepareService(service *service) error {
	switch id := service.nodeID(); {
	case slices.Contains(r.from.Ended, id), slices.Contains(r.retired, id):
		return nil
	case r.facts.ended(id):
		r.note("%s has ended, so its keys were not restored; if its successor is lost too, %s", id, replaceAdvice)
		return nil
	case service.program == "ledger":
		if err := r.restoreLedger(service); err != nil {
			return fmt.Errorf("the ledger of %s was not restored: %w", id, err)
		}
		if err := r.recordConfiguration(service); err != nil {
			r.note(`"lacre status" will not report that the backup of %s is outdated: %v`, id, err)
		}
	}
	for _, one := range service.settings {
		if strings.HasSuffix(one.Name, "key") && !exists(one.Value) {
			return fmt.Errorf("%s cannot start without %s; %s", service.unit(), one.Value, replaceAdvice)
		}
	}
	if id := service.nodeID(); slices.Contains(r.facts.Lapsed, id) {
		r.note("%s is restored, but its registration is not in force; to reinstate it, see docs/operate/keys.md", id)
		return nil
	}
	r.report.Units = append(r.report.Units, service.unit())
	return nil
}

// restoreLedger restores a missing ledger with datadir.Restore, which applies rule C7.
func (r *restorer) restoreLedger(service *service) error {
	if err := service.checkLedgerLinks(); err != nil {
		return err
	}
	var c replica.Config
	if err := config.Load(service.file, &c); err != nil {
		return err
	}
	c.DataDir = service.get("data_dir")
	c.Cold.Store = service.store("cold.store")
	kept := exists(c.StoreDir())
	if kept {
		r.note("kept the existing ledger of %s; to replace it, move %s away first", c.NodeID, c.DataDir)
	}
	if kept && exists(c.RaftDir()) {
		return nil
	}
	names := r.from.names()
	at := slices.IndexFunc(names, func(name string) bool {
		return r.from.Entries[name].Kind == kindData && r.from.Entries[name].Node == c.NodeID
	})
	if at < 0 {
		return errors.New("the backup has none; fetch it: docs/operate/incidents.md#a-machine-is-lost")
	}
	name := names[at]
	given, err := r.checkHandover(service, name)
	if err != nil {
		return err
	}

	if !kept { // otherwise an interrupted restore has only the owners left to set
		if err := r.copyLedger(c, name); err != nil {
			return err
		}
	}
	for _, dir := range given.dirs {
		if !exists(dir) { // cold storage without objects
			continue
		}
		if err := r.owners.applyToTree(dir, given.user); err != nil {
			return err
		}
	}
	return nil
}

func (r *restorer) copyLedger(c replica.Config, name string) error {
	for _, file := range r.from.below(name) {
		if err := r.from.checkFile(file); err != nil {
			return fmt.Errorf("%w; use another backup, or see docs/operate/incidents.md#a-machine-is-lost", err)
		}
	}
	networkID, err := digest.Parse(r.from.NetworkID)
	if err != nil {
		return err
	}
	_, err = datadir.Restore(c, r.from.path(name), networkID)
	return err
}
