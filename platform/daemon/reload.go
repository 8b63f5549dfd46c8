package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/internal/redact"
	"github.com/lacre-metrology/lacre/platform/config"
)

// pollEvery is how often a configuration's file is read. Unlike notifications, reading by name works on every file
// system, and follows a file or symbolic link that is replaced.
const pollEvery = 300 * time.Millisecond

// A reloader passes the new versions of a configuration of type C to a running program.
type reloader[C any] struct {
	path    string
	first   snapshot // what load read
	handler atomic.Pointer[func(C) error]
}

// snapshot is the result of reading a file once.
type snapshot struct {
	content string
	failure string
}

// load reads a configuration as [config.Load] does. The reloader notices every change since this read.
func load[C any](path string) (C, *reloader[C], error) {
	var c C
	content, err := config.Read(path)
	if err != nil {
		return c, nil, err
	}
	if err := config.DecodeAt(path, content, &c); err != nil {
		return c, nil, fmt.Errorf("configuration %s: %w", path, err)
	}
	return c, &reloader[C]{path: path, first: snapshot{content: string(content)}}, nil
}

// handle sets the function that applies a configuration. The function must change nothing if it returns an error. A
// new handler also receives a change that was made before it was set.
func (r *reloader[C]) handle(apply func(C) error) { r.handler.Store(&apply) }

// start calls the handler on every SIGHUP, and within a second after the file's content has changed. If the file is
// invalid or the handler rejects it, the error is logged once. Reloading continues until ctx ends, and SIGHUP is caught
// until stop is called.
func (r *reloader[C]) start(ctx context.Context, log *slog.Logger) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // unhandled, it would end the process
	ctx, cancel := context.WithCancel(ctx)
	go r.watch(ctx, hangups, log.With("file", r.path))
	return func() {
		cancel()
		signal.Stop(hangups)
	}
}

func (r *reloader[C]) watch(ctx context.Context, hangups <-chan os.Signal, log *slog.Logger) {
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

func (r *reloader[C]) read() snapshot {
	content, err := config.Read(r.path)
	if err != nil {
		return snapshot{failure: err.Error()}
	}
	return snapshot{content: string(content)}
}

// apply passes the file to the handler if it is valid, and logs the outcome.
func (r *reloader[C]) apply(file snapshot, handler func(C) error, trigger string, log *slog.Logger) {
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
