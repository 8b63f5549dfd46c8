package feeder

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
)

// secondStamp lists the files that the second stamp writes, in order.
var secondStamp = []string{"000001-1.tsr", "000001-2.tsr", "000001.txt", stampfolder.IndexFile}

func TestACrashBeforeEachWrite(t *testing.T) {
	for i, name := range secondStamp {
		t.Run(name, func(t *testing.T) {
			withStamps(t, func(t *testing.T, n *stampedNetwork) {
				f := n.open(n.config)
				n.round(f, 0, 1, 0)
				index := n.file(stampfolder.IndexFile)
				n.round(f, day, 2, 0)
				n.must(f.Close())
				for _, unwritten := range secondStamp[i:] {
					n.must(os.Rename(filepath.Join(n.folder, unwritten), filepath.Join(n.folder, "."+unwritten+".1.tmp")))
				}
				n.must(os.WriteFile(filepath.Join(n.folder, stampfolder.IndexFile), index, 0o600))
				n.must(n.stored().CopyTo(t.TempDir()))

				n.ledger.grow(1)
				n.config.Stamping.URLs = n.config.Stamping.URLs[:1] // a leftover second response must not survive
				f = n.open(n.config)
				if kept := n.round(f, 0, 2, 0).Stamped.Size == 5; kept != (name == stampfolder.IndexFile) {
					t.Errorf("the interrupted stamp was kept: %v", kept)
				}
				n.must(f.Close())
				n.round(n.open(n.config), day, 3, 0)
			})
		})
	}
}

func TestAFailedWriteIsRetried(t *testing.T) {
	for _, name := range secondStamp {
		t.Run(name, func(t *testing.T) {
			withStamps(t, func(t *testing.T, n *stampedNetwork) {
				f, path := n.open(n.config), filepath.Join(n.folder, name)
				n.round(f, 0, 1, 0)
				n.must(os.RemoveAll(path))
				n.must(os.MkdirAll(filepath.Join(path, "obstacle"), 0o700))
				if name == stampfolder.IndexFile {
					n.round(f, day, 2, 1)
					n.metric(f, "folder_stale", 1)
				} else {
					n.round(f, day, 1, 1)
				}
				n.must(os.RemoveAll(path))
				n.round(f, backoff.Max, 2, 0)
				n.metric(f, "folder_stale", 0)
				if got := n.stored().Len(); got != 2 {
					t.Errorf("the index lists %d stamps, want 2", got)
				}
			})
		})
	}
}

func TestADamagedFolderIsRefusedAndRestored(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		f, backup := n.open(n.config), t.TempDir()
		for i := range 2 {
			n.round(f, day, i+1, 0)
			n.must(n.stored().CopyTo(backup))
		}
		n.must(f.Close())
		for _, name := range append([]string{"000000.txt", "000000-1.tsr", "000000-2.tsr"}, secondStamp...) {
			path, flipped := filepath.Join(n.folder, name), n.file(name)
			flipped[len(flipped)/2] ^= 1
			for _, content := range [][]byte{flipped, {}, nil} {
				n.must(os.Remove(path))
				if content != nil {
					n.must(os.WriteFile(path, content, 0o600))
				}
				if name == stampfolder.IndexFile && len(content) == 0 { // the feeder regenerates it
					n.must(n.open(n.config).Close())
				} else if _, err := Open(n.config); err == nil || !strings.Contains(err.Error(), "from a backup") {
					t.Fatalf("%s with %d bytes: %v; want the advice to restore", name, len(content), err)
				}
				if name != stampfolder.IndexFile && n.stored().CopyTo(t.TempDir()) == nil {
					t.Errorf("%s with %d bytes was copied", name, len(content))
				}
				n.must(os.RemoveAll(n.config.Dir))
				n.must(os.CopyFS(n.folder, os.DirFS(backup)))
			}
		}
		n.round(n.open(n.config), day, 3, 0)
		n.must(n.stored().CopyTo(backup))
	})
}

func TestACopyNeverLosesStamps(t *testing.T) {
	withStamps(t, func(t *testing.T, n *stampedNetwork) {
		f, backup := n.open(n.config), t.TempDir()
		n.round(f, 0, 1, 0)
		n.must(n.stored().CopyTo(backup))
		want := n.file(stampfolder.IndexFile)
		n.must(f.Close())
		n.must(os.RemoveAll(n.folder))
		f = n.open(n.config)
		for count := range 3 {
			err := n.stored().CopyTo(backup)
			if got, _ := os.ReadFile(filepath.Join(backup, stampfolder.IndexFile)); err == nil || !bytes.Equal(got, want) {
				t.Errorf("a new series of %d stamps was copied over the old one: %v", count, err)
			}
			n.round(f, day, count+1, 0)
		}
	})
}
