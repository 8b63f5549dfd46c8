package feeder

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
)

// TimestampsDir is the folder of PublicDir that has the time stamps (docs/formats.md, "Time stamps").
const TimestampsDir = stampfolder.Name

// Timestamps is a folder of time stamps. Its content is not trusted. It is not safe for concurrent use.
type Timestamps struct {
	folder stampfolder.Reader
}

// OpenTimestamps reads the index of a folder of time stamps. The location is the path or the URL of that folder, or of
// the one above it, such as the address of the web site. ctx applies to all later downloads too. The error matches
// fs.ErrNotExist if there is no index.
func OpenTimestamps(ctx context.Context, location string) (*Timestamps, error) {
	folder, err := stampfolder.Open(ctx, location)
	if err != nil {
		return nil, err
	}
	return &Timestamps{folder: *folder}, nil
}

// Len returns the number of stamps.
func (t *Timestamps) Len() int { return t.folder.Len() }

// NewestDate returns the date that the index lists for the newest stamp, or the zero time if there is no stamp.
func (t *Timestamps) NewestDate() time.Time {
	if t.Len() == 0 {
		return time.Time{}
	}
	return time.Unix(t.folder.Entry(t.Len()-1).DateUnix, 0).UTC()
}

// CopyTo checks the stamps and copies them, with the retirements file, into a folder that is new or has an older copy.
// The feeder may be running meanwhile.
func (t *Timestamps) CopyTo(dir string) error { return t.folder.CopyTo(dir) }
