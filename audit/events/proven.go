package events

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	atOnce         = 1000    // maximum number of events in one request
	fewEventsBytes = 4 << 10 // size of a register proof that lists about 80 events
)

// Proven lists the events without a replay. The certified register has the index and the hash of every event, so none
// can be missing or changed. A caller who may not read measurements gets a list that is marked Unverified: it is
// complete too, but the content of an event with signed samples is only what the replica reports.
//
// The error is follower.ErrNoRegister below record version 5. It wraps history.ErrRefuted if the replica does not
// serve the certified ledger.
func Proven(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options) (*List, error) {
	seen := o.chronicle()
	ledger, err := history.Replica{Client: client}.Prove(ctx, o.Trust, seen)
	if err != nil {
		return nil, err
	}
	head := ledger.Head()
	l := &List{Network: ledger.Config().NetworkID.String(), CertifiedHeight: head.Height,
		CertifiedTime: notation.Moment(head.BlockTimeUnixNano), Events: []Event{}}
	p := &proving{Options: o, client: client, ledger: ledger, tree: blocks.At(client, head), list: l}
	if err := p.reports(ctx); errors.Is(err, blocks.ErrRefuted) {
		return nil, fmt.Errorf("%w: %w", history.ErrRefuted, err)
	} else if err != nil {
		return nil, err
	}
	if err := l.Administrative(seen.All(head.Height), ledger, o); err != nil {
		return nil, err
	}
	return l, nil
}

// proving adds the reported events to a list.
type proving struct {
	Options
	client ledgerv1.LedgerServiceClient
	ledger *follower.Snapshot
	tree   *blocks.Ledger
	list   *List
}

// registered is an event's entry in the register.
type registered struct {
	index uint64
	hash  digest.Digest // hash of the event's leaf
}

func (p *proving) reports(ctx context.Context) error {
	if err := p.admitted(ctx); ForObservers(err) {
		p.list.Network, p.list.Unverified = p.ledger.Config().Origin(), true // as in Listed
	} else if err != nil {
		return err
	}
	due, err := p.registered(ctx)
	if err != nil {
		return err
	}
	for len(due) > 0 {
		request := &ledgerv1.ListEventsRequest{Height: new(p.tree.Head.Height)}
		for _, r := range due[:min(len(due), atOnce)] {
			request.Indices = append(request.Indices, r.index)
		}
		page, err := p.client.ListEvents(ctx, request)
		if err != nil {
			return err
		}
		if n := len(page.GetEvents()); n == 0 || n > len(request.GetIndices()) {
			return fmt.Errorf("%w: the replica sent %d events from record %d onwards, but %d were requested",
				history.ErrRefuted, n, due[0].index, len(request.GetIndices()))
		}
		headers, err := p.tree.Headers(page.GetHeaders())
		if err != nil {
			return err
		}
		for _, listed := range page.GetEvents() {
			if err := p.take(due[0], listed, headers); err != nil {
				return fmt.Errorf("%w: the event in record %d: %w", history.ErrRefuted, due[0].index, err)
			}
			due = due[1:]
		}
	}
	return nil
}

// admitted returns the replica's refusal if the caller may not read every record.
func (p *proving) admitted(ctx context.Context) error {
	if p.ledger.Config().Restricted() {
		for _, err := range blocks.Stream(ctx, p.client, &ledgerv1.StreamBlocksRequest{View: blocks.Records,
			FromHeight: p.tree.Head.Height, Limit: 1, StopAtHead: true}) {
			return err
		}
	}
	return nil
}

// registered returns the register's entries for the events of the requested period. It may include other events.
func (p *proving) registered(ctx context.Context) (list []registered, err error) {
	keys, err := p.period(ctx)
	if err != nil {
		return nil, err
	}
	err = p.ledger.Scan(ctx, keys, func(key string, value []byte) error {
		hash, err := digest.FromBytes(value)
		if len(key) != len(state.EventKey(0)) || err != nil {
			return fmt.Errorf("the register has %x under %q, want the hash of an event", value, key)
		}
		list = append(list, registered{binary.BigEndian.Uint64([]byte(key[len(key)-8:])), hash})
		return nil
	})
	return list, err
}

// period returns a range of keys that contains the events of the requested period. Finding a block by its time takes
// many round trips, so if the ledger has few events, the range covers all of them.
func (p *proving) period(ctx context.Context) (state.KeyRange, error) {
	keys := state.WithPrefix(state.PrefixEvent)
	if p.FromUnixNano == 0 && p.UntilUnixNano == 0 {
		return keys, nil
	}
	all, err := p.client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{Height: new(p.tree.Head.Height),
		Ranges: []*ledgerv1.KeyRange{{From: []byte(keys.From), Until: []byte(keys.Until)}}, ProofOnly: true})
	if err != nil || len(all.GetProof()) < fewEventsBytes {
		return keys, err
	}
	if p.FromUnixNano != 0 {
		keys.From, err = p.keyAt(ctx, p.FromUnixNano)
	}
	if p.UntilUnixNano != 0 && err == nil {
		keys.Until, err = p.keyAt(ctx, p.UntilUnixNano)
	}
	return keys, err
}

// keyAt returns the lowest possible key of an event in a block at or after the given time.
func (p *proving) keyAt(ctx context.Context, unixNano int64) (string, error) {
	height, err := p.tree.Search(ctx, unixNano)
	if err != nil || height > p.tree.Head.Height {
		return state.EventKey(p.tree.Head.Size), err
	}
	block, _, err := p.tree.Block(ctx, height)
	return state.EventKey(block.FirstIndex), err
}

// take verifies one event, and adds it to the list if it was asked for.
func (p *proving) take(want registered, listed *ledgerv1.ListedEvent, headers blocks.Headers) error {
	block, err := headers.Of(want.index)
	if err != nil {
		return err
	}
	leaf := listed.GetRecord()
	withheld := len(leaf) == 0
	reported := &recordv1.SecurityEvent{Report: listed.GetReport()}
	switch {
	case listed.GetIndex() != want.index:
		return fmt.Errorf("the replica sent record %d instead", listed.GetIndex())
	case withheld && (!p.list.Unverified || listed.GetEvidence() == 0):
		return errors.New("the replica withholds the record, although the caller is allowed to read it")
	case !withheld && tlog.LeafHash(leaf) != want.hash:
		return fmt.Errorf("its hash is %s, but the certified register has %s", tlog.LeafHash(leaf).Short(),
			want.hash.Short())
	case !withheld:
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		reported = r.GetSecurityEvent()
	}
	e, err := Reported(reported, p.ledger)
	if err != nil {
		return err
	}
	if withheld {
		e.Evidence = int(listed.GetEvidence())
	}
	at := block.BlockTimeUnixNano
	e.Index = want.index
	e.Height = block.Height
	e.BlockTime = notation.Moment(at)
	if at >= p.FromUnixNano && (p.UntilUnixNano == 0 || at < p.UntilUnixNano) && p.wanted(e) {
		p.list.Events = append(p.list.Events, e)
	}
	return nil
}
