package objections

// This file reads and verifies the security events that a Tracker has not seen yet.

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// eventsAtOnce is the maximum number of events in one request.
const eventsAtOnce = 1000

// An eventReader extends a progress to one block.
type eventReader struct {
	progress
	client ledgerv1.LedgerServiceClient
	tree   *blocks.Ledger

	reported   Equivocations // those that rest on the replica's word
	noRegister bool          // the replica does not prove the register at the block
	restricted bool          // the register has shown that only observers may read samples
	events     int           // the number of events that were read for the first time
}

func (r *eventReader) read(ctx context.Context) error {
	head := r.tree.Head
	if r.config != head.Config {
		version, err := r.firstVersion(ctx)
		if err != nil {
			return err
		}
		r.progress = progress{config: head.Config, early: version < state.RegisterSince}
	}
	if err := r.readWithheld(ctx); err != nil {
		return err
	}
	for r.size < head.Size && !r.noRegister {
		if err := r.readRegistered(ctx); err != nil {
			return err
		}
	}
	if r.early || r.noRegister {
		return r.readListed(ctx)
	}
	return nil
}

// result returns the proven and the reported equivocations.
func (r *eventReader) result() *Equivocations {
	all := r.proven.clone()
	for meter, list := range r.reported.byMeter {
		for _, e := range list {
			all.Add(meter, e)
		}
	}
	all.unproven = r.noRegister || len(r.withheld) > 0 || len(r.reported.byMeter) > 0
	return &all
}

// firstVersion returns the record version of the ledger's first block.
func (r *eventReader) firstVersion(ctx context.Context) (uint32, error) {
	leaf, _, err := r.tree.Record(ctx, 0)
	if err != nil {
		return 0, err
	}
	genesis, err := record.Parse(leaf)
	if err != nil {
		return 0, err
	}
	config := new(recordv1.NetworkConfig)
	err = record.Decode(genesis.GetStatement().GetPayload(), record.MaxBytes, config)
	return config.GetRecordVersion(), err
}

// readWithheld asks again for the events that were withheld, so that one replica's false report does not outlast it.
func (r *eventReader) readWithheld(ctx context.Context) error {
	later := slices.IndexFunc(r.withheld, func(e registered) bool { return e.index >= r.tree.Head.Size })
	if later < 0 {
		later = len(r.withheld)
	}
	still, err := r.fetch(ctx, r.withheld[:later])
	if err != nil {
		return err
	}
	r.withheld = append(still, r.withheld[later:]...)
	return nil
}

// readRegistered reads the next events that one proof of the register lists.
func (r *eventReader) readRegistered(ctx context.Context) error {
	keys := state.KeyRange{From: state.EventKey(r.size), Until: state.EventKey(r.tree.Head.Size)}
	register, err := r.prove(ctx, keys)
	if reason.Of(err) == reason.UnsupportedVersion {
		r.noRegister = true
		return nil
	}
	if err != nil {
		return err
	}
	rest, incomplete := register.Missing(keys)
	if incomplete && rest.From == keys.From {
		return refuted("its proof of the register withholds the events from record %d on", r.size)
	}
	if incomplete {
		keys.Until = rest.From
	}
	var due []registered
	err = register.Each(keys, func(key string, value []byte) error {
		hash, err := digest.FromBytes(value)
		if len(key) != len(keys.From) || err != nil {
			return fmt.Errorf("the register has %x under %q, want the hash of an event", value, key)
		}
		due = append(due, registered{binary.BigEndian.Uint64([]byte(key[len(state.PrefixEvent):])), hash})
		return nil
	})
	if err != nil {
		return err
	}
	if incomplete && len(due) == 0 {
		return refuted("its proof of the register has no event from record %d on, and is incomplete", r.size)
	}

	for page := range slices.Chunk(due, eventsAtOnce) {
		withheld, err := r.fetch(ctx, page)
		if err != nil {
			return err
		}
		r.withheld = append(r.withheld, withheld...)
		r.size = page[len(page)-1].index + 1
		r.events += len(page)
	}
	if !incomplete {
		r.size = r.tree.Head.Size
	}
	return nil
}

// prove returns a verified proof of the register, which the replica may have cut short.
func (r *eventReader) prove(ctx context.Context, ranges ...state.KeyRange) (*state.Register, error) {
	head := r.tree.Head
	request := &ledgerv1.GetRegisterProofRequest{Height: &head.Height}
	for _, keys := range ranges {
		request.Ranges = append(request.Ranges, &ledgerv1.KeyRange{From: []byte(keys.From), Until: []byte(keys.Until)})
	}
	response, err := r.client.GetRegisterProof(ctx, request)
	if err != nil {
		return nil, err
	}
	leaf := response.GetHeader().GetRecord()
	header, err := record.Parse(leaf)
	if err != nil || record.HeaderDigest(leaf) != head.Header {
		return nil, refuted("it sent another header for block %d", head.Height)
	}
	register, err := state.OpenRegister(header.GetBlockHeader(), response.GetProof())
	if err != nil {
		return nil, refuted("%w", err)
	}
	return register, nil
}

