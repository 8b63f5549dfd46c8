package lastsync

import (
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/platform/durable"
)

// DroppedPath returns the file that marks a dropped configuration. Only the operator removes it, because no program
// knows when every meter has been visited.
func DroppedPath(dir string) string { return filepath.Join(dir, "dropped-configuration") }

// MarkDropped records in dir that a recovery has dropped a configuration, or may have.
func MarkDropped(dir string) error {
	const text = "A recovery may have dropped a configuration. Delete this file when the meters that knew it deliver " +
		"again.\n"
	return durable.WriteFile(DroppedPath(dir), []byte(text), 0o644)
}

// HasDropped reports whether dir has the mark of MarkDropped.
func HasDropped(dir string) bool {
	_, err := os.Lstat(DroppedPath(dir))
	return err == nil
}
