// Package mounted detects that the disk of a gateway's evidence directory or a replica's cold storage is not mounted.
//
// An empty mount point looks like a new store. The gateway therefore keeps a note next to its signing key, and the
// note names the store's claim file. If the note exists and the claim file does not, the store is absent, not new.
//
// Known hole: the first start with a store, before there is a note, accepts an empty mount point.
package mounted

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// ErrAbsent reports that a store which the node has used is not there.
var ErrAbsent = errors.New("the disk is not mounted, or its contents are lost")

// ColdNote names a file that a replica's data directory has once the replica has claimed a cold store.
const ColdNote = "cold-check.json"

// A Note is the path of the file in which a gateway records its store.
type Note string

// Beside returns the note of the gateway with this signing key file.
func Beside(signingKey string) Note {
	return Note(filepath.Join(filepath.Dir(signingKey), filepath.Base(signingKey)+".evidence-store"))
}

// Check returns an error that wraps ErrAbsent if the note refers to the store at the given location and that store's
// claim file is missing. It writes nothing.
func (n Note) Check(location string) error {
	text, err := os.ReadFile(string(n))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	claim, same := strings.CutPrefix(string(text), location+"\n")
	if !same {
		return nil // the operator has configured another store
	}
	return n.Present(strings.TrimSuffix(claim, "\n"))
}

// Present returns an error that wraps ErrAbsent if the claim file is missing.
func (n Note) Present(claim string) error {
	_, err := os.Stat(claim) //nolint:gosec // the path is from the gateway's own note.
	if errors.Is(err, fs.ErrNotExist) {
		return remedy.With(fmt.Errorf("%s is missing: %w", claim, ErrAbsent),
			"mount the disk, or restore the directory from its copy. "+
				"To begin with an empty store instead, delete "+string(n)+" and restart the gateway")
	}
	return err
}

// Write records that the store at location has this claim file.
func (n Note) Write(location, claim string) error {
	text := location + "\n" + claim + "\n"
	if old, err := os.ReadFile(string(n)); err == nil && string(old) == text {
		return nil
	}
	return durable.WriteFile(string(n), []byte(text), 0o600)
}
