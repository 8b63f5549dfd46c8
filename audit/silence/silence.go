// Package silence finds meters that have sent nothing for too long, and meters that signed samples which never
// reached the ledger.
//
// Source: docs/architecture.md, rules C2 and C4; core/state/heartbeat.go.
//
// Invariants:
//   - To prove an absence, every block of the period is read, up to one that is certified under the trust
//     bundle. Omitting a sign of life makes the proof fail. Later blocks are ignored.
//   - The answer states the time as of which it is true. Idle replicas keep re-signing the newest checkpoint,
//     so its median time shows until when nothing was added. Silence is measured from that time, never from the
//     local clock.
//   - A sign of life is dated by the meter's clock, which is bounded by the block that the meter knew and the
//     block that recorded the sign (rule S2). The answer names the record.
//
// Known limitation: a replica may serve an older certified ledger, which the caller can see from the time of
// the answer. If only a period is read (Answer.ReadFrom), a replica can also hide earlier gaps and signs of
// life. It cannot hide that a meter is silent.
package silence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// Sign is the kind of a sign of life.
type Sign string

// The signs of life.
const (
	Measurement Sign = "measurement"
	Heartbeat   Sign = "heartbeat"
)

// Meter is a meter that is silent, or whose samples are missing.
type Meter struct {
	Meter    string `json:"meter"`
	Standing string `json:"standing"` // as of the answer's time
	Silent   bool   `json:"silent"`
	LastSign string `json:"last_sign,omitempty"` // RFC 3339, by the meter's clock; absent if it never sent one
	Kind     Sign   `json:"kind,omitempty"`
	Record   uint64 `json:"record"`         // log index of the last sign of life
	Block    uint64 `json:"block"`          // height of that record's block
	Newest   uint64 `json:"newest_counter"` // newest counter on the ledger; 0 if there is none
	// Undelivered counts the counters above Newest that the meter has signed,
	// according to its newest heartbeat. Missing counts the gaps below Newest.
	Undelivered uint64 `json:"undelivered"`
	Missing     uint64 `json:"missing"`
	// Pauses lists past silences in ascending order, if requested. MorePauses counts the shorter ones that
	// exceed the list's limit.
	Pauses     []Pause `json:"pauses,omitempty"`
	MorePauses uint64  `json:"more_pauses,omitempty"`
}

// Answer lists the meters of a ledger that are silent or have missing samples.
type Answer struct {
	Network   string  `json:"network"`
	Height    uint64  `json:"certified_height"`
	BlockTime string  `json:"block_time"` // time of the last certified block
	AsOf      string  `json:"as_of"`      // no later block was certified by this time
	Since     string  `json:"since"`      // a meter whose last sign is older is silent
	InService int     `json:"meters"`     // number of meters that are neither barred nor decommissioned
	Listed    []Meter `json:"listed"`     // by id
	// Earlier counts the meters that were silent for too long in the past and have since
	// resumed.
	Earlier int `json:"silent_earlier"`
	// ReadFrom is the first block that was read, if the ledger was not replayed. Earlier then counts only the
	// silences that Options.Past requests. The gaps and last signs before that block are as reported by the replica.
	ReadFrom uint64 `json:"read_from_block,omitempty"`

	AsOfUnixNano int64 `json:"-"`
}

