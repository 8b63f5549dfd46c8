package view

// This file keeps the configurations that a reader has verified, and learns later ones from replicas.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Replica is a source of a ledger. Nothing that it answers has been verified.
type Replica struct {
	Name   string
	Client ledgerv1.LedgerServiceClient // its calls must have a timeout
	// Watch, if not nil, receives the result of each call that a view makes, and the reason why Open passed the replica
	// over.
	Watch func(err error)

	conn grpc.ClientConnInterface // nil unless the replica can take over a view from another one
}

// NewReplica returns the replica at the other end of a connection.
func NewReplica(name string, conn grpc.ClientConnInterface) Replica {
	return Replica{Name: name, Client: ledgerv1.NewLedgerServiceClient(conn), conn: conn}
}

// Config identifies a network.
type Config struct {
	Trust     *trust.Bundle // the pinned bundle; may be nil
	NetworkID digest.Digest // may be zero
	Cache     string        // a directory for replays and security events, as in history.Replica; may be empty

	// Known, if not nil, returns the newest configuration that the reader has verified by other means, or zero. No
	// history that lacks it is adopted. It is called concurrently.
	Known func() digest.Digest
}

// Network keeps the configurations that a reader has verified. It is safe for concurrent use.
type Network struct {
	config  Config
	tracker objections.Tracker

	mu       sync.Mutex
	known    knowledge
	order    *failover.Order
	surveyed time.Time
	absent   map[string]bool // the replicas that the last survey found silent, or possibly on dropped blocks
}

// knowledge is the newest verified state of a Network.
type knowledge struct {
	trust   *trust.Bundle       // nil if there is neither a pinned bundle nor a history
	history *governance.History // nil until a replica has proven one
	change  tlog.Checkpoint     // the tree with which the newest configuration was certified
	changed time.Time           // the time of that certificate
	floor   uint64              // the largest tree size that was opened under the newest configuration
}

// New returns a network about which only the configuration is known.
func New(config Config) *Network {
	return &Network{config: config, known: knowledge{trust: config.Trust}, order: new(failover.Order),
		tracker: objections.Tracker{Cache: trackerCache(config)}}
}

// Trust returns the pinned trust bundle, extended by every verified configuration.
func (n *Network) Trust() *trust.Bundle { return n.knowledge().trust }

// Configurations returns the verified configurations, or nil if no replica has proven them yet.
func (n *Network) Configurations() *governance.History { return n.knowledge().history }

func (n *Network) knowledge() knowledge {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known
}

// ErrDropped reports that a replica's ledger and the verified one have parted, as they do if a recovery drops blocks.
var ErrDropped = errors.New("a recovery separates its ledger from the verified one")

// Learn adopts a replica's configurations if they continue the verified ones. It refuses a recovery that drops a
// verified configuration, because replaced root keys could have signed that recovery (docs/adr/0039).
func (n *Network) Learn(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
	offered, err := n.fetch(ctx, client)
	if err != nil {
		return err
	}
	return n.adopt(offered)
}

// fetch returns a replica's configurations, verified against the Config.
func (n *Network) fetch(ctx context.Context, client ledgerv1.LedgerServiceClient) (knowledge, error) {
	listed, err := follower.Configurations(ctx, client)
	if err != nil {
		return knowledge{}, err
	}
	history, err := n.verify(listed)
	switch {
	case errors.Is(err, governance.ErrGap):
		return knowledge{}, fmt.Errorf("%w: %w", Behind("it lacks a configuration"), err)
	case errors.Is(err, governance.ErrFork):
		return knowledge{}, fmt.Errorf("%w: %w", ErrDropped, escape.LaidOut(err)) // it shows two policies
	case err != nil:
		return knowledge{}, err
	}
	if err := n.checkKnown(history); err != nil {
		return knowledge{}, err
	}
	all := listed.GetConfigurations()
	certificate, err := tlog.ParseCertificate(all[len(all)-1].GetCertificate())
	if err != nil {
		return knowledge{}, err
	}
	changed := time.Unix(0, certificate.MedianTimeUnixNano())
	return knowledge{trust: history.Trust, history: history, change: certificate.Checkpoint, changed: changed}, nil
}

// checkKnown returns an error if a history lacks the configuration of Config.Known.
func (n *Network) checkKnown(offered *governance.History) error {
	if n.config.Known == nil {
		return nil
	}
	known := n.config.Known()
	if known == digest.Zero {
		return nil
	}
	switch relation, _ := recoveries.CompareNewest(known, offered); relation {
	case recoveries.Parted:
		return fmt.Errorf("%w: it lacks configuration %s", ErrDropped, known.Short())
	case recoveries.Shorter:
		return Behind("it lacks configuration %s", known.Short())
	case recoveries.Same, recoveries.Longer:
	}
	return nil
}

func (n *Network) verify(listed *recordv1.ConfigurationHistory) (*governance.History, error) {
	var offered digest.Digest
	if all := listed.GetConfigurations(); len(all) > 0 {
		offered = networkOf(all[0].GetConfiguration().GetRecord())
	}
	if want := n.config.NetworkID; want != digest.Zero && offered != want {
		return nil, fmt.Errorf("%w: the replica belongs to network %s, not to %s", governance.ErrHistory, offered, want)
	}
	if n.config.Trust == nil {
		return governance.VerifyFrom(listed, offered)
	}
	return governance.Verify(listed, n.config.Trust)
}

// networkOf returns the id of the network that begins with a record, or zero if the record is malformed.
func networkOf(genesis []byte) digest.Digest {
	r, err := record.Parse(genesis)
	if err != nil {
		return digest.Zero
	}
	return state.NetworkID(r.GetStatement().GetPayload())
}

func (n *Network) adopt(offered knowledge) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known.history == nil {
		n.known = offered
		return nil
	}
	known := n.known.history.Configurations
	all := offered.history.Configurations
	switch recoveries.Compare(n.known.history, offered.history) {
	case recoveries.Same:
		return nil
	case recoveries.Parted:
		return fmt.Errorf("%w: it lacks configuration %d; if the network's organisations confirm a recovery that "+
			"dropped it, use their new trust bundle", ErrDropped, len(known))
	case recoveries.Shorter:
		if recoveries.Count(known[len(all):]) > 0 {
			return fmt.Errorf("%w: %w", Behind("it has missed a recovery"), ErrDropped)
		}
		return Behind("it has %d configurations, want %d", len(all), len(known))
	case recoveries.Longer:
	}
	if recoveries.Count(all[len(known):]) > 0 {
		n.order = new(failover.Order) // its heights may be those of dropped blocks
	}
	n.known = offered // the floor starts again, because a recovery may shorten the ledger
	return nil
}

// has reports whether a configuration is one of the verified ones.
func (k knowledge) has(config digest.Digest) bool {
	return k.history != nil && recoveries.Has(k.history, config)
}

// inForce reports whether a configuration is the newest verified one.
func (k knowledge) inForce(config digest.Digest) bool {
	return k.history != nil && k.history.InForce().Digest == config
}

// Behind returns the error for a replica that lacks something that the reader has verified elsewhere.
func Behind(format string, args ...any) error {
	return reason.New(reason.NotReady, "the replica is behind: "+format, args...)
}
