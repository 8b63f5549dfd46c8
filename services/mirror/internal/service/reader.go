package service

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

const (
	// firstPatience is how long a replica may take to deliver the next proven blocks. The limit doubles after each
	// timeout, up to mostPatience, so that the mirror still makes progress over a slow link.
	firstPatience = 10 * time.Second
	mostPatience  = 30 * time.Minute
	// batchAge is how long the reader collects blocks before it sends an incomplete batch to the writer.
	batchAge = time.Second
	// idleAfter is how long the reader waits for a block before it probes the replica.
	idleAfter = 10 * time.Second
	// mostProvenMeters is the largest number of meters whose statements a new database gets in one batch.
	mostProvenMeters = 20_000
)

var errSlow = errors.New("the replica did not deliver the next blocks in time")

// reader turns the follower's certified heads into batches of proven blocks. It switches replicas only on failure.
type reader struct {
	*Service
	batches  chan<- batch
	opened   contents // when the session opened the database
	findings findings

	next     uint64                    // height of the next block to send to the writer
	root     string                    // root of the ledger's tree before that block
	at       *blocks.Position          // proven position before that block; nil if it must be proven again
	history  *governance.History       // verified against the trust bundle
	earliest int64                     // capture time from which measurements are wanted
	full     uint64                    // height of the first block whose measurements are read
	located  bool                      // whether the field full has its final value
	skipped  int64                     // see batch.skipped
	reassess bool                      // whether the writer still needs the measurements that the reveals name
	reveals  []receipt.Stated          // those in a migrated database
	tracker  objections.Tracker        // finds the equivocations in blocks that are not read in full
	tracked  *objections.Equivocations // its last result
	inOrder  []receipt.Equivocation    // those of tracked
	ring     failover.Ring
	patience time.Duration
}

func (r *reader) run(ctx context.Context) error {
	if !r.following.Load() { // with an old head, a new database would start too early
		if err := r.follower.CatchUp(ctx); err != nil {
			return err
		}
		r.following.Store(true)
	}
	for pause := firstPause; ctx.Err() == nil; {
		var final error
		replicas, before := r.follower.Contacts(), r.next
		failed := r.ring.Try(ctx, len(replicas), func(i int) (string, error) {
			err := r.read(ctx, replicas[i])
			if isFinal(err) {
				final, err = err, nil
			}
			return replicas[i].Endpoint.Address, err
		})
		if final != nil {
			return final
		}
		if failed == nil || r.next > before {
			pause = firstPause
		}
		if failed != nil {
			_ = sleep.For(ctx, pause) // the loop ends with ctx
			pause = min(2*pause, longestPause)
		}
	}
	return ctx.Err()
}

// isFinal reports whether err stops the mirror, because no other replica could help.
func isFinal(err error) bool {
	return errors.As(err, new(*fatalError)) || errors.As(err, new(*store.RefusedError))
}

// read waits for the next certified head and reads up to it from one replica. It records a failure of that replica.
func (r *reader) read(ctx context.Context, replica follower.Contact) error {
	err := r.readNext(ctx, replica.Client)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case isFinal(err):
		return err
	case err == nil:
		r.patience = max(r.patience/2, r.Service.patience)
		r.ledger.problem.Store(nil)
		return nil
	case errors.Is(err, errSlow):
		r.patience = min(2*r.patience, mostPatience)
	case reason.Of(err) == reason.PermissionDenied:
		err = fmt.Errorf("%w; set tls_key to the key of an observer that the network's configuration names", err)
	}
	r.at = nil
	r.ledger.fail(err)
	r.log.WarnContext(ctx, "replica does not serve the blocks, trying the next", "replica",
		replica.Endpoint.Address, "height", r.next, "error", err)
	return err
}

// readNext does the work of read.
func (r *reader) readNext(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
	height := r.next
	if r.at == nil && height > 0 {
		if err := r.checkRecoveries(ctx, client); err != nil {
			return err
		}
		height-- // the first head must include the database's last block, to show that the ledger continues it
	}
	waiting, cancel := context.WithTimeout(ctx, idleAfter)
	head, err := r.follower.Wait(waiting, height)
	cancel()
	if err != nil {
		return r.probe(ctx, client)
	}
	if _, err := r.network.AsOf(head); err != nil { // a head of any age will do, but none under replaced keys
		return err
	}
	return r.ask(ctx, client, head.Head())
}

