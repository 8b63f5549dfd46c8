package metering

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// numbersFile, in an interval meter's directory, lists the meter numbers of the tables that were sent.
const numbersFile = "meter-numbers.json"

// A numberStore is the content of numbersFile.
type numberStore struct {
	path    string
	text    []byte // as it was read; nil if there was no file
	numbers intervalfile.MeterNumbers
}

// readNumbers reads the meter numbers in a meter's directory.
func readNumbers(dir string) (*numberStore, error) {
	s := &numberStore{path: filepath.Join(dir, numbersFile)}
	var err error
	s.text, err = os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if s.numbers, err = intervalfile.ParseMeterNumbers(s.text); err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", s.path, err),
			"restore the file, or delete it and first send a table that is certainly of this meter")
	}
	return s, nil
}

// save stores the numbers durably. It fails if the file has changed since it was read, because the tables were not
// compared with the new content. s may be nil. The caller holds the outbox's lock.
func (s *numberStore) save() error {
	if s == nil || len(s.numbers) == 0 {
		return nil
	}
	current, err := readNumbers(filepath.Dir(s.path))
	if err != nil {
		return err
	}
	if !bytes.Equal(current.text, s.text) {
		return remedy.With(errors.New("nothing was signed, because another command has sent a table in the meantime"),
			"run the command again")
	}

	text, err := json.MarshalIndent(s.numbers, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.WriteFile(s.path, append(text, '\n'), 0o600); err != nil {
		return fmt.Errorf("nothing was signed, because the meter's number cannot be stored: %w", err)
	}
	return nil
}
