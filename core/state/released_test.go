package state_test

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// releasedLedger is a ledger that an earlier build wrote. The state's digest covers every value that its blocks left.
type releasedLedger struct {
	Blocks []struct {
		Leaves [][]byte      `json:"leaves"`
		Header digest.Digest `json:"header"`
	} `json:"blocks"`
	State digest.Digest `json:"state"`
}

// TestLedgersOfEarlierBuildsReplay: each record version keeps its transitions for ever. core/testdata/README.md says
// which build wrote which ledger.
func TestLedgersOfEarlierBuildsReplay(t *testing.T) {
	files, err := filepath.Glob("../testdata/released/*.json.gz")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no ledgers of earlier builds: %v", err)
	}
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			file, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = file.Close() }()
			unpacked, err := gzip.NewReader(file)
			if err != nil {
				t.Fatal(err)
			}
			var ledger releasedLedger
			if err := json.NewDecoder(unpacked).Decode(&ledger); err != nil {
				t.Fatal(err)
			}
			store := statetest.NewStore()
			var head state.BlockRef
			for height, b := range ledger.Blocks {
				sealed, err := state.Replay(store, head, state.Options{}, b.Leaves,
					func(int) (state.RawVector, bool) { return state.RawVector{}, false })
				if err != nil {
					t.Fatal(err)
				}
				if head = store.Apply(sealed); head.Header != b.Header {
					t.Fatalf("block %d has the header %s, the earlier build made %s", height, head.Header, b.Header)
				}
			}
			if got := store.Digest(); got != ledger.State {
				t.Errorf("the state has the digest %s, the earlier build's %s", got, ledger.State)
			}
		})
	}
}

// Record version 5 is frozen: a change to what it accepts, refuses or writes needs a new version.
func TestC5_ScriptsGiveTheBlocksOfRecordVersion5(t *testing.T) {
	playScripts(t, "../testdata/scripts-5.json.gz", 1)
}

// Record version 6 is frozen too. With LACRE_RECORD_VERSION_6=N, the test first records N scripts that begin at version
// 5 and N that begin at version 6, from the seed LACRE_SEED.
func TestC5_ScriptsGiveTheBlocksOfRecordVersion6(t *testing.T) {
	const path = "../testdata/scripts-6.json.gz"
	if count, err := strconv.Atoi(os.Getenv("LACRE_RECORD_VERSION_6")); err == nil {
		recordScripts(t, path, count, 5, stepOfBodies)
	}
	playScripts(t, path, 2)
}
