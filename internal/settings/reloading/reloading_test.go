package reloading

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type peerList struct {
	Peers []string `yaml:"peers"`
}

// watched is a configuration's file and a record of its reloads.
type watched struct {
	t        *testing.T
	path     string
	reloader *Reloader[peerList]

	mu      sync.Mutex
	applied []string
	log     bytes.Buffer
}

func loadWatched(t *testing.T) *watched {
	t.Helper()
	w := &watched{t: t, path: filepath.Join(t.TempDir(), "config.yaml")}
	w.write("peers: [a]")
	var err error
	_, w.reloader, err = Load[peerList](w.path)
	w.check(err)
	return w
}

func (w *watched) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *watched) write(text string) { w.check(os.WriteFile(w.path, []byte(text), 0o600)) }

func (w *watched) start() {
	go w.reloader.watch(w.t.Context(), nil, slog.New(slog.NewTextHandler(w, nil)))
}

func (w *watched) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (w *watched) apply(c peerList) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.applied = append(w.applied, strings.Join(c.Peers, ""))
	return nil
}

// expect lets ten polls pass, and checks what was applied and how many errors were logged since the last call.
func (w *watched) expect(failures int, applied ...string) {
	w.t.Helper()
	time.Sleep(10 * pollEvery) //nolint:forbidigo // the clock is that of synctest.
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.applied, applied) || strings.Count(w.log.String(), "level=ERROR") != failures {
		w.t.Errorf("applied %q, want %q and %d errors; log:\n%s", w.applied, applied, failures, &w.log)
	}
	w.applied = nil
	w.log.Reset()
}

func TestChangedFileIsReloadedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := loadWatched(t)
		w.reloader.handle(w.apply)
		w.start()
		w.write("peers: [a]")
		w.expect(0)
		w.write("peers: [b]")
		w.expect(0, "b")
		w.check(os.WriteFile(w.path+".new", []byte("peers: [c]"), 0o600))
		w.check(os.Rename(w.path+".new", w.path))
		w.expect(0, "c")
		w.write("peers: [d")
		w.expect(1)
		w.check(os.Remove(w.path))
		w.expect(1)
		w.write("peers: [a]")
		w.expect(0, "a")
	})
}

func TestFileIsNotReloadedWhileItGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := loadWatched(t)
		w.reloader.handle(w.apply)
		w.start()
		for lines := range 5 {
			w.write("peers:\n" + strings.Repeat("- b\n", lines))
			time.Sleep(pollEvery) //nolint:forbidigo // the clock is that of synctest.
			synctest.Wait()
		}
		w.expect(0, "bbbb")
	})
}

func TestChangeDuringStartUpIsNotMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := loadWatched(t)
		w.write("peers: [b]")
		w.start()
		w.expect(0)
		w.reloader.handle(w.apply)
		w.expect(0, "b")
		w.reloader.handle(w.apply) // as a replica does after it has reopened its store
		w.expect(0, "b")
	})
}
