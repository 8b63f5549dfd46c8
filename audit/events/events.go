// Package events lists the security events of a ledger: attacks, disagreements and
// readings of evidence that nodes reported, and every change of who may act, such as
// registrations and revocations of nodes, and new configurations.
//
// Source: architecture, "What is on the ledger" (SecurityEvent) and docs/security.md.
//
// Invariants:
//   - Proven checks each event against the certified register. Of replays the whole ledger by the transition, which
//     judges each report as the replicas did: its reporter was registered and in force, and signed it.
//   - Nothing is listed above the height that the trust bundle finds certified.
//   - Times are block times. What a report says beside its signed evidence is its
//     reporter's word, and so it is shown: with the reporter's name.
package events

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const kindPrefix = "EVENT_KIND_"

// Kinds are the names of all kinds of events: of reports in the order of their
// numbers, then of statements.
func Kinds() []string {
	var names []string
	for number := recordv1.EventKind_EVENT_KIND_UNSPECIFIED + 1; ; number++ {
		name, ok := recordv1.EventKind_name[int32(number)]
		if !ok {
			return append(names, NodeRegistered, NodeRevoked, Configuration)
		}
		names = append(names, strings.TrimPrefix(name, kindPrefix))
	}
}

// Event is one report on the ledger, or a statement of NodeRegistered, NodeRevoked or
// Configuration, which has no reporter: an organisation's root key or a majority signed it.
type Event struct {
	Index        uint64 `json:"index"`
	Height       uint64 `json:"height"`
	BlockTime    string `json:"block_time"` // RFC 3339
	Kind         string `json:"kind"`       // one of Kinds
	Reporter     string `json:"reporter"`   // node id; empty for a statement
	Organisation string `json:"organisation"`
	Subject      string `json:"subject"`
	Counter      uint64 `json:"counter,omitempty"` // the meter's
	Evidence     int    `json:"evidence"`          // signed pieces in the record
	Detail       string `json:"detail,omitempty"`
}

// List is the events of a ledger that were asked for, in its order.
type List struct {
	Network         string  `json:"network"`
	CertifiedHeight uint64  `json:"certified_height"`
	CertifiedTime   string  `json:"certified_time"` // of that block
	Events          []Event `json:"events"`
	Unverified      bool    `json:"unverified,omitempty"` // the content of reports may be one replica's word
}

// Options choose events. Trust is needed; of the others the zero value is all.
type Options struct {
	Trust *trust.Bundle
	Kinds []string // of Kinds
	// Subject is what an event happened to, or the beginning of it up to a slash:
	// "meter/m-1", "algorithm".
	Subject string
	// FromUnixNano and UntilUnixNano bound the block times; the end is not included.
	FromUnixNano, UntilUnixNano int64
	// Resume goes on after an earlier replay. The blocks before are read again and
	// compared with what was replayed, and not replayed. It is not changed.
	Resume   *audit.State
	Progress func(audit.Progress)
}

// Of lists the events of a ledger: it replays all of it and compares it with its
// certificates. The list is nil when the audit finds that something does not hold,
// or that nothing is certified; the report then says what. An error means that it
// could not go on.
func Of(ctx context.Context, source audit.Source, o Options) (*List, *audit.Report, error) {
	c := NewCollector(o)
	report, err := audit.Visit(ctx, source, audit.Options{Trust: o.Trust, Resume: o.Resume, Progress: o.Progress},
		c.Block)
	if err != nil {
		return nil, report, err
	}
	if report.Verdict == receipt.Refuted || !report.Certified {
		return nil, report, nil
	}
	l, err := c.List(report)
	return l, report, err
}

// List is what is certified of the events, by the report of the audit that the blocks were of.
func (c *Collector) List(report *audit.Report) (*List, error) {
	if c.failed != nil {
		return nil, c.failed
	}
	newest, _, err := c.view.Block(report.CertifiedHeight)
	if err != nil {
		return nil, err
	}
	l := &List{Network: report.Network.String(), CertifiedHeight: report.CertifiedHeight,
		CertifiedTime: notation.Moment(newest.BlockTimeUnixNano), Events: []Event{}}
	for _, e := range c.events {
		if e.Height <= report.CertifiedHeight {
			l.Events = append(l.Events, e)
		}
	}
	return l, nil
}

// Collector picks the events out of blocks that replayed, for whoever audits them and wants more of them than events
// (Of is for that alone). It is used by the audit's goroutine.
type Collector struct {
	Options
	view     state.View
	events   []Event
	previous *recordv1.NetworkConfig // in force before the next statement; nil: as the view says
	failed   error
}

