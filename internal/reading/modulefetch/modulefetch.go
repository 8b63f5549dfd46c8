// Package modulefetch downloads approved modules from endorsers, by digest.
//
// Source: proto/lacre/compute/v1, GetAlgorithm.
//
// Invariants:
//   - No endorser is trusted: bytes are returned only if they have the requested SHA-256.
//   - An endorser that is slow or lies does not delay another endorser's answer.
//   - Nothing is written to disk.
package modulefetch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

const (
	// timeout bounds a Cache's download of one module.
	timeout = 10 * time.Second
	// maxResponseBytes is the size of the largest module, with its field's tag and length.
	maxResponseBytes = receipt.MaxModuleBytes + 4
)

// A MismatchError reports that an endorser sent other bytes than those requested.
type MismatchError struct{ Got, Want digest.Digest }

func (e *MismatchError) Error() string {
	return fmt.Sprintf("the endorser sent a file with SHA-256 %s instead of %s", e.Got, e.Want)
}

// From downloads a module from one endorser.
func From(ctx context.Context, endorser grpc.ClientConnInterface, id digest.Digest) ([]byte, error) {
	response, err := computev1.NewComputeServiceClient(endorser).GetAlgorithm(ctx,
		&computev1.GetAlgorithmRequest{Algorithm: id.Bytes()}, grpc.MaxCallRecvMsgSize(maxResponseBytes))
	if err != nil {
		return nil, err
	}
	if got := digest.Plain(response.GetModule()); got != id {
		return nil, &MismatchError{Got: got, Want: id}
	}
	return response.GetModule(), nil
}

// An Endorser is a source of public modules.
type Endorser struct {
	Name string // for messages
	// Dial returns a connection that closes when ctx ends. The connection must be anonymous, so that the endorser
	// refuses a withheld module.
	Dial func(ctx context.Context) (grpc.ClientConnInterface, error)
}

func (e Endorser) fetch(ctx context.Context, id digest.Digest) ([]byte, error) {
	connection, err := e.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return From(ctx, connection, id)
}

// A Cache downloads each module once. It is safe for concurrent use. It evicts nothing, so a server must request only
// approved modules.
type Cache struct {
	Endorsers []Endorser
	// RetryAfter is how long a failure is remembered. If it is 0, a failed download is never repeated.
	RetryAfter time.Duration
	// OnFailure, if set, is called once for each failed download.
	OnFailure func(id digest.Digest, err error)

	mu        sync.Mutex
	downloads map[digest.Digest]*download // guarded by mu
}

type download struct {
	done   chan struct{} // closed once the other fields are set
	module []byte
	err    error
}

// Get returns a module, which the caller must not modify. If ctx ends, the download continues for other callers.
func (c *Cache) Get(ctx context.Context, id digest.Digest) ([]byte, error) {
	c.mu.Lock()
	if c.downloads == nil {
		c.downloads = make(map[digest.Digest]*download)
	}
	d := c.downloads[id]
	if d == nil {
		d = &download{done: make(chan struct{})}
		c.downloads[id] = d
		go c.complete(context.WithoutCancel(ctx), id, d)
	}
	c.mu.Unlock()
	select {
	case <-d.done:
		return d.module, d.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Cache) complete(ctx context.Context, id digest.Digest, d *download) {
	defer close(d.done)
	d.module, d.err = fromAny(ctx, c.Endorsers, id)
	if d.err == nil {
		return
	}
	if c.OnFailure != nil {
		c.OnFailure(id, d.err)
	}
	if c.RetryAfter > 0 {
		time.AfterFunc(c.RetryAfter, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.downloads, id)
		})
	}
}

// fromAny asks all endorsers at once, and returns the first correct answer.
func fromAny(ctx context.Context, endorsers []Endorser, id digest.Digest) ([]byte, error) {
	if len(endorsers) == 0 {
		return nil, errors.New("no endorser's address is known")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make(chan []byte, len(endorsers))
	failures := make([]error, len(endorsers))
	for i, endorser := range endorsers {
		go func() {
			module, err := endorser.fetch(ctx, id)
			if err != nil {
				failures[i] = fmt.Errorf("%s: %w", endorser.Name, err)
			}
			answers <- module
		}()
	}
	for range endorsers {
		if module := <-answers; module != nil {
			return module, nil
		}
	}
	return nil, errors.Join(failures...)
}
