// Package yamlfile decodes a user's YAML at a cost in proportion to its size.
//
// Source: YAML 1.2.2.
//
// Invariant: the YAML library never builds a tree with too many nodes, and never decodes a tree whose aliases or
// repeated keys would multiply the work.
package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
)

// maxKeys limits the keys of one mapping, because the library compares every two of them.
const maxKeys = 4096

// mappingItems is the cost of a mapping without its keys. A mapping becomes a struct, each of whose fields may be
// missing and cause an error.
const mappingItems = 4

// A LimitError reports that a file is beyond a limit. Its syntax may be correct.
type LimitError struct{ text string }

func (e *LimitError) Error() string { return e.text }

func beyondLimit(format string, args ...any) error { return &LimitError{fmt.Sprintf(format, args...)} }

// Unmarshal is like yaml.Unmarshal, within the limits of Parse.
func Unmarshal(text []byte, into any) error {
	document, err := Parse(text)
	if err != nil || document.IsZero() {
		return err
	}
	return filelimit.ShortenError(document.Decode(into))
}

// Parse returns the first document in a text, which is then safe to decode. The error is a *LimitError, or else
// reports the syntax.
func Parse(text []byte) (*yaml.Node, error) {
	allowed := filelimit.YAMLItems(len(text))
	if countItems(text) > allowed {
		return nil, beyondLimit("it has more than %d keys, list entries and comments, too many for %d bytes; "+
			"is it the right file?", allowed, len(text))
	}
	document := new(yaml.Node)
	if err := yaml.Unmarshal(text, document); err != nil {
		return nil, filelimit.ShortenError(err)
	}
	e := expansion{itemsLeft: allowed, bytesLeft: filelimit.TextBytes(len(text)), active: map[*yaml.Node]bool{}}
	if err := e.visit(document); err != nil {
		return nil, err
	}
	return document, nil
}

// countItems counts the characters that can begin a key's value, a list entry or a comment. The library builds at most
// three nodes for each. It also counts those in quoted texts and comments.
func countItems(text []byte) (items int) {
	for i, c := range text {
		next := byte('\n')
		if i+1 < len(text) {
			next = text[i+1]
		}
		switch c {
		case ',', '[', '{':
			items++
		case '-', ':', '?':
			if next <= ' ' || next > '~' { // some line breaks are outside ASCII
				items++
			}
		case '#':
			if next != '#' {
				items++
			}
		}
	}
	return items
}

// expansion tracks a document's remaining allowances while its aliases are followed.
type expansion struct {
	itemsLeft, bytesLeft int
	active               map[*yaml.Node]bool // the anchors that are being followed
}

func (e *expansion) visit(node *yaml.Node) error {
	if node.Kind == yaml.AliasNode {
		return e.follow(node)
	}
	e.bytesLeft -= len(node.Value)
	switch node.Kind {
	case yaml.MappingNode:
		e.itemsLeft -= mappingItems + len(node.Content)/2
		if err := checkKeys(node); err != nil {
			return err
		}
	case yaml.SequenceNode:
		e.itemsLeft -= len(node.Content)
	default:
	}
	if e.itemsLeft < 0 || e.bytesLeft < 0 {
		return beyondLimit("line %d: the entries, with what any aliases repeat, are too many for the size of the "+
			"file; is it the right file?", node.Line)
	}
	for _, child := range node.Content {
		if err := e.visit(child); err != nil {
			return err
		}
	}
	return nil
}

func (e *expansion) follow(alias *yaml.Node) error {
	if e.active[alias.Alias] {
		return beyondLimit("line %d: the alias %.60q is inside its own anchor; remove it", alias.Line, alias.Value)
	}
	e.active[alias.Alias] = true
	defer delete(e.active, alias.Alias)
	return e.visit(alias.Alias)
}

// checkKeys refuses a mapping with too many keys, or with one key three times. The library would report every two
// occurrences of that key.
func checkKeys(mapping *yaml.Node) error {
	if keys := len(mapping.Content) / 2; keys > maxKeys {
		return beyondLimit("line %d: a mapping has %d keys, want at most %d; is it the right file?",
			mapping.Line, keys, maxKeys)
	}
	lines := make(map[string][]int)
	for i := 0; i < len(mapping.Content); i += 2 {
		key := mapping.Content[i]
		earlier := lines[key.Value]
		if len(earlier) == 2 {
			return beyondLimit("line %d: mapping key %.60q already defined at lines %d and %d; keep only one",
				key.Line, key.Value, earlier[0], earlier[1])
		}
		lines[key.Value] = append(earlier, key.Line)
	}
	return nil
}
