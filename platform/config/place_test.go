package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/config"
)

type placed struct {
	TLSKey string `yaml:"tls_key"`
	Data   string `yaml:"data"`
	Ledger struct {
		State string `yaml:"state"`
	} `yaml:"ledger"`
	More []struct {
		Name string `yaml:"name"`
	} `yaml:"more"`
}

// write makes files below a directory.
func write(t *testing.T, files map[string]string) {
	t.Helper()
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func load(t *testing.T, path string) string {
	t.Helper()
	var c placed
	if err := config.Load(path, &c); err != nil {
		t.Fatal(err)
	}
	all := []string{c.TLSKey, c.Data, c.Ledger.State}
	for _, m := range c.More {
		all = append(all, m.Name)
	}
	return strings.Join(all, " ")
}

// What is written beside the file is found beside it, wherever it lies; every other
// value means what it meant.
func TestPathsBesideTheFile(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir()) // on macOS, /var is a link
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(root, "nodes", "a", "config.yaml")
	write(t,
		map[string]string{path: "tls_key: $CONFIG_DIR/tls.pem\ndata: data\nledger: {state: $CONFIG_DIR/../../state}\n" +
			"more: [{name: /var/lib/x}, {name: s3://bucket/$CONFIG_DIR/}, {name: $CONFIG_DIRECTORY/x}]\n"})
	want := strings.Join([]string{filepath.Join(root, "nodes", "a", "tls.pem"), "data", filepath.Join(root, "state"),
		"/var/lib/x", "s3://bucket/$CONFIG_DIR/", "$CONFIG_DIRECTORY/x"}, " ")
	if got := load(t, path); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	link := filepath.Join(t.TempDir(), "a.yaml")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if got := load(t, link); got != want {
		t.Errorf("by a link: %s, want %s", got, want)
	}
}

// A network's directory of an earlier build names absolute paths. Copied or moved, it
// never leads back to the old place; what lies elsewhere on purpose stays there.
func TestAbsolutePathsFollowTheDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		copied, removed, linked bool // the node's files lie in the new place; not in the old; are the same files
		follows                 bool
	}{
		"copied":                       {copied: true, follows: true},
		"moved":                        {copied: true, removed: true, follows: true},
		"one place under two names":    {linked: true},
		"the configuration was copied": {},
	} {
		t.Run(name, func(t *testing.T) {
			old, now := filepath.Join(t.TempDir(), "net"), filepath.Join(t.TempDir(), "copy")
			text := strings.ReplaceAll(
				"tls_key: OLD/nodes/a/tls.pem\ndata: OLD/nodes/a/data\nledger: {state: OLD/genesis}\nmore: [{name: /mnt/cold}, {name: OLDER/x}]\n", "OLD", old)
			write(t,
				map[string]string{filepath.Join(old, "nodes", "a", "tls.pem"): "key",
					filepath.Join(old, "nodes", "a", "config.yaml"): text})
			if c.linked {
				if err := os.Symlink(old, now); err != nil {
					t.Fatal(err)
				}
			} else {
				write(t, map[string]string{filepath.Join(now, "nodes", "a", "config.yaml"): text})
			}
			if c.copied {
				write(t, map[string]string{filepath.Join(now, "nodes", "a", "tls.pem"): "key"})
			}
			if c.removed {
				if err := os.RemoveAll(old); err != nil {
					t.Fatal(err)
				}
			}
			want := old
			if c.follows {
				want = now
			}
			got := load(t, filepath.Join(now, "nodes", "a", "config.yaml"))
			if got != strings.Join([]string{want + "/nodes/a/tls.pem", want + "/nodes/a/data", want + "/genesis",
				"/mnt/cold", old + "ER/x"}, " ") {
				t.Errorf("from %s to %s: %s", old, now, got)
			}
		})
	}
}
