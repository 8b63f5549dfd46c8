package feeder

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/core/witness"
)

// answer is a witness's HTTP response.
type answer struct {
	status int
	body   []byte
	wait   time.Duration // from Retry-After
}

// post sends an add-checkpoint request to a witness.
func (f *Feeder) post(ctx context.Context, url string, body []byte) (*answer, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/add-checkpoint", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "text/plain; charset=utf-8")
	response, err := f.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close() // the body is only read
	a := &answer{status: response.StatusCode}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16); err == nil {
		a.wait = time.Duration(seconds) * time.Second
	}
	if a.body, err = io.ReadAll(io.LimitReader(response.Body, witness.MaxAnswer)); err != nil {
		return nil, fmt.Errorf("cannot read the witness's response: %w", err)
	}
	return a, nil
}

// refusedError is a rejection that a different proof would not change.
type refusedError struct {
	text string
	wait time.Duration
}

func (e *refusedError) Error() string { return e.text }

// refusal converts a response to an error, with a remedy for known status codes.
func (a *answer) refusal() error {
	text := fmt.Sprintf("the witness returned %d %s: %.200q",
		a.status, http.StatusText(a.status), bytes.TrimSpace(a.body))
	switch a.status {
	case http.StatusNotFound:
		text += "; it does not know this log, or the URL is wrong: " +
			"give its operator the line that \"lacre witness key\" prints"
	case http.StatusForbidden:
		text += "; it has a different key for this log: give its operator the line that \"lacre witness key\" prints"
	}
	return &refusedError{text, a.wait}
}
