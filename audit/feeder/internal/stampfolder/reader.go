package stampfolder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// Reader reads a folder whose content is not trusted. It sees the stamps that the index listed when Open read it, so a
// feeder may add more meanwhile. A Reader is not safe for concurrent use.
type Reader struct {
	index
	files source
	cache map[int]*renewal.Stamp // by number; renewals ask for the same few stamps repeatedly
}

// Open reads the index of a folder. location is the path or the URL of that folder, or of its parent. ctx applies to
// all later downloads too. The error matches fs.ErrNotExist if there is no index.
func Open(ctx context.Context, location string) (*Reader, error) {
	location = strings.TrimSuffix(location, "/")
	reader, err := newReader(newSource(ctx, location+"/"+Name))
	if errors.Is(err, fs.ErrNotExist) {
		reader, err = newReader(newSource(ctx, location))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the time stamps at %s: %w", redact.URL(location), err)
	}
	return reader, nil
}

func newReader(files source) (*Reader, error) {
	text, err := files.readFile(IndexFile, maxIndexBytes)
	if err != nil {
		return nil, err
	}
	parsed, err := parseIndex(text)
	if err != nil {
		return nil, err
	}
	return &Reader{index: parsed, files: files, cache: make(map[int]*renewal.Stamp)}, nil
}

// Stamp returns a stamp, after checking that its files match the index. number must be less than Len.
func (r *Reader) Stamp(number int) (*renewal.Stamp, error) {
	if cached := r.cache[number]; cached != nil {
		return cached, nil
	}
	stamp, err := r.readListedStamp(number)
	if err != nil {
		return nil, fmt.Errorf("time stamp %d: %w; use another copy of the folder", number, err)
	}
	if len(r.cache) >= renewal.MaxStamps { // CopyTo reads every stamp, and must not keep them all in memory
		clear(r.cache)
	}
	r.cache[number] = stamp
	return stamp, nil
}

func (r *Reader) readListedStamp(number int) (*renewal.Stamp, error) {
	entry := r.Entry(number)
	stamp, err := r.files.readStamp(number, len(entry.Signers))
	if err != nil {
		return nil, err
	}
	if hash := stamp.Hash(); hash != entry.Hash {
		return nil, fmt.Errorf("its files have the hash %s, but the index lists %s", hash.Short(), entry.Hash.Short())
	}
	if stamp.Number != uint64(number) {
		return nil, fmt.Errorf("its statement has the number %d", stamp.Number)
	}
	return stamp, nil
}

// CopyTo checks the stamps and copies them, with the retirements file, into dir. That folder must be new or have an
// older copy, so that no stamp is overwritten.
func (r *Reader) CopyTo(dir string) error {
	target, err := OpenWriter(dir)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(r.indexText(), target.indexText()) {
		return fmt.Errorf("%s has time stamps that the source lacks; copy into an empty folder", dir)
	}
	for number := target.Len(); number < r.Len(); number++ {
		stamp, err := r.Stamp(number)
		if err != nil {
			return err
		}
		if err := target.Append(stamp); err != nil {
			return err
		}
	}
	if err := r.copyRetirements(target); err != nil {
		return err
	}
	return target.writeIndex()
}

func (r *Reader) copyRetirements(target *Writer) error {
	content, err := r.files.readFile(RetirementsFile, renewal.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // no epoch has ended yet
	}
	if err != nil {
		return err
	}
	return target.WriteRetirements(content)
}