// fetch reads events of the register, and returns those whose records the replica withholds.
func (r *eventReader) fetch(ctx context.Context, due []registered) (withheld []registered, err error) {
	for len(due) > 0 {
		request := &ledgerv1.ListEventsRequest{Height: &r.tree.Head.Height}
		for _, e := range due[:min(len(due), eventsAtOnce)] {
			request.Indices = append(request.Indices, e.index)
		}
		page, err := r.client.ListEvents(ctx, request)
		if err != nil {
			return nil, err
		}
		if n := len(page.GetEvents()); n == 0 || n > len(request.GetIndices()) {
			return nil, refuted("it sent %d events from record %d on, want 1 to %d", n, due[0].index,
				len(request.GetIndices()))
		}
		headers, err := r.tree.Headers(page.GetHeaders())
		if err != nil {
			return nil, err
		}
		for _, listed := range page.GetEvents() {
			if err := r.take(ctx, due[0], listed, headers); err != nil {
				return nil, err
			}
			if len(listed.GetRecord()) == 0 {
				withheld = append(withheld, due[0])
			}
			due = due[1:]
		}
	}
	return withheld, nil
}

// take verifies one event against its entry in the register, and keeps it if it is an equivocation.
func (r *eventReader) take(ctx context.Context, want registered, listed *ledgerv1.ListedEvent,
	headers blocks.Headers) error {
	block, err := headers.Of(want.index)
	if err != nil {
		return err
	}
	leaf := listed.GetRecord()
	if len(leaf) > 0 {
		if got := tlog.LeafHash(leaf); got != want.hash {
			return refuted("the event in record %d has hash %s, but the register has %s", want.index, got.Short(),
				want.hash.Short())
		}
		return r.proven.AddRecord(leaf, want.index, block.BlockTimeUnixNano)
	}

	if err := r.checkRestricted(ctx, want.index); err != nil {
		return err
	}
	report, err := reportOf(listed.GetReport())
	if err != nil {
		return refuted("the event in record %d: %w", want.index, err)
	}
	r.reported.addReport(report, want.index, block.BlockTimeUnixNano)
	return nil
}

// checkRestricted fails unless the network lets a replica withhold the event at an index.
func (r *eventReader) checkRestricted(ctx context.Context, index uint64) error {
	if r.restricted {
		return nil
	}
	register, err := r.prove(ctx, state.OneKey(state.KeyConfig), state.OneKey(state.KeyNetwork))
	if err != nil {
		return err
	}
	config, err := state.GetConfig(register)
	if err != nil {
		return refuted("%w", err)
	}
	if !config.Restricted() {
		return refuted("it withholds the event in record %d, although everyone may read it", index)
	}
	r.restricted = true
	return nil
}

// readListed reads the equivocations from the replica's list of events, which begins with them. It proves each one if
// the caller may read it. Nothing proves that the list is complete.
func (r *eventReader) readListed(ctx context.Context) error {
	request := new(ledgerv1.ListEventsRequest)
	for {
		page, err := r.client.ListEvents(ctx, request)
		if status.Code(err) == codes.Unimplemented && r.noRegister { // a stopped ledger lists no events
			return nil
		}
		if err != nil {
			return err
		}
		more := false // the page ends with an equivocation
		for _, listed := range page.GetEvents() {
			report, err := reportOf(listed.GetReport())
			if err != nil {
				return refuted("the event in record %d: %w", listed.GetIndex(), err)
			}
			meter, ok := Equivocator(report)
			more = ok
			_, known := r.proven.search(meter, listed.GetIndex())
			if !ok || known || listed.GetIndex() >= r.tree.Head.Size {
				continue
			}
			if err := r.takeListed(ctx, listed, report); err != nil {
				return err
			}
		}
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" || !more {
			return nil
		}
	}
}

// takeListed keeps an equivocation from the replica's list.
func (r *eventReader) takeListed(ctx context.Context, listed *ledgerv1.ListedEvent,
	report *recordv1.EventReport) error {
	index := listed.GetIndex()
	leaf, _, err := r.tree.Record(ctx, index)
	if reason.Of(err) == reason.PermissionDenied {
		r.reported.addReport(report, index, listed.GetBlockTimeUnixNano())
		return nil
	}
	if err != nil {
		return err
	}
	block, err := r.tree.BlockOf(ctx, index)
	if err != nil {
		return err
	}
	return r.proven.AddRecord(leaf, index, block.BlockTimeUnixNano)
}

func reportOf(encoded []byte) (*recordv1.EventReport, error) {
	report := new(recordv1.EventReport)
	return report, record.Decode(encoded, record.MaxBytes, report)
}

// refuted returns the error for an answer that does not verify.
func refuted(format string, args ...any) error {
	return fmt.Errorf("%w: %w", blocks.ErrRefuted, fmt.Errorf(format, args...))
}
