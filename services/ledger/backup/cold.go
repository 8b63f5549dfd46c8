package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/services/ledger/internal/cold"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// coldDir is the directory in which a backup keeps its copy of cold storage.
const coldDir = "cold"

// The remedies for a damaged object, in a replica's cold storage and in a backup.
const (
	storeRemedy = "Check that the location is the replica's cold.store, and is mounted. The replica can keep " +
		"running. It rebuilds an object of records when \"lacre audit --ledger HOST:PORT\" reads it; for raw " +
		"vectors, see docs/operate/incidents.md#cold-storage. Then repeat the backup."
	backupRemedy = "The backup is damaged. Put back a copy of the object, or restore another backup."
)

// ColdCopy returns the directory in which a backup has its own copy of cold storage, or "" if it has none.
func ColdCopy(dir string) string {
	path := filepath.Join(dir, coldDir)
	if _, err := os.Stat(filepath.Join(dir, ManifestName)); err != nil {
		return ""
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return ""
	}
	return path
}

// ReceiveWithCold is like Receive, but also copies the objects that the backup refers to from the cold storage at a
// location, so that the backup is complete by itself. It checks each object's digest, and skips those that the backup
// already has. The earlier backup stays intact until all objects have arrived. Objects of raw vectors that have
// expired since then are removed from the backup.
func ReceiveWithCold(ctx context.Context, dir string, held *Manifest, from io.Reader, location string,
	progress func(bytes int64)) (*Manifest, error) {
	own := filepath.Join(dir, coldDir)
	manifest, err := receive(dir, held, from, progress, func(db string) error {
		return copyObjects(ctx, db, location, own, storeRemedy, progress)
	})
	if err != nil {
		return nil, err
	}
	return manifest, removeExpired(own, manifest.Dropped)
}

// removeExpired removes the raw vectors of the segments up to the given one from a backup's copy of cold storage.
func removeExpired(own string, dropped uint32) error {
	entries, err := os.ReadDir(own)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if segment, ok := storage.RawObjectSegment(e.Name()); ok && segment <= dropped {
			err = errors.Join(err, os.Remove(filepath.Join(own, e.Name())))
		}
	}
	return err
}

// RestoreCold puts the objects that the cold storage at a location lacks back there, from the backup's own copy. It
// does nothing if the backup has no such copy, or if location is empty.
func RestoreCold(ctx context.Context, dir, location string) error {
	own := ColdCopy(dir)
	if own == "" || location == "" {
		return nil
	}
	c := replica.Config{DataDir: dir}
	return copyObjects(ctx, filepath.Join(c.StoreDir(), "store.db"), own, location, backupRemedy, nil)
}

// copyObjects copies the objects that a copy of store.db refers to from one location to another. damageRemedy is
// attached to the error for a damaged object.
func copyObjects(ctx context.Context, db, from, to, damageRemedy string, progress func(int64)) (err error) {
	objects, err := storage.ColdObjectsIn(db)
	if err != nil || len(objects) == 0 {
		return storage.AsReason(err)
	}
	source, err := cold.OpenExisting(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := cold.Open(ctx, to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	for _, o := range objects {
		has, err := target.Has(ctx, o.Name)
		if err != nil {
			return fmt.Errorf("%s: %w", target.Where(o.Name), err)
		}
		if has {
			continue
		}
		if err := copyObject(ctx, o, source, target); reason.Of(err) == reason.DataLoss {
			return remedy.Instead(err, damageRemedy) // the remedy of DATA_LOSS is for a replica that has stopped
		} else if err != nil {
			return err
		}
		if progress != nil {
			progress(o.Bytes)
		}
	}
	return nil
}

func copyObject(ctx context.Context, o storage.ColdObject, source, target *cold.Bucket) error {
	r, err := source.Read(ctx, o.Name)
	if errors.Is(err, bucket.ErrAbsent) {
		return reason.New(reason.DataLoss, "%s is missing", source.Where(o.Name))
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", source.Where(o.Name), err)
	}
	defer r.Close()
	checked := &checkedObject{from: r, want: o, where: source.Where(o.Name), sum: sha256.New()}
	err = target.Put(ctx, o.Name, checked, o.Bytes)
	if checked.altered != nil {
		return checked.altered
	}
	if err != nil {
		return fmt.Errorf("copy %s to %s: %w", checked.where, target.Where(""), err)
	}
	return nil
}

// checkedObject reads an object, and withholds its last bytes unless size and digest are right. A bucket stores
// nothing if its input fails.
type checkedObject struct {
	from    io.Reader
	want    storage.ColdObject
	where   string
	sum     hash.Hash
	read    int64
	altered error
}

func (c *checkedObject) Read(b []byte) (int, error) {
	if c.altered != nil {
		return 0, c.altered
	}
	if c.read == c.want.Bytes {
		return 0, io.EOF
	}
	n, err := c.from.Read(b[:min(int64(len(b)), c.want.Bytes-c.read)])
	_, _ = c.sum.Write(b[:n]) // a hash never fails
	if c.read += int64(n); c.read < c.want.Bytes && !errors.Is(err, io.EOF) {
		return n, err
	}
	if got := [sha256.Size]byte(c.sum.Sum(nil)); got != c.want.Digest {
		c.altered = reason.New(reason.DataLoss, "%s was stored as %d bytes with SHA-256 %x, found %d with %x", c.where,
			c.want.Bytes, c.want.Digest, c.read, got)
		return 0, c.altered
	}
	return n, nil
}
