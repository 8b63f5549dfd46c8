package userfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
)

// JSON decodes one hand-written JSON value. An unknown or repeated key is an error, so that no value is silently
// ignored. Errors give the line, and the value's name in the file.
func JSON(text []byte, into any) error {
	if err := filelimit.CheckJSON(text); err != nil {
		return err
	}
	return filelimit.ShortenError(decodeJSON(text, into))
}

func decodeJSON(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	at := func(offset int64) int {
		return 1 + bytes.Count(text[:min(max(offset-1, 0), int64(len(text)))], []byte("\n"))
	}
	err := d.Decode(into)
	var syntax *json.SyntaxError
	var other *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("the file is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the file ends within a value: something is missing")
	case errors.As(err, &syntax):
		return fmt.Errorf("line %d is not JSON: %w", at(syntax.Offset), err)
	case errors.As(err, &other):
		want := "another kind of value"
		switch kind := other.Type.Kind(); {
		case kind >= reflect.Int && kind <= reflect.Uint64:
			want = "a whole number without quotation marks"
		case kind == reflect.String:
			want = "a text in quotation marks"
		case kind == reflect.Slice:
			want = "a list in square brackets"
		case kind == reflect.Struct:
			want = "names and values in curly brackets"
		}
		return fmt.Errorf("line %d: %s: found %s, want %s", at(other.Offset), other.Field, other.Value, want)
	case err != nil:
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("the file has more data after its first JSON value")
	}
	d = json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := checkKeys(d); err != nil {
		return fmt.Errorf("line %d: %w", at(d.InputOffset()), err)
	}
	return nil
}

// checkKeys reads one value, and returns an error if an object in it repeats a key. Like package json, it ignores case.
func checkKeys(d *json.Decoder) error {
	opening, err := d.Token()
	if _, nested := opening.(json.Delim); !nested {
		return err
	}
	seen := map[string]bool{}
	for d.More() {
		if opening == json.Delim('{') {
			key, err := d.Token()
			if err != nil {
				return err
			}
			folded := strings.ToLower(strings.ToUpper(fmt.Sprint(key)))
			if seen[folded] {
				return fmt.Errorf("%.60q is given twice; remove one", key)
			}
			seen[folded] = true
		}
		if err := checkKeys(d); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}
