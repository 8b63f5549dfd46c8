package config

import (
	"reflect"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Overview lists the top-level keys of a configuration struct, one per line, each with the beginning of its doc
// tag. Example shows the nested keys and the full text.
func Overview(of any) string {
	t := reflect.TypeOf(of)
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var keys table.Text
	for field := range t.Fields() {
		if key := keyOf(field); key != "" {
			doc, _, _ := strings.Cut(field.Tag.Get("doc"), "; ")
			keys.Row("  "+key, doc)
		}
	}
	return keys.String()
}
