package base

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// maxEvidenceBytes limits a piece of evidence, which is sealed in memory. It is well above the gateways' default limit
// of 64 MiB.
const maxEvidenceBytes = 512 << 20

// OpenEvidence opens a photograph or a video.
func OpenEvidence(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = userfile.Check(path, info, maxEvidenceBytes)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// ReadWitnessed reads a file or an HTTP(S) URL.
func ReadWitnessed(ctx context.Context, from string) ([]byte, error) {
	if !strings.HasPrefix(from, "http://") && !strings.HasPrefix(from, "https://") {
		return userfile.Read(from, int64(witness.MaxSize))
	}
	ctx, cancel := context.WithTimeout(ctx, DefaultPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil {
		return nil, Usage("%w", redact.Error(err))
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(witness.MaxSize)+1))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s: %.200q", from, response.Status, body)
	}
	return body, err
}
