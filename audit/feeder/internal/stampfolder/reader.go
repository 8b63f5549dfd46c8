package stampfolder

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

// Name is the folder of PublicDir that has the time stamps (docs/formats.md, "Time stamps").
const Name = "timestamps"

const (
	IndexFile       = "index"
	RetirementsFile = "retirements"
	maxIndexBytes   = 64 << 20 // hourly stamps by eight authorities for thirty years
)

func statementFile(number int) string   { return fmt.Sprintf("%06d.txt", number) }
func responseFile(number, i int) string { return fmt.Sprintf("%06d-%d.tsr", number, i+1) }

// Reader is a folder of time stamps. Its content is not trusted. It is not safe for concurrent use.
type Reader struct {
	open    func(name string) (io.ReadCloser, error)
	Entries []Entry
	Tree    *tlog.Range
	Nodes   stampNodes
	cache   map[int]*renewal.Stamp
}

// Entry is a line of the index.
type Entry struct {
	Size     uint64
	DateUnix int64
	Hash     digest.Digest
	Signers  []string // one for each response
}

type stampNodes map[tlog.NodeID]digest.Digest

func (n stampNodes) Node(id tlog.NodeID) (digest.Digest, error) { return n[id], nil }

func newReader(folder fs.FS) *Reader {
	return &Reader{open: func(name string) (io.ReadCloser, error) { return folder.Open(name) },
		Tree: tlog.NewRange(), Nodes: make(stampNodes), cache: make(map[int]*renewal.Stamp)}
}

// Open reads the index of a folder of time stamps. The location is the path or the URL of that folder, or of
// the one above it, such as the address of the web site. ctx applies to all later downloads too. The error matches
// fs.ErrNotExist if there is no index.
func Open(ctx context.Context, location string) (t *Reader, err error) {
	location = strings.TrimSuffix(location, "/")
	for _, folder := range []string{location + "/" + Name, location} {
		t = newReader(os.DirFS(folder))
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

func (t *Reader) read(name string, limitBytes int) ([]byte, error) {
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

func (t *Reader) readIndex() error {
	text, err := t.read(IndexFile, maxIndexBytes)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		var e Entry
		words := strings.SplitN(strings.TrimSpace(line), " ", 3+renewal.MaxResponses)
		if _, err = fmt.Sscanf(line, "%d %d", &e.Size, &e.DateUnix); err == nil && len(words) > 3 {
			e.Signers = words[3:]
			e.Hash, err = digest.Parse(words[2])
		}
		if err != nil || e.Signers == nil {
			return fmt.Errorf("line %d of the file %q is malformed", t.Len()+1, IndexFile)
		}
		t.add(e)
	}
	return nil
}

func (t *Reader) Index() (text []byte) {
	for _, e := range t.Entries {
		text = fmt.Appendf(text, "%d %d %s %s\n", e.Size, e.DateUnix, e.Hash, strings.Join(e.Signers, " "))
	}
	return text
}

func (t *Reader) add(e Entry) {
	t.Entries = append(t.Entries, e)
	t.Tree.AppendVisit([]digest.Digest{e.Hash}, func(id tlog.NodeID, hash digest.Digest) { t.Nodes[id] = hash })
}

// Len returns the number of stamps.
func (t *Reader) Len() int { return len(t.Entries) }

// load reads a stamp with at most the given number of responses.
func (t *Reader) load(number, limit int) (*renewal.Stamp, error) {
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
func (t *Reader) Stamp(number int) (*renewal.Stamp, error) {
	if s := t.cache[number]; s != nil {
		return s, nil
	}
	s, err := t.load(number, len(t.Entries[number].Signers))
	if err == nil && (s.Hash() != t.Entries[number].Hash || s.Number != uint64(number)) {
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
