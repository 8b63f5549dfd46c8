package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// recordFile is the name of the file that describes the build.
const recordFile = "build.json"

// buildRecord describes a build. Another version of Go produces other bytes, but can still check the record.
type buildRecord struct {
	Go      string            `json:"go"`
	Sources string            `json:"sources_sha256"`
	Files   map[string]string `json:"files_sha256"`
}

func newRecord(goVersion, sources string, files map[string][]byte) buildRecord {
	record := buildRecord{Go: goVersion, Sources: sources, Files: map[string]string{}}
	for name, content := range files {
		record.Files[name] = digestOf(content)
	}
	return record
}

func readRecord(folder string) (buildRecord, error) {
	var record buildRecord
	content, err := os.ReadFile(filepath.Join(folder, recordFile))
	if err == nil {
		err = json.Unmarshal(content, &record)
	}
	if err != nil {
		return record, fmt.Errorf("read %s: %w; run `make page`", recordFile, err)
	}
	return record, nil
}

// check returns an error unless the record has the given digest of the sources, and describes the files in folder.
func (r buildRecord) check(folder, sources string) error {
	if r.Sources != sources {
		return fmt.Errorf("the files in %s are built from sources with the digest %s, not %s: run `make page`",
			folder, r.Sources, sources)
	}
	for _, name := range []string{program, charging, bill, glue} {
		path := filepath.Join(folder, name)
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if digestOf(content) != r.Files[name] {
			return fmt.Errorf("%s is not the file that %s describes: run `make page`", path, recordFile)
		}
	}
	return nil
}

// sourcePackage is a package as `go list` describes it.
type sourcePackage struct {
	ImportPath, Dir             string
	GoFiles, SFiles, EmbedFiles []string
	Module                      *struct { // nil in the standard library
		Path, Version, GoVersion string
		Main                     bool
	}
}

// sourcesDigest returns a digest of everything but Go itself that the build depends on, including this command.
func sourcesDigest() (string, error) {
	inputs := map[string]string{}
	lists := [][]string{sourceOf(program), sourceOf(charging), sourceOf(bill), {"./" + committed + "/makepage"}}
	for _, source := range lists {
		arguments := []string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,SFiles,EmbedFiles,Module"}
		listed, err := command(append(arguments, source...)...)
		if err != nil {
			return "", err
		}
		for decoder := json.NewDecoder(bytes.NewReader(listed)); decoder.More(); {
			var p sourcePackage
			if err := decoder.Decode(&p); err != nil {
				return "", fmt.Errorf("read the output of go list: %w", err)
			}
			if err := p.addTo(inputs); err != nil {
				return "", err
			}
		}
	}

	var text []byte
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		text = fmt.Appendf(text, "%s %s\n", name, inputs[name])
	}
	return digestOf(text), nil
}

// addTo adds the version of the package's module to inputs and, for the main module, the digests of its files.
func (p sourcePackage) addTo(inputs map[string]string) error {
	if p.Module == nil {
		return nil
	}
	inputs[p.Module.Path] = p.Module.Version + " go" + p.Module.GoVersion
	if !p.Module.Main {
		return nil
	}
	for _, name := range slices.Concat(p.GoFiles, p.SFiles, p.EmbedFiles) {
		content, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return err
		}
		inputs[p.ImportPath+"/"+name] = digestOf(content)
	}
	return nil
}

func digestOf(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
