package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/lacre-metrology/lacre/core/notation"
)

// withUnits rewrites durations, sizes and shares into the form that the YAML library reads. People write 90d, 64MiB
// and 5% (package notation), and 0 where a comment says "0 means 30s". Line numbers do not change. A value that
// cannot be parsed is returned as a problem.
func withUnits(content []byte, document *yaml.Node, into reflect.Type) ([]byte, []problem) {
	type change struct {
		value *yaml.Node
		text  string
	}
	var changes []change
	var problems []problem
	eachValue(document, into, "", "", func(value *yaml.Node, of reflect.Type, key string, _ reflect.StructTag) {
		text, err := plainNumber(value, of, key)
		if err != nil {
			problems = append(problems, problem{value.Line, fmt.Errorf("line %d: %s: %w", value.Line, key, err)})
		}
		if text != "" {
			changes = append(changes, change{value, text})
		}
	})
	slices.SortFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.value.Line, b.value.Line), cmp.Compare(a.value.Column, b.value.Column))
	})

	rewritten := make([]byte, 0, len(content))
	copied := 0 // the bytes of content that are in rewritten
	position := cursor{content: content, line: 1, column: 1}
	for _, c := range changes {
		at := position.advanceTo(c.value.Line, c.value.Column)
		written := c.value.Value
		if c.value.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0 && at < len(content) {
			written = string(content[at]) + written + string(content[at])
		}
		if at >= copied && bytes.HasPrefix(content[at:], []byte(written)) { // a value can be visited twice
			rewritten = append(rewritten, content[copied:at]...)
			rewritten = append(rewritten, c.text...)
			copied = at + len(written)
		}
	}
	return append(rewritten, content[copied:]...), problems
}

// cursor is a position in a file, with lines and characters counted as the YAML library does. Decode has already
// replaced carriage returns.
type cursor struct {
	content      []byte
	offset       int
	line, column int // 1-based
}

// advanceTo moves forward to a position, and returns its offset.
func (c *cursor) advanceTo(line, column int) int {
	for c.offset < len(c.content) {
		if cmp.Or(cmp.Compare(c.line, line), cmp.Compare(c.column, column)) >= 0 {
			break
		}
		r, size := utf8.DecodeRune(c.content[c.offset:])
		c.offset += size
		c.column++
		if strings.ContainsRune("\n\u0085\u2028\u2029", r) {
			c.line++
			c.column = 1
		}
	}
	return c.offset
}

// plainNumber returns a value in the form that the YAML library reads. It returns "" if the value is already in
// that form, or is not a duration, size or share.
func plainNumber(value *yaml.Node, of reflect.Type, key string) (plain string, err error) {
	text, kind := value.Value, of.Kind()
	switch {
	case value.Tag == "!!null": // as if the key were not there
	case of == reflect.TypeFor[time.Duration]():
		if value.Tag == "!!int" && (text == "0" || strings.HasPrefix(text, "-")) {
			return text + "s", nil
		}
		d, err := notation.ParseDuration(text)
		if err == nil && value.Tag == "!!str" {
			return d.String(), nil
		}
		return "", err
	case (kind == reflect.Int || kind == reflect.Int64) && strings.HasSuffix(key, "bytes") && value.Tag == "!!str":
		n, err := notation.ParseSize(text)
		if err == nil && text[len(text)-1] > '9' { // a number in quotation marks has no unit
			return strconv.FormatInt(n, 10), nil
		}
		return "", err
	case kind == reflect.Float64 && value.Tag == "!!str" && strings.Contains(text, "%"):
		part, err := notation.ParseShare(text)
		if err == nil {
			return strconv.FormatFloat(part, 'g', -1, 64), nil
		}
		return "", err
	}
	return "", nil
}

