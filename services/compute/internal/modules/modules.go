// Package modules manages an endorser's algorithms. It stores them on disk under their digests, and loads them into
// the sandbox.
//
// Source: architecture, "The sandbox"; WELMEC 7.2 U5/U6 and D1 to D4 as described in docs/welmec.md.
//
// Invariants:
//
//   - A module's name is the SHA-256 of its bytes, checked at every load. A file that does not match is refused,
//     and the error names it.
//   - A program stays loaded until the process ends. No request can make an endorser lose an algorithm that it runs
//     (on error, the old version stays).
//   - A module on which the engines ever disagreed stays on the interpreter. A marker file next to it preserves
//     this across restarts.
package modules

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

const (
	suffix = ".wasm"
	marker = ".interpreter" // suffix of the marker for a module that runs only on the interpreter
)

// Modules is the set of installed modules. It is safe for concurrent use.
type Modules struct {
	dir    string
	engine *sandbox.Engine

	installing sync.Mutex // one module is loaded at a time

	mu       sync.RWMutex
	programs map[digest.Digest]*sandbox.Program
}

// Open loads every module in dir, which it creates if need be.
func Open(ctx context.Context, dir string, engine *sandbox.Engine, log *slog.Logger) (*Modules, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("modules: %w", err)
	}
	m := &Modules{dir: dir, engine: engine, programs: make(map[digest.Digest]*sandbox.Program)}
	entries, err := userdir.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("modules: %w", err)
	}
	for _, entry := range entries {
		extension := filepath.Ext(entry.Name())
		if extension != suffix && extension != marker {
			continue
		}
		want, err := digest.Parse(strings.TrimSuffix(entry.Name(), extension))
		if err != nil {
			return nil, fmt.Errorf("modules: %s: %w", filepath.Join(dir, entry.Name()), err)
		}
		if extension == marker {
			engine.Distrust(want)
			continue
		}
		module, err := userfile.Read(filepath.Join(dir, entry.Name()), maxFileBytes)
		if err != nil {
			return nil, fmt.Errorf("modules: %w", err)
		}
		if got := Digest(module); got != want {
			return nil, reason.New(reason.DataLoss, "module file %s has digest %s", entry.Name(), got)
		}
		program, err := engine.Load(ctx, module)
		if err != nil {
			return nil, fmt.Errorf("modules: %s: %w", entry.Name(), err)
		}
		m.programs[want] = program
		log.InfoContext(ctx, "algorithm loaded", "algorithm", want, "name", program.Module().Name, "version",
			program.Module().Version)
	}
	return m, nil
}

// Digest returns a module's identity: the plain SHA-256 of its bytes.
func Digest(module []byte) digest.Digest { return sha256.Sum256(module) }

// Install checks, stores and loads a module. The caller must have checked that an approval names its digest.
// Installing a module again has no effect. The error is PROFILE_VIOLATION or a disk error.
func (m *Modules) Install(ctx context.Context, module []byte) (digest.Digest, error) {
	m.installing.Lock()
	defer m.installing.Unlock()
	id := Digest(module)
	if m.Program(id) != nil {
		return id, nil
	}
	ctx = context.WithoutCancel(ctx) // the program outlives this call
	program, err := m.engine.Load(ctx, bytes.Clone(module))
	if violation, ok := errors.AsType[*profile.Error](err); ok {
		return id, reason.New(reason.ProfileViolation, "module %s: %v", id.Short(), violation)
	}
	if err != nil {
		return id, err
	}
	path := filepath.Join(m.dir, id.String()+suffix)
	if err := durable.CreateFile(path, module, 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
		return id, errors.Join(fmt.Errorf("store module: %w", err), program.Close(ctx))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.programs[id] = program
	return id, nil
}

// Distrust marks a module to run only on the interpreter after the next restart. Until then, the engine enforces this
// itself.
func (m *Modules) Distrust(id digest.Digest) error {
	err := durable.CreateFile(filepath.Join(m.dir, id.String()+marker), nil, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// Program returns the loaded program of a module, or nil.
func (m *Modules) Program(id digest.Digest) *sandbox.Program {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.programs[id]
}

// maxFileBytes is larger than the sandbox profile's size limit for a module.
const maxFileBytes = 1 << 20

// Bytes returns the bytes of a loaded module, or nil if it is not loaded. The error is DATA_LOSS if the file
// differs from what was installed, or a disk error.
func (m *Modules) Bytes(id digest.Digest) ([]byte, error) {
	if m.Program(id) == nil {
		return nil, nil
	}
	module, err := userfile.Read(filepath.Join(m.dir, id.String()+suffix), maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("modules: %w", err)
	}
	if got := Digest(module); got != id {
		return nil, reason.New(reason.DataLoss, "module file of %s has digest %s", id.Short(), got.Short())
	}
	return module, nil
}

// List returns the digests of the loaded modules in ascending order.
func (m *Modules) List() []digest.Digest {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(m.programs), func(a, b digest.Digest) int { return bytes.Compare(a[:], b[:]) })
}
