package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// lockTimeout bounds the wait for bbolt's own file lock.
const lockTimeout = 100 * time.Millisecond

// Open opens the store in dir for writing, creating an empty one if there is none. It removes anything that an
// interrupted commit left after the committed tail, checks all of store.db, and re-hashes the newest blocks.
//
// The error is a *durable.LockedError if another process is writing to dir, and a *DataLossError if committed bytes
// are missing or damaged. It has reason.UnsupportedVersion if a newer program wrote the store. In these cases Open
// changes nothing.
func Open(dir string, options Options) (*Store, error) {
	options.writable = true
	s := newStore(dir, options)
	if err := os.MkdirAll(filepath.Join(dir, segmentsDir), 0o700); err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	lock, err := durable.LockDir(dir, s.options.Holder)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	s.lock = lock
	if err := s.create(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.openDB(false); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.recover(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.compact(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// OpenReadOnly opens a directory for reading and Verify. No process may be writing to the directory, which is
// usually a copy. OpenReadOnly performs the same checks as Open but changes nothing, not even after the committed
// tail.
func OpenReadOnly(dir string, options Options) (*Store, error) {
	s := newStore(dir, options)
	if err := s.openDB(true); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.load(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// OpenDamaged is like OpenReadOnly but tolerates damage, for auditors. It succeeds as long as the page structure of
// store.db is consistent and the newest commit is readable, and leaves it to Verify to report other damage. Reads
// still check the data that they return.
func OpenDamaged(dir string, options Options) (*Store, error) {
	s := newStore(dir, options)
	s.options.damaged = true
	if err := s.openDB(true); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.loadUnchecked(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func newStore(dir string, options Options) *Store {
	if options.SegmentBytes <= 0 {
		options.SegmentBytes = defaultSegmentBytes
	}
	if options.CacheBytes <= 0 {
		options.CacheBytes = defaultCacheBytes
	}
	if options.MapBytes <= 0 {
		options.MapBytes = defaultMapBytes
	}
	if options.CopyPatience <= 0 {
		options.CopyPatience = defaultCopyWait
	}
	if options.ColdTimeout <= 0 {
		options.ColdTimeout = defaultColdTimeout
	}
	if options.compactBytes == 0 {
		options.compactBytes = defaultCompactBytes
	}
	if options.Holder == "" {
		options.Holder = "ledger store"
	}
	if options.disk == nil {
		options.disk = systemDisk()
	}
	s := new(Store)
	s.dir = dir
	s.options = options
	s.memory = state.NewMemory(memlimit.Cache(memoryBytes))
	s.full = make(chan struct{}, 1)
	s.hot.unmerged = make(map[string][]byte)
	s.hot.values.Weigh = hotWeight
	s.hot.values.Limit = memlimit.Cache(hotBytes)
	s.packed.dir, s.packed.of = dir, s.packedSegment
	s.packed.coldStore, s.packed.timeout = options.Cold, options.ColdTimeout
	s.packed.bound()
	s.tiles.init()
	s.recent.Store(&recent{})
	return s
}

// Close closes the store. It waits for reads and writes in progress.
func (s *Store) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	errs := []error{s.base.close()}
	if s.tail != nil && s.tail.file != nil {
		errs = append(errs, s.tail.file.Close())
	}
	if s.db != nil {
		errs = append(errs, s.db.Close())
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Unlock())
	}
	return errors.Join(errs...)
}

// create atomically creates an empty store.db if there is none. It fails if the directory contains segments,
// because a store that lost its database must not look like a new one.
func (s *Store) create() error {
	path := filepath.Join(s.dir, dbName)
	switch _, err := os.Stat(path); {
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("open store: %w", err)
	}
	numbers, err := s.segments()
	if err != nil {
		return err
	}
	if len(numbers) > 0 {
		return &DataLossError{
			Height: None, Index: None, File: dbName, Offset: None,
			What: fmt.Sprintf("the database is missing, and there are %d segments", len(numbers)),
		}
	}
	temporary := path + ".new"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("create store: %w", err)
	}
	db, err := bbolt.Open(temporary, 0o600, s.boltOptions(false))
	if err != nil {
		return fmt.Errorf("create store: %w", err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, t := range tables {
			if _, err := tx.CreateBucket([]byte(t)); err != nil {
				return fmt.Errorf("create table %s: %w", t, err)
			}
		}
		return errors.Join((&tip{}).write(tx), certificateTip{}.write(tx))
	})
	if err = errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("create store: %w", err)
	}
	if err := os.Rename(temporary, path); err != nil {
		return fmt.Errorf("create store: %w", err)
	}
	// The directory itself, and its entry in its parent, must survive too.
	return errors.Join(durable.SyncDir(s.dir), durable.SyncDir(filepath.Dir(s.dir)))
}

func (s *Store) boltOptions(readOnly bool) *bbolt.Options {
	o := &bbolt.Options{
		Timeout:  lockTimeout,
		ReadOnly: readOnly,
		// The cost of bbolt's array freelist grows with fragmentation, but that of the map freelist does not.
		FreelistType: bbolt.FreelistMapType,
		// The freelist stays small, because freed pages are soon reused (see also compact), so it is cheap to write.
		// Without a stored freelist, bbolt walks every page when it opens the file, and a damaged page causes a panic
		// in a bbolt goroutine, where the store cannot recover it.
		NoFreelistSync: false,
		NoStatistics:   true, // avoids a lock per transaction
	}
	if !readOnly && runtime.GOOS != "windows" { // on Windows, bbolt would extend the file to the size of the map
		// A commit that outgrows the map waits for all readers and remaps. Address space is free, so reserve enough
		// to make that rare: at least twice the size of the file.
		o.InitialMmapSize = s.options.MapBytes
		if info, err := os.Stat(filepath.Join(s.dir, dbName)); err == nil {
			o.InitialMmapSize = max(o.InitialMmapSize, 2*int(info.Size()))
		}
	}
	return o
}

func (s *Store) openDB(readOnly bool) error {
	path := filepath.Join(s.dir, dbName)
	// Check the pages first. If the newer meta page is damaged, bbolt silently falls back to the older one and
	// loses the newest commit, including the lock. It can also loop forever on damaged pages, and it reports a key
	// as missing when a flipped bit has changed the key.
	var quick *quickWalk
	if s.options.DeferHistoryCheck && !readOnly {
		quick = new(quickWalk)
	}
	if err := checkSomePages(path, s.options.damaged, quick); err != nil {
		if readOnly && s.hasWriter() { // its commits reuse pages during the check
			return fmt.Errorf("open store: another process has %s open", path)
		}
		return err
	}
	s.unchecked = quick != nil && len(quick.partial) > 0
	err := guarded(func() (err error) {
		s.db, err = bbolt.Open(path, 0o600, s.boltOptions(readOnly))
		return err
	})
	if errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("open store: another process has %s open: %w", path, err)
	}
	if err == nil {
		s.dbOpened, err = os.Stat(path)
	}
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	return view(s.db, func(tx *bbolt.Tx) error {
		s.transaction = tx.ID()
		return nil
	})
}

// hasWriter reports whether the directory is known to be open for writing.
func (s *Store) hasWriter() bool {
	lock, err := os.Open(filepath.Join(s.dir, durable.LockName))
	if err != nil {
		return false
	}
	defer lock.Close() //nolint:errcheck // only read from.
	return errors.Is(portable.TryLockShared(lock), portable.ErrLocked)
}
