// Package keyuse lists what a key, such as a stolen one, signed on a ledger: statements, endorsements and their
// measurements, events, cosignatures, samples and heartbeats.
//
// Source: docs/architecture.md, "What is on the ledger"; package audit, which replays it.
//
// Invariants:
//   - Every block from Options.SinceUnixNano on is read, up to the height that is certified under the trust bundle.
//   - A key's holder is determined only from the statements that assigned the key.
//   - Times are block times.
//
// Known limitation: a certificate has only as many cosignatures as a quorum needs, and blocks carry no others.
// Signatures made outside the ledger cannot be listed.
package keyuse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Kind is the kind of thing that was signed.
type Kind string

// The kinds, in the order of the summary.
const (
	Statement      Kind = "statement"
	Event          Kind = "security event"
	EndorsementSet Kind = "endorsement set"
	Endorsed       Kind = "endorsed measurement" // a measurement in an endorsement set that the key signed
	Cosignature    Kind = "cosignature"          // a replica's cosignature of a checkpoint
	Checkpoint     Kind = "checkpoint"           // a checkpoint signed with the log's key, which verifiers do not rely on
	Sample         Kind = "sample"
	Heartbeat      Kind = "heartbeat"
)

var kinds = []Kind{Statement, Event, EndorsementSet, Endorsed, Cosignature, Checkpoint, Sample, Heartbeat}

// Use is one thing that a key signed.
type Use struct {
	Kind      Kind   `json:"kind"`
	Holder    string `json:"holder"` // such as node/endorser-a or notified-body/inspection
	Key       string `json:"key"`    // key id, as used in statements
	Record    uint64 `json:"record"`
	Height    uint64 `json:"height"`
	BlockTime string `json:"blockTime"`           // RFC 3339
	Subject   string `json:"subject"`             // what it is about, such as meter/my-meter
	Counter   uint64 `json:"counter,omitempty"`   // the meter's counter
	Detail    string `json:"detail,omitempty"`    // in a few words
	Statement string `json:"statement,omitempty"` // digest of a statement
}

// Options selects the keys and the period. Trust and Name are required.
type Options struct {
	Trust *trust.Bundle
	// Name is the id of a node, meter, notified body or organisation, optionally written as node/ID,
	// meter/ID, notified-body/ID, organisation/ID or surveillance/ID. It can also be a key id or a public key in
	// hexadecimal, or a prefix of one.
	Name          string
	SinceUnixNano int64 // block time
	Resume        *audit.State
	// Replica, if set, serves the same ledger as the source. From record version 5, only the blocks from
	// SinceUnixNano on are then read from it, unless Resume is set. They are proven but not replayed.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
	// Each is called with each use, in ledger order.
	Each func(*Use) error
}

// Keys lists the keys that match a name.
type Keys struct {
	Keys            []Key  `json:"keys"`
	CertifiedHeight uint64 `json:"certifiedHeight"`
	AsOf            string `json:"asOf"` // time of the last certified block
}

// Key is a matching key with the counts of what it signed.
type Key struct {
	Holder string  `json:"holder"`
	Key    string  `json:"key"`
	For    string  `json:"for"` // the key's purpose
	Signed []Count `json:"signed"`
}

// Count counts a key's uses of one kind.
type Count struct {
	Kind  Kind   `json:"kind"`
	Count uint64 `json:"count"`
	First string `json:"first"` // block times
	Last  string `json:"last"`
}

// UnknownError indicates that a name matches no key that was ever on the
// ledger.
type UnknownError struct{ Name string }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("the ledger has no node, meter, notified body, organisation or key called %q", e.Name)
}

// Of lists what the keys signed. It reads the period from Options.Replica if it can, and otherwise replays the source.
// It returns nil if a check fails or nothing is certified. The report then gives the reason, and the caller must
// discard what Each received.
func Of(ctx context.Context, source audit.Source, o Options) (*Keys, *audit.Report, error) {
	if o.Resume != nil || o.SinceUnixNano == 0 {
		o.Replica = nil
	}
	return period.Answer(ctx, o.Replica, o.Trust, newCollector(o).since,
		func() (*Keys, *audit.Report, error) { return replay(ctx, source, o) })
}

func replay(ctx context.Context, source audit.Source, o Options) (*Keys, *audit.Report, error) {
	c := newCollector(o)
	report, err := audit.Visit(ctx, source, audit.Options{Trust: o.Trust, Resume: o.Resume, Progress: o.Progress},
		c.block)
	if err := cmp.Or(err, c.failed); err != nil {
		return nil, report, err
	}
	if report.Verdict == receipt.Refuted || !report.Certified {
		return nil, report, nil
	}
	newest, _, err := c.view.Block(report.CertifiedHeight)
	if err != nil {
		return nil, report, err
	}
	keys, err := c.finish(newest)
	return keys, report, err
}

// finish reports the remaining uses up to the newest certified block, and sums up.
func (c *collector) finish(newest state.BlockRef) (*Keys, error) {
	c.settle(c.pending.Release(newest.Height))
	if c.failed != nil {
		return nil, c.failed
	}
	if len(c.keys) == 0 {
		return nil, &UnknownError{c.Name}
	}
	return &Keys{Keys: c.counted(), CertifiedHeight: newest.Height, AsOf: notation.Moment(newest.BlockTimeUnixNano)}, nil
}

// settle reports the uses of blocks that are certified.
func (c *collector) settle(certified [][]*Use) {
	for _, u := range slices.Concat(certified...) {
		if c.failed != nil {
			return
		}
		c.count(u)
		if c.Each != nil {
			c.failed = c.Each(u)
		}
	}
}

func (c *collector) count(u *Use) {
	counts := c.keys[u.Key].signed
	n := counts[u.Kind]
	if n == nil {
		n = &Count{Kind: u.Kind, First: u.BlockTime}
		counts[u.Kind] = n
	}
	n.Count++
	n.Last = u.BlockTime
}

// counted returns the keys sorted by holder, and then by age with the oldest
// first.
func (c *collector) counted() []Key {
	var list []Key
	for _, id := range c.order {
		k := Key{Holder: c.keys[id].holder, Key: id, For: c.keys[id].purpose, Signed: []Count{}}
		for _, kind := range kinds {
			if n := c.keys[id].signed[kind]; n != nil {
				k.Signed = append(k.Signed, *n)
			}
		}
		list = append(list, k)
	}
	slices.SortStableFunc(list, func(a, b Key) int { return strings.Compare(a.Holder, b.Holder) })
	return list
}

// String formats the summary for display.
func (k *Keys) String() string {
	var b strings.Builder
	for _, key := range k.Keys {
		fmt.Fprintf(&b, "%s, key %s for %s\n", key.Holder, key.Key, key.For)
		for _, n := range key.Signed {
			fmt.Fprintf(&b, "  %8d %-22s %s to %s\n", n.Count, n.Kind+plural(n.Count), n.First, n.Last)
		}
		if len(key.Signed) == 0 {
			b.WriteString("  signed nothing in this period\n")
		}
	}
	fmt.Fprintf(&b, "counted up to the certified block %d of %s\n", k.CertifiedHeight, k.AsOf)
	return b.String()
}

func plural(n uint64) Kind {
	if n == 1 {
		return ""
	}
	return "s"
}
