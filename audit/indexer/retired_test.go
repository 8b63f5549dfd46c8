package indexer

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/blocks/blockstest"
)

func TestB6_DaysFromRetiredKeysAreNotConfirmed(t *testing.T) {
	n := ledger(t)
	epochs := n.RetiredTrust().Epochs()
	epochs[0].LastSize-- // the retired keys continue the ledger beyond their epoch
	overrun, err := trust.New(epochs...)
	if err != nil {
		t.Fatal(err)
	}
	for bundle, want := range map[*trust.Bundle]bool{n.Trust(): false, n.RetiredTrust(): true, overrun: true} {
		notice := ""
		err := Read(t.Context(), &blockstest.Replica{Network: n.Network},
			Options{Trust: bundle, Unconfirmed: func(s string) { notice = s }}, func(*Day) error { return nil })
		if err != nil || (notice != "") != want {
			t.Errorf("notice %q, want one: %t; error %v", notice, want, err)
		}
	}
}
