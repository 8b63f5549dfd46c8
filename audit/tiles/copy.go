package tiles

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/lacre-metrology/lacre/core/tile"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Copy is a Reader that saves every file it reads in a directory, which Folder can read and any web server can serve.
// Finish writes the checkpoint last, so that it never refers to missing files.
type Copy struct {
	from       Reader
	dir        string
	checkpoint []byte     // read once, by Open
	writing    sync.Mutex // the same file may be read concurrently
}

// NewCopy returns a Copy that writes to dir, creating it if necessary.
func NewCopy(from Reader, dir string) *Copy { return &Copy{from: from, dir: dir} }

const checkpointPath = "/checkpoint"

func (c *Copy) file(path string) string { return filepath.Join(c.dir, filepath.FromSlash(path)) }

// Read implements Reader.
func (c *Copy) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := c.from.Read(ctx, path, limit)
	if err != nil {
		return nil, err
	}
	if path == checkpointPath {
		c.checkpoint = b
		return b, nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	to := c.file(path)
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil { //nolint:gosec // a web server reads it.
		return nil, err
	}
	// No sync is needed: readers of the copy check every file against the tree.
	if err := os.WriteFile(to+".new", b, 0o644); err != nil { //nolint:gosec // as above.
		return nil, err
	}
	return b, portable.Rename(to+".new", to)
}

// Finish writes the checkpoint. All records of its tree must have been read, by this Copy or an earlier one in the
// same directory.
func (c *Copy) Finish() error {
	certified, _, err := witness.Cut(c.checkpoint)
	if err != nil {
		return wrong(checkpointPath, "%v", err)
	}
	certificate, err := tlog.ParseCertificate(certified)
	if err != nil {
		return wrong(checkpointPath, "%v", err)
	}
	for index := range certificate.Checkpoint.Size / tile.FullWidth {
		bundle := tile.Tile{Entries: true, Index: index, Width: tile.FullWidth}
		if _, err := os.Stat(c.file(bundle.Path())); err != nil {
			return fmt.Errorf("the copy is incomplete, because no audit has read all of its records: %w", err)
		}
	}
	return durable.WriteFile(c.file(checkpointPath), c.checkpoint, 0o644)
}
