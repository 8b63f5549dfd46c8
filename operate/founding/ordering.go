package founding

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// leastForBFT is 3F+1 for F = 1. Fewer replicas cannot tolerate a Byzantine one.
const leastForBFT = 4

// CheckOrdering returns an error if the engine has no benefit with this number of replicas.
func CheckOrdering(engine notation.Engine, replicas int) error {
	if engine != notation.BFT || replicas >= leastForBFT {
		return nil
	}
	err := fmt.Errorf("ordering bft with %d replicas, want %d or more: fewer cannot tolerate a dishonest replica, and "+
		"raft gives the same guarantees at less cost", replicas, leastForBFT)
	return remedy.With(err, "let more organisations run a replica, or choose --ordering raft")
}

// OrderingText returns one line that names the ordering engine and describes what a Byzantine replica can
// do in a network of this size.
func OrderingText(engine notation.Engine, replicas int) string {
	switch {
	case replicas < leastForBFT:
	case engine == notation.Raft:
		return engine.Title() + ": a dishonest replica can stop the ledger, but not falsify it"
	case engine == notation.BFT:
		return engine.Title() + ": a dishonest replica can neither stop the ledger nor falsify it"
	}
	return engine.Title()
}
