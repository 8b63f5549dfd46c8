package recoveries

import "github.com/lacre-metrology/lacre/core/governance"

// Relation describes a history of configurations in terms of one that is already known.
type Relation int

// The relations.
const (
	Same    Relation = iota
	Shorter          // the known history continues it
	Longer           // it continues the known history
	Parted           // neither continues the other: a recovery has dropped a configuration, or the networks differ
)

// Compare returns the relation of an offered history to a known one. A reader may adopt only a longer history, because
// root keys that a dropped configuration replaced could have signed the recovery that dropped it.
func Compare(known, offered *governance.History) Relation {
	k := known.Configurations
	o := offered.Configurations
	last := min(len(k), len(o)) - 1
	switch {
	case k[last].Digest != o[last].Digest: // each configuration names the previous one
		return Parted
	case len(o) < len(k):
		return Shorter
	case len(o) > len(k):
		return Longer
	}
	return Same
}

// Count returns the number of recoveries in a list of configurations.
func Count(configurations []governance.Configuration) int {
	count := 0
	for _, c := range configurations {
		if c.Message.GetRecovery() != nil {
			count++
		}
	}
	return count
}
