package metering

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// confirmations are the flags that state what no table can show about its meter.
type confirmations struct {
	oneDirection bool
	uncorrected  bool
}

func (c *confirmations) declareFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&c.oneDirection, "one-direction", false,
		"the meter had no energy in the direction that a table lacks: sign zero for it")
	flags.BoolVar(&c.uncorrected, "uncorrected", false,
		"a table's energies do not include the meter's registered correction yet")
}

// answersFile, in an interval meter's directory, has the user's answers about the meter's tables.
const answersFile = "table-answers.json"

// tableAnswers is the content of answersFile, or what one command adds to it.
type tableAnswers struct {
	Columns intervalfile.ColumnAnswers `json:"columns,omitempty"`
	// NoEnergy names the direction in which the meter has no energy according to --one-direction, or is empty.
	NoEnergy string `json:"no_energy,omitempty"`
}

// with returns the answers after a command has given further ones.
func (t tableAnswers) with(given tableAnswers) tableAnswers {
	return tableAnswers{Columns: t.Columns.With(given.Columns), NoEnergy: cmp.Or(given.NoEnergy, t.NoEnergy)}
}

// An answerStore holds the answers of a meter, and those that a command adds.
type answerStore struct {
	path              string
	remembered, given tableAnswers
}

// readAnswers reads the answers in a meter's directory.
func readAnswers(dir string) (*answerStore, error) {
	s := &answerStore{path: filepath.Join(dir, answersFile)}
	text, err := userfile.ReadText(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if err = userfile.JSON(text, &s.remembered); err == nil {
		err = s.remembered.Columns.Check()
	}
	if err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", s.path, err),
			"restore the file, or delete it and give its answers again")
	}
	return s, nil
}

// save durably adds the given answers to those that the file has now. s may be nil. The caller holds the outbox's lock.
func (s *answerStore) save() error {
	if s == nil {
		return nil
	}
	current, err := readAnswers(filepath.Dir(s.path))
	if err != nil {
		return err
	}
	all := current.remembered.with(s.given)
	if all.NoEnergy == current.remembered.NoEnergy && slices.Equal(all.Columns, current.remembered.Columns) {
		return nil
	}
	text, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.WriteFile(s.path, append(text, '\n'), 0o600); err != nil {
		return fmt.Errorf("nothing was signed, because the answers about the table cannot be stored: %w", err)
	}
	return nil
}
