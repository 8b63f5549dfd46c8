package blocks_test

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
)

func TestB6_PreparedTreesNeedNoFurtherRequest(t *testing.T) {
	n := receipttest.Found(t, receipttest.Height(1))
	var trees []tlog.Checkpoint
	for range 50 {
		n.Apply(n.Begin())
		trees = append(trees, n.Newest().Checkpoint)
	}
	replica, settler := &blockstest.Replica{Network: n.Network}, new(blocks.Settler)
	settler.Prepare(t.Context(), replica, n.Trust(), trees)
	replica.Network = nil // any request now panics
	for _, tree := range trees {
		if err := settler.Settle(t.Context(), replica, n.Trust(), tree); err != nil {
			t.Fatal(err)
		}
	}
	replica.Network, trees[20].Root = n.Network, trees[19].Root
	settler.Prepare(t.Context(), replica, n.Trust(), trees)
	for i, tree := range trees {
		if err := settler.Settle(t.Context(), replica, n.Trust(), tree); errors.Is(err, blocks.ErrRefuted) != (i == 20) {
			t.Errorf("tree %d: %v", i, err)
		}
	}
}
