package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func TestCheckTellsChangedFiles(t *testing.T) {
	folder := t.TempDir()
	files := map[string][]byte{program: []byte("program"), glue: []byte("glue")}
	if err := put(files, folder, true); err == nil {
		t.Error("missing files are taken for built ones")
	}
	if err := put(files, folder, false); err != nil {
		t.Fatal(err)
	}
	if err := put(files, folder, true); err != nil {
		t.Errorf("the files that were just written: %v", err)
	}
	for name := range files {
		changed := map[string][]byte{program: files[program], glue: files[glue]}
		changed[name] = []byte("of another source")
		if err := put(changed, folder, true); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s is of another source: %v", name, err)
		}
	}
}

// writeModule writes a small module with the project's layout into the current directory.
func writeModule(t *testing.T) {
	t.Helper()
	const empty = "package main\n\nfunc main() {}\n"
	for name, content := range map[string]string{
		"go.mod":                        "module example\n\ngo 1.27.0\n",
		"rule/rule.go":                  "package rule\n\nimport _ \"embed\"\n\n//go:embed table\nvar Table string\n",
		"rule/table":                    "1",
		"rule/interval.go":              "//go:build lacre_interval_only\n\npackage rule\n",
		"rule/rule_test.go":             "package rule\n",
		"unused/unused.go":              "package unused\n",
		committed + "/verifier/main.go": empty,
		committed + "/charging/main.go": empty,
		committed + "/makepage/main.go": empty,
		committed + "/bill/main.go":     "package main\n\nimport _ \"example/rule\"\n\nfunc main() {}\n",
	} {
		writeFile(t, name, content)
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writeBuildOfAnotherGo writes files and their record, as if Go 1.1 had built them from the current sources.
func writeBuildOfAnotherGo(t *testing.T) {
	t.Helper()
	files := map[string][]byte{program: {1}, charging: {2}, bill: {3}, glue: {4}}
	sources, err := sourcesDigest()
	if err != nil {
		t.Fatal(err)
	}
	if files[recordFile], err = json.Marshal(newRecord("go1.1", sources, files)); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		writeFile(t, filepath.Join(committed, name), string(content))
	}
}

func TestAnotherGoChecksTheSources(t *testing.T) {
	testshort.StartsProcesses(t)
	for changed, stale := range map[string]bool{
		"rule/rule_test.go":             false,
		"unused/unused.go":              false,
		"rule/rule.go":                  true,
		"rule/table":                    true,
		"rule/interval.go":              true,
		committed + "/verifier/main.go": true,
		committed + "/makepage/main.go": true,
		committed + "/" + bill:          true,
		committed + "/" + glue:          true,
	} {
		t.Run(changed, func(t *testing.T) {
			t.Chdir(t.TempDir())
			writeModule(t)
			writeBuildOfAnotherGo(t)
			content, err := os.ReadFile(changed)
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, changed, string(content)+"\nconst changed = 1\n")

			err = run(committed, true)
			if !stale && err != nil {
				t.Errorf("the check failed although the build does not use the file: %v", err)
			}
			if stale && !strings.Contains(fmt.Sprint(err), "run `make page`") {
				t.Errorf("got %v, want the advice to rebuild", err)
			}
		})
	}
}