// Options configures the query. Trust is required.
type Options struct {
	Trust  *trust.Bundle
	Longer time.Duration // longest silence that is not reported
	Newest []byte        // a certificate of the newest checkpoint; optional
	// Past, if set, also lists silences that ended after this time.
	Past *int64 // Unix nanoseconds
	// Replica, if set, serves the same ledger as the source. From record version 5, only the requested period is then
	// read from it.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// Of computes the answer as of a ledger's newest certified block. It reads the period from Options.Replica if it
// can, and otherwise replays the source. The answer is nil if a check fails or nothing is certified; the report then
// gives the reason. An error means that reading could not continue.
func Of(ctx context.Context, source audit.Source, o Options) (*Answer, *audit.Report, error) {
	return period.Answer(ctx, o.Replica, o.Trust, func(l *period.Ledger) (*Answer, error) { return recent(ctx, l, o) },
		func() (*Answer, *audit.Report, error) { return replay(ctx, source, o) })
}

func replay(ctx context.Context, source audit.Source, o Options) (*Answer, *audit.Report, error) {
	read := &certified{Source: source}
	from := int64(0)
	if o.Past != nil {
		from = *o.Past
	}
	pauses, failed := NewPauses(o.Longer, from), error(nil)
	report, err := audit.Run(ctx, read, audit.Options{Trust: o.Trust, LedgerOnly: true, Progress: o.Progress,
		Replayed: func(b *audit.Block, after state.View) { failed = cmp.Or(failed, pauses.Block(b, after)) }})
	if err = cmp.Or(err, failed); err != nil || report.Verdict != receipt.Verified || report.State == nil {
		return nil, report, err
	}
	head := report.State.Head()
	asOf, err := asOf(o, head, read.newest)
	if err != nil {
		return nil, report, err
	}
	a := newAnswer(report.Network, head, asOf, o.Longer)
	for _, key := range report.State.Keys(state.PrefixMeter) {
		m, served, err := judge(report.State, strings.TrimPrefix(key, state.PrefixMeter), asOf, o.Longer)
		if err == nil && served {
			err = a.add(m, pauses, report.State.View(), o.Past != nil)
		}
		if err != nil {
			return nil, report, err
		}
	}
	return a, report, nil
}

func newAnswer(network digest.Digest, head state.BlockRef, asOf int64, longer time.Duration) *Answer {
	return &Answer{Network: network.String(), Height: head.Height, BlockTime: notation.Moment(head.BlockTimeUnixNano),
		AsOf: notation.Moment(asOf), Since: notation.Moment(asOf - int64(longer)), AsOfUnixNano: asOf, Listed: []Meter{}}
}

// add counts a meter that is in service, and lists it if there is something to report.
func (a *Answer) add(m Meter, pauses *Pauses, view state.View, withPast bool) error {
	a.InService++
	past, more, err := pauses.Of(view, m.Meter, a.AsOfUnixNano)
	if err != nil {
		return err
	}
	if past = slices.DeleteFunc(past, func(p Pause) bool { return p.Until == "" }); len(past) > 0 {
		a.Earlier++
	}
	if withPast {
		m.Pauses, m.MorePauses = past, more
	}
	if m.Silent || m.Undelivered > 0 || m.Missing > 0 || len(m.Pauses) > 0 {
		a.Listed = append(a.Listed, m)
	}
	return nil
}

// asOf returns the latest time at which a quorum certified head as the newest block.
func asOf(o Options, head state.BlockRef, ofHead []byte) (int64, error) {
	latest := head.BlockTimeUnixNano
	for _, note := range [][]byte{ofHead, o.Newest} {
		if len(note) == 0 {
			continue
		}
		c, err := tlog.ParseCertificate(note)
		if err != nil {
			return 0, err
		}
		if c.Checkpoint.Size != head.Size { // the ledger has grown, or the certificate is older
			continue
		}
		if err := o.Trust.Check(signature.Direct{}, c); err != nil {
			return 0, fmt.Errorf("certificate of the newest checkpoint: %w", err)
		}
		if c.Checkpoint.Root != head.Root {
			return 0, fmt.Errorf("%w: the certificate covers %d records with root %s, but their root is %s", ErrTwoLedgers,
				head.Size, c.Checkpoint.Root.Short(), head.Root.Short())
		}
		latest = max(latest, c.MedianTimeUnixNano())
	}
	return latest, nil
}

// ErrTwoLedgers indicates that a quorum certified two different ledgers.
var ErrTwoLedgers = errors.New("two certified ledgers")

// Now lists the meters of a replayed ledger that are silent or lack samples, and counts those in service.
func Now(s *audit.State, asOfUnixNano int64, longer time.Duration) (listed []Meter, inService int, err error) {
	for _, key := range s.Keys(state.PrefixMeter) {
		m, served, err := judge(s, strings.TrimPrefix(key, state.PrefixMeter), asOfUnixNano, longer)
		if err != nil {
			return nil, 0, err
		}
		if !served {
			continue
		}
		if inService++; m.Silent || m.Undelivered > 0 || m.Missing > 0 {
			listed = append(listed, m)
		}
	}
	return listed, inService, nil
}

// judge returns a meter's status. The second result is false for a barred or decommissioned meter, which is not
// expected to send anything.
func judge(s *audit.State, id string, asOf int64, longer time.Duration) (m Meter, served bool, err error) {
	view := s.View()
	meter, err := state.GetMeter(view, id)
	if err != nil {
		return m, false, err
	}
	chain, err := state.GetMeterChain(view, id)
	if err != nil {
		return m, false, err
	}
	pulse, err := state.GetMeterPulse(view, id)
	if err != nil {
		return m, false, err
	}
	var last Heard
	if newest := chain.GetNewestCounter(); newest > 0 {
		last.AtUnixNano, last.Kind = chain.GetNewestCapturedAtUnixNano(), Measurement
		if last.Record, _, err = state.IndexOf(view, id, newest); err != nil {
			return m, false, err
		}
	}
	if pulse.GetAtUnixNano() > last.AtUnixNano {
		last = Heard{AtUnixNano: pulse.GetAtUnixNano(), Record: pulse.GetIndex(), Kind: Heartbeat}
	}
	m, served = describe(id, meter, last, asOf, longer)
	m.Newest = chain.GetNewestCounter()
	m.Undelivered = period.Undelivered(meter, m.Newest, pulse.GetNewestCounter())
	if last.AtUnixNano > 0 {
		m.Block = s.HeightOf(m.Record)
	}
	for _, gap := range chain.GetMissing() {
		m.Missing += gap.GetLast() - gap.GetFirst() + 1
	}
	return m, served, nil
}

// describe is the part of judge that needs no counters and no blocks.
func describe(id string, meter *statev1.Meter, last Heard, asOf int64, longer time.Duration) (m Meter, served bool) {
	standing := state.MeterStandingAt(meter, asOf)
	m = Meter{Meter: id, Standing: string(standing), Kind: last.Kind, Record: last.Record,
		Silent: last.AtUnixNano < asOf-int64(longer)}
	if last.AtUnixNano > 0 {
		m.LastSign = notation.Moment(last.AtUnixNano)
	}
	return m, standing != state.MeterBarred && standing != state.MeterDecommissioned
}

// Undelivered counts the counters that a meter has signed above the newest on the ledger, according to its
// newest heartbeat.
func Undelivered(view state.View, id string) (uint64, error) {
	meter, err := state.GetMeter(view, id)
	if err != nil {
		return 0, err
	}
	chain, err := state.GetMeterChain(view, id)
	if err != nil {
		return 0, err
	}
	pulse, err := state.GetMeterPulse(view, id)
	return period.Undelivered(meter, chain.GetNewestCounter(), pulse.GetNewestCounter()), err
}

// certified is a source that stops at the newest block with a certificate, so
// that the final state is certified.
type certified struct {
	audit.Source
	newest []byte // the last certificate yielded
}

// Blocks implements audit.Source.
func (c *certified) Blocks(ctx context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		var held blocks.Held[*audit.Block]
		for b, err := range c.Source.Blocks(ctx, from) {
			if err != nil {
				yield(nil, err)
				return
			}
			ready := held.Add(b.Height, b)
			if len(b.Certificate) > 0 {
				c.newest, ready = b.Certificate, append(ready, held.Release(math.MaxUint64)...)
			}
			for _, b := range ready {
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

// Text formats the answer for display.
func (a *Answer) Text() string {
	var b strings.Builder
	for _, m := range a.Listed {
		fmt.Fprintf(&b, "%s  ", m.Meter)
		if m.Silent {
			b.WriteString("silent, ")
		}
		if m.LastSign == "" {
			b.WriteString("never heard")
		} else {
			fmt.Fprintf(&b, "last heard %s, a %s (record %d in block %d)", m.LastSign, m.Kind, m.Record, m.Block)
		}
		fmt.Fprintf(&b, ", counter %d", m.Newest)
		if m.Undelivered > 0 {
			fmt.Fprintf(&b, ", %s signed but not delivered", plural.Count(m.Undelivered, "newer sample"))
		}
		if m.Missing > 0 {
			fmt.Fprintf(&b, ", %s missing", plural.Count(m.Missing, "older sample"))
		}
		if m.Standing != string(state.MeterInService) {
			fmt.Fprintf(&b, ", %s", m.Standing)
		}
		b.WriteByte('\n')
		for _, p := range m.Pauses {
			fmt.Fprintf(&b, "  silent from %s to %s, for %s (records %d and %d)\n", p.From, p.Until,
				time.Duration(p.Seconds)*time.Second, p.Record, p.Next)
		}
		if m.MorePauses > 0 {
			fmt.Fprintf(&b, "  and %s\n", plural.Count(m.MorePauses, "shorter silence"))
		}
	}
	silent, asked := 0, false
	for _, m := range a.Listed {
		if m.Silent {
			silent++
		}
		asked = asked || len(m.Pauses) > 0
	}
	read := "replayed"
	if a.ReadFrom > 0 {
		read = fmt.Sprintf("read from block %d", a.ReadFrom)
	}
	fmt.Fprintf(&b, "%d of %d meters silent, %d listed; %s up to block %d of %s, certified as of %s\n",
		silent, a.InService, len(a.Listed), read, a.Height, a.BlockTime, a.AsOf)
	if a.ReadFrom > 0 {
		b.WriteString("earlier gaps and signs of life are shown as this replica reports them; --from DATE reads further " +
			"back\n")
	}
	if a.Earlier > 0 && !asked {
		fmt.Fprintf(&b, "%s resumed: --from DATE lists those periods\n",
			plural.Phrase(a.Earlier, "meter was silent earlier and has", "meters were silent earlier and have"))
	}
	return b.String()
}