// eachValue visits the scalars of a document, with their types, their keys and the tags of their fields.
func eachValue(node *yaml.Node, of reflect.Type, key string, tag reflect.StructTag,
	visit func(*yaml.Node, reflect.Type, string, reflect.StructTag)) {
	for of.Kind() == reflect.Pointer {
		of = of.Elem()
	}
	switch {
	case node.Kind == yaml.DocumentNode && len(node.Content) == 1:
		eachValue(node.Content[0], of, key, tag, visit)
	case node.Kind == yaml.ScalarNode:
		visit(node, of, key, tag)
	case node.Kind == yaml.SequenceNode && (of.Kind() == reflect.Slice || of.Kind() == reflect.Array):
		for _, element := range node.Content {
			eachValue(element, of.Elem(), key, "", visit)
		}
	case node.Kind == yaml.MappingNode && of.Kind() == reflect.Map:
		for i := 1; i < len(node.Content); i += 2 {
			eachValue(node.Content[i], of.Elem(), node.Content[i-1].Value, "", visit)
		}
	case node.Kind == yaml.MappingNode && of.Kind() == reflect.Struct:
		for field := range of.Fields() {
			if keyOf(field) == "" {
				eachValue(node, field.Type, key, "", visit)
			}
			for i, key := range keysOf(node) {
				if key.Value == keyOf(field) {
					eachValue(node.Content[2*i+1], field.Type, key.Value, field.Tag, visit)
				}
			}
		}
	default:
	}
}

// strange matches the characters that word processors and web pages insert where YAML expects a space or a
// quotation mark.
var strange = regexp.MustCompile("[\u00a0\u200b\u2028\ufeff]|^[\u201c\u201d\u201e\u2018\u2019]")

// lookalikeProblems finds such characters in keys and values, where YAML would treat them as part of the text.
func lookalikeProblems(node *yaml.Node) (found []problem) {
	if at := strange.FindStringIndex(node.Value); at != nil && node.Kind == yaml.ScalarNode && node.Style == 0 {
		c, _ := utf8.DecodeRuneInString(node.Value[at[0]:])
		found = append(found,
			problem{node.Line,
				fmt.Errorf("line %d: %q has the character %U, which word processors and web pages use for "+
					"a space or a quotation mark; type it again", node.Line, node.Value, c)})
	}
	for _, child := range node.Content {
		found = append(found, lookalikeProblems(child)...)
	}
	return found
}

// notYAML replaces the library's syntax error with advice if the content has a tab or a non-breaking space.
func notYAML(content []byte, err error) error {
	number := 0
	for line := range bytes.Lines(content) {
		number++
		if indent := line[:len(line)-len(bytes.TrimLeft(line, " \t"))]; bytes.IndexByte(indent,
			'\t') >= 0 && len(bytes.TrimSpace(line)) > 0 {
			return fmt.Errorf(
				"line %d: it begins with a tab; YAML needs spaces for indentation, such as two for each level", number)
		}
		if text, _, _ := bytes.Cut(line, []byte("#")); bytes.Contains(text, []byte("\u00a0")) {
			return fmt.Errorf(
				"line %d: it has the character U+00A0, which web pages use for a space; type the spaces again", number)
		}
	}
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if !strings.HasPrefix(text, "line ") { // the library omits the number of line 1
		text = "line 1: " + text
	}
	return errors.New(text)
}

// misread matches the library's error for a value of the wrong type.
var misread = regexp.MustCompile("^(line \\d+: )cannot unmarshal !![a-z]+ `(.*)` into ([A-Za-z0-9.]+)$")

// inWords rewrites such an error to say what was expected and what to write.
func inWords(complaint string) string {
	m := misread.FindStringSubmatch(complaint)
	if m == nil {
		return complaint
	}
	if _, err := strconv.ParseFloat(m[2], 64); err == nil && strings.Contains(complaint, "!!str ") {
		return fmt.Sprintf("%s%q is in quotation marks; write the number without them", m[1], m[2])
	}
	var want string
	switch kind := m[3]; {
	case kind == "bool":
		want = "true or false"
	case strings.HasPrefix(kind, "float"):
		want = "a number: want digits with a decimal point, such as 0.05"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		want = "a whole number in range: want digits only, without a unit"
	default:
		return complaint
	}
	return fmt.Sprintf("%s%q is not %s", m[1], m[2], want)
}
