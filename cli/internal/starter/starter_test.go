package starter

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/lacre-metrology/lacre/algorithms/builtin"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}

func newFolder(t *testing.T, name string) string {
	t.Helper()
	check(t, CheckName(name))
	dir := filepath.Join(t.TempDir(), "a folder")
	check(t, Write(dir, name))
	return dir
}

// build runs a folder's script from another directory.
func build(dir string, environment ...string) (string, error) {
	script := exec.Command("sh", filepath.Join(dir, "build.sh"))
	script.Env = append(os.Environ(), "CC=", "WASM_LD=", "CFLAGS=", "CHECKS_OFF=", "LACRE=")
	script.Env = append(script.Env, environment...)
	output, err := script.CombinedOutput()
	return string(output), err
}

func TestBadNamesAreRefused(t *testing.T) {
	for _, name := range []string{"", ".", "../a", "a/b", "-a", "1a", "Pump", "a_b", "a b", "a\n", `a"`, "a$b", "água",
		"speed", strings.Repeat("a", maxNameBytes+1)} {
		if CheckName(name) == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}

func TestWriteNeverOverwrites(t *testing.T) {
	dir := newFolder(t, "pump")
	source := filepath.Join(dir, "pump.c")
	link := filepath.Join(dir, "link")
	check(t, os.WriteFile(source, []byte("edited"), 0o600))
	check(t, os.Symlink("nowhere", link))
	for _, existing := range []string{dir, source, link} {
		if err := Write(existing, "pump"); err == nil || !strings.Contains(err.Error(), "already exists") {
			t.Errorf("%s: %v", existing, err)
		}
	}
	if got := read(t, source); got != "edited" {
		t.Errorf("the source is now %q", got)
	}
}

func TestBuildExplainsWhatIsMissing(t *testing.T) {
	const withoutLinker = `case $1 in -dumpversion) echo 17.0.6 ;; -print-prog-name=*) echo wasm-ld ;; esac`
	for _, c := range []struct{ program, script, variable, want string }{
		{"gcc", "exit 1", "CC=", "clang was not found"},
		{"gcc", "exit 1", "CC=gcc", "gcc cannot compile for WebAssembly"},
		{"clang", "exit 1", "CC=", "lacks the wasm32 target"},
		{"clang", withoutLinker, "CC=other", "CC is other, but there is no such program"},
		{"clang", withoutLinker, "WASM_LD=other", "WASM_LD is other, but there is no such program"},
		{"clang-17", withoutLinker, "CC=", "not the linker wasm-ld, which is in the package lld or lld-17"},
	} {
		bin := t.TempDir()
		for _, tool := range []string{"dirname", "mktemp", "rm"} {
			path, err := exec.LookPath(tool)
			check(t, err)
			check(t, os.Symlink(path, filepath.Join(bin, tool)))
		}
		check(t, os.WriteFile(filepath.Join(bin, c.program), []byte("#!/bin/sh\n"+c.script), 0o700))
		output, err := build(newFolder(t, "pump"), "PATH="+bin, c.variable)
		if err == nil || !strings.Contains(output, c.want) {
			t.Errorf("want a failure with %q, got %v:\n%s", c.want, err, output)
		}
	}
}

// installedCompilers returns each version of clang that has its linker.
func installedCompilers(t *testing.T) []string {
	t.Helper()
	testneed.Packages(t, "clang-19", "lld-19")
	linkers, err := filepath.Glob("/usr/bin/wasm-ld-*")
	check(t, err)
	var compilers []string
	for _, linker := range linkers {
		if compiler, err := exec.LookPath(strings.Replace(linker, "wasm-ld", "clang", 1)); err == nil {
			compilers = append(compilers, compiler)
		}
	}
	return compilers
}

func TestEveryInstalledClangMeetsTheProfile(t *testing.T) {
	compilers := append(installedCompilers(t), "") // the last is the script's own choice
	name := strings.Repeat("a", maxNameBytes)
	for _, compiler := range compilers {
		dir := newFolder(t, name)
		output, err := build(dir, "CC="+compiler)
		if err != nil || strings.Contains(output, "warning") {
			t.Fatalf("CC=%s: %v\n%s", compiler, err, output)
		}
		t.Log(output)
		module, err := profile.Check([]byte(read(t, dir, name+".wasm")))
		check(t, err)
		if module.Name != name {
			t.Errorf("CC=%s: the module is named %s", compiler, module.Name)
		}
	}
}

// By default, Git on Windows checks out text with CRLF, which a shell cannot run.
func TestACloneOnWindowsHasTheSameFiles(t *testing.T) {
	dir := newFolder(t, "pump")
	files, err := os.ReadDir(dir)
	check(t, err)
	clone := filepath.Join(t.TempDir(), "clone")
	for _, args := range [][]string{
		{"init"},
		{"add", "."},
		{"-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-m", "first"},
		{"clone", "-c", "core.autocrlf=true", ".", clone},
	} {
		git := exec.CommandContext(t.Context(), "git", args...)
		git.Dir = dir
		git.Env = []string{"GIT_CONFIG_NOSYSTEM=1"}
		if output, err := git.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, output)
		}
	}
	for _, file := range files {
		if read(t, clone, file.Name()) != read(t, dir, file.Name()) {
			t.Errorf("%s differs in the clone", file.Name())
		}
	}
}

// The script and the recipe of the built-in modules must not drift apart.
func TestBuildReproducesABuiltInModule(t *testing.T) {
	testneed.Packages(t, "clang-19", "lld-19")
	const source = "../../../algorithms/speed/c/speed.c"
	dir := newFolder(t, "copy")
	check(t, os.WriteFile(filepath.Join(dir, "copy.c"), []byte(read(t, source)), 0o600))
	const withoutChecks = "CFLAGS=-fno-sanitize=all -finline-functions" //nolint:misspell // clang's option.
	if output, err := build(dir, "CC=clang-19", "STACK_BYTES=4096", withoutChecks); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	check(t, exec.Command("sh", "../../../algorithms/abi/build.sh", source, filepath.Join(dir, "speed.wasm")).Run())
	if read(t, dir, "copy.wasm") != read(t, dir, "speed.wasm") {
		t.Error("the two scripts build different modules")
	}
}
