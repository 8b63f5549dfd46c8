package machinebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

var (
	// transientName matches locks, and the temporary files of atomic writes and uploads.
	transientName = regexp.MustCompile(`^(LOCK|lost\+found|\..+\.\d+\.tmp|\.upload-\d+|lacre-probe-.*)$|` +
		`[0-9a-f]{64}\.\d+\.tmp$`)
	stampName = regexp.MustCompile(`^(index|retirements|\d{6,}\.txt|\d{6,}-\d+\.tsr)$`)
)

// walk saves a file or a directory, and follows an operator's symbolic links. store is the kind of the enclosing store,
// or kindFile. parents lists the enclosing directories, to detect a loop.
func (s *saver) walk(ctx context.Context, path string, store kind, parents []string) {
	if s.visited[path] || ctx.Err() != nil {
		return
	}
	target := planned(path)
	info, err := os.Stat(path)
	err = cmp.Or(safepath.Check(path), err)
	if err != nil && len(parents) > 0 && !exists(path) {
		return // a service has removed the file since the directory was listed
	}
	s.visited[path] = true
	if c, excluded := s.excluded[target]; excluded {
		s.fail(path, s.layout.checkReached(c, path))
	}
	why, skipped := s.skipped[target]
	switch {
	case skipped:
		s.omit(path, why)
	case err != nil:
		s.fail(path, err)
	case !utf8.ValidString(path):
		s.fail(path, errors.New("its name is not UTF-8; rename it"))
	case slices.Contains(parents, target):
	case info.IsDir():
		s.next.Entries[nameOf(s.Dir, path)] = s.describe(entry{Kind: kindDirectory}, info)
		s.walkChildren(ctx, path, cmp.Or(s.stores[target], store), append(parents, target))
	case !info.Mode().IsRegular():
		s.omit(path, whySpecial)
	case s.Facts.ended(s.keys[target].Node):
		s.omit(path, whyRetired)
	default:
		e := cmp.Or(s.keys[target], entry{Kind: kindFile})
		if digestInName(path) != "" {
			e.Kind = store
		}
		if err := s.saveFile(path, s.describe(e, info)); exists(path) || e.Kind == kindKey {
			s.fail(path, err)
		}
	}
}

func (s *saver) walkChildren(ctx context.Context, dir string, store kind, parents []string) {
	children, err := userdir.ReadDir(dir)
	s.fail(dir, err)
	stamps := filepath.Base(dir) == feeder.TimestampsDir &&
		slices.ContainsFunc(children, func(d fs.DirEntry) bool { return stampName.MatchString(d.Name()) })
	if stamps {
		s.fail(dir, s.saveStamps(ctx, dir))
	}
	for _, child := range children {
		if transientName.MatchString(child.Name()) || stamps && stampName.MatchString(child.Name()) {
			continue
		}
		if path := filepath.Join(dir, child.Name()); !lastbackup.IsRecord(path) || child.IsDir() {
			s.walk(ctx, path, store, parents)
		}
	}
}

// addParents records the modes and owners of the directories above a path outside the organisation's directory.
func (s *saver) addParents(path string) {
	for dir := filepath.Dir(path); !within(dir, s.Dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && !within(s.Dir, dir) && safepath.Check(dir) == nil {
			name := nameOf(s.Dir, dir)
			s.next.Entries[name] = cmp.Or(s.next.Entries[name], s.describe(entry{Kind: kindDirectory}, info))
		}
	}
}

// describe adds a file's mode and owner to an entry.
func (s *saver) describe(e entry, info fs.FileInfo) entry {
	e.Mode = info.Mode().Perm()
	if info.IsDir() {
		e.Mode |= info.Mode() & (fs.ModeSetgid | fs.ModeSticky)
	}
	e.Owner = s.owners.of(info)
	return e
}

func (s *saver) saveFile(path string, e entry) (err error) {
	if e.SHA256, err = hashOf(serviceOpener(path)); err != nil {
		return err
	}
	return s.add(nameOf(s.Dir, path), e, serviceOpener(path))
}

// add puts a file into the new generation and checks it. It reuses the previous copy if that has the entry's digest.
func (s *saver) add(name string, e entry, open opener) (err error) {
	path := s.next.path(name)
	if e.SHA256 != s.previous.Entries[name].SHA256 || !s.reuse(name) {
		if e.SHA256, err = copyNew(path, open); err != nil {
			return err
		}
	}
	s.next.Entries[name] = e
	if e.Kind != kindEvidence || !s.Facts.erased(path) {
		if err = cmp.Or(s.next.checkFile(name), s.checkContent(name, e)); err == nil {
			return nil
		}
	}
	delete(s.next.Entries, name)
	return errors.Join(err, os.Remove(path))
}

