package stampfolder_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamper"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stamptest"
)

const day = 24 * time.Hour

// secondStamp lists the files that the second stamp writes, in order.
var secondStamp = []string{"000001-1.tsr", "000001-2.tsr", "000001.txt", stampfolder.IndexFile}

func TestACrashBeforeEachWrite(t *testing.T) {
	for i, name := range secondStamp {
		t.Run(name, func(t *testing.T) {
			stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
				f := n.Open()
				n.Round(f, 0, 1, 0)
				index := n.File(stampfolder.IndexFile)
				n.Round(f, day, 2, 0)
				for _, unwritten := range secondStamp[i:] {
					temporary := filepath.Join(n.Folder, "."+unwritten+".1.tmp")
					n.Must(os.Rename(filepath.Join(n.Folder, unwritten), temporary))
				}
				n.Must(os.WriteFile(filepath.Join(n.Folder, stampfolder.IndexFile), index, 0o600))
				n.Must(n.Stored().CopyTo(t.TempDir()))

				n.LedgerSize++
				n.Config.URLs = n.Config.URLs[:1] // a leftover second response must not survive
				f = n.Open()
				if kept := n.Round(f, 0, 2, 0).Size == 5; kept != (name == stampfolder.IndexFile) {
					t.Errorf("the interrupted stamp was kept: %v", kept)
				}
				n.Round(n.Open(), day, 3, 0)
			})
		})
	}
}

func TestAFailedWriteIsRetried(t *testing.T) {
	for _, name := range secondStamp {
		t.Run(name, func(t *testing.T) {
			stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
				f, path := n.Open(), filepath.Join(n.Folder, name)
				n.Round(f, 0, 1, 0)
				n.Must(os.RemoveAll(path))
				n.Must(os.MkdirAll(filepath.Join(path, "obstacle"), 0o700))
				if name == stampfolder.IndexFile {
					n.Round(f, day, 2, 1)
					n.Metric(f, "folder_stale", 1)
				} else {
					n.Round(f, day, 1, 1)
				}
				n.Must(os.RemoveAll(path))
				n.Round(f, backoff.Max, 2, 0)
				n.Metric(f, "folder_stale", 0)
				if got := n.Stored().Len(); got != 2 {
					t.Errorf("the index lists %d stamps, want 2", got)
				}
			})
		})
	}
}

func TestADamagedFolderIsRefusedAndRestored(t *testing.T) {
	stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
		f, backup := n.Open(), t.TempDir()
		for i := range 2 {
			n.Round(f, day, i+1, 0)
			n.Must(n.Stored().CopyTo(backup))
		}
		for _, name := range append([]string{"000000.txt", "000000-1.tsr", "000000-2.tsr"}, secondStamp...) {
			path, flipped := filepath.Join(n.Folder, name), n.File(name)
			flipped[len(flipped)/2] ^= 1
			for _, content := range [][]byte{flipped, {}, nil} {
				n.Must(os.Remove(path))
				if content != nil {
					n.Must(os.WriteFile(path, content, 0o600))
				}
				if name == stampfolder.IndexFile && len(content) == 0 { // the feeder regenerates it
					n.Open()
				} else if _, err := stamper.Open(n.Folder, n.Config); err == nil ||
					!strings.Contains(err.Error(), "from a backup") {
					t.Fatalf("%s with %d bytes: %v; want the advice to restore", name, len(content), err)
				}
				if name != stampfolder.IndexFile && n.Stored().CopyTo(t.TempDir()) == nil {
					t.Errorf("%s with %d bytes was copied", name, len(content))
				}
				n.Must(os.RemoveAll(n.Folder))
				n.Must(os.CopyFS(n.Folder, os.DirFS(backup)))
			}
		}
		n.Round(n.Open(), day, 3, 0)
		n.Must(n.Stored().CopyTo(backup))
	})
}

func TestACopyNeverLosesStamps(t *testing.T) {
	stamptest.Run(t, func(t *testing.T, n *stamptest.Fixture) {
		f, backup := n.Open(), t.TempDir()
		n.Round(f, 0, 1, 0)
		n.Must(n.Stored().CopyTo(backup))
		want := n.File(stampfolder.IndexFile)
		n.Must(os.RemoveAll(n.Folder))
		f = n.Open()
		for count := range 3 {
			err := n.Stored().CopyTo(backup)
			got, _ := os.ReadFile(filepath.Join(backup, stampfolder.IndexFile))
			if err == nil || !bytes.Equal(got, want) {
				t.Errorf("a new series of %d stamps was copied over the old one: %v", count, err)
			}
			n.Round(f, day, count+1, 0)
		}
	})
}
