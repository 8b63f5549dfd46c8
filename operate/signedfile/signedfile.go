// Package signedfile reads files of signed statements, tolerating the changes that editors and mail
// programs make.
//
// Source: DSSE protocol v1.0.0 and its JSON envelope. Package core/envelope defines the canonical form, in
// which no string contains a space.
//
// Invariants:
//   - Read returns an envelope in canonical form with every signature in the file, or an error.
//   - Recognise converts signatures from third-party tools to canonical form, the only form that the ledger
//     accepts. It changes only signatures that verify.
package signedfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxFileBytes limits the size of a file with one signed statement. It is ten times the largest envelope,
// to allow for white space added by editors and formatters.
const MaxFileBytes = 10 * envelope.MaxEncoded

// MaxValues bounds the statements in one file.
const MaxValues = 100_000

// Read reads a file of a signed statement, as Parse does.
func Read(path string) (*envelope.Envelope, error) { return read(path, envelope.Parse) }

func read(path string, parseValue func([]byte) (*envelope.Envelope, error)) (*envelope.Envelope, error) {
	b, err := userfile.Read(path, MaxFileBytes)
	if err != nil {
		return nil, err
	}
	e, err := parse(b, parseValue)
	if err != nil {
		return nil, fmt.Errorf("%s is not a signed statement: %w", path, err)
	}
	return e, nil
}

// Parse parses a signed statement. It tolerates a byte-order mark, any line endings, empty lines,
// indentation and wrapped lines.
func Parse(file []byte) (*envelope.Envelope, error) { return parse(file, envelope.Parse) }

func parse(file []byte, parseValue func([]byte) (*envelope.Envelope, error)) (*envelope.Envelope, error) {
	values, err := Values(file)
	if err != nil {
		return nil, err
	}
	if len(values) != 1 {
		return nil, fmt.Errorf("it has %d JSON values, want one", len(values))
	}
	return parseValue(values[0])
}

// Values splits a file into at most MaxValues compact JSON values, such as consecutive envelopes. It
// removes all line breaks, so the strings in the file must not contain spaces at which a line could have
// been wrapped.
func Values(file []byte) ([][]byte, error) {
	text, err := userfile.Text(file)
	if err != nil {
		return nil, err
	}
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r"), nil), []byte("\n"), nil)
	if err := filelimit.CheckJSON(text); err != nil {
		return nil, err
	}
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
