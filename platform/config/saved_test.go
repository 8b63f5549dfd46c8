package config_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

// A configuration gives the same values whatever program saved it.
func TestConfigurationsAsPeopleSaveThem(t *testing.T) {
	const text = "# São Paulo\nlisten: a:1\ntimeout: 1m30s\nlimits:\n  queue: 3\npeers:\n  - queue: 1\n"
	var want service
	if err := config.Decode([]byte(text), &want); err != nil {
		t.Fatal(err)
	}
	for _, v := range userfiletest.Texts([]byte(text)) {
		var got service
		if err := config.Decode(v.Bytes, &got); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s gives %+v, %v; want %+v", v.Name, got, err, want)
		}
	}
}

func TestDurationsAsCommentsWriteThem(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"listen: a:1\ntimeout: 0\n": 0, "timeout: 0 # means 30s\nlisten: a:1\n": 0, "{listen: ünï:1, timeout: 0}": 0,
		"listen: a:1\r\ntimeout: 0": 0, "listen: a:1\rtimeout: 0\r": 0,
		"listen: a:1\ntimeout: 0s\n": 0, "listen: a:1\ntimeout: 90m\n": 90 * time.Minute,
		"listen: a:1\ntimeout:\n": time.Hour, "listen: a:1\ntimeout: ~\n": time.Hour, // not given
		"listen: a:1\ntimeout: 90d\n": 2160 * time.Hour, "timeout: '2 days' # or so\nlisten: a:1\n": 48 * time.Hour,
	} {
		got := service{Timeout: time.Hour}
		if err := config.Decode([]byte(text), &got); err != nil || got.Timeout != want {
			t.Errorf("%q gives %s, %v; want %s", text, got.Timeout, err, want)
		}
	}
}

// The YAML library counts more characters as line breaks than editors do.
func TestUnitsAfterUnusualLineBreaks(t *testing.T) {
	for _, c := range []string{"\u0085", "\u2028", "\u2029"} {
		for _, text := range []string{"# note|\nlisten: a:1\ntimeout: 2d\n\n\n", "listen: a:1 # note|timeout: 2d",
			"# ||||\ntimeout: 2d\nlisten: a:1\n", "{listen: 'a:1',|timeout: '2d'}"} {
			var got service
			text = strings.ReplaceAll(text, "|", c)
			if err := config.Decode([]byte(text), &got); err != nil || got.Timeout != 48*time.Hour {
				t.Errorf("%q gives %s, %v; want 48h", text, got.Timeout, err)
			}
		}
	}
}

func TestMistypedValuesAreRefusedWithLineAndRemedy(t *testing.T) {
	for text, want := range map[string]string{
		"listen: a:1\ntimeout: 30\n":               `line 2: timeout: "30" is not a duration: a unit is missing`,
		"listen: a:1\ntimeout: 2 months\n":         `line 2: timeout: "2 months" is not a duration: months and years differ`,
		"listen: a:1\ntimeout: -1\n":               "line 2: timeout: -1s, must not be negative",
		"listen: a:1\nlimits:\n\tqueue: 1\n":       "line 3: it begins with a tab; YAML needs spaces",
		"listen: a:1\nlimits:\n  queue: 16 MiB\n":  `line 3: "16 MiB" is not a whole number`,
		"listen: \u201ca:1\u201d\n":                "line 1: \"\u201ca:1\u201d\" has the character U+201C",
		"listen: a:1\nlimits:\n\u00a0 queue: 1\n":  "line 3: ",
		"listen: a:1\nlimits:\n  \u00a0queue: 1\n": "has the character U+00A0",
		"```yaml\nlisten: a:1\n```\n":              "line 1: found character",
		"listen:\u00a0a:1\nlimits:\n  queue: 1\n":  "line 1: it has the character U+00A0",
		"listen: a:1\nlimits: {queue: \"3\"}\n":    `line 2: "3" is in quotation marks`,
		"PK\x03\x04":                               "ZIP archive",
	} {
		if err := config.Decode([]byte(text), &service{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", text, err, want)
		}
	}
	// A blank that is none hides all that follows; only it is named.
	for _, text := range []string{"listen:\u00a0a:1\n", "# a service\nlisten:\u00a0a:1\n"} {
		if err := config.Decode([]byte(text), &service{}); err == nil || strings.Count(err.Error(), "\n") > 0 ||
			!strings.Contains(err.Error(), "U+00A0") {
			t.Errorf("%q gives %v, want one line", text, err)
		}
	}
}

func TestSizesAndSharesHaveUnits(t *testing.T) {
	type store struct {
		MaxBytes int64   `yaml:"max_bytes"`
		Ratio    float64 `yaml:"ratio"`
		Count    int     `yaml:"count"`
	}
	for text, want := range map[string]store{
		"max_bytes: 64MiB\nratio: 5%\n":           {MaxBytes: 64 << 20, Ratio: 0.05},
		"max_bytes: \"1.5 GB\"\nratio: '0.5 %'\n": {MaxBytes: 1.5e9, Ratio: 0.005},
		"{max_bytes: 67108864, ratio: 0.05}":      {MaxBytes: 64 << 20, Ratio: 0.05},
	} {
		var got store
		if err := config.Decode([]byte(text), &got); err != nil || got != want {
			t.Errorf("%q gives %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{"max_bytes: 64M": "line 1: max_bytes: \"64M\" is not a size: write MiB",
		"ratio: 500%": "want at most 100%", "count: 64MiB": "want digits only", "max_bytes: \"64\"": "without them"} {
		if err := config.Decode([]byte(text), new(store)); err == nil || !strings.HasPrefix(err.Error(), "line 1: ") ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q gives %v, want one line with %q", text, err, want)
		}
	}
}
