package raft

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// C8: a survivor that rejoins may have voted before it had the recovery's block.
func TestC8_BeginAtKeepsTheTerm(t *testing.T) {
	const voted = 7
	dir := t.TempDir()
	logger := slog.New(slog.DiscardHandler)
	log, _, err := openStores(dir, logger, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(log.SetUint64([]byte(stableTerm), voted), log.Close()); err != nil {
		t.Fatal(err)
	}

	for _, want := range []error{nil, ordering.ErrNotEmpty} {
		if err := BeginAt(dir, 40, []string{"a", "b"}, []byte("pointer"), logger); !errors.Is(err, want) {
			t.Fatalf("BeginAt returned %v, want %v", err, want)
		}
	}

	log, _, err = openStores(dir, logger, 0)
	if err != nil {
		t.Fatal(err)
	}
	term, err := log.GetUint64([]byte(stableTerm))
	if err := errors.Join(err, log.Close()); err != nil || term != voted {
		t.Errorf("the term is %d (%v), want %d", term, err, voted)
	}
}
