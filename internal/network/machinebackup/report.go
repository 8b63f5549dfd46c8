package machinebackup

import (
	"path/filepath"
	"time"
)

// An Omission is something that a backup deliberately leaves out.
type Omission struct {
	What string `json:"what"`
	Why  string `json:"why"`
}

// A Report describes a backup, and the result of saving, checking or restoring it.
type Report struct {
	NetworkID string     `json:"network_id"`
	Began     time.Time  `json:"began"`
	Ledgers   []string   `json:"ledgers"` // directories that "lacre audit --ledger" reads
	Keys      int        `json:"keys"`
	Evidence  int        `json:"evidence"`
	Modules   int        `json:"modules"`
	Stamps    int        `json:"timestamps"`
	Others    int        `json:"other_files"`
	NeedsCold bool       `json:"needs_cold"` // part of a ledger is only in cold storage
	LeftOut   []Omission `json:"left_out"`
	Notes     []string   `json:"notes,omitempty"`
	Problems  []string   `json:"problems,omitempty"`
	Units     []string   `json:"units,omitempty"` // after a restore, the systemd units to start

	// Configurations holds the digest of each ledger's newest certified configuration, by replica, if it is recorded.
	Configurations map[string]string `json:"configurations,omitempty"`

	// FromIncomplete is set by a restore whose backup had problems, so files may be missing or older.
	FromIncomplete bool `json:"from_incomplete_backup,omitempty"`
}

func (g *generation) report() *Report {
	r := &Report{NetworkID: g.NetworkID, Began: g.Began, NeedsCold: g.NeedsCold, LeftOut: g.LeftOut,
		Problems: g.Problems, Ledgers: []string{}, Configurations: map[string]string{}}
	for _, name := range g.names() {
		switch e := g.Entries[name]; e.Kind {
		case kindData:
			r.Ledgers = append(r.Ledgers, g.path(name))
			if e.Configuration != "" {
				r.Configurations[e.Node] = e.Configuration
			}
		case kindKey:
			r.Keys++
		case kindEvidence:
			r.Evidence++
		case kindModule:
			r.Modules++
		case kindStamp:
			if filepath.Ext(name) == ".txt" {
				r.Stamps++
			}
		case kindFile:
			r.Others++
		}
	}
	return r
}