// reuse links an intact file of the previous generation into the new one, and reports whether it did.
func (s *saver) reuse(name string) bool {
	_, known := s.previous.Entries[name]
	return known && s.previous.checkFile(name) == nil && linkOrCopy(s.previous.path(name), s.next.path(name)) == nil
}

// checkContent detects damage in the source, so that a damaged file does not replace a good copy.
func (s *saver) checkContent(name string, e entry) error {
	path := s.next.path(name)
	earlier := s.previous.Entries[name].SHA256
	switch {
	case e.Kind == kindEvidence:
		return checkPiece(path)
	case e.Kind == kindModule && e.SHA256 != digestInName(name):
		return fmt.Errorf("it is damaged: its SHA-256 is %s", e.SHA256)
	case e.Kind == kindKey:
		if isPEM(s.previous.path(name)) && !isPEM(path) || e.SHA256 == digest.Plain(nil).String() {
			return errors.New("it is damaged: it contains no key")
		}
		return s.Facts.checkKey(path, e)
	case name == filepath.Join(insideArea, founding.GenesisFile) && earlier != "" && earlier != e.SHA256:
		return errors.New("it differs from the earlier copy, although a genesis file never changes")
	case name == filepath.Join(insideArea, founding.TrustFile):
		_, err := trustfile.Read(path)
		return err
	case earlier != "" && earlier != e.SHA256 && isPEM(s.previous.path(name)) && !isPEM(path):
		return errors.New("it is damaged: it is no longer in PEM format")
	}
	return nil
}

// isPEM reports whether a file is in PEM, or has a key or certificate in a form that converts to PEM.
func isPEM(path string) bool {
	file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
	if err != nil {
		return false
	}
	_, err = file.FirstBlock()
	return err == nil
}

// saveStamps copies a folder of time stamps, which must extend the previous copy.
func (s *saver) saveStamps(ctx context.Context, dir string) error {
	if err := safepath.CheckTree(dir); err != nil {
		return err
	}
	source, err := feeder.OpenTimestamps(ctx, dir)
	if err != nil {
		return err
	}
	name := nameOf(s.Dir, dir)
	folder := s.next.path(name)
	earlier := slices.DeleteFunc(s.previous.below(name), func(file string) bool {
		return s.previous.Entries[file].Kind != kindStamp
	})
	for _, file := range earlier {
		if !s.reuse(file) { // the source's copy replaces a damaged one, and CopyTo checks it
			_, copyErr := copyNew(s.next.path(file), serviceOpener(pathOf(s.Dir, file)))
			err = cmp.Or(err, copyErr)
		}
	}
	if err == nil {
		err = source.CopyTo(folder)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%w; see docs/operate/timestamps.md#back-up-and-restore", err),
			os.RemoveAll(folder))
	}
	return s.addTree(name, entry{Kind: kindStamp, Mode: 0o644, Owner: s.next.Entries[name].Owner})
}

// addTree lists the files that another package has written to a directory of the new generation. If one is
// unreadable, addTree removes the directory.
func (s *saver) addTree(name string, e entry) error {
	err := fs.WalkDir(os.DirFS(s.next.dir), name, func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == durable.LockName {
			return err
		}
		e.SHA256, err = hashFile(s.next.path(file))
		s.next.Entries[file] = e
		return err
	})
	if err == nil {
		return nil
	}
	for _, file := range s.next.below(name) {
		delete(s.next.Entries, file)
	}
	return errors.Join(err, os.RemoveAll(s.next.path(name)))
}

// saveStore copies a gateway's bucket. A directory has been walked already, so it only has to be mounted.
func (s *saver) saveStore(ctx context.Context, gateway *service) error {
	location := gateway.store("evidence.store")
	if location == "" {
		return nil
	}
	store, err := bucket.OpenExisting(location)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // opened for reading.
	if filepath.IsAbs(gateway.get("evidence.store")) {
		note := mounted.Beside(gateway.get("signing_key"))
		if s.Facts.ended(gateway.nodeID()) || !exists(string(note)) {
			return nil
		}
		return note.Present(store.Where(durable.ClaimName))
	}
	area := filepath.Join(bucketArea, digest.Plain([]byte(location)).String()[:16])
	if s.visited[area] { // gateways may share a bucket
		return nil
	}
	s.visited[area] = true
	var pieces []string
	err = store.List(ctx, func(object string, _ int64, _ time.Time) {
		if digestInName(object) == object && object != "" {
			pieces = append(pieces, object)
		}
	})
	for _, piece := range pieces {
		name := filepath.Join(area, piece)
		e := entry{Kind: kindEvidence, Bucket: location, SHA256: s.previous.Entries[name].SHA256}
		err := s.add(name, e, func() (io.ReadCloser, error) { return store.Open(ctx, piece, 0, -1) })
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !errors.Is(err, bucket.ErrAbsent) { // erased since it was listed
			s.fail(store.Where(piece), err)
		}
	}
	return err
}
