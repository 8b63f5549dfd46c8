//go:build unix

package storage

import (
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/reason"
)

// A cosignature leaves the replica only if Commit succeeds.
func TestC2_ACommitToALostFileFails(t *testing.T) {
	losses := map[string]func(path string, older []byte) error{
		"deleted":     func(path string, _ []byte) error { return os.Remove(path) },
		"emptied":     func(path string, _ []byte) error { return os.Truncate(path, 0) },
		"overwritten": func(path string, older []byte) error { return os.WriteFile(path, older, 0o600) },
		"replaced": func(path string, older []byte) error {
			if err := os.Remove(path); err != nil {
				return err
			}
			return os.WriteFile(path, older, 0o600)
		},
	}
	for _, file := range []string{dbName, segmentName(1)} {
		for how, lose := range losses {
			t.Run(filepath.Base(file)+" "+how, func(t *testing.T) {
				dir := t.TempDir()
				s, m := mustOpen(t, dir, Options{}), newMaker(t, 1)
				path := filepath.Join(dir, file)
				fill(t, s, m, 3)
				older, err := os.ReadFile(path)
				must(t, err)
				fill(t, s, m, 3)
				must(t, s.CheckOpenFiles())

				must(t, lose(path, older))
				if err := s.Commit(m.batch(m.block(1, 200, 300))); reason.Of(AsReason(err)) != reason.DataLoss {
					t.Errorf("the commit returns %v, want %s", err, reason.DataLoss)
				}
			})
		}
	}
}

// unlinkingDisk deletes the database in the middle of a commit.
type unlinkingDisk struct{ osDisk }

func (unlinkingDisk) CommitTx(tx *bbolt.Tx) error {
	if err := os.Remove(tx.DB().Path()); err != nil {
		return err
	}
	return tx.Commit()
}

func TestC2_AFileThatIsLostDuringACommitFailsIt(t *testing.T) {
	s, m := mustOpen(t, t.TempDir(), Options{disk: unlinkingDisk{}}), newMaker(t, 1)
	if err := s.Commit(m.batch(m.block(1, 200, 300))); reason.Of(err) != reason.DataLoss {
		t.Errorf("the commit returns %v, want %s", err, reason.DataLoss)
	}
	if head, ok := s.Head(); ok {
		t.Errorf("block %d is visible", head.Height)
	}
}

func TestEveryFileOfAFullSegmentIsMissed(t *testing.T) {
	dir := t.TempDir()
	s, m := mustOpen(t, dir, small()), newMaker(t, 1)
	fill(t, s, m, 10)
	packAll(t, s)
	fill(t, s, m, 10)
	must(t, s.CheckFullSegments())
	for _, path := range []string{
		packedPath(dir, 1, kindRecord), packedPath(dir, s.Packed(), kindRawVector), segmentPath(dir, s.Packed()+1),
	} {
		must(t, os.Rename(path, path+".moved"))
		if err := s.CheckFullSegments(); reason.Of(err) != reason.DataLoss {
			t.Errorf("without %s, the check returns %v, want %s", path, err, reason.DataLoss)
		}
		must(t, os.Rename(path+".moved", path))
	}
}

func TestPackingLosesNoFile(t *testing.T) {
	s, m := mustOpen(t, t.TempDir(), small()), newMaker(t, 1)
	fill(t, s, m, 60)
	packing := make(chan error, 1)
	go func() {
		var err error
		for done := true; done && err == nil; {
			done, err = s.Pack(t.Context(), nil)
		}
		packing <- err
	}()
	for len(packing) == 0 {
		must(t, s.CheckFullSegments())
		must(t, s.CheckOpenFiles())
	}
	must(t, <-packing)
}
