package storage

import (
	"bytes"

	"github.com/lacre-metrology/lacre/core/state"
	"go.etcd.io/bbolt"
)

// ProveRegister is like state.ProveRegister on the store, but reads in one transaction and copies only what is part of
// the proof. The path to one of a million meters crosses several chunks of the register's tree, of 8 KiB each. Copying
// them, and collecting the copies, costs more than the rest of the proof.
func (s *reader) ProveRegister(height uint64, ranges []state.KeyRange, maxBytes int) (proof []byte, err error) {
	if s.staleErr != nil {
		return nil, s.staleErr
	}
	err = view(s.db, func(tx *bbolt.Tx) error {
		b, err := tableState.in(tx)
		if err != nil {
			return err
		}
		proof, err = state.ProveRegister(registerView{s, b.Cursor()}, height, ranges, maxBytes)
		return err
	})
	if err != nil {
		// Commits during the transaction may have merged a value and evicted it from hot. A proof checks all that it
		// reads against the root, so an outdated read can only make it fail. Ordinary reads decide whether it must.
		return state.ProveRegister(s, height, ranges, maxBytes)
	}
	return proof, nil
}

// registerView is a view of the register and its tree, whose values are valid during one transaction. A proof calls
// only Get and Memory; the other methods would begin a second transaction.
type registerView struct {
	*reader
	table *bbolt.Cursor // over tableState; shared by all reads, because each cursor allocates
}

// Get implements state.View.
func (v registerView) Get(key []byte) ([]byte, error) {
	if value, _ := v.hot.get(key); value != nil {
		return value, nil
	}
	found, sealed := v.table.Seek(key)
	if !bytes.Equal(found, key) {
		return nil, nil
	}
	return openState(v.table.Bucket().Tx(), key, sealed)
}
