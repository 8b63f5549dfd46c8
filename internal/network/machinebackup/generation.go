// Package machinebackup saves and restores an organisation's directory, and the files that its configurations name.
//
// A backup directory holds one numbered generation:
//
//	000007/manifest      every file with its digest, mode and owner; the last line is the digest of the others
//	000007/files/PATH    the organisation's directory; a replica's data is in the format of "lacre ledger backup"
//	000007/outside/PATH  files with an absolute path elsewhere
//	000007/buckets/ID    evidence from a bucket
//
// A subdirectory such as kept-000006 is a backup directory too. It holds a generation that was not replaced.
//
// Source: docs/operate/change.md, "Back up a machine".
//
// Invariants:
//   - A generation never changes. The next one shares its unchanged files through hard links, and replaces it with one
//     rename after every file has been read back.
//   - A generation is kept unless the next one is known to extend each of its ledgers (docs/adr/0078).
//   - If the source is damaged, the new generation keeps the earlier copy of everything that could not be saved.
//   - Evidence that the ledger orders erased, and the keys of revoked or removed nodes, are neither saved nor
//     restored. They do stay in a kept generation.
//   - A configured path that overlaps another service's or the network's files is a problem. It neither adds anything
//     to the backup nor excludes anything.
//   - A restore overwrites nothing, and gives a service only what its user owned at the backup or owns already.
//   - A symbolic link in the source or the target is followed only if root or the calling user owns it.
//
// Known holes:
//   - The digests detect damage, not an attacker who can write to the backup.
//   - Evidence that a gateway removed as unreferenced looks like lost evidence, and stays in the backup.
//   - A service that can change its configuration can add a path that nothing else claims to the backup, or exclude
//     one. It can also make the backup incomplete, by claiming what another service keeps outside its directory.
//   - Ledgers, cold storage, time stamps and configurations are checked for links, and then opened by their paths. A
//     running service can add a link in between. Package safepath lists further holes.
package machinebackup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	manifestName    = "manifest"
	manifestVersion = 1
	unfinishedName  = "unfinished"
	keptPrefix      = "kept-"
	numberPattern   = "[0-9][0-9][0-9][0-9][0-9][0-9]"

	insideArea  = "files"
	outsideArea = "outside"
	bucketArea  = "buckets"
)

// A kind determines how an entry is checked, and what its disappearance from the source means.
type kind string

const (
	kindFile      kind = "file"
	kindDirectory kind = "directory"
	kindKey       kind = "key"
	kindEvidence  kind = "evidence"
	kindModule    kind = "module"
	kindStamp     kind = "stamp"
	kindLedger    kind = "ledger" // a file of a replica's ledger
	kindData      kind = "data"   // a replica's data directory
)

// An entry describes a saved file or directory.
type entry struct {
	Kind    kind        `json:"kind"`
	SHA256  string      `json:"sha256,omitempty"`
	Mode    fs.FileMode `json:"mode"`
	Owner   owner       `json:"owner"`
	Node    string      `json:"node,omitempty"`    // for a key or a ledger
	Setting string      `json:"setting,omitempty"` // for a key, the setting that names it
	Bucket  string      `json:"bucket,omitempty"`  // for an object, the URL of its store
	Cold    string      `json:"cold,omitempty"`    // for a data directory, the name of cold storage with the same owner

	// Configuration is, for a data directory, the digest of its newest certified configuration. Backups of release
	// 0.6.0 and earlier lack it.
	Configuration string `json:"configuration,omitempty"`
}

func (e entry) isDir() bool { return e.Kind == kindDirectory || e.Kind == kindData }

type manifest struct {
	Version   int              `json:"version"`
	NetworkID string           `json:"network_id"`
	Began     time.Time        `json:"began"`
	Nodes     []string         `json:"nodes"`
	Ended     []string         `json:"ended"`
	NeedsCold bool             `json:"needs_cold"`
	LeftOut   []Omission       `json:"left_out"`
	Problems  []string         `json:"problems"`
	Entries   map[string]entry `json:"entries"` // by path in the generation

	// KeepsPrevious is set if the previous generation must be moved aside instead of being removed.
	KeepsPrevious bool `json:"keeps_previous,omitempty"`
}

// names returns the names of all entries. A directory precedes its content.
func (m *manifest) names() []string { return slices.Sorted(maps.Keys(m.Entries)) }

// below returns the names of the files in a directory and its subdirectories.
func (m *manifest) below(dir string) []string {
	var names []string
	for name, e := range m.Entries {
		if !e.isDir() && within(dir, name) {
			names = append(names, name)
		}
	}
	return names
}

