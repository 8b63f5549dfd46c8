package view

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Equivocations returns the equivocations of all meters up to a block, which is the head or that of [View.State].
func (v *View) Equivocations(ctx context.Context, head state.BlockRef) (*objections.Equivocations, error) {
	found, err := v.Tracker().At(ctx, v, head)
	return found, judged(err)
}

// EquivocationsFor is like [objections.Tracker.ForBundle].
func (v *View) EquivocationsFor(ctx context.Context, bundle []byte) (*objections.Equivocations, error) {
	found, err := v.Tracker().ForBundle(ctx, v, v.Trust, bundle)
	return found, judged(err)
}

// Tracker returns the tracker that the views of a network share. A view under replaced keys gets a new one, because
// those keys can certify any list of events.
func (v *View) Tracker() *objections.Tracker {
	if v.Replaced || v.Ledger == nil {
		return new(objections.Tracker)
	}
	return &v.network.tracker
}

// trackerCache returns the file for the progress of a network's tracker, or nil if there is no place for it.
func trackerCache(config Config) objections.Cache {
	name := config.NetworkID
	if config.Trust != nil {
		name = digest.Plain([]byte(config.Trust.Origin()))
	}
	if config.Cache == "" || name.IsZero() {
		return nil
	}
	return cacheFile(filepath.Join(config.Cache, name.String()+".events"))
}

// cacheFile is the path of an objections.Cache.
type cacheFile string

// Load implements objections.Cache.
func (f cacheFile) Load() []byte {
	content, _ := os.ReadFile(string(f)) // without the file, the events are read again
	return content
}

// Save implements objections.Cache. It replaces the file atomically.
func (f cacheFile) Save(content []byte) {
	path := string(f)
	if os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = errors.Join(durable.Sweep(path), durable.WriteFile(path, content, 0o600)) // a failure only costs time
	}
}
