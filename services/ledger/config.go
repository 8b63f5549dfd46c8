package ledger

import "github.com/lacre-metrology/lacre/services/ledger/replica"

// Aliases for the configuration types of package replica.
type (
	// Config is replica.Config.
	Config = replica.Config
	// Peer is replica.Peer.
	Peer = replica.Peer
)
