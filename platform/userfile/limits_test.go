package userfile

import (
	"errors"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
)

func TestJSONCostsWhatItsSizeSuggests(t *testing.T) {
	list := func(entry string, n int) string { return `{"values": [` + strings.Repeat(entry+",", n) + entry + "]}" }
	for _, c := range []struct{ name, text, want string }{
		{"a long list", list(`{"name": "a, [b] {c} \"d,", "unit": "kg"}`, 50_000), ""},
		{"empty objects", list("{}", 2_000_000), "list entries and objects"},
		{"numbers for objects", list("0", 2_000_000), "list entries and objects"},
		{"a long name", `{"` + strings.Repeat("a", 1<<20) + `": 1}`, "unknown field"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var into struct {
				Values []struct{ Name, Unit, Text, Note string }
			}
			testmemory.Check(t, len(c.text), c.want, func() error { return JSON([]byte(c.text), &into) })
		})
	}
}

func TestExplainingAChangedFileCostsWhatItsSizeSuggests(t *testing.T) {
	const size = 16 << 20
	path := file(t, strings.Repeat("\n", size))
	refuse := func([]byte) (int, error) { return 0, errors.New("another form") }
	testmemory.Check(t, size, "another form", func() error {
		_, err := Exact(path, size, refuse, map[string]int{"key ": 2})
		return err
	})
}
