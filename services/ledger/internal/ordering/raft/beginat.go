package raft

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// recoveryTerm is the term of the pointer that a recovery starts from. Every recovered replica writes the same term,
// so the first election is for a later one.
const recoveryTerm = 1

// stableTerm is the key under which the library keeps its current term.
const stableTerm = "CurrentTerm"

// BeginAt initialises an empty or missing directory from a signed recovery (rule C8). The engine resumes above the
// given index, with the given replicas. The given pointer identifies the state that the Applier has at that applied
// index. BeginAt is like Bootstrap for a ledger that already has blocks, and likewise returns ordering.ErrNotEmpty if
// the directory has an entry or a snapshot. If the replica has only voted so far, its term and its vote are kept.
func BeginAt(dir string, index uint64, replicas []string, pointer []byte, logger *slog.Logger) (err error) {
	log, snapshots, err := openStores(dir, logger, 0)
	if err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	last, err := log.LastIndex()
	if err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	_, hasSnapshot, err := snapshots.newest()
	if err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	if last > 0 || hasSnapshot {
		return fmt.Errorf("recover %s: %w", dir, ordering.ErrNotEmpty)
	}

	term, err := log.GetUint64([]byte(stableTerm))
	if err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	f := pointerFile{Index: index, Term: recoveryTerm, ConfigurationIndex: index, Content: content{applied: index,
		pointer: pointer}.encode(), Servers: voters(replicas)}
	if err := log.SetUint64([]byte(stableTerm), max(term, recoveryTerm)); err != nil {
		return fmt.Errorf("recover %s: %w", dir, err)
	}
	return snapshots.add(f)
}
