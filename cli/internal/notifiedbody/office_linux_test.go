package notifiedbody

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOfficeLinkIsInNoArguments(t *testing.T) {
	bin := t.TempDir()
	pipe := filepath.Join(bin, "arguments")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	script := []byte("#!/bin/sh\nprintf %s \"$*\" >" + pipe)
	if err := os.WriteFile(filepath.Join(bin, "xdg-open"), script, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	home := t.TempDir()
	t.Setenv("TMPDIR", bin)
	t.Setenv("HOME", home)
	const link = "http://127.0.0.1:1/enter/SECRET"
	dir, err := openInBrowser(t.Context(), link)
	if err != nil {
		t.Fatal(err)
	}
	arguments, err := os.ReadFile(pipe)
	if err != nil || strings.Contains(string(arguments), "SECRET") {
		t.Fatalf("the browser's arguments are %q: %v", arguments, err)
	}
	if page, err := os.ReadFile(string(arguments)); err != nil || !strings.Contains(string(page), link) {
		t.Errorf("the browser opens %q: %v", page, err)
	}
	// A confined browser reads neither the temporary directory nor a hidden one.
	if inside, ok := strings.CutPrefix(string(arguments), home); !ok || strings.Contains(inside, "/.") {
		t.Errorf("%s is not in a visible folder of the home directory", arguments)
	}
	for _, path := range []string{dir, string(arguments)} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("other users can read %s: %v", path, err)
		}
	}
}
