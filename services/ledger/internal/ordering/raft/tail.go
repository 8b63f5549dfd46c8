package raft

// This file works around hashicorp/raft#697. When a snapshot contradicts a follower's log, the library removes the
// whole log, but remembers the index and term of its last entry until it appends another. It then refuses the entries
// that follow the snapshot, because it cannot compare them with the removed ones.

import (
	"math"

	hraft "github.com/hashicorp/raft"
)

// removedType is the type of a removed entry. The library panics rather than apply an unknown type, so a removed entry
// can never take the place of a real one.
const removedType hraft.LogType = math.MaxUint8

// removedEntry returns a stand-in for an entry above the snapshot that the library still believes to be in the log.
// Its term is 0, which contradicts every leader, so the library replaces it in the ordinary way.
func (g *guardedLog) removedEntry(index, snapshot uint64) (hraft.Log, bool) {
	return hraft.Log{Index: index, Type: removedType}, index > snapshot && index <= g.removedTo.Load()
}

// mend makes a leader's message usable while the library remembers a removed tail.
func (g *guardedLog) mend(m *hraft.AppendEntriesRequest) error {
	// The library commits up to the last index that it remembers, whereas Raft commits only entries that the message
	// has shown to match (figure 2). This also applies to a message that is waiting while a snapshot is installed.
	m.LeaderCommitIndex = min(m.LeaderCommitIndex, m.PrevLogEntry+uint64(len(m.Entries)))
	if m.PrevLogEntry == 0 || m.PrevLogEntry != g.removedTo.Load() {
		return nil
	}
	// The library would compare the previous term with that of the removed entry. If the snapshot ends at this index
	// and matches, the comparison is done, and an index of 0 makes the library skip it.
	index, term, err := g.snapshot()
	if err == nil && m.PrevLogEntry == index && m.PrevLogTerm == term {
		m.PrevLogEntry = 0
		m.PrevLogTerm = 0
	}
	return err
}
