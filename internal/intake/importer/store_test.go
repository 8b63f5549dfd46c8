package importer

import (
	"os"
	"testing"
)

func TestAScratchInboxLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	in, err := openInbox(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := in.touch("station"); err != nil {
		t.Error(err)
	}
	if stations, err := in.pending(); err != nil || len(stations) != 1 {
		t.Errorf("the pending stations are %q, %v; want one", stations, err)
	}
	if err := in.close(); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the directory has %v, %v; want no file", files, err)
	}
}
