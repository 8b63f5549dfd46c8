package tiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// Folder returns a Reader for the files of a directory.
func Folder(dir string) Reader { return folder(dir) }

type folder string

func (f folder) Read(_ context.Context, path string, limit int64) ([]byte, error) {
	file, err := os.Open(filepath.Join(string(f), filepath.FromSlash(path)))
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // opened for reading.
	return whole(path, file, limit)
}

// whole reads all of r, and fails if it exceeds limit.
func whole(path string, r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		return nil, wrong(path, "more than %d bytes", limit)
	}
	return b, err
}

// Web returns a Reader for the files below a URL. It retries transient failures, but only after the server has
// responded once, so that a wrong address fails immediately.
func Web(base string, client *http.Client) Reader {
	return &web{base: strings.TrimRight(base, "/"), client: client}
}

type web struct {
	base     string
	client   *http.Client
	answered atomic.Bool
}

// RefusedError reports an HTTP response with a status other than 200.
type RefusedError struct {
	URL    string
	Status int
	Says   string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s answers %d %s: %s", e.URL, e.Status, http.StatusText(e.Status), e.Says)
}

const (
	attempts  = 6
	firstWait = time.Second // doubled each time: half a minute in all
	maxWait   = time.Minute // upper bound for Retry-After
	// wholeWithin is the timeout for one file of at most 15 MB, so that a slow server cannot stall an audit
	// indefinitely.
	wholeWithin = 2 * time.Minute
)

func (w *web) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	wait := firstWait
	for attempt := 1; ; attempt++ {
		b, asked, err := w.once(ctx, path, limit)
		refused := (*RefusedError)(nil)
		lasting := errors.As(err, &refused) && refused.Status < 500 && refused.Status != http.StatusTooManyRequests ||
			errors.As(err, new(*Error)) || !w.answered.Load()
		if err == nil || lasting || attempt == attempts || ctx.Err() != nil {
			return b, err
		}
		if sleep.For(ctx, min(max(wait, asked), maxWait)) != nil {
			return nil, ctx.Err()
		}
		wait *= 2
	}
}

// once makes a single request. The second result is the value of the server's Retry-After header.
func (w *web) once(ctx context.Context, path string, limit int64) (b []byte, wait time.Duration, err error) {
	url := w.base + path
	ctx, cancel := context.WithTimeoutCause(ctx, wholeWithin,
		fmt.Errorf("%s did not arrive within %s", redact.Text(url), wholeWithin))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, 0, redact.Error(err)
	}
	response, err := w.client.Do(request)
	if err != nil {
		return nil, 0, redact.Error(err)
	}
	w.answered.Store(true)
	defer response.Body.Close() // the body is only read
	if response.StatusCode == http.StatusOK {
		if b, err = whole(path, response.Body, limit); err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return b, 0, err
	}
	seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
	if err == nil {
		wait = time.Duration(seconds) * time.Second
	}
	says, _ := io.ReadAll(io.LimitReader(response.Body, 200)) // a partial body is enough
	refused := &RefusedError{redact.Text(url), response.StatusCode, strings.TrimSpace(string(says))}
	if refused.Status == http.StatusNotFound {
		return nil, 0, errors.Join(refused, fs.ErrNotExist)
	}
	return nil, wait, refused
}
