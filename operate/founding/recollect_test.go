package founding

import (
	"os"
	"path/filepath"
	"testing"
)

// Only the member file has a replica's own ordering address, and it is outdated after a move.
func TestARebuiltBookHasAMovedReplicasOrderingAddress(t *testing.T) {
	list, f, network := founded(t)
	dir := list[2].dir
	_, _, err := Join(dir, network, f.Book.NetworkID, nil)
	succeeds(t, err)
	moved := PlannedNode{ID: "institute-0", Address: "new.example:8401", RaftAddress: "new.example:8402"}
	_, err = LearnNews(dir, News{Moved: []PlannedNode{moved}})
	succeeds(t, err)
	succeeds(t, os.Remove(filepath.Join(dir, BookFile)))
	lesson, err := LearnNews(dir, News{})
	succeeds(t, err)
	got, err := lesson.Book.Node(moved.ID)
	if err != nil || got.Address != moved.Address || got.RaftAddress != moved.RaftAddress {
		t.Errorf("the rebuilt book has %+v, %v; want %+v", got, err, moved)
	}
}
