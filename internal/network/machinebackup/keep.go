package machinebackup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// This file keeps a generation that may have the only copy of some blocks (docs/adr/0078).

var errOtherHistory = errors.New("the ledgers have different blocks")

// compareLedgers compares two copies of a ledger at the newest height that both have, and returns errOtherHistory if
// they differ there. isShorter reports whether the later copy ends before the earlier one.
func compareLedgers(earlierDir, laterDir string) (isShorter bool, err error) {
	options := datadir.ArchiveOptions{SkipCold: true}
	earlier, err := datadir.OpenArchiveWith(earlierDir, options)
	if err != nil {
		return false, err
	}
	defer earlier.Close() //nolint:errcheck // only read from.
	later, err := datadir.OpenArchiveWith(laterDir, options)
	if err != nil {
		return false, err
	}
	defer later.Close() //nolint:errcheck // only read from.

	height := min(earlier.Blocks(), later.Blocks()) - 1
	earlierHeader, err := earlier.Header(height)
	if err != nil {
		return false, err
	}
	laterHeader, err := later.Header(height)
	if err != nil {
		return false, err
	}
	if earlierHeader != laterHeader {
		return false, fmt.Errorf("%w at height %d", errOtherHistory, height)
	}
	return later.Blocks() < earlier.Blocks(), nil
}

// isExtended reports whether a ledger that this run has copied has all blocks of a ledger of the previous generation.
func (s *saver) isExtended(previous string) bool {
	for name, e := range s.next.Entries {
		if e.Kind != kindData {
			continue
		}
		isShorter, err := compareLedgers(s.previous.path(previous), s.next.path(name))
		if err == nil && !isShorter {
			return true
		}
	}
	return false
}

// decideOnPrevious marks the previous generation as kept if the next one may lack some of its blocks. It must run
// before keepEarlierCopies, which carries a ledger over if there was a problem and its node has no new copy.
func (s *saver) decideOnPrevious() {
	for _, name := range s.previous.names() {
		e := s.previous.Entries[name]
		if e.Kind != kindData {
			continue
		}
		isCarriedOver := len(s.next.Problems) > 0 && !s.next.hasLedgerOf(e.Node)
		if isCarriedOver || s.isExtended(name) {
			continue
		}
		s.next.KeepsPrevious = true
		s.notes = append(s.notes, fmt.Sprintf("this backup does not extend the earlier ledger of %s, or cannot be "+
			"compared with it, so the earlier backup is kept in %s; it may have the only copy of blocks that a "+
			"recovery dropped", e.Node, keptDir(s.previous.dir)))
		return
	}
}

func (m *manifest) hasLedgerOf(node string) bool {
	for _, e := range m.Entries {
		if e.Kind == kindData && e.Node == node {
			return true
		}
	}
	return false
}

// keptDir returns the backup directory in which the generation at dir is kept.
func keptDir(dir string) string {
	return filepath.Join(filepath.Dir(dir), keptPrefix+filepath.Base(dir))
}

// setPreviousAside moves the predecessor of a committed generation into its own backup directory, if it must be kept.
// It is safe to repeat.
func (g *generation) setPreviousAside() error {
	previous := filepath.Join(filepath.Dir(g.dir), generationName(g.number()-1))
	if !g.KeepsPrevious || !exists(previous) {
		return nil
	}
	kept := keptDir(previous)
	if err := os.MkdirAll(kept, 0o700); err != nil {
		return err
	}
	if err := os.Rename(previous, filepath.Join(kept, filepath.Base(previous))); err != nil {
		return fmt.Errorf("keep the earlier backup: %w", err)
	}
	return errors.Join(durable.SyncDir(kept), durable.SyncDir(filepath.Dir(kept)))
}
