// Package bookfile reads the address book of a network directory, for callers that must not link package founding.
package bookfile

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// The public files of a network directory.
const (
	Name      = "network.json"
	TrustName = "trust"
)

const maxBytes = 16 << 20

// Read decodes the address book in dir into book, which has some or all fields of founding.Book. The error is
// fs.ErrNotExist if there is none.
func Read(dir string, book any) error {
	path := filepath.Join(dir, Name)
	text, err := userfile.Read(path, maxBytes)
	if err != nil {
		return err
	}
	if text, err = userfile.Text(text); err == nil { // operators edit addresses by hand
		err = filelimit.UnmarshalJSON(text, book)
	}
	if err == nil { // a later release may add keys, but a repeated key would leave an old pin in force
		err = userfile.JSON(text, new(json.RawMessage))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
