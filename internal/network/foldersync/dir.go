package foldersync

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// signedFoundingFile has the founding draft that the organisation signed last, an empty line, and its signatures. The
// signatures cover neither addresses nor the other organisations' registrations, so only this copy of the draft is
// ever installed.
const signedFoundingFile = "founding.signed"

// An organisationDir is the directory that "lacre init" made for one organisation. Unlike the shared folder, it is
// trusted.
type organisationDir struct {
	path       string
	memberFile string           // path of the file that lists the organisation's public keys and first nodes
	member     *founding.Member // content of memberFile
}

func openOrganisationDir(path string) (*organisationDir, error) {
	d := &organisationDir{path: path}
	files := d.glob("*.member")
	if len(files) != 1 {
		return nil, usage("%s has %d member files, want 1: give the directory that \"lacre init\" made for your "+
			"organisation", path, len(files))
	}
	member, _, err := founding.ReadMember(files[0])
	if err != nil {
		return nil, err
	}
	d.memberFile = files[0]
	d.member = member
	return d, nil
}

// organisation returns the organisation's id.
func (d *organisationDir) organisation() string { return d.member.Organisation }

// hasNetwork reports whether a network is installed. An installation writes the address book last.
func (d *organisationDir) hasNetwork() bool { return len(d.glob(founding.BookFile)) > 0 }

// hasNode reports whether a node is configured in the directory.
func (d *organisationDir) hasNode(id string) bool {
	_, err := os.Stat(founding.ConfigPath(d.path, id))
	return err == nil
}

// nodeFile returns the path of a file in a node's directory.
func (d *organisationDir) nodeFile(id, name string) string {
	return filepath.Join(founding.NodeDir(d.path, id), name)
}

// admitServices lets the user of each service reach its node's directory.
func (d *organisationDir) admitServices() error {
	return os.Chmod(d.pathOf("nodes"), 0o711) //nolint:gosec // each node's directory stays private.
}

// rootKeyIn returns the organisation's root key in config, or else the one with which it asks to join.
func (d *organisationDir) rootKeyIn(config *state.Config) []byte {
	if entry := config.Organisation(d.organisation()); entry != nil {
		return entry.GetRootKey()
	}
	return d.member.RootKey.Bytes()
}

// memberFiles returns the paths of the member files that "lacre node new" made, and then that of the organisation's.
func (d *organisationDir) memberFiles() []string {
	return append(d.glob("nodes/*/*.member"), d.memberFile)
}

// rootKeyFiles returns the path of the root key, or nothing if that key is kept elsewhere.
func (d *organisationDir) rootKeyFiles() []string {
	return d.glob("keys/" + d.organisation() + ".pem")
}

// replicaKeyFiles returns the paths of the keys with which the local replicas sign a change that adds them.
func (d *organisationDir) replicaKeyFiles() []string {
	return slices.Concat(d.glob("nodes/*/cosigner.pem"), d.glob("nodes/*/log.pem"))
}

// readSignedFounding returns what writeSignedFounding stored. The draft is nil if the organisation has signed none.
func (d *organisationDir) readSignedFounding() (draft *founding.Draft, signatures []byte, err error) {
	path := d.pathOf(signedFoundingFile)
	text, err := founding.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	draftText, signatures, _ := bytes.Cut(text, []byte("\n\n"))
	draft, err = founding.ParseDraft(draftText)
	if err != nil {
		return nil, nil, fmt.Errorf("%s has no valid draft: %w", path, err)
	}
	return draft, signatures, nil
}

// writeSignedFounding stores draft with the organisation's signatures on it, and replaces any earlier draft.
func (d *organisationDir) writeSignedFounding(draft *founding.Draft, signatures []byte) error {
	text := slices.Concat(draft.Bytes(), []byte("\n"), signatures) // the draft ends with a newline
	return durable.WriteFile(d.pathOf(signedFoundingFile), text, 0o644)
}

func (d *organisationDir) pathOf(name string) string { return filepath.Join(d.path, name) }

// glob returns the paths of the files in the directory that match pattern.
func (d *organisationDir) glob(pattern string) []string {
	names := userdir.Glob(d.path, pattern)
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = d.pathOf(name)
	}
	return paths
}
