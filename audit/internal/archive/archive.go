// Package archive reads and writes the ZIP archives that carry evidence: case files and bill files.
//
// Source: docs/formats.md, "Case files".
//
// Invariants:
//   - An archive that was unpacked into a folder and packed again has the same entries.
//   - No name is used as a path, and no entry is unpacked beyond its limit.
package archive

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// Bounds of an archive.
const (
	MaxBytes   = 32 << 20
	maxEntries = 64
)

// The main entry of each kind of archive.
const (
	CaseMain = "bundle"
	BillMain = "bill.json"
)

// Kind describes one kind of archive.
type Kind struct {
	Name   string         // for messages
	Main   string         // the required entry; the others are taken from its folder
	Limits map[string]int // the entries to read, with their largest sizes in bytes
}

// Archive is an unpacked archive. Nothing in it is verified.
type Archive struct {
	Entries map[string][]byte // the entries of Kind.Limits that are present
	Others  []string          // the names of all other files

	files   []*zip.File
	comment string
	folder  string         // of the main entry, decoded
	main    zip.FileHeader // has the folder as the archive spells it
}

// Has reports whether content is an archive with an entry of the given name, in any folder.
func Has(content []byte, entry string) bool {
	reader, err := newReader(content)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(reader.File, func(f *zip.File) bool {
		_, name := split(f)
		return name == entry
	})
}

func newReader(content []byte) (*zip.Reader, error) {
	if len(content) > MaxBytes {
		return nil, fmt.Errorf("the ZIP archive has %d bytes, want at most %d", len(content), MaxBytes)
	}
	reader, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no name is used as a path
		return nil, errors.New("the ZIP archive is damaged or incomplete; copy it again")
	}
	if n := len(reader.File); n > maxEntries {
		return nil, fmt.Errorf("the ZIP archive has %d entries, want at most %d", n, maxEntries)
	}
	return reader, nil
}

// Open unpacks an archive in memory.
func (k Kind) Open(content []byte) (*Archive, error) {
	reader, err := newReader(content)
	if err != nil {
		return nil, err
	}
	a := &Archive{Entries: make(map[string][]byte), files: reader.File, comment: reader.Comment}
	mainEntries := 0
	seen := make(map[string]bool)
	for _, f := range a.files {
		folder, name := split(f)
		// Programs differ in which of two such entries they show.
		key := strings.ToLower(folder + name)
		if seen[key] {
			return nil, fmt.Errorf("the ZIP archive has two entries named %.80q; ask for the original file", nameOf(f))
		}
		seen[key] = true
		if name == k.Main {
			a.folder = folder
			a.main = f.FileHeader
			mainEntries++
		}
	}
	if mainEntries != 1 {
		return nil, fmt.Errorf("it is a ZIP archive with %d entries named %q, but a %s has one; "+
			"unpack it, and check the files inside", mainEntries, k.Main, k.Name)
	}
	for _, f := range a.files {
		folder, name := split(f)
		if limit, known := k.Limits[name]; known && folder == a.folder {
			if a.Entries[name], err = unpack(f, limit); err != nil {
				return nil, fmt.Errorf("cannot read %s in the ZIP archive: %w; ask for the original file", name, err)
			}
		} else if name != "" {
			a.Others = append(a.Others, nameOf(f))
		}
	}
	return a, nil
}

// nameOf decodes an entry's name. An archive does not state its code page, so a name that is not UTF-8 is read as
// CP850, which Windows uses in Brazil and Western Europe. The UTF-8 flag is ignored, because macOS does not set it.
func nameOf(f *zip.File) string {
	if utf8.ValidString(f.Name) {
		return f.Name
	}
	var name strings.Builder
	for _, b := range []byte(f.Name) {
		name.WriteRune(charmap.CodePage850.DecodeByte(b))
	}
	return name.String()
}

func split(f *zip.File) (folder, name string) {
	return path.Split(strings.ReplaceAll(nameOf(f), `\`, "/"))
}

func unpack(f *zip.File, limitBytes int) ([]byte, error) {
	if f.Flags&1 != 0 {
		return nil, errors.New("it is encrypted")
	}
	if f.UncompressedSize64 > uint64(limitBytes) { // package zip reads no more than this size
		return nil, fmt.Errorf("it has %d bytes, want at most %d", f.UncompressedSize64, limitBytes)
	}
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// Pack returns an archive with the given entries, except those that are nil. If earlier is not nil, the result also
// has all of its other entries.
func (k Kind) Pack(entries map[string][]byte, modified time.Time, earlier *Archive) ([]byte, error) {
	if earlier == nil {
		earlier = new(Archive)
	}
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, f := range earlier.files {
		if folder, name := split(f); name == "" || folder == earlier.folder && entries[name] != nil {
			continue
		}
		if err := w.Copy(f); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if entries[name] == nil {
			continue
		}
		// With another spelling or encoding than the main entry's, other programs would see two folders.
		entry, err := w.CreateHeader(&zip.FileHeader{
			Name:           strings.TrimSuffix(earlier.main.Name, k.Main) + name,
			NonUTF8:        earlier.main.NonUTF8,
			CreatorVersion: earlier.main.CreatorVersion,
			ExternalAttrs:  earlier.main.ExternalAttrs,
			Method:         zip.Deflate,
			Modified:       modified,
		})
		if err == nil {
			_, err = entry.Write(entries[name])
		}
		if err != nil {
			return nil, err
		}
	}
	if err := errors.Join(w.SetComment(earlier.comment), w.Close()); err != nil {
		return nil, err
	}
	_, err := k.Open(packed.Bytes()) // checks the bounds
	return packed.Bytes(), err
}
