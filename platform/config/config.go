// Package config reads a service's configuration from YAML into its typed struct, and writes the example file from the
// same struct.
//
// Source: YAML 1.2.2.
//
// Invariants:
//   - an unknown or duplicate key is an error, because a misspelt limit must not mean "no limit";
//   - for the same reason, a key without a value is an error if its field has the tag "unlimited";
//   - errors are reported together, each with its line or its path;
//   - a field that the file does not mention keeps the value that the caller set (the default).
package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/formats/yamlfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Validator is implemented by a configuration struct, or any struct inside it, that has rules beyond its types.
// Validate returns all violations joined (errors.Join), naming fields as the YAML does.
type Validator interface {
	Validate() error
}

// Load reads the file at path into the struct that target points to, overwriting only the fields that the file sets.
// It validates the result, and replaces the placeholder $CONFIG_DIR ([Here]) in paths with the file's directory. The
// file never contains secrets, only their paths.
func Load(path string, target any) error {
	content, err := Read(path)
	if err != nil {
		return err
	}
	if err := DecodeAt(path, content, target); err != nil {
		return fmt.Errorf("configuration %s: %w", path, err)
	}
	return nil
}

// maxBytes limits the size of a configuration. It is enough for thousands of nodes, each with a comment.
const maxBytes = 4 << 20

// Read reads a configuration's file without decoding it.
func Read(path string) ([]byte, error) {
	content, err := userfile.Read(path, maxBytes)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return content, nil
}

// DecodeAt is like Load but takes the content of the file at path. Even on error, the target struct holds the values
// that could be read.
func DecodeAt(path string, content []byte, into any) error {
	return errors.Join(Decode(content, into), Place(path, into))
}

// Decode is like Load for content in memory, but leaves paths as they are written. An empty document changes
// nothing; a second document is an error. The error joins the problems in line order. Missing values have no line
// and come first.
func Decode(content []byte, into any) error {
	content, err := userfile.Text(content)
	if err != nil {
		return err
	}
	content = bytes.ReplaceAll(bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	document, err := yamlfile.Parse(content)
	if _, beyondLimit := errors.AsType[*yamlfile.LimitError](err); beyondLimit {
		return err
	}
	if err != nil {
		return notYAML(content, err) // nothing else can be checked
	}
	problems := lookalikeProblems(document)
	if len(problems) > 0 && len(document.Content) == 1 && document.Content[0].Kind != yaml.MappingNode {
		// A lookalike character, such as a no-break space after a colon, can keep YAML from seeing any keys.
		return joinByLine(problems, nil)
	}
	content, misread := withUnits(content, document, reflect.TypeOf(into))
	problems = append(problems, misread...)
	problems = append(problems, emptyEntries(document)...)
	problems = append(problems, bareLimits(document, reflect.TypeOf(into))...)
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	decoder.KnownFields(true)
	if err := decoder.Decode(into); err != nil && !errors.Is(err, io.EOF) {
		if !isTypeError(err) {
			return filelimit.ShortenError(err)
		}
		reported := linesOf(misread)
		for _, p := range typeProblems(err) {
			if !reported[p.line] {
				problems = append(problems, p)
			}
		}
	}
	if err := decoder.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		problems = append(problems, problem{err: errors.New("a second YAML document follows the first, expected one")})
	}
	return joinByLine(problems, ruleProblems(document, violations(reflect.ValueOf(into), "")))
}

// emptyEntries finds list entries without a value. The YAML library skips them, and an empty list may mean "all".
func emptyEntries(node *yaml.Node) (found []problem) {
	for _, child := range node.Content {
		if node.Kind == yaml.SequenceNode && child.ShortTag() == "!!null" {
			err := fmt.Errorf("line %d: an entry of the list is empty; give it a value, or remove it", child.Line)
			found = append(found, problem{child.Line, err})
		}
		found = append(found, emptyEntries(child)...)
	}
	return found
}

// bareLimits finds limits without a value, as remain when a list's entries are commented out or a template's variable
// is unset. A field is a limit if it has the tag "unlimited", which shows how to write that there is no limit.
func bareLimits(document *yaml.Node, into reflect.Type) (found []problem) {
	eachValue(document, into, "", "", func(value *yaml.Node, _ reflect.Type, key string, tag reflect.StructTag) {
		unlimited, isLimit := tag.Lookup("unlimited")
		if isLimit && value.ShortTag() == "!!null" {
			err := fmt.Errorf("line %d: %s has no value; give one, or write %s", value.Line, key, unlimited)
			found = append(found, problem{value.Line, err})
		}
	})
	return found
}

// Validate calls Validate on the value and on every struct within it, and joins what they return, each with the path
// of YAML keys that leads to it.
func Validate(value any) error {
	return errors.Join(violations(reflect.ValueOf(value), "")...)
}

func violations(value reflect.Value, path string) []error {
	var found []error
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		if value.IsNil() {
			return nil
		}
		return violations(value.Elem(), path)
	case reflect.Struct:
		for field, sub := range value.Fields() {
			if field.IsExported() {
				found = append(found, violations(sub, join(path, keyOf(field)))...)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range value.Len() {
			found = append(found, violations(value.Index(i), fmt.Sprintf("%s[%d]", path, i))...)
		}
	case reflect.Map:
		for _, key := range sortedKeys(value) {
			found = append(found, violations(value.MapIndex(key), join(path, fmt.Sprint(key)))...)
		}
	default:
	}
	return append(found, own(value, path)...)
}

// own calls the Validate method of the value itself. It finds a method with a pointer receiver only if value is
// addressable, which a struct that is stored by value in a map is not.
func own(value reflect.Value, path string) []error {
	validator, ok := value.Interface().(Validator)
	if !ok && value.CanAddr() {
		validator, ok = value.Addr().Interface().(Validator)
	}
	if !ok {
		return nil
	}
	err := validator.Validate()
	if err == nil {
		return nil
	}
	failures := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		failures = joined.Unwrap()
	}
	if path == "" {
		return failures
	}
	for i, failure := range failures {
		failures[i] = fmt.Errorf("%s: %w", path, failure)
	}
	return failures
}

// keyOf returns the YAML key of a field, or "" for an inlined field.
func keyOf(field reflect.StructField) string {
	name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
	if strings.Contains(options, "inline") {
		return ""
	}
	if name == "" {
		return strings.ToLower(field.Name)
	}
	return name
}

func join(path, key string) string {
	if path == "" || key == "" {
		return path + key
	}
	return path + "." + key
}
