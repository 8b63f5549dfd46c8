// Command makepage reproducibly builds the in-browser verifiers (../verifier, ../charging, ../bill):
//
//	go run ./services/public/page/makepage           writes *.wasm.gz, wasm_exec.js and build.json
//	go run ./services/public/page/makepage -out DIR  writes them to DIR: for tests and lacre-public's verifier setting
//	go run ./services/public/page/makepage -check    compares the committed files with a build of this source
//
// The bytes depend on the version of Go. If build.json names another version than the installed one, -check compares
// a digest of the sources instead. Run the command in the repository's root.
package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	committed = "services/public/page"
	// The original encoding/json is much smaller than the one on top of json/v2.
	experiment = "nojsonv2"
	program    = "verifier.wasm.gz"
	charging   = "charging.wasm.gz"
	bill       = "bill.wasm.gz"
	glue       = "wasm_exec.js" // Go's JavaScript support file, from the same toolchain
)

// flags keep the program small, because phones download it. Inlining is enabled only in the packages that take most
// of the time.
var flags = []string{
	"-trimpath", "-buildvcs=false", "-ldflags=-s -w -buildid=", "-gcflags=all=-l",
	"-gcflags=github.com/oasisprotocol/curve25519-voi/...=", "-gcflags=crypto/internal/fips140/...=",
}

func main() {
	out := flag.String("out", committed, "folder to write to")
	check := flag.Bool("check", false, "only check that the committed files are built from this source")
	flag.Parse()
	if err := run(*out, *check); err != nil {
		fmt.Fprintln(os.Stderr, "makepage:", err)
		os.Exit(1)
	}
}

func run(out string, check bool) error {
	installed, err := goEnv("GOVERSION")
	if err != nil {
		return err
	}
	sources, err := sourcesDigest()
	if err != nil {
		return err
	}
	if check {
		record, err := readRecord(out)
		if err != nil {
			return err
		}
		if record.Go != installed {
			fmt.Printf("%s built the pages' verifiers and %s is installed, so their sources are compared, not their "+
				"bytes\n", record.Go, installed)
			return record.check(out, sources)
		}
	}
	files, err := build(installed, sources)
	if err != nil {
		return err
	}
	return put(files, out, check)
}

// put writes the files or, if check is set, compares them with the existing ones.
func put(files map[string][]byte, out string, check bool) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(out, name)
		if check {
			if old, err := os.ReadFile(path); err != nil || !bytes.Equal(old, files[name]) {
				return errors.Join(err, fmt.Errorf("%s is not built from this source: run `make page`", path))
			}
		} else if err := os.WriteFile(path, files[name], 0o644); err != nil { //nolint:gosec // public file.
			return err
		}
		fmt.Printf("%x  %s, %d bytes\n", sha256.Sum256(files[name]), path, len(files[name]))
	}
	return nil
}

func build(goVersion, sources string) (files map[string][]byte, err error) {
	files = map[string][]byte{}
	for _, name := range []string{program, charging, bill} {
		if files[name], err = compile(name); err != nil {
			return nil, err
		}
	}
	if files[glue], err = goGlue(goVersion); err != nil {
		return nil, err
	}
	record, err := json.MarshalIndent(newRecord(goVersion, sources, files), "", "  ")
	if err != nil {
		return nil, err
	}
	files[recordFile] = append(record, '\n')
	return files, nil
}

// sourceOf returns the go command's arguments that select the source of the named file.
func sourceOf(name string) []string {
	source := "./" + committed + "/" + strings.TrimSuffix(name, ".wasm.gz")
	if name == bill {
		return []string{"-tags=lacre_interval_only", source} // see algorithms/builtin
	}
	return []string{source}
}

// compile builds the command for the named file and compresses it.
func compile(name string) ([]byte, error) {
	folder, err := os.MkdirTemp("", "makepage-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder) //nolint:errcheck // a leftover temporary folder does no harm.
	wasm := filepath.Join(folder, "verifier.wasm")
	arguments := slices.Concat([]string{"build", "-o", wasm}, flags, sourceOf(name))
	if _, err := command(arguments...); err != nil {
		return nil, err
	}
	content, err := os.ReadFile(wasm)
	if err != nil {
		return nil, err
	}
	if content, err = joinData(content); err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	writer, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := writer.Write(content); err != nil {
		return nil, err
	}
	if err := writer.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}

// goGlue returns the toolchain's wasm_exec.js with its licence prepended, so that the licence is always served with
// the file.
func goGlue(goVersion string) ([]byte, error) {
	folder, err := goEnv("GOROOT")
	if err != nil {
		return nil, err
	}
	licence, err := os.ReadFile(filepath.Join(folder, "LICENSE"))
	if err != nil {
		return nil, err
	}
	script, err := os.ReadFile(filepath.Join(folder, "lib", "wasm", glue))
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "// Code generated by makepage from lib/wasm/%s of %s. DO NOT EDIT.\n/*\n%s*/\n\n%s",
		glue, goVersion, licence, script), nil
}

func goEnv(name string) (string, error) {
	value, err := command("env", name)
	return strings.TrimSpace(string(value)), err
}

// command runs the go command with the browser as its target, overriding the environment's build settings.
func command(arguments ...string) ([]byte, error) {
	c := exec.Command("go", arguments...) //nolint:gosec // the arguments are those above.
	c.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm", "GOTOOLCHAIN=local", "GOWORK=off", "GOFLAGS=",
		"GOEXPERIMENT="+experiment, "GOWASM=", "GOFIPS140=off", "CGO_ENABLED=0")
	c.Stderr = os.Stderr
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", strings.Join(arguments, " "), err)
	}
	return out, nil
}
