package indexer

// This file finds the blocks that closed the days of a directory, and passes them to Read.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// publishedDay is a closed day that has been stored.
type publishedDay struct {
	day      string
	closedBy state.BlockRef // only the height, the time, the size and the root
}

// publication describes the days that the caller of Read has stored.
type publication struct {
	origin string // the log's origin; empty if unknown
	days   []publishedDay
}

// publication reads the checkpoint of each closed day. It skips a day whose summary was deleted.
func (d *Directory) publication() (publication, error) {
	p := publication{origin: d.index.Origin}
	for _, span := range d.index.Spans {
		for day := span.First; day != "" && day <= span.Last; day = dayAfter(day) {
			closedBy, err := d.closingBlock(day)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return publication{}, err
			}
			p.days = append(p.days, publishedDay{day, closedBy})
		}
	}
	return p, nil
}

func summaryPath(day string) string { return path.Join(daily.Folder(day, false), daily.SummaryName) }

// closingBlock returns the block that a closed day's summary names as its checkpoint.
func (d *Directory) closingBlock(day string) (state.BlockRef, error) {
	file, err := os.Open(filepath.Join(d.dir, filepath.FromSlash(summaryPath(day))))
	if err != nil {
		return state.BlockRef{}, err
	}
	defer file.Close() //nolint:errcheck // it was only read.

	c, decodeErr := decodeCheckpoint(file)
	if _, unreadable := errors.AsType[*fs.PathError](decodeErr); unreadable {
		return state.BlockRef{}, decodeErr
	}
	root, rootErr := digest.Parse(c.Root)
	blockTime, timeErr := notation.ParseMoment(c.BlockTime)
	if errors.Join(decodeErr, rootErr, timeErr) != nil || c.Size == 0 {
		return state.BlockRef{}, &OtherFileError{summaryPath(day)}
	}
	return state.BlockRef{Height: c.Height, BlockTimeUnixNano: blockTime, Size: c.Size, Root: root}, nil
}

// decodeCheckpoint reads a summary only up to its checkpoint, because the rest has a row for each meter.
func decodeCheckpoint(summary io.Reader) (daily.Checkpoint, error) {
	var c daily.Checkpoint
	decoder := json.NewDecoder(summary)
	if _, err := decoder.Token(); err != nil { // the opening brace
		return c, err
	}
	for {
		key, err := decoder.Token()
		if err != nil {
			return c, err
		}
		if key == "checkpoint" {
			err := decoder.Decode(&c)
			return c, err
		}
		if err := decoder.Decode(new(json.RawMessage)); err != nil {
			return c, err
		}
	}
}

// publicationMagic identifies the value that Directory.Next returns: a publication, and a Day.Kept. It is never
// stored.
const publicationMagic = "lacre/indexer-directory/v1\n"

// encode returns the value of Options.Kept for p and a Day.Kept.
func (p publication) encode(resumeState []byte) []byte {
	w := kept.NewWriter(publicationMagic)
	w.Field([]byte(p.origin))
	w.Number(uint64(len(p.days)))
	for _, d := range p.days {
		w.Field([]byte(d.day))
		w.Number(d.closedBy.Height)
		w.Number(uint64(d.closedBy.BlockTimeUnixNano))
		w.Number(d.closedBy.Size)
		w.Field(d.closedBy.Root.Bytes())
	}
	w.Field(resumeState)
	return w.Bytes()
}

// decodePublication is the inverse of encode. Any other value is a Day.Kept, which has no publication.
func decodePublication(encoded []byte) (p publication, resumeState []byte, err error) {
	k, err := kept.Open(publicationMagic, encoded)
	if err != nil {
		return p, encoded, nil //nolint:nilerr // resume judges such a value.
	}
	p.origin = string(k.Field())
	for range k.Count(5) { // each of the five fields takes at least a byte
		d := publishedDay{day: string(k.Field())}
		d.closedBy.Height = k.Number()
		d.closedBy.BlockTimeUnixNano = int64(k.Number())
		d.closedBy.Size = k.Number()
		copy(d.closedBy.Root[:], k.Field())
		p.days = append(p.days, d)
	}
	resumeState = k.Field()
	if err := k.End(); err != nil {
		return p, nil, fmt.Errorf("the list of closed days is damaged: %w", err)
	}
	return p, resumeState, nil
}

// droppedError reports a closed day whose checkpoint is not in today's ledger.
type droppedError struct{ publishedDay }

func (e *droppedError) Error() string {
	return remedy.Text(fmt.Sprintf("%s was closed by block %d with root %s, which is not in today's ledger: a recovery "+
		"dropped that block, or the day's files were modified", e.day, e.closedBy.Height, e.closedBy.Root.Short()),
		e.Remedy())
}

// Remedy returns what the observer should do.
func (*droppedError) Remedy() string {
	return "a closed day never changes, so keep the directory as it is, write to a new one, and publish that instead"
}

// As presents the error as an *OtherFileError, because today's ledger gives the day another summary.
func (e *droppedError) As(target any) bool {
	other, ok := target.(**OtherFileError)
	if ok {
		*other = &OtherFileError{summaryPath(e.day)}
	}
	return ok
}
