package founding

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/platform/shell"
)

// Unjoined describes a directory that has no network.json, and suggests the next step. It never advises
// removing anything, because the directory may hold irreplaceable keys and ledgers.
func Unjoined(dir string) string {
	names, err := listDir(dir)
	switch {
	case err != nil:
		return fmt.Sprintf("it cannot be read: %v", err)
	case len(names) == 0:
		return fmt.Sprintf("the directory does not exist or is empty; \"lacre dev --network %s\" creates a development "+
			"network in it", shell.Path(dir))
	}
	if found := memberFiles(names); len(found) > 0 {
		organisation := strings.TrimSuffix(found[0], memberSuffix)
		if _, err := os.Stat(filepath.Join(dir, GenesisFile)); err == nil {
			return fmt.Sprintf("it is the directory of organisation %s, which has joined a network. Keep it, because it has "+
				"the organisation's keys; copy %s into it from the directory that the founders distributed",
				organisation, BookFile)
		}
		return fmt.Sprintf("it is the directory of organisation %s, which has not joined a network. Keep it, because it "+
			"has the organisation's keys; \"lacre init %s --network NETDIR\" joins the network whose directory the founders "+
			"distributed", organisation, shell.Path(dir))
	}
	if held := describeIrreplaceable(dir); held != "" {
		return fmt.Sprintf("it contains %s. Keep it, and give the directory that has %s", held, BookFile)
	}
	return fmt.Sprintf("it contains other files (%s): give the directory that has %s", some(names), BookFile)
}

// describeIrreplaceable describes something in dir that looks irreplaceable. It returns "" if it finds nothing.
func describeIrreplaceable(dir string) string {
	for _, kind := range []struct{ pattern, what string }{
		{"keys/*", "keys"}, {"*.pem", "keys"}, {"*.age", "keys"}, {"ca/*.pem", "keys"}, {"nodes/*/*.pem", "keys of nodes"},
		{"meters/*/*.pem", "keys of meters"},
		{"nodes/*/data", "a replica's ledger"}, {"segments", "a replica's ledger"},
	} {
		if found, err := fs.Glob(os.DirFS(dir), kind.pattern); err == nil && len(found) > 0 {
			return kind.what + " (" + found[0] + ")"
		}
	}
	return ""
}

// some formats the first few names.
func some(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
