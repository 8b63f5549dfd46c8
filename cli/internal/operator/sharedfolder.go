package operator

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// A folder is a shared folder, read once. Anyone may have written to it, so files are known by their content and never
// by their names. Messages do not quote a rejected file, which could spell out a fingerprint.
type folder struct {
	a       *base.App
	path    string
	seen    map[string]bool // by content
	members []entry[*founding.Member]
	drafts  []*founding.Draft
	signed  []entry[*envelope.Envelope] // files that begin with a configuration
}

type entry[T any] struct {
	name    string // safe to show
	content []byte
	value   T
}

// read reads the folder, unless it contains the organisation's directory.
func (f *folder) read(dir string) error {
	for dir, _ = filepath.Abs(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		target, _ := filepath.EvalSymlinks(dir) // empty if it does not exist yet
		if dir = cmp.Or(target, dir); base.SameFile(dir, f.path) {
			return base.Usage("the shared folder %s would contain your keys: keep your directory outside it", f.path)
		}
	}
	f.seen = make(map[string]bool)
	err := office.ReadFolder(f.path, 4<<20, 64<<20, func(name string, content []byte, why string) {
		if name = office.ShortName(name); why != "" || !f.add(name, content) {
			f.a.Say("ignored %q: not a regular, readable file with a valid member, draft or signature", name)
		}
	})
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--folder: %w; mount or create the shared folder", err)
	}
	return err
}

// add sorts content by its kind, unless it is a copy. It reports whether the kind is known.
func (f *folder) add(name string, content []byte) bool {
	lines, err := signedfile.Values(content) // undoes reformatting, such as of line endings
	if content = append(bytes.Join(lines, []byte("\n")), '\n'); err != nil || len(lines) == 0 || f.seen[string(content)] {
		return err == nil && len(lines) > 0
	}
	if m, _, err := founding.ParseMember(content); err == nil {
		f.members = append(f.members, entry[*founding.Member]{name, content, m})
	} else if d, err := founding.ParseDraft(content); err == nil && founding.CheckName(d.Terms.Name) == nil {
		f.drafts = append(f.drafts, d)
	} else if e, err := statement.ParseDraft(lines[0]); err == nil && e.PayloadType == record.TypeNetworkConfig {
		f.signed = append(f.signed, entry[*envelope.Envelope]{name, content, e})
	} else {
		return false
	}
	f.seen[string(content)] = true
	return true
}

// publish adds a file atomically, unless the folder has its content already.
func (f *folder) publish(name string, content []byte) error {
	before := len(f.seen)
	if f.add(name, content); len(f.seen) == before {
		return nil
	}
	return f.a.CreateFile(freeName(f.path, name), content)
}

func (f *folder) publishMember(path string) error {
	_, text, err := founding.ReadMember(path)
	return cmp.Or(err, f.publish(filepath.Base(path), text))
}

// freeName returns a path for a new file in a shared folder. The name gets a random prefix if it is taken.
func freeName(folder, name string) string {
	if _, err := os.Lstat(filepath.Join(folder, name)); err == nil {
		name = strings.ToLower(rand.Text()[:8]) + "-" + name
	}
	return filepath.Join(folder, name)
}

// signatures returns the valid signature files of a founding draft, by organisation.
func (f *folder) signatures(d *founding.Draft) map[string][]founding.Signatures {
	by := make(map[string][]founding.Signatures)
	for _, file := range f.signed {
		who := d.Signer(file.content)
		by[who] = append(by[who], founding.Signatures{Name: file.name, Text: file.content})
	}
	return by
}

// pending returns the changes that follow the configuration in force, with the valid signatures of all their copies.
func (f *folder) pending(basis *signers.Basis) (list batch.Batch) {
	for _, file := range f.signed {
		c, _ := drafting.ConfigurationOf(file.value) // Parties reports a malformed one
		if !bytes.Equal(c.GetHeader().GetPredecessor(), basis.Config.Digest.Bytes()) || c.GetRecovery() != nil {
			continue
		}
		i := slices.IndexFunc(list, func(e *envelope.Envelope) bool { return e.Digest() == file.value.Digest() })
		if _, err := basis.Parties(file.value); err != nil {
			f.a.Say("ignored %q: the change or one of its signatures is not valid", file.name)
		} else if i < 0 {
			list = append(list, file.value)
		} else if merged, err := batch.Merge(list[i:i+1], batch.Batch{file.value}); err == nil {
			list[i] = merged[0]
		}
	}
	return list
}
