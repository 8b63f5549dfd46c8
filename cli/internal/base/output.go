package base

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// CheckOutputs verifies, before long-running work, that its results can be written. It rejects directories, unwritable
// locations and files that are also inputs.
func CheckOutputs(outputs []string, inputs ...string) error {
	for i, path := range outputs {
		if path == "" || path == "-" {
			continue
		}
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			return Usage("%s is a directory: give a file", path)
		}
		for _, other := range append(inputs[:len(inputs):len(inputs)], outputs[:i]...) {
			if other != "" && SameFile(path, other) {
				return Usage("%s would be overwritten, but another argument also uses it: choose a different file",
					path)
			}
		}
		err = writable(path, err == nil && !info.Mode().IsRegular())
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s cannot be written, so nothing was done: there is no directory %s", path, filepath.Dir(path))
		}
		if err != nil {
			return fmt.Errorf("%s cannot be written, so nothing was done: %w", path, err)
		}
	}
	return nil
}

// FileOrStdout returns path, or "" if path is "-", which means stdout in every command.
func FileOrStdout(path string) string {
	if path == "-" {
		return ""
	}
	return path
}

// ShortPath returns path relative to the working directory if it is below it, and otherwise unchanged.
func ShortPath(path string) string {
	here, err := os.Getwd()
	if err != nil {
		return path
	}
	relative, err := filepath.Rel(here, path)
	if err != nil || !filepath.IsLocal(relative) {
		return path
	}
	return relative
}

// SameFile reports whether two paths name the same file, which need not exist.
func SameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX == nil && errY == nil {
		return os.SameFile(x, y)
	}
	absA, errX := filepath.Abs(a)
	absB, errY := filepath.Abs(b)
	return errX == nil && errY == nil && absA == absB
}

// writable checks that WriteWhole would succeed, without changing anything.
func writable(path string, device bool) error {
	if device {
		return nil
	}
	probe, err := os.CreateTemp(filepath.Dir(path), ".lacre-*.tmp")
	if err == nil {
		return errors.Join(probe.Close(), os.Remove(probe.Name()))
	}
	if file, inPlace := os.OpenFile(path, os.O_WRONLY, 0); inPlace == nil {
		return file.Close()
	}
	return err
}

// WriteWhole replaces a file atomically. If the file cannot be replaced (a device, or a file in a read-only
// directory), it is written in place.
func WriteWhole(path string, content []byte, mode fs.FileMode) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return durable.WriteFile(path, content, mode)
	}
	if err != nil {
		return err
	}
	if info.Mode().IsRegular() {
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return err
		}
		if err := durable.WriteFile(target, content, portable.Perm(target, info)); !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return os.WriteFile(path, content, mode)
}

// Both combines a command's verdict with an error from writing its output, after the result has been printed. The
// verdict takes precedence; in that case the write error is only printed.
func (a *App) Both(verdict, written error) error {
	if verdict == nil {
		return written
	}
	if written != nil {
		a.Say("lacre: %v", written)
	}
	return verdict
}

// WriteFile writes a world-readable file. "-" and "" mean stdout.
func (a *App) WriteFile(path string, content []byte) error {
	if path == "" || path == "-" {
		_, err := a.Out.Write(content)
		return err
	}
	if err := WriteWhole(path, content, 0o644); err != nil { // receipts, bundles and statements are meant to be shared
		return err
	}
	a.Say("wrote %s (%d bytes)", path, len(content))
	return nil
}

// CreateFile atomically creates a new world-readable file.
func (a *App) CreateFile(path string, content []byte) error {
	if err := durable.CreateFile(path, content, 0o644); err != nil {
		return err
	}
	a.Say("wrote %s (%d bytes)", path, len(content))
	return nil
}