// probe distinguishes an idle ledger from an unreachable one.
func (r *reader) probe(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	if newest := status.GetCertifiedHeight(); newest+1 < r.next {
		return fmt.Errorf("the replica's ledger ends with block %d, but the database has block %d", newest, r.next-1)
	}
	_, err = r.follower.Wait(ctx, status.GetCertifiedHeight())
	return err
}

// ask reads from one replica up to a certified head.
func (r *reader) ask(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef) (err error) {
	asking, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(r.patience, func() { cancel(errSlow) })
	defer watchdog.Stop()
	defer func() {
		if err != nil && errors.Is(context.Cause(asking), errSlow) {
			err = fmt.Errorf("%w (%s)", errSlow, r.patience)
		}
	}()
	b := batch{ledgerBlocks: head.Height + 1}
	began := time.Now()
	entries := 0
	send := func() {
		if len(b.blocks) == 0 {
			return
		}
		watchdog.Stop() // a slow database is not the replica's fault
		b.skipped = r.skipped
		select {
		case r.batches <- b:
			last := b.blocks[len(b.blocks)-1]
			r.next = last.Height + 1
			r.root = last.Root.String()
			r.skipped = 0
		case <-ctx.Done():
		}
		b.blocks = nil
		began = time.Now()
		entries = 0
		watchdog.Reset(r.patience)
	}
	defer send() // the blocks read before an error are proven, so keep them

	alive := func() { watchdog.Reset(r.patience) }
	l := blocks.At(client, head)
	if err := r.trusted(asking, client, head); err != nil {
		return err
	}
	if err := r.locate(asking, l); err != nil {
		return err
	}
	if r.next == 0 && r.full > 0 {
		skipped, err := r.statements(asking, client, l)
		if err == nil && len(skipped) > 0 {
			err = r.addEquivocations(asking, client, head, &skipped[0], 0, alive)
		}
		if err != nil {
			return err
		}
		b.blocks = skipped
		send()
	}
	if err := r.resume(asking, l); err != nil {
		return err
	}
	if r.reassess {
		migrated := batch{reassessAt: r.at.Last.Size - 1}
		for _, st := range r.reveals {
			migrated.reveals = append(migrated.reveals, store.Entry{Index: r.at.Last.Size, Statement: &st})
		}
		if err := findTested(asking, client, head, migrated.reveals, alive); err != nil {
			return err
		}
		if migrated.equivocations, err = r.equivocations(asking, client, head, 0, r.at.Last.Size, alive); err != nil {
			return err
		}
		if err := findTested(asking, client, head, migrated.equivocations, alive); err != nil {
			return err
		}
		watchdog.Stop()
		select {
		case r.batches <- migrated:
			r.reassess = false
		case <-ctx.Done():
			return ctx.Err()
		}
		alive()
	}
	for _, part := range []struct {
		until uint64
		view  ledgerv1.StreamView
	}{{r.full, blocks.Statements}, {math.MaxUint64, blocks.Records}} {
		for proven, err := range l.Continue(asking, r.at, part.until, part.view) {
			if err != nil {
				return err
			}
			alive()
			block, err := store.Decode(proven)
			if err != nil {
				return err
			}
			if part.view == blocks.Records {
				err = findTested(asking, client, head, block.Entries, alive)
			} else {
				err = r.addEquivocations(asking, client, head, &block, block.FirstIndex, alive)
			}
			if err != nil {
				return err
			}
			b.blocks = append(b.blocks, block)
			if entries += 1 + len(block.Entries); entries >= batchEntries || time.Since(began) > batchAge {
				r.ledger.problem.Store(nil)
				send()
			}
		}
	}
	return nil
}

// findTested gives each reveal and each equivocation among the entries the measurements before that entry whose
// counters it names. It calls alive after each answer.
func findTested(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef, entries []store.Entry,
	alive func()) error {
	for i, e := range entries {
		signals, err := countersOf(e)
		if err != nil {
			return err
		}
		for _, s := range signals {
			m, index, err := s.Fetch(ctx, client, head)
			if err != nil {
				return err
			}
			alive()
			if m != nil && index < e.Index {
				entries[i].Tested = append(entries[i].Tested, store.Entry{Index: index, Measurement: m})
			}
		}
	}
	return nil
}

