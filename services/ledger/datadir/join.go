package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/internal/genesis"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// ErrNoPeers is returned by Join if the configuration has no peers.
var ErrNoPeers = errors.New("names no peers: a new replica needs one to fetch the ledger from")

// OtherNetworkError reports that a genesis file defines a network other than the expected one.
type OtherNetworkError struct {
	Genesis       string // path of the genesis file
	Network, Want digest.Digest
}

func (e *OtherNetworkError) Error() string {
	return fmt.Sprintf("%s is the genesis of network %s, not of %s", e.Genesis, e.Network, e.Want)
}

// Join initialises a new replica of a running ledger. It is like Init, with two more conditions: the configuration
// must name a peer to fetch the blocks from, and the genesis file must define the given network, whose id the operator
// knows from another source. Otherwise Join writes nothing.
func Join(c replica.Config, network digest.Digest, log *slog.Logger) error {
	if len(c.Peers) == 0 {
		return ErrNoPeers
	}
	got, err := genesis.NetworkOf(c.Genesis)
	if err != nil {
		return err
	}
	if got != network {
		return &OtherNetworkError{c.Genesis, got, network}
	}
	cosigner, err := identity.ReadKey(c.CosignerKey)
	if err != nil {
		return err
	}
	// After a recovery, a founder no longer has the key that may cosign the genesis block.
	founder := func(r *recordv1.Replica) bool { return bytes.Equal(r.GetCosignerKey(), tagged(cosigner)) }
	if err := begin(c, founder, time.Now, log); errors.Is(err, ErrInitialised) {
		return fmt.Errorf("%w; start the replica to resume from the blocks already fetched", err)
	} else if err != nil {
		return err
	}
	return nil
}

// JoinFromSnapshot is like Join, but the replica will begin with a snapshot of the state, and fetch the history while
// it signs. If the other replicas cannot provide one, it replays the ledger first, as after Join.
func JoinFromSnapshot(c replica.Config, network digest.Digest, log *slog.Logger) error {
	if err := Join(c, network, log); err != nil {
		return err
	}
	return joining.Dir{Config: &c}.Request()
}
