package portable

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create returns an open file that contains its own path.
func create(t *testing.T, mode fs.FileMode) *os.File {
	t.Helper()
	file, err := CreateTemp(t.TempDir(), "a.*.tmp", mode)
	check(t, err)
	t.Cleanup(func() { file.Close() })
	check(t, file.Chmod(mode))
	_, err = file.WriteString(file.Name())
	check(t, err)
	return file
}

func TestLockExcludesLocksButNotReaders(t *testing.T) {
	first := create(t, 0o600)
	second, err := os.Open(first.Name())
	check(t, err)
	defer second.Close()
	check(t, TryLock(first))
	for _, try := range []func(*os.File) error{TryLock, TryLockShared} {
		if err := try(second); !errors.Is(err, ErrLocked) {
			t.Errorf("got %v, want %v", err, ErrLocked)
		}
	}
	_, err = ReadFile(first.Name())
	check(t, err)
	check(t, first.Close())
	check(t, TryLockShared(second))
}

func TestOnlyRenameReplacesAFile(t *testing.T) {
	source := create(t, 0o644)
	target := create(t, 0o644)
	before, err := StatFile(source)
	check(t, errors.Join(err, source.Close(), target.Close()))
	if err := LinkOrMove(source.Name(), target.Name()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want %v", err, fs.ErrExist)
	}
	reader, err := os.Open(target.Name())
	check(t, err)
	go reader.Close() // Windows must wait for this
	check(t, Rename(source.Name(), target.Name()))
	check(t, SyncDir(filepath.Dir(target.Name())))
	after, err := Stat(target.Name())
	check(t, err)
	if after.Inode != before.Inode || after.SizeBytes != int64(len(source.Name())) {
		t.Errorf("the target is %+v, want the source %+v", after, before)
	}
	check(t, Remove(target.Name()))
	if _, err := Stat(target.Name()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}

func TestCheckPrivate(t *testing.T) {
	file := create(t, 0o600)
	for _, private := range []bool{true, false} {
		if !private {
			check(t, share(file.Name()))
		}
		info, err := file.Stat()
		check(t, err)
		if err := CheckPrivate(file.Name(), info); (err == nil) != private {
			t.Errorf("private is %t, but the check returns %v", private, err)
		}
		if mode := Perm(file.Name(), info); (mode == 0o600) != private {
			t.Errorf("private is %t, but the mode is %v", private, mode)
		}
	}
}

func TestDirectoryIsWritableAndHasSpace(t *testing.T) {
	check(t, CheckWritable(t.TempDir()))
	if free, total, err := Space(t.TempDir()); err != nil || free == 0 || free > total {
		t.Errorf("%d of %d bytes are free: %v", free, total, err)
	}
}

func TestErrorsAreThoseOfTheSystem(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	if _, err := net.Listen("tcp", listener.Addr().String()); !errors.Is(err, ErrAddressInUse) {
		t.Errorf("got %v, want %v", err, ErrAddressInUse)
	}
	if _, err := os.Open(strings.Repeat("a", 300)); !IsInvalidName(err) && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want an invalid name", err)
	}
}

func TestShellCommandKeepsQuotes(t *testing.T) {
	testshort.StartsProcesses(t)
	output, err := ShellCommand(t.Context(), `echo "a  & b"`).Output()
	check(t, err)
	if got := strings.Trim(string(output), "\"\r\n"); got != "a  & b" {
		t.Errorf("got %q, want the quoted text", output)
	}
}

func TestAScratchFileDisappears(t *testing.T) {
	path := filepath.Join(t.TempDir(), "scratch")
	file, err := CreateScratch(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteString("record"); err != nil {
		t.Error(err)
	}
	content := make([]byte, len("record"))
	if _, err := file.ReadAt(content, 0); err != nil || string(content) != "record" {
		t.Errorf("read %q, %v", content, err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the closed file remains: %v", err)
	}

	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := CreateScratch(path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("over an existing file: got %v, want ErrExist", err)
	}
}
