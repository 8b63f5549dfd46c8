// Package funcnames reads and writes the file with the names of a module's functions. The sandbox profile allows no
// names in a module, so the build stores them beside it. They only explain failures, and are never signed or approved.
package funcnames

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// maxFileBytes leaves room for the long names that C++ and Rust generate.
const maxFileBytes = 1 << 20

// file is the JSON form. The digest keeps the names of an earlier build from explaining a later one.
type file struct {
	Module    string   `json:"module_sha256"`
	Functions []string `json:"functions"`
}

// Path returns the path of the names that belong to the module at modulePath.
func Path(modulePath string) string {
	return strings.TrimSuffix(modulePath, ".wasm") + ".names.json"
}

// Encode returns the file for a module. names is in the order of the module's functions, and has an empty string for
// a function without a name.
func Encode(module []byte, names []string) ([]byte, error) {
	content, err := json.MarshalIndent(file{Module: digest.Plain(module).String(), Functions: names}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encoding the names of functions: %w", err)
	}
	return append(content, '\n'), nil
}

// Read returns the names that are stored beside the module at modulePath, or nil if there is no such file. It refuses
// the names of another module. The names are untrusted text, and there may be more or fewer than there are functions.
func Read(modulePath string, module []byte) ([]string, error) {
	path := Path(modulePath)
	content, err := userfile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	names, err := decode(content, module)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return names, nil
}

func decode(content, module []byte) ([]string, error) {
	var f file
	if err := json.Unmarshal(bytes.TrimPrefix(content, []byte("\ufeff")), &f); err != nil {
		return nil, fmt.Errorf("not a file of function names: %w", err)
	}
	if want := digest.Plain(module).String(); f.Module != want {
		return nil, fmt.Errorf("the names belong to another build, with SHA-256 %.64q instead of %q", f.Module, want)
	}
	return f.Functions, nil
}
