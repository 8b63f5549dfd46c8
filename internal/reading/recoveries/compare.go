package recoveries

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
)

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

// CompareNewest is like Compare for a reader that has kept only the digest of its newest configuration. It also
// returns the offered configurations after that one. A history that lacks it counts as parted if it has any recovery,
// because the reader cannot tell whether its own history has that recovery too.
func CompareNewest(known digest.Digest, offered *governance.History) (Relation, []governance.Configuration) {
	all := offered.Configurations
	at := slices.IndexFunc(all, func(c governance.Configuration) bool { return c.Digest == known })
	switch {
	case at < 0 && Count(all) > 0:
		return Parted, nil
	case at < 0:
		return Shorter, nil
	case at == len(all)-1:
		return Same, nil
	}
	return Longer, all[at+1:]
}

// Has reports whether a history has a configuration, so that a reader who knows that one gives up nothing.
func Has(history *governance.History, config digest.Digest) bool {
	relation, _ := CompareNewest(config, history)
	return relation == Same || relation == Longer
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
