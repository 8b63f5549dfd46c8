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
	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// downloadTimeout limits the download of each file.
const downloadTimeout = 2 * time.Minute

// source gives access to the files of a folder, on disk or on a web server.
type source struct {
	open func(name string) (io.ReadCloser, error) // the error for a missing file matches fs.ErrNotExist
}

// newSource returns the source at location, which is a path or a URL. ctx applies to all downloads.
func newSource(ctx context.Context, location string) source {
	isURL := strings.HasPrefix(location, "http://") || strings.HasPrefix(location, "https://")
	if !isURL {
		return newDiskSource(location)
	}
	return source{open: func(name string) (io.ReadCloser, error) {
		file, err := download(ctx, location+"/"+name)
		return file, redact.Error(err)
	}}
}

func newDiskSource(dir string) source {
	files := os.DirFS(dir)
	return source{open: func(name string) (io.ReadCloser, error) { return files.Open(name) }}
}

func download(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Timeout: downloadTimeout}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	status := response.StatusCode
	if status == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	if status == http.StatusNotFound || status == http.StatusForbidden { // object stores return 403 for a missing file
		return nil, fmt.Errorf("%s returned status %d: %w", url, status, fs.ErrNotExist)
	}
	return nil, fmt.Errorf("%s returned status %d", url, status)
}

// readFile reads a file, and refuses one that is longer than limitBytes.
func (s source) readFile(name string, limitBytes int) ([]byte, error) {
	file, err := s.open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, int64(limitBytes)+1))
	if len(content) > limitBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", name, limitBytes)
	}
	return content, err
}

// readStamp reads a stamp's statement, and then its responses until one is missing or it has read maxResponses.
func (s source) readStamp(number, maxResponses int) (*renewal.Stamp, error) {
	statement, err := s.readFile(statementFile(number), renewal.MaxStatementBytes)
	if err != nil {
		return nil, err
	}
	var responses [][]byte
	for position := range maxResponses {
		response, err := s.readFile(responseFile(number, position), renewal.MaxResponseBytes)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return renewal.NewStamp(statement, responses)
}
