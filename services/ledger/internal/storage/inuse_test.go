package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A reader that checks the pages during commits can see them torn. That is damage only if no process is writing.
func TestAStoreInUseIsNotReportedAsDamaged(t *testing.T) {
	dir := t.TempDir()
	writing := mustOpen(t, dir, small())
	db, err := os.OpenFile(filepath.Join(dir, dbName), os.O_WRONLY, 0)
	must(t, err)
	_, err = db.WriteAt(make([]byte, 2*os.Getpagesize()), 0)
	must(t, errors.Join(err, db.Close()))

	if _, err := OpenDamaged(dir, small()); err == nil || errors.As(err, new(*DataLossError)) {
		t.Errorf("while in use: got %v, want an error other than data loss", err)
	}
	_ = writing.Close() // it may notice the damage
	if _, err := OpenDamaged(dir, small()); !errors.As(err, new(*DataLossError)) {
		t.Errorf("after closing: got %v, want data loss", err)
	}
}
