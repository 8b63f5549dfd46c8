package feeder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// TimestampsDir is the folder of PublicDir that has the time stamps (docs/formats.md, "Time stamps").
const TimestampsDir = "timestamps"

const (
	indexFile       = "index"
	retirementsFile = "retirements"
	maxIndexBytes   = 64 << 20 // hourly stamps by eight authorities for thirty years
)

func statementFile(number int) string   { return fmt.Sprintf("%06d.txt", number) }
func responseFile(number, i int) string { return fmt.Sprintf("%06d-%d.tsr", number, i+1) }

// Timestamps is a folder of time stamps. Its content is not trusted. It is not safe for concurrent use.
type Timestamps struct {
	open    func(name string) (io.ReadCloser, error)
	entries []indexEntry
	tree    *tlog.Range
	nodes   stampNodes
	cache   map[int]*renewal.Stamp
}

// indexEntry is a line of the index.
type indexEntry struct {
	size     uint64
	dateUnix int64
	hash     digest.Digest
	signers  []string // one for each response
}

type stampNodes map[tlog.NodeID]digest.Digest

func (n stampNodes) Node(id tlog.NodeID) (digest.Digest, error) { return n[id], nil }

func newTimestamps(folder fs.FS) *Timestamps {
	return &Timestamps{open: func(name string) (io.ReadCloser, error) { return folder.Open(name) },
		tree: tlog.NewRange(), nodes: make(stampNodes), cache: make(map[int]*renewal.Stamp)}
}

// OpenTimestamps reads the index of a folder of time stamps. The location is the path or the URL of that folder, or of
// the one above it, such as the address of the web site. ctx applies to all later downloads too. The error matches
// fs.ErrNotExist if there is no index.
func OpenTimestamps(ctx context.Context, location string) (t *Timestamps, err error) {
	location = strings.TrimSuffix(location, "/")
	for _, folder := range []string{location + "/" + TimestampsDir, location} {
		t = newTimestamps(os.DirFS(folder))
		if strings.HasPrefix(folder, "http://") || strings.HasPrefix(folder, "https://") {
			t.open = func(name string) (io.ReadCloser, error) { return download(ctx, folder+"/"+name) }
		}
		if err = t.readIndex(); err == nil {
			return t, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return nil, fmt.Errorf("cannot read the time stamps at %s: %w", location, err)
}

func download(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Timeout: 2 * time.Minute}).Do(request)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		return response.Body, nil
	case http.StatusNotFound, http.StatusForbidden: // object stores answer 403 for a missing file
		err = fmt.Errorf("%s returned status %d: %w", url, response.StatusCode, fs.ErrNotExist)
	default:
		err = fmt.Errorf("%s returned status %d", url, response.StatusCode)
	}
	return nil, errors.Join(err, response.Body.Close())
}

func (t *Timestamps) read(name string, limitBytes int) ([]byte, error) {
	f, err := t.open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, int64(limitBytes)+1))
	if len(content) > limitBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", name, limitBytes)
	}
	return content, err
}

func (t *Timestamps) readIndex() error {
	text, err := t.read(indexFile, maxIndexBytes)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		var e indexEntry
		words := strings.SplitN(strings.TrimSpace(line), " ", 3+renewal.MaxResponses)
		if _, err = fmt.Sscanf(line, "%d %d", &e.size, &e.dateUnix); err == nil && len(words) > 3 {
			e.signers = words[3:]
			e.hash, err = digest.Parse(words[2])
		}
		if err != nil || e.signers == nil {
			return fmt.Errorf("line %d of the file %q is malformed", t.Len()+1, indexFile)
		}
		t.add(e)
	}
	return nil
}

func (t *Timestamps) index() (text []byte) {
	for _, e := range t.entries {
		text = fmt.Appendf(text, "%d %d %s %s\n", e.size, e.dateUnix, e.hash, strings.Join(e.signers, " "))
	}
	return text
}

func (t *Timestamps) add(e indexEntry) {
	t.entries = append(t.entries, e)
	t.tree.AppendVisit([]digest.Digest{e.hash}, func(id tlog.NodeID, hash digest.Digest) { t.nodes[id] = hash })
}

// Len returns the number of stamps.
func (t *Timestamps) Len() int { return len(t.entries) }

// load reads a stamp with at most the given number of responses.
func (t *Timestamps) load(number, limit int) (*renewal.Stamp, error) {
	statement, err := t.read(statementFile(number), renewal.MaxStatementBytes)
	if err != nil {
		return nil, err
	}
	var responses [][]byte
	for i := range limit {
		response, err := t.read(responseFile(number, i), renewal.MaxResponseBytes)
		if errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return renewal.NewStamp(statement, responses)
}

// stamp returns a stamp that the index lists.
func (t *Timestamps) stamp(number int) (*renewal.Stamp, error) {
	if s := t.cache[number]; s != nil {
		return s, nil
	}
	s, err := t.load(number, len(t.entries[number].signers))
	if err == nil && (s.Hash() != t.entries[number].hash || s.Number != uint64(number)) {
		err = errors.New("its files do not match the index")
	}
	if err != nil {
		return nil, fmt.Errorf("time stamp %d: %w; use another copy of the folder", number, err)
	}
	if len(t.cache) >= renewal.MaxStamps {
		clear(t.cache)
	}
	t.cache[number] = s
	return s, nil
}
