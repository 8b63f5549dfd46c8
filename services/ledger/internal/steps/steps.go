// Package steps records what a replica does under the certification rules, so that the robustness suite can check it
// against the model. It does nothing in a program without the tag "robustness".
//
// Source: testbed/robustness/internal/model, which reads the lines.
//
// Invariants:
//   - All replicas append to the file that LACRE_STEPS names, with one write for each line.
//   - A step is recorded before another replica can act on it, so causes precede their effects in the file.
package steps

import (
	"encoding/hex"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

type recorder struct {
	file  *os.File
	node  string
	store *storage.Store
}

// current can be global because each process of the suite runs one replica.
var current atomic.Pointer[recorder]

// Open begins to record, with the cosigner key and the state of the disk.
func Open(node, keyFile string, store *storage.Store) {
	if !fault.Built || os.Getenv("LACRE_STEPS") == "" {
		return
	}
	//nolint:gosec // the suite sets the path.
	file := must(os.OpenFile(os.Getenv("LACRE_STEPS"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	current.Store(&recorder{file, node, store})
	head, _ := store.Head()
	// Commands build the blocks of the genesis and of a recovery, so no commit has described them.
	if config := recordConfig(store); head.Height == 0 {
		Record("block", head.Root, digest.Zero, head.Config)
	} else if r := config.Message.GetRecovery(); r != nil && config.Height == head.Height {
		Record("block", head.Root, hex.EncodeToString(r.GetRoot()), head.Config)
	}
	Record("open", fmt.Sprintf("%x", must(identity.ReadKey(keyFile)).Public()), head.Root, store.Lock().Root)
}

// Record appends a line.
func Record(fields ...any) {
	if r := current.Load(); fault.Built && r != nil {
		must(r.file.WriteString(r.node + " " + fmt.Sprintln(fields...)))
	}
}

// Commit commits a batch. It records the blocks and locks first, because a crash may leave the outcome unrecorded.
func Commit(store *storage.Store, batch storage.Batch) error {
	if r := current.Load(); !fault.Built || r == nil || r.store != store {
		return store.Commit(batch)
	}
	before, _ := store.Head()
	parent := before
	for i := range batch.Blocks {
		b := &batch.Blocks[i]
		Record("block", b.Ref.Root, parent.Root, b.Ref.Config)
		Record("write", b.Ref.Root, b.Lock.Root)
		parent = b.Ref
	}
	if err := store.Commit(batch); err != nil {
		return err
	}
	Record("commit")
	if parent.Config != before.Config {
		recordConfig(store)
	}
	return nil
}

func recordConfig(store *storage.Store) *state.Config {
	config := must(state.GetConfig(store))
	Record("config", config.Digest, hex.EncodeToString(wire.MustEncode(config.Message)))
	return config
}

// must ends the replica if a step cannot be recorded, which fails the suite.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
