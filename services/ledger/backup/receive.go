package backup

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Receive writes a backup stream into a directory that either is empty or contains an earlier backup with the given
// manifest. An interruption at any point leaves the earlier backup intact: segments only grow, packed segments have
// separate files, and store.db, which records the valid part of each segment, is replaced atomically at the end.
// Receive refuses a ledger that lacks a block of the earlier backup, before it changes any segment.
// progress is called with the number of bytes received, and may be nil.
func Receive(dir string, held *Manifest, from io.Reader, progress func(bytes int64)) (*Manifest, error) {
	return receive(dir, held, from, progress, func(string) error { return nil })
}

// receive implements Receive. It calls complete with the path of the new store.db, before that replaces the old one.
func receive(dir string, held *Manifest, from io.Reader, progress func(int64),
	complete func(db string) error) (*Manifest, error) {
	if _, err := os.Lstat(filepath.Join(dir, durable.ClaimName)); err == nil {
		return nil, remedy.With(fmt.Errorf("%s is the data directory of a replica", dir),
			"write the backup to another directory")
	}
	c := replica.Config{DataDir: dir}
	if err := os.MkdirAll(filepath.Join(c.StoreDir(), "segments"), 0o700); err != nil {
		return nil, err
	}
	fresh := filepath.Join(c.StoreDir(), "store.db.new")
	var manifest *Manifest
	mayOverwrite := held == nil
	in := tar.NewReader(from)
	for manifest == nil {
		header, err := in.Next()
		if err != nil {
			return nil, fmt.Errorf("the backup is truncated: %w", err)
		}
		if header.Name == ManifestName {
			manifest = new(Manifest)
			if err := json.NewDecoder(io.LimitReader(in, 1<<16)).Decode(manifest); err != nil {
				return nil, fmt.Errorf("%s: %w", ManifestName, err)
			}
			continue
		}
		segment, ok := storage.IsBackupName(header.Name)
		if !ok || header.Typeflag != tar.TypeReg {
			return nil, fmt.Errorf("unexpected file %q in the backup", header.Name)
		}
		path := fresh
		if segment > 0 {
			if !mayOverwrite {
				return nil, fmt.Errorf("the backup has %s before store.db", header.Name)
			}
			path = filepath.Join(c.StoreDir(), filepath.FromSlash(header.Name))
		}
		if err := receiveFile(path, header.Size, in, progress); err != nil {
			return nil, err
		}
		if segment == 0 && held != nil {
			if err := checkContinues(dir, held, fresh); err != nil {
				return nil, errors.Join(err, os.Remove(fresh))
			}
			mayOverwrite = true
		}
	}
	if held != nil && (held.NetworkID != manifest.NetworkID || held.NodeID != manifest.NodeID) {
		return nil, fmt.Errorf("%s holds a backup of replica %q of network %s, and the new backup is of %q of network %s",
			dir, held.NodeID, held.NetworkID, manifest.NodeID, manifest.NetworkID)
	}
	if err := complete(fresh); err != nil {
		return nil, err
	}
	return manifest, settle(dir, c.StoreDir(), fresh, manifest)
}

// checkContinues returns an error unless the ledger of a new store.db extends the backup in dir, which may have the
// only copy of blocks that a recovery dropped.
func checkContinues(dir string, held *Manifest, db string) error {
	header, err := digest.Parse(held.Header)
	if err != nil {
		return fmt.Errorf("%s in %s: header: %w", ManifestName, dir, err)
	}
	err = storage.CheckContinues(db, storage.BackupEnd{Dir: filepath.Dir(db), Packed: held.Packed, Height: held.Height,
		Header: header, Segment: held.Segments, TailBytes: held.TailBytes})
	if !errors.Is(err, storage.ErrNotContinued) {
		return storage.AsReason(err)
	}
	return remedy.With(fmt.Errorf("%s was not changed: %w", dir, err), "if the replica is behind, let it catch up. "+
		"Otherwise, such as after a recovery, keep this backup and write the new one to another directory")
}

// receiveFile durably writes a file's content. It can overwrite a segment in place, because the existing content is
// a prefix of the new.
func receiveFile(path string, size int64, from io.Reader, progress func(int64)) (err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	buffer := make([]byte, ChunkBytes)
	for done := int64(0); done < size; {
		n, err := io.ReadFull(from, buffer[:min(int64(len(buffer)), size-done)])
		if err != nil {
			return fmt.Errorf("%s: received %d of %d bytes: %w", path, done+int64(n), size, err)
		}
		if _, err := file.Write(buffer[:n]); err != nil {
			return err
		}
		done += int64(n)
		if progress != nil {
			progress(int64(n))
		}
	}
	if err := file.Truncate(size); err != nil {
		return err
	}
	return file.Sync()
}

// settle moves a backup's store.db into place and checks that the store opens.
func settle(dir, storeDir, fresh string, manifest *Manifest) error {
	if err := durable.SyncDir(filepath.Join(storeDir, "segments")); err != nil {
		return err
	}
	if err := os.Rename(fresh, filepath.Join(storeDir, "store.db")); err != nil {
		return err
	}
	if err := durable.SyncDir(storeDir); err != nil {
		return err
	}
	store, err := storage.OpenReadOnly(storeDir, storage.Options{})
	if err != nil {
		return fmt.Errorf("cannot open the backup: %w", storage.AsReason(err))
	}
	defer store.Close() //nolint:errcheck // opened for reading.
	head, ok := store.Head()
	header, err := digest.Parse(manifest.Header)
	if err != nil {
		return fmt.Errorf("%s: header: %w", ManifestName, err)
	}
	if !ok || head.Height != manifest.Height || head.Header != header || store.AppliedIndex() != manifest.AppliedIndex {
		return fmt.Errorf("the backup should end with block %d, header %s, entry %d, "+
			"but ends with block %d, header %s, entry %d",
			manifest.Height, header.Short(), manifest.AppliedIndex, head.Height, head.Header.Short(), store.AppliedIndex())
	}
	for n := range manifest.Packed { // remove files that an earlier backup left
		names := []string{storage.PlainName(n + 1)}
		if n < max(manifest.Cold, manifest.Dropped) {
			names = append(names, storage.RawName(n+1))
		}
		if n < manifest.ColdRecords {
			names = append(names, storage.RecordsName(n+1))
		}
		for _, name := range names {
			err := os.Remove(filepath.Join(storeDir, filepath.FromSlash(name)))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	certificate, _, err := store.NewestCertificate()
	if err != nil {
		return storage.AsReason(err)
	}
	manifest.CertifiedHeight, manifest.LockedHeight = certificate.Height, store.Lock().Height
	text, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, ManifestName), append(text, '\n'), 0o600)
}
