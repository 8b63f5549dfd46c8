// Package reloading runs a service with the configuration of a file, and passes it the file's new versions. Unlike
// package daemon, it handles no signals, so several services can run in one process.
package reloading

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
)

// pollEvery is how often a configuration's file is read. Unlike notifications, reading by name works on every file
// system, and follows a file or symbolic link that is replaced.
const pollEvery = 300 * time.Millisecond

// A Service runs until ctx ends. It enables reloading by passing a handler to reload.
type Service[C any] func(ctx context.Context, c C, reload func(apply func(C) error), log *slog.Logger) error

// A Reloader passes the new versions of a configuration of type C to a running program.
type Reloader[C any] struct {
	path    string
	first   snapshot // what Load read
	handler atomic.Pointer[func(C) error]
}

// snapshot is the result of reading a file once.
type snapshot struct {
	content string
	failure string
}

// Load reads a configuration as [config.Load] does. The Reloader notices every change since this read.
func Load[C any](path string) (C, *Reloader[C], error) {
	var c C
	content, err := config.Read(path)
	if err != nil {
		return c, nil, err
	}
	if err := config.DecodeAt(path, content, &c); err != nil {
		return c, nil, fmt.Errorf("configuration %s: %w", path, err)
	}
	return c, &Reloader[C]{path: path, first: snapshot{content: string(content)}}, nil
}

// handle sets the function that applies a configuration. The function must change nothing if it returns an error. A
// new handler also receives a change that was made before it was set.
func (r *Reloader[C]) handle(apply func(C) error) { r.handler.Store(&apply) }

// Serve runs a service until it ends with any error other than [lifecycle.ErrRestart]. The service can register a
// handler, which is then called for each value of hangups, and within a second after the file's content has changed.
// If the file is invalid or the handler rejects it, the error is logged once.
func (r *Reloader[C]) Serve(ctx context.Context, c C, hangups <-chan os.Signal, log *slog.Logger,
	service Service[C]) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	go r.watch(watching, hangups, log.With("file", r.path))

	err := service(ctx, c, r.handle, log)
	for errors.Is(err, lifecycle.ErrRestart) {
		if ctx.Err() != nil {
			return nil
		}
		log.Info("restarting", "reason", err)
		err = service(ctx, c, r.handle, log)
	}
	return err
}

func (r *Reloader[C]) watch(ctx context.Context, hangups <-chan os.Signal, log *slog.Logger) {
	polls := time.NewTicker(pollEvery)
	defer polls.Stop()
	if info, err := os.Stat(r.path); err == nil && !info.Mode().IsRegular() {
		polls.Stop() // a pipe can be read only once
	}
	previous := r.first // what the last poll read
	handled := r.first
	var handledBy *func(C) error // nil until the first reload
	for {
		hangup := false
		select {
		case <-hangups:
			hangup = true
		case <-polls.C:
		case <-ctx.Done():
			return
		}
		handler := r.handler.Load()
		if handler == nil {
			if hangup {
				log.Warn("SIGHUP: this service cannot reload its configuration; restart it")
			}
			continue
		}
		current := r.read()
		settled := current == previous // the beginning of a file that is still being written can be valid
		previous = current
		newHandler := handledBy != nil && handledBy != handler
		switch {
		case hangup:
			r.apply(current, *handler, "SIGHUP", log)
		case settled && (current != handled || newHandler):
			r.apply(current, *handler, "file changed", log)
		default:
			continue
		}
		handled = current
		handledBy = handler
	}
}

func (r *Reloader[C]) read() snapshot {
	content, err := config.Read(r.path)
	if err != nil {
		return snapshot{failure: err.Error()}
	}
	return snapshot{content: string(content)}
}

// apply passes the file to the handler if it is valid, and logs the outcome.
func (r *Reloader[C]) apply(file snapshot, handler func(C) error, trigger string, log *slog.Logger) {
	const invalid = ": the new configuration is invalid; the old one stays in force"
	if file.failure != "" {
		log.Error(trigger+invalid, "error", file.failure)
		return
	}
	var c C
	err := config.DecodeAt(r.path, []byte(file.content), &c)
	if err == nil {
		err = handler(c)
	}
	if err != nil {
		log.Error(trigger+invalid, "error", redact.Error(err))
		return
	}
	log.Info(trigger + ": configuration reloaded")
}
