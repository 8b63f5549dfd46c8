// Package starter writes the folder from which a manufacturer develops a module.
package starter

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

//go:embed all:template
var template embed.FS

// maxNameBytes leaves room for any version in the 64 bytes that the sandbox profile allows for a module's identity.
const maxNameBytes = 64 - len(" 99999.99999.99999")

var validName = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)

// CheckName returns an error if a new module cannot have the name.
func CheckName(name string) error {
	switch {
	case !validName.MatchString(name):
		return fmt.Errorf("%.80q is not a module name: begin with a letter and use only a-z, 0-9 and -, as in "+
			"heat-meter", name)
	case len(name) > maxNameBytes:
		return fmt.Errorf("the name has %d characters; use at most %d", len(name), maxNameBytes)
	case instrument.ModuleNamed(name) != nil:
		return fmt.Errorf("%s is the name of a built-in module; choose another, such as my-%s", name, name)
	}
	return nil
}

// Write creates dir with the files of a module, whose name must have passed [CheckName]. It fails if dir exists.
func Write(dir, name string) error {
	err := os.Mkdir(dir, 0o755) //nolint:gosec // the example is not secret.
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists, so nothing was written; choose another name, or move it away", dir)
	}
	if err != nil {
		return err
	}
	if err := writeFiles(dir, name); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return nil
}

func writeFiles(dir, name string) error {
	entries, err := template.ReadDir("template")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		file := entry.Name()
		text, err := template.ReadFile("template/" + file)
		if err != nil {
			return err
		}
		if file == "module.c" {
			file = name + ".c"
		}
		if err := writeFile(dir, file, strings.ReplaceAll(string(text), "@NAME@", name)); err != nil {
			return err
		}
	}
	return writeFile(dir, "lacre.h", algorithms.Header())
}

func writeFile(dir, file, text string) error {
	mode := fs.FileMode(0o644)
	if filepath.Ext(file) == ".sh" {
		mode = 0o755
	}
	return os.WriteFile(filepath.Join(dir, file), []byte(text), mode)
}
