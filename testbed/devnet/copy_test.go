package devnet

import (
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
)

// written tells of every file in a directory when it was written last.
func written(t *testing.T, dir string) map[string]time.Time {
	t.Helper()
	times := make(map[string]time.Time)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			times[path] = info.ModTime()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return times
}

// A copy of a network's directory goes on by itself and leaves the first one alone:
// as it is founded today, and with absolute paths, as earlier builds founded it.
func TestACopyWritesNothingIntoItsOrigin(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	n, _, err := LoadOrCreate(t.TempDir(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	life(t, n)
	for _, absolute := range []bool{false, true} {
		for _, node := range n.Nodes {
			path := founding.ConfigPath(n.Dir, node.ID)
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), n.Dir) {
				t.Fatalf("%s names where it lies", path)
			}
			if absolute {
				text = []byte(strings.ReplaceAll(strings.ReplaceAll(string(text), config.Here+"/../..", n.Dir),
					config.Here, n.NodeDir(node.ID)))
			}
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		before, dir := written(t, n.Dir), filepath.Join(t.TempDir(), "copy")
		if out, err := exec.CommandContext(t.Context(), "cp", "-a", n.Dir, dir).CombinedOutput(); err != nil {
			t.Fatalf("copy: %v: %s", err, out)
		}
		again, err := Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		life(t, again)
		if after := written(t, n.Dir); !maps.Equal(before, after) {
			t.Errorf("absolute paths %v: the first directory was written to", absolute)
		}
	}
}

// While the origin runs, a copy cannot: both have the same ports.
func TestAPortInUseNamesTheRemedy(t *testing.T) {
	n, _, err := LoadOrCreate(t.TempDir(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	other, err := new(net.ListenConfig).Listen(t.Context(), "tcp", n.ByRole(recordv1.Role_ROLE_REPLICA)[0].Address)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := n.Run(t.Context(), slog.New(slog.DiscardHandler)); err == nil ||
		!strings.Contains(err.Error(), "run only one of them at a time") {
		t.Errorf("%v, want the remedy", err)
	}
}
