package register

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// maxCatchUp is the number of new blocks above which a Cache lists all meters again instead of reading the blocks.
const maxCatchUp = 10_000

// A Cache searches a large register without listing it for every query. The zero Cache is empty and ready for use. It
// is safe for concurrent use.
//
// A query sees every statement up to the replica's newest block. A change that only the passing of time causes, such
// as an expiry, is shown in the returned rows at once, but selects them only after the next Reload.
type Cache struct {
	mu     sync.Mutex
	meters []*summary // sorted by id; the slice is replaced, never modified
	next   uint64     // first block that the list might not reflect; 0 before the first Reload
}

// Reload lists all meters again. Queries continue meanwhile, except that they wait for the first list.
func (c *Cache) Reload(ctx context.Context, client ledgerv1.LedgerServiceClient, at time.Time) error {
	c.mu.Lock()
	empty := c.next == 0
	c.mu.Unlock()
	if empty {
		_, _, err := c.current(ctx, client, at)
		return err
	}
	meters, next, err := listAll(ctx, client, at)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.meters, c.next = meters, next
	return nil
}

func listAll(ctx context.Context, client ledgerv1.LedgerServiceClient,
	at time.Time) (meters []*summary, next uint64, err error) {
	before, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{}) // the first page is at least this new
	if err != nil {
		return nil, 0, err
	}
	_, err = scan(ctx, client, allMeters(at), func(m *ledgerv1.ListedMeter) { meters = append(meters, summarise(m)) })
	return meters, before.GetHeight() + 1, err
}

// Page returns at most size of the meters that match f, after skipping some, and the number of all that match. If
// f.Expiring is set, the meters are sorted by the end of their verification, earliest first.
func (c *Cache) Page(ctx context.Context, client ledgerv1.LedgerServiceClient, f Filter, at time.Time,
	skip, size int) (page *Register, matching int, err error) {
	all, height, err := c.current(ctx, client, at)
	if err != nil {
		return nil, 0, err
	}
	taken := filtered(all, f, at)
	if f.Expiring != 0 && size > 0 {
		slices.SortFunc(taken, compareExpiries)
	}
	rest := taken[min(skip, len(taken)):]
	page = &Register{AsOf: notation.Second(at.UnixNano()), CertifiedHeight: height, Registered: len(all)}
	err = fetchRows(ctx, client, rest[:min(size, len(rest))], at, func(m Meter) error {
		page.Meters = append(page.Meters, m)
		return nil
	})
	if err != nil {
		return nil, 0, err
	}
	return page, len(taken), nil
}

// Export calls write with the cells of each line of [Register.CSV]: first the heading, then every meter that matches
// f, in the order of Page. It holds at most one response of the replica at a time. If Export returns an error, the
// lines that it has written are incomplete.
func (c *Cache) Export(ctx context.Context, client ledgerv1.LedgerServiceClient, f Filter, at time.Time,
	write func(cells []string) error) error {
	return c.ExportUnguarded(ctx, client, f, at, func(cells []string) error {
		for i, cell := range cells {
			cells[i] = table.Guard(cell)
		}
		return write(cells)
	})
}

// ExportUnguarded is like Export, but leaves the texts as they were registered. The caller must escape them for the
// format of its file.
func (c *Cache) ExportUnguarded(ctx context.Context, client ledgerv1.LedgerServiceClient, f Filter, at time.Time,
	write func(cells []string) error) error {
	all, _, err := c.current(ctx, client, at)
	if err != nil {
		return err
	}
	taken := filtered(all, f, at)
	if f.Expiring != 0 {
		slices.SortFunc(taken, compareExpiries)
	}
	if err := write(heading()); err != nil {
		return err
	}
	return fetchRows(ctx, client, taken, at, func(m Meter) error { return write(m.cells()) })
}

// filtered returns a new slice of the meters that match f.
func filtered(all []*summary, f Filter, at time.Time) []*summary {
	return slices.DeleteFunc(slices.Clone(all), func(m *summary) bool { return !f.takes(m, at) })
}

// fetchRows calls visit with the current row of each meter, in the given order.
func fetchRows(ctx context.Context, client ledgerv1.LedgerServiceClient, meters []*summary, at time.Time,
	visit func(Meter) error) error {
	for some := range slices.Chunk(meters, pageSize) {
		var ids []string
		for _, m := range some {
			ids = append(ids, m.id)
		}
		fresh, err := Find(ctx, client, at, ids, nil)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if fresh[id] == nil {
				continue
			}
			if err := visit(row(fresh[id])); err != nil {
				return err
			}
		}
	}
	return nil
}

// current brings the cache up to the replica's newest block, and returns the meters and that block's height.
func (c *Cache) current(ctx context.Context, client ledgerv1.LedgerServiceClient,
	at time.Time) ([]*summary, uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	newest, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return nil, 0, err
	}
	meters, next := c.meters, c.next
	switch end := newest.GetHeight() + 1; {
	case next == 0 || end > next+maxCatchUp:
		meters, next, err = listAll(ctx, client, at)
	case end > next:
		meters, err = updated(ctx, client, meters, next, end, at)
		next = end
	}
	if err != nil {
		return nil, 0, err
	}
	c.meters, c.next = meters, next
	return meters, next - 1, nil
}

// updated returns the list of meters after refetching each meter that a statement in the block range [from, end) is
// about, directly or through its module.
func updated(ctx context.Context, client ledgerv1.LedgerServiceClient, meters []*summary,
	from, end uint64, at time.Time) ([]*summary, error) {
	changed := make(map[string]bool)
	for block, err := range blocks.Stream(ctx, client, &ledgerv1.StreamBlocksRequest{FromHeight: from, Limit: end - from,
		View: ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE, StopAtHead: true, Subtrees: true}) {
		if err != nil {
			return nil, err
		}
		for _, leaf := range block.GetLeaves() {
			if !blocks.IsStatement(leaf.GetRecord()) {
				continue
			}
			r, err := record.Parse(leaf.GetRecord())
			if err != nil {
				return nil, err
			}
			subject, err := state.SubjectOf(record.ToEnvelope(r.GetStatement()))
			if err != nil {
				return nil, err
			}
			if module, ok := strings.CutPrefix(subject, "algorithm/"); ok {
				for _, m := range meters {
					if m.traits.Value().algorithm == module {
						changed[m.id] = true
					}
				}
			}
			for _, prefix := range []string{record.SubjectMeter(""), record.SubjectCorrection("")} {
				if id, ok := strings.CutPrefix(subject, prefix); ok {
					changed[id] = true
				}
			}
		}
	}
	if len(changed) == 0 {
		return meters, nil
	}
	all := slices.Clone(meters)
	for ids := range slices.Chunk(slices.Collect(maps.Keys(changed)), pageSize) { // a module may have every meter
		fresh, err := Find(ctx, client, at, ids, nil)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if fresh[id] == nil {
				continue
			}
			m := summarise(fresh[id])
			if i, found := slices.BinarySearchFunc(meters, m, compareIDs); found {
				all[i] = m
			} else {
				all = append(all, m)
			}
		}
	}
	if len(all) > len(meters) {
		slices.SortFunc(all, compareIDs)
	}
	return all, nil
}
