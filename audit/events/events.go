// Package events lists the security events of a ledger. These are the attacks, disagreements and evidence accesses
// that nodes reported, and every change in who may act, such as node registrations, revocations, new configurations,
// transfers of responsibility and permissions for market surveillance.
//
// Source: architecture, "What is on the ledger" (SecurityEvent) and docs/security.md.
//
// Invariants:
//   - Proven checks each event against the certified register. Of replays the whole ledger, which checks, as the
//     replicas did, that each report was signed by a node whose registration was in force.
//   - Only events up to the height that is certified under the trust bundle are listed.
//   - Times are block times. Apart from its signed evidence, a report is an unverified claim, so it is shown with
//     the reporter's name.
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
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

const kindPrefix = "EVENT_KIND_"

// Kinds returns the names of all kinds of event: reports in numerical order,
// then statements.
func Kinds() []string {
	var names []string
	for number := recordv1.EventKind_EVENT_KIND_UNSPECIFIED + 1; ; number++ {
		name, ok := recordv1.EventKind_name[int32(number)]
		if !ok {
			return append(names, NodeRegistered, NodeRevoked, Configuration, Responsibility, Surveillance)
		}
		names = append(names, strings.TrimPrefix(name, kindPrefix))
	}
}

// Event is a report on the ledger, or a statement that changes who may act. A statement has no reporter.
type Event struct {
	Index        uint64 `json:"index"`
	Height       uint64 `json:"height"`
	BlockTime    string `json:"block_time"` // RFC 3339
	Kind         string `json:"kind"`       // one of Kinds
	Reporter     string `json:"reporter"`   // node id; empty for a statement
	Organisation string `json:"organisation"`
	Subject      string `json:"subject"`
	Counter      uint64 `json:"counter,omitempty"` // the meter's counter
	Evidence     int    `json:"evidence"`          // number of signed pieces in the record
	Detail       string `json:"detail,omitempty"`
}

// List holds the requested events in ledger order.
type List struct {
	Network         string  `json:"network"`
	CertifiedHeight uint64  `json:"certified_height"`
	CertifiedTime   string  `json:"certified_time"` // time of the last certified block
	Events          []Event `json:"events"`
	Unverified      bool    `json:"unverified,omitempty"` // the content of reports may come unchecked from one replica
}

// Options selects events. Trust is required. A filter with its zero value
// matches all events.
type Options struct {
	Trust *trust.Bundle
	Kinds []string // names from the function Kinds
	// Subject is an event's subject, such as "meter/m-1", or a prefix of it up to a
	// slash, such as "algorithm".
	Subject string
	// FromUnixNano and UntilUnixNano bound the block times. The end is exclusive.
	FromUnixNano, UntilUnixNano int64
	// Resume is the state of an earlier replay to continue. Its blocks are re-read
	// and compared with the state, but not replayed. It is not modified.
	Resume   *audit.State
	Progress func(audit.Progress)
}

// Of lists the events of a ledger by replaying all of it and checking its
// certificates. The list is nil if a check fails or nothing is certified; the
// report then gives the reason. An error means that reading could not continue.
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

// List returns the certified events. report must come from the audit that supplied the blocks.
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

// Collector gathers the events in replayed blocks. It is for callers that run their own audit and use the blocks for
// other purposes too; otherwise use Of. It must be called from the audit's goroutine.
type Collector struct {
	Options
	view     state.View
	events   []Event
	previous *recordv1.NetworkConfig // in force before the next statement; if nil, read from the view
	failed   error
}

// NewCollector returns an empty Collector. It ignores the replay options, which
// the caller applies.
func NewCollector(o Options) *Collector { return &Collector{Options: o} }

// Block must be called with each replayed block.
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
			e.Index = place.Index
			e.Height = place.Height
			e.BlockTime = place.BlockTime
			if ok && c.wanted(e) {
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
		e.Index = place.Index
		e.Height = place.Height
		e.BlockTime = place.BlockTime
		if c.wanted(e) {
			c.events = append(c.events, e)
		}
	}
	return nil
}

// Reported converts a replayed record to an Event, without its position. view is the state after
// the record.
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

// configured returns the configuration in force before the block. It tracks configurations itself, because the
// view may be newer when blocks are re-read.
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

// String formats the list for display.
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
			fmt.Fprintf(&b, ", with %s of evidence", plural.Count(e.Evidence, "signed piece"))
		}
		b.WriteByte('\n')
		if e.Detail != "" {
			fmt.Fprintf(&b, "  %s\n", e.Detail)
		}
	}
	count := plural.Count(len(l.Events), "event")
	if l.Unverified {
		fmt.Fprintf(&b, "%s up to block %d of %s, as reported by this replica and not verified: only observers may "+
			"read the records (--as KEY)\n",
			count, l.CertifiedHeight, l.CertifiedTime)
		return b.String()
	}
	fmt.Fprintf(&b, "%s up to the certified block %d of %s\n", count, l.CertifiedHeight, l.CertifiedTime)
	return b.String()
}
