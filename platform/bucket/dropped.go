package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// maxReplyBytes limits a reply that is not an object. A full page of a list has a few megabytes at most.
const maxReplyBytes = 32 << 20

// wholeReplies is a transport that receives every reply except an object completely before it returns. The client
// library repeats a request if the transport fails, but not if the body does.
type wholeReplies struct{ next http.RoundTripper }

func (w wholeReplies) RoundTrip(r *http.Request) (*http.Response, error) {
	reply, err := w.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if r.Method == http.MethodGet && r.URL.RawQuery == "" && reply.StatusCode < http.StatusMultipleChoices {
		return reply, nil // an object; see download
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, reply.Body, maxReplyBytes))
	if err := errors.Join(err, reply.Body.Close()); err != nil {
		return nil, fmt.Errorf("receive the reply: %w", err)
	}
	reply.Body = io.NopCloser(bytes.NewReader(body))
	return reply, nil
}

// interrupted describes a failed transfer. It does not wrap the cause, because callers take io.EOF and
// io.ErrUnexpectedEOF for the end of an object, and a short object for damage.
func interrupted(cause error) error {
	return errors.New("the connection to the store was interrupted: " + cause.Error())
}

// download reads a part of one version of an object. If the connection drops, it requests the rest.
type download struct {
	ctx    context.Context
	store  *s3
	name   string
	etag   string
	offset int64 // of the next byte
	end    int64
	body   io.ReadCloser
	failed int   // requests that have failed since the last byte arrived
	err    error // once set, every Read returns it
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		if d.offset >= d.end {
			return 0, io.EOF
		}
		n, err := d.body.Read(p[:min(int64(len(p)), d.end-d.offset)])
		d.offset += int64(n)
		if n > 0 {
			d.failed = 0
		}
		if err != nil && d.offset < d.end {
			d.err = d.resume(err)
		}
		if n > 0 || err == nil {
			return n, nil
		}
	}
	return 0, d.err
}

// resume replaces a body that has failed with the given cause.
func (d *download) resume(cause error) error {
	d.failed++
	if d.failed >= d.store.attempts && d.ctx.Err() == nil {
		return interrupted(cause)
	}
	if err := sleep.For(d.ctx, minio.DefaultRetryUnit); err != nil {
		return err
	}
	body, info, header, err := d.store.get(d.ctx, d.name, d.offset, d.end-d.offset)
	if err != nil {
		return interrupted(failure(err))
	}
	_ = d.body.Close() // it has already failed
	d.body = body
	if info.ETag != d.etag {
		return interrupted(errors.New("the object was replaced meanwhile"))
	}
	if d.offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.offset)) {
		return interrupted(fmt.Errorf("the store cannot continue at byte %d", d.offset))
	}
	return nil
}

func (d *download) Close() error { return d.body.Close() }