// trusted checks that a head belongs to the history that the trust bundle pins. The follower has verified the head
// from the genesis configuration, but a bundle may pin later configurations too.
func (r *reader) trusted(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef) error {
	if known := r.network.Configurations(); known == nil || !inForce(known, head) {
		if err := r.network.Learn(ctx, client); err != nil {
			return err
		}
	}
	r.history = r.network.Configurations()
	if !inForce(r.history, head) {
		return fmt.Errorf("block %d names configuration %s, but the replicas list a different one for that block",
			head.Height, head.Config.Short())
	}
	return nil
}

// inForce reports whether head names the configuration that, according to h, is in force at that block.
func inForce(h *governance.History, head state.BlockRef) (ok bool) {
	for _, c := range h.Configurations {
		if c.Index < head.Size {
			ok = c.Digest == head.Config
		}
	}
	return ok
}

// locate finds the first block that can contain a wanted measurement. For a new database, it also skips measurements
// that are already too old to keep. An existing database only finishes skipping those, because consumers must see
// every later measurement.
func (r *reader) locate(ctx context.Context, l *blocks.Ledger) (err error) {
	if r.located {
		return nil
	}
	var ahead int64 // how far a capture time is allowed to be ahead of its block's time
	for _, c := range r.history.Configurations {
		ahead = max(ahead, c.Message.GetLimits().GetFutureBoundNano())
	}
	from, aged := r.earliest-ahead, l.Head.BlockTimeUnixNano-int64(r.keep)
	tooOld := r.next == 0 && r.keep > 0 && aged > from
	if tooOld {
		from = aged
	}
	if r.full, err = l.Search(ctx, from); err != nil {
		return err
	}
	r.located = r.full <= l.Head.Height
	if tooOld && r.full > 0 {
		r.skipped = from + ahead
	}
	return nil
}

// statements returns the proven statements before block r.full, without reading the blocks that contain them. It
// returns nothing if the ledger is below record version 5, or has too many meters to hold their statements in memory.
// The caller then reads every block's statements.
func (r *reader) statements(ctx context.Context, client ledgerv1.LedgerServiceClient,
	l *blocks.Ledger) ([]store.Block, error) {
	if hasManyMeters(ctx, client) {
		return nil, nil
	}
	c := history.NewChronicle(history.NoRecord, record.SubjectNetwork, history.AllNodes, history.AllModules,
		record.SubjectTable(""), record.SubjectMeter(""), record.SubjectCorrection(""), record.SubjectDoubt(""),
		record.SubjectCanary(""))
	proven, err := history.Replica{Client: client}.Prove(ctx, r.history.Trust, c)
	if errors.Is(err, follower.ErrNoRegister) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	last, _, err := l.Block(ctx, r.full-1)
	if err != nil {
		return nil, err
	}
	if proven.Head().Height < last.Height {
		return nil, fmt.Errorf("the replica proved the statements up to block %d, but block %d is required",
			proven.Head().Height, last.Height)
	}
	b := store.Block{BlockRef: last}
	for _, st := range c.All(last.Height) {
		b.Entries = append(b.Entries, store.Entry{Index: st.Index, Statement: &st.Stated})
	}
	return []store.Block{b}, nil
}

// hasManyMeters reports whether a replica counts more than mostProvenMeters meters in service. The count is not
// verified, because it only selects how the statements are read.
func hasManyMeters(ctx context.Context, client ledgerv1.LedgerServiceClient) bool {
	response, err := client.ListMeters(ctx, &ledgerv1.ListMetersRequest{Count: true, PageSize: 1})
	if err != nil {
		return false // the ledger is below record version 5, or the next call fails too
	}
	var meters uint64
	for _, m := range response.GetCounts().GetModules() {
		meters += m.GetMeters()
	}
	return meters > mostProvenMeters
}

// resume proves that the ledger contains the last block that was read, unless that position is already proven.
func (r *reader) resume(ctx context.Context, l *blocks.Ledger) error {
	if r.at != nil {
		return nil
	}
	at, err := l.Before(ctx, r.next)
	if err != nil {
		return err
	}
	if got := at.Last.Root.String(); r.next > 0 && got != r.root {
		return &fatalError{fmt.Errorf("the database ends with block %d and root %s, but that block of the certified "+
			"ledger has root %s: there are two histories; keep the database as evidence", r.next-1, r.root, got)}
	}
	r.at = at
	r.findings.continues.Store(true)
	r.findings.refused.Store(nil)
	return nil
}
