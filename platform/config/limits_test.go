package config_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/platform/config"
)

func TestAConfigurationCostsWhatItsSizeSuggests(t *testing.T) {
	numbered := func(format string, n int) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, i)
		}
		return text.String()
	}
	const tooMany = "keys, list entries and comments"
	for _, c := range []struct{ name, text, want string }{
		{"many meters", "meters:\n" + numbered("  - m-%06d\n", 100_000), ""},
		{"many nodes", "peers:\n" + numbered("  - # replica of organisation %[1]d\n    queue: %[1]d\n", 10_000), ""},
		{"many durations", "waits:\n" + numbered("  - %dd # a comment\n", 30_000), ""},
		{"a few aliases", "peers: [&a {queue: 1}, *a, {<<: *a}]\n", ""},
		{"empty lines", strings.Repeat("\n", 4<<20), ""},
		{"entries", "meters: [" + strings.Repeat("a,", 2_000_000) + "a]", tooMany},
		{"comments", strings.Repeat("#\n\n", 1_000_000), tooMany},
		{"one key", strings.Repeat("a: 1\n", 4000), "line 3: mapping key \"a\" already defined"},
		{"many keys", numbered("k%d: 1\n", 50_000), "50000 keys"},
		{"many errors", "peers:\n" + numbered("- queue: -1%d\n", 10_000), "the first 100 of 10000 errors"},
		{"empty mappings", "peers: [" + strings.Repeat("{},", 50_000) + "]", "too many for the size"},
		{"a long error", "meters: [\u201c" + strings.Repeat("a", 1<<20) + "]", "type it again"},
		{"aliases of a text", "meters: [&a " + strings.Repeat("a", 1<<20) + strings.Repeat(", *a", 9999) + "]", "aliases"},
		{"aliases of a list", "a: &a [" + strings.Repeat("a,", 999) + "]\nb: [" + strings.Repeat("*a,", 999) + "]",
			"aliases"},
		{"an alias of itself", "meters: &a [*a]", "its own anchor"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var into struct {
				Meters []string        `yaml:"meters"`
				Waits  []time.Duration `yaml:"waits"`
				Peers  []limits        `yaml:"peers"`
			}
			testmemory.Check(t, len(c.text), c.want, func() error { return config.Decode([]byte(c.text), &into) })
		})
	}
}
