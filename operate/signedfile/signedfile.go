// Package signedfile reads files of signed statements as people save and mail them.
//
// Source: DSSE protocol v1.0.0 and its JSON envelope; package core/envelope has its one
// form, in which no string has a blank.
//
// Invariants:
//   - What Read gives is in that form, with every signature of the file, or the file is
//     refused.
//   - What other projects' tools signed is put into that form here (Recognise), before it
//     reaches the ledger, which knows no other. Only a signature that verifies is changed.
package signedfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxFileBytes bounds a file of one signed statement. It is ten times what an envelope
// has at most, for what editors and formatters put between.
const MaxFileBytes = 10 * envelope.MaxEncoded

// MaxValues bounds the statements in one file.
const MaxValues = 100_000

// Read reads a file of a signed statement, as Parse does.
func Read(path string) (*envelope.Envelope, error) {
	b, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, err
	}
	e, err := Parse(b)
	if err != nil {
		return nil, fmt.Errorf("%s is not a signed statement: %w", path, err)
	}
	return e, nil
}

// Parse reads a signed statement: with a byte-order mark, other line ends, empty lines,
// indented, or with its long line wrapped.
func Parse(file []byte) (*envelope.Envelope, error) {
	values, err := Values(file)
	if err != nil {
		return nil, err
	}
	if len(values) != 1 {
		return nil, fmt.Errorf("it has %d JSON values, want one", len(values))
	}
	return envelope.Parse(values[0])
}

// Values are the JSON values of a file whose strings have no blanks at which a line could
// be wrapped, such as envelopes one after another: each without white space between its
// parts, whatever programs did to the lines. There are at most MaxValues.
func Values(file []byte) ([][]byte, error) {
	text, err := userfile.Text(file)
	if err != nil {
		return nil, err
	}
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r"), nil), []byte("\n"), nil)
	var values [][]byte
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := d.Decode(&value); errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil {
			return nil, fmt.Errorf("JSON value %d: %w", len(values)+1, err)
		}
		if len(values) == MaxValues {
			return nil, fmt.Errorf("there are more than %d statements: make several batches", MaxValues)
		}
		if !bytes.ContainsAny(value, " \t") {
			values = append(values, value)
			continue
		}
		var compact bytes.Buffer
		if err := json.Compact(&compact, value); err != nil {
			return nil, err
		}
		values = append(values, compact.Bytes())
	}
}