// NewCollector picks what the options say; those of the replay are its caller's.
func NewCollector(o Options) *Collector { return &Collector{Options: o} }

// Block is called with each block that replayed.
func (c *Collector) Block(b *audit.Block, after state.View) {
	c.view = after
	if err := c.collect(b); err != nil && c.failed == nil {
		c.failed = fmt.Errorf("events: block %d: %w", b.Height, err)
	}
}

func (c *Collector) collect(b *audit.Block) error {
	ref, _, err := c.view.Block(b.Height)
	if err != nil {
		return err
	}
	before, err := c.configured(b)
	if err != nil {
		return err
	}
	if at := ref.BlockTimeUnixNano; at < c.FromUnixNano || c.UntilUnixNano != 0 && at >= c.UntilUnixNano {
		return nil
	}
	for i, leaf := range b.Leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		place := Event{Index: ref.FirstIndex + uint64(i), Height: b.Height,
			BlockTime: notation.Moment(ref.BlockTimeUnixNano)}
		if r.GetStatement() != nil && b.Height > 0 {
			e, ok, err := administrative(r.GetStatement().GetPayloadType(), r.GetStatement().GetPayload(), c.view, before)
			if err != nil {
				return err
			}
			if e.Index, e.Height, e.BlockTime = place.Index, place.Height, place.BlockTime; ok && c.wanted(e) {
				c.events = append(c.events, e)
			}
		}
		if r.GetSecurityEvent() == nil {
			continue
		}
		e, err := Reported(r.GetSecurityEvent(), c.view)
		if err != nil {
			return err
		}
		if e.Index, e.Height, e.BlockTime = place.Index, place.Height, place.BlockTime; c.wanted(e) {
			c.events = append(c.events, e)
		}
	}
	return nil
}

// Reported is what a record says that replayed, without its place; the view is the state after it.
func Reported(r *recordv1.SecurityEvent, view state.View) (Event, error) {
	report := new(recordv1.EventReport)
	if err := record.Decode(r.GetReport(), record.MaxBytes, report); err != nil {
		return Event{}, err
	}
	e := event(report)
	node, err := state.GetNode(view, e.Reporter)
	e.Organisation = node.GetOrganisation()
	return e, err
}

// configured is the configuration before the block. The view may be of a later one, where blocks are read again.
func (c *Collector) configured(b *audit.Block) (before *recordv1.NetworkConfig, err error) {
	before = c.previous
	if b.Height > 0 && len(b.Leaves) != 2 { // rule C6: a configuration is alone in its block, before the header
		return before, nil
	}
	r, err := record.Parse(b.Leaves[0])
	if err != nil || r.GetStatement().GetPayloadType() != record.TypeNetworkConfig {
		return before, err
	}
	if before == nil && b.Height > 0 { // the reading began after the genesis block
		config, err := state.GetConfig(c.view)
		if err != nil {
			return nil, err
		}
		before = config.Previous
	}
	c.previous = new(recordv1.NetworkConfig)
	return before, record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, c.previous)
}

func (o *Options) wanted(e Event) bool {
	if len(o.Kinds) > 0 && !slices.Contains(o.Kinds, e.Kind) {
		return false
	}
	return o.Subject == "" || e.Subject == o.Subject || strings.HasPrefix(e.Subject, strings.TrimSuffix(o.Subject,
		"/")+"/")
}

// String is the list for people.
func (l *List) String() string {
	var b strings.Builder
	for _, e := range l.Events {
		fmt.Fprintf(&b, "%s  record %d in block %d of %s\n  %s", e.Kind, e.Index, e.Height, e.BlockTime, e.Subject)
		if e.Reporter == "" {
			fmt.Fprintf(&b, ", %s\n", e.Detail)
			continue
		}
		if e.Counter > 0 {
			fmt.Fprintf(&b, ", counter %d", e.Counter)
		}
		fmt.Fprintf(&b, ", reported by %s of %s", e.Reporter, e.Organisation)
		if e.Evidence > 0 {
			fmt.Fprintf(&b, ", with %d signed pieces", e.Evidence)
		}
		b.WriteByte('\n')
		if e.Detail != "" {
			fmt.Fprintf(&b, "  %s\n", e.Detail)
		}
	}
	if l.Unverified {
		fmt.Fprintf(&b, "%d events up to block %d of %s, as reported by this replica and not verified: only observers may "+
			"read the records (--as KEY)\n",
			len(l.Events), l.CertifiedHeight, l.CertifiedTime)
		return b.String()
	}
	fmt.Fprintf(&b, "%d events up to the certified block %d of %s\n", len(l.Events), l.CertifiedHeight, l.CertifiedTime)
	return b.String()
}
