package receiptcheck

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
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

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Bounds of a case file.
const (
	MaxCaseBytes   = 32 << 20
	maxCaseEntries = 64
)

// The entries of a case file that a verifier reads.
const (
	CaseBundle   = "bundle"
	CaseStanding = "bundle.standing"
	CaseRegister = "bundle.register"
	CaseTable    = "bundle.table"
	CaseRenewal  = "bundle.renewal"
	CaseModule   = "module.wasm"
)

var entryLimits = map[string]int{CaseBundle: receipt.MaxBundleBytes, CaseStanding: receipt.MaxBundleBytes,
	CaseRegister: MaxRegisterFileBytes, CaseRenewal: MaxRenewalBytes, CaseModule: receipt.MaxModuleBytes,
	CaseTable: MaxTableFileBytes}

// IsCase reports whether content begins like a case file.
func IsCase(content []byte) bool { return bytes.HasPrefix(content, []byte("PK\x03\x04")) }

// Case is an unpacked case file: a ZIP archive with a bundle and everything that accompanies it. Nothing in it is
// verified.
type Case struct {
	Entries map[string][]byte // the entries that a verifier reads, by names such as CaseBundle
	Others  []string          // the names of all other files, such as the report

	archive *zip.Reader
	folder  string         // of the bundle, decoded
	bundle  zip.FileHeader // has the folder as the archive spells it
}

// OpenCase unpacks a case file in memory.
func OpenCase(content []byte) (*Case, error) {
	if len(content) > MaxCaseBytes {
		return nil, fmt.Errorf("the ZIP archive has %d bytes, want at most %d", len(content), MaxCaseBytes)
	}
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no name is used as a path
		return nil, errors.New("the ZIP archive is damaged or incomplete; copy it again")
	}
	if n := len(archive.File); n > maxCaseEntries {
		return nil, fmt.Errorf("the ZIP archive has %d entries, want at most %d", n, maxCaseEntries)
	}
	c := &Case{Entries: make(map[string][]byte), archive: archive}
	bundles, seen := 0, make(map[string]bool)
	for _, f := range archive.File {
		folder, name := split(f)
		// Programs differ in which of two such entries they show.
		key := strings.ToLower(folder + name)
		if seen[key] {
			return nil, fmt.Errorf("the ZIP archive has two entries named %.80q; ask for the original file", nameOf(f))
		}
		seen[key] = true
		if name == CaseBundle {
			c.folder = folder
			c.bundle = f.FileHeader
			bundles++
		}
	}
	if bundles != 1 {
		return nil, fmt.Errorf("it is a ZIP archive with %d entries named %q, but a case file has one; "+
			"unpack it, and check the files inside", bundles, CaseBundle)
	}
	for _, f := range archive.File {
		folder, name := split(f)
		if limit, known := entryLimits[name]; known && folder == c.folder {
			if c.Entries[name], err = unpack(f, limit); err != nil {
				return nil, fmt.Errorf("cannot read %s in the ZIP archive: %w; ask for the original file", name, err)
			}
		} else if name != "" {
			c.Others = append(c.Others, nameOf(f))
		}
	}
	return c, nil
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

// File returns the bundle with its companion files. [File.Beside] is the field for the standing file.
func (c *Case) File() File {
	entry := func(name string) func() (string, []byte, error) {
		return func() (string, []byte, error) { return name, c.Entries[name], nil }
	}
	return File{
		Name:     CaseBundle,
		Content:  c.Entries[CaseBundle],
		Beside:   entry(CaseStanding),
		Register: entry(CaseRegister),
		Table:    entry(CaseTable),
		Renewal:  entry(CaseRenewal),
	}
}

// PackCase returns a case file with the given entries, except those that are nil. If earlier is not nil, the result
// also has all of its other entries.
func PackCase(entries map[string][]byte, modified time.Time, earlier *Case) ([]byte, error) {
	if earlier == nil {
		earlier = &Case{archive: new(zip.Reader)}
	}
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, f := range earlier.archive.File {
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
		// With another spelling or encoding than the bundle's, other programs would see two folders.
		entry, err := w.CreateHeader(&zip.FileHeader{
			Name:           strings.TrimSuffix(earlier.bundle.Name, CaseBundle) + name,
			NonUTF8:        earlier.bundle.NonUTF8,
			CreatorVersion: earlier.bundle.CreatorVersion,
			ExternalAttrs:  earlier.bundle.ExternalAttrs,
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
	if err := errors.Join(w.SetComment(earlier.archive.Comment), w.Close()); err != nil {
		return nil, err
	}
	_, err := OpenCase(packed.Bytes()) // checks the bounds
	return packed.Bytes(), err
}

// verifyCase verifies the bundle in a case file.
func verifyCase(file File, o Options) (*Verified, error) {
	c, err := OpenCase(file.Content)
	if err != nil {
		what := kindOf(file.Content) // an office document is a ZIP archive too
		if strings.Contains(what, "ZIP") {
			what = err.Error()
		}
		return nil, &UnknownError{file.Name, what}
	}
	inner := c.File()
	module := c.Entries[CaseModule]
	matches := module != nil && digest.Plain(module) == Claimed(inner.Content)
	if b, err := receipt.ParseBundle(inner.Content); err == nil && matches && o.Module == nil && b.GetModule() == nil {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	v, err := verify(inner, o)
	if err != nil {
		return nil, err
	}
	v.Case = c
	v.SHA256 = sha256.Sum256(file.Content)
	v.Bytes = len(file.Content)
	if module != nil && !matches {
		v.ignore("%s is not used, because it is not the module that the record names", CaseModule)
	}
	return v, nil
}