func (m *manifest) encode() ([]byte, error) {
	text, err := json.Marshal(m)
	return fmt.Appendf(nil, "%s\n%s\n", text, digest.Plain(text)), err
}

func decodeManifest(content []byte) (manifest, error) {
	var m manifest
	text, sum, _ := bytes.Cut(content, []byte("\n"))
	if strings.TrimSpace(string(sum)) != digest.Plain(text).String() {
		return m, errors.New("it is damaged: the content does not match its digest")
	}
	if err := filelimit.UnmarshalJSON(text, &m); err != nil {
		return m, err
	}
	if m.Version != manifestVersion {
		return m, fmt.Errorf("it has version %d, and this program reads %d", m.Version, manifestVersion)
	}
	for name := range m.Entries {
		known := within(insideArea, name) || within(outsideArea, name) || within(bucketArea, name)
		if !known || name != filepath.Clean(name) {
			return m, fmt.Errorf("it has the invalid path %q", name)
		}
	}
	return m, nil
}

type generation struct {
	manifest
	dir string // empty if there is no backup yet
}

func (g *generation) path(name string) string { return filepath.Join(g.dir, name) }

// newestGeneration opens the backup in dir. It returns an empty generation if there is none.
func newestGeneration(dir string) (*generation, error) {
	if _, err := os.ReadDir(dir); err != nil { // Glob hides such errors
		return nil, err
	}
	numbers, err := fs.Glob(os.DirFS(dir), numberPattern)
	if err != nil || len(numbers) == 0 {
		return new(generation), err
	}
	g := &generation{dir: filepath.Join(dir, slices.Max(numbers))}
	content, err := os.ReadFile(g.path(manifestName))
	if err == nil {
		g.manifest, err = decodeManifest(content)
	}
	if err != nil {
		return nil, remedy.With(fmt.Errorf("cannot read %s: %w", g.path(manifestName), err),
			"keep this directory, whose files can be copied by hand, and use another one")
	}
	return g, nil
}

// checkFile compares a saved file with its digest.
func (g *generation) checkFile(name string) error {
	got, err := hashFile(g.path(name))
	if want := g.Entries[name].SHA256; err == nil && got != want {
		return fmt.Errorf("%s is damaged: its SHA-256 begins with %.16s, want %.16s", g.path(name), got, want)
	}
	return err
}

// commit makes an unfinished generation durable, renames it to target and removes the earlier ones.
func (g *generation) commit(target string) error {
	content, err := g.encode()
	if err != nil {
		return err
	}
	if err := durable.WriteFile(g.path(manifestName), content, 0o600); err != nil {
		return err
	}
	err = filepath.WalkDir(g.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return durable.SyncDir(path)
	})
	if err != nil {
		return err
	}
	if err := os.Rename(g.dir, target); err != nil {
		return err
	}
	g.dir = target
	parent := filepath.Dir(target)
	if err := durable.SyncDir(parent); err != nil {
		return err
	}
	if err := g.setPreviousAside(); err != nil {
		return err
	}
	numbers, err := fs.Glob(os.DirFS(parent), numberPattern)
	for _, number := range numbers {
		if number < filepath.Base(target) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, number)))
		}
	}
	return err
}

// number returns the number of a committed generation, or 0 if there is no backup yet.
func (g *generation) number() int {
	number, _ := strconv.Atoi(filepath.Base(g.dir))
	return number
}

func generationName(number int) string { return fmt.Sprintf("%06d", number) }

// openExisting is like newestGeneration, but requires a backup.
func openExisting(dir string) (*generation, error) {
	g, err := newestGeneration(dir)
	if err == nil && g.dir == "" {
		err = remedy.With(fmt.Errorf("%s holds no finished backup of a machine", dir),
			`give the --out of "lacre network backup"; for a backup of a ledger alone, use "lacre ledger restore"`)
	}
	return g, err
}

// Check compares every file of a backup with its digest. Damage is listed in the report.
func Check(ctx context.Context, dir string) (*Report, error) {
	g, err := openExisting(dir)
	if err != nil {
		return nil, err
	}
	report := g.report()
	for _, name := range g.names() {
		if g.Entries[name].isDir() || ctx.Err() != nil {
			continue
		}
		if err := g.checkFile(name); err != nil {
			report.Problems = append(report.Problems, err.Error())
		}
	}
	return report, ctx.Err()
}
