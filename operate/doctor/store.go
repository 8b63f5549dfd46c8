package doctor

// This file checks that a replica's files are still there.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// The names in a replica's data directory.
const (
	storeDir    = "store"
	orderingDir = "raft"
	indexFile   = "store.db"
	segmentsDir = "segments"
	baseFile    = "base" // the snapshot from which the replica joined
	stopFile    = "STOPPED"

	plainSuffix   = ".seg"
	recordsSuffix = ".rec" // of a packed segment
	rawSuffix     = ".raw" // of a packed segment
)

// lossOf describes the data that a store has lost, or returns "". It does not open the store, so it notices only a
// recorded stop, a missing index, the absence of all segments and a gap between segments. A replica checks the rest
// when it starts.
func lossOf(store string) (string, error) {
	switch text, err := os.ReadFile(filepath.Join(store, stopFile)); {
	case err == nil:
		return "DATA_LOSS is recorded: " + cmp.Or(strings.TrimSpace(string(text)), "time and cause unknown"), nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	}
	if index := filepath.Join(store, indexFile); isMissing(index) {
		return index + " is missing", nil
	}

	segments := filepath.Join(store, segmentsDir)
	entries, err := os.ReadDir(segments)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	plain := segmentNumbers(entries, plainSuffix)
	if len(plain) == 0 && isMissing(filepath.Join(store, baseFile)) {
		return "the newest segment is missing from " + segments, nil
	}
	for _, suffix := range []string{plainSuffix, recordsSuffix, rawSuffix} {
		for _, number := range segmentNumbers(entries, suffix) {
			if len(plain) > 0 && number < slices.Max(plain) && lacksSuccessor(segments, number, suffix) {
				return fmt.Sprintf("segment %d is missing from %s, wholly or in part", number+1, segments), nil
			}
		}
	}
	return "", nil
}

// segmentNumbers returns the numbers of the segments' files that have a suffix.
func segmentNumbers(entries []fs.DirEntry, suffix string) []uint64 {
	var numbers []uint64
	for _, entry := range entries {
		digits, found := strings.CutSuffix(entry.Name(), suffix)
		if number, err := strconv.ParseUint(digits, 10, 32); found && err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// lacksSuccessor reports whether a segment's file exists, but the next segment has neither a plain file nor a file
// with the same suffix. A running replica packs and removes the oldest files first, so the checks' order matters.
func lacksSuccessor(dir string, number uint64, suffix string) bool {
	path := func(number uint64, suffix string) string {
		return filepath.Join(dir, fmt.Sprintf("%010d%s", number, suffix))
	}
	return isMissing(path(number+1, plainSuffix)) && isMissing(path(number+1, suffix)) &&
		!isMissing(path(number, suffix))
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// orderingLog checks that a local replica that takes part in ordering still has its ordering log. Any other replica
// may not have created one yet.
func (x *examination) orderingLog(n *node, replicas []*contact, config *state.Config) {
	orders := func(c *contact) bool { return c.ID == n.ID && c.status.GetLeader() != "" }
	if n.dataDir == "" || n.obstacle != nil || config.Replica(n.ID) == nil || !slices.ContainsFunc(replicas, orders) {
		return
	}
	dir := filepath.Join(n.dataDir, orderingDir)
	if entries, err := os.ReadDir(dir); isMissing(dir) || err == nil && len(entries) == 0 {
		x.reportLoss(n, "the ordering log is missing from "+dir)
	}
}

// reportLoss reports that a replica has lost data.
func (x *examination) reportLoss(n *node, found string) {
	remedy := fmt.Sprintf("stop it if it runs, and move %s elsewhere; then restore it with `lacre network restore`, or "+
		"fetch the ledger with `lacre ledger join %s`. First read docs/operate/incidents.md#data-loss",
		shell.Path(n.dataDir), shell.Path(n.Path))
	n.obstacle = certainObstacle("has lost data", remedy)
	x.add(n.ID, "data_dir", Fail, remedy, "%s", found)
}
