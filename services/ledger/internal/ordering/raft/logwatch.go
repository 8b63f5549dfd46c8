package raft

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/types"

	"github.com/lacre-metrology/lacre/services/ledger/internal/inplace"
)

// watchedFiles is a file system that remembers the log's segments. raft-wal keeps each open until it deletes it.
type watchedFiles struct {
	types.VFS

	mu     sync.Mutex
	opened map[string]fs.FileInfo // by path
}

func newWatchedFiles(files types.VFS) *watchedFiles {
	return &watchedFiles{VFS: files, opened: make(map[string]fs.FileInfo)}
}

func (w *watchedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := w.VFS.Create(dir, name, size)
	return watched(w, filepath.Join(dir, name), file, err)
}

func (w *watchedFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := w.VFS.OpenWriter(dir, name)
	return watched(w, filepath.Join(dir, name), file, err)
}

func (w *watchedFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	file, err := w.VFS.OpenReader(dir, name)
	return watched(w, filepath.Join(dir, name), file, err)
}

func (w *watchedFiles) Delete(dir, name string) error {
	w.mu.Lock()
	delete(w.opened, filepath.Join(dir, name))
	w.mu.Unlock()
	return w.VFS.Delete(dir, name)
}

// watched remembers a file if it was opened without an error, and for the first time.
func watched[File types.ReadableFile](w *watchedFiles, path string, file File, err error) (File, error) {
	if err != nil {
		return file, err
	}
	info, err := os.Stat(path)
	if err != nil {
		_ = file.Close() // nothing was written
		return file, fmt.Errorf("open a segment of the log: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.opened[path] == nil {
		w.opened[path] = info
	}
	return file, nil
}

func (w *watchedFiles) check() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for path, opened := range w.opened {
		if err := inplace.Same(path, opened); err != nil {
			return err
		}
	}
	return nil
}

// CheckFiles implements ordering.Orderer.
func (e *Engine) CheckFiles() error {
	if err := e.log.files.check(); err != nil {
		return err
	}
	if err := inplace.Exists(filepath.Join(e.log.dir, metaName)); err != nil {
		return err
	}
	return inplace.Exists(e.machine.store.dir)
}
