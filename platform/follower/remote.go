package follower

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	// rangesPerCall is the maximum number of ranges in one call of GetRegisterProof.
	rangesPerCall = 4096
	// maxKeyBytes is the longest key that GetRegisterProof accepts. All keys of the register are shorter.
	maxKeyBytes = 127
	// keyTimeout is the timeout for the proof of a few keys. pageTimeout is the timeout for a full page of 1 MiB.
	keyTimeout  = 5 * time.Second
	pageTimeout = 2 * time.Minute
	fewKeys     = 16
	// fetchedBytes limits one generation of a Follower's value cache. It is enough for about 50,000 meters.
	// Eviction cannot hide a statement: an evicted key is proven again against the header of the snapshot that reads it.
	fetchedBytes = 64 << 20
	// entryOverhead is the approximate memory that a cached value takes in addition to its key and bytes.
	entryOverhead = 160
)

// asker calls the callback with one replica after another until a call succeeds.
type asker func(ctx context.Context, ask func(ledgerv1.LedgerServiceClient) error) error

// only returns an asker that uses a single replica.
func only(client ledgerv1.LedgerServiceClient) asker {
	return func(_ context.Context, ask func(ledgerv1.LedgerServiceClient) error) error { return ask(client) }
}

// remote fetches parts of the register by proof and caches them for the snapshots of one chain.
type remote struct {
	ask   asker
	slots chan struct{} // a semaphore with fetchSlots slots

	mu         sync.Mutex    // guards the fields below
	admin      digest.Digest // running digest of the newest snapshot
	values     cache.Recent[string, fetchedValue]
	pages      []fetchedPage
	changes    changeLog
	collecting *sharedFetch // the fetch that still accepts keys; may be nil
}

// fetched records the block at which a value or page was proven. That block determines which snapshots can use it.
type fetched struct {
	height  uint64
	admin   digest.Digest
	current bool // no statement up to the newest snapshot has changed it
	events  bool // it includes security events, which any block may add
}

func (f fetched) validAt(head *state.BlockRef) bool {
	if f.events {
		return f.height == head.Height
	}
	return f.admin == head.Admin || f.current && f.height <= head.Height
}

// fetchedValue is the value of one key; nil if the key is absent.
type fetchedValue struct {
	fetched
	value []byte
}

// fetchedPage is a range of keys that a proof covers completely.
type fetchedPage struct {
	fetched
	keys  state.KeyRange
	proof *state.Register
}

// newRemote returns a remote whose cache of single values has at most twice limit bytes; 0 means no limit.
func newRemote(ask asker, limit int) *remote {
	return &remote{ask: ask, slots: make(chan struct{}, fetchSlots), values: cache.Recent[string, fetchedValue]{
		Limit: memlimit.Cache(limit),
		Weigh: func(key string, v fetchedValue) int { return len(key) + len(v.value) + entryOverhead }}}
}

var (
	eventKeys = state.WithPrefix(state.PrefixEvent)
	// ownerKeys map public keys to subjects. Any statement on a meter or node may add one, and none ever changes.
	ownerKeys = state.KeyRange{From: state.PrefixTLS, Until: state.WithPrefix(state.PrefixSignedBy).Until}
)

func overlap(a, b state.KeyRange) bool { return a.Contains(b.From) || b.Contains(a.From) }

func isOneKey(r state.KeyRange) bool { return r == state.OneKey(r.From) }

// advance records the running digest of the next snapshot, and the keys that its statements changed.
func (r *remote) advance(admin digest.Digest, changed []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if admin == r.admin {
		return
	}
	r.changes.add(change{r.admin, admin, changed})
	r.admin = admin
	for _, key := range changed {
		r.values.Delete(key)
	}
	r.pages = slices.DeleteFunc(r.pages, func(p fetchedPage) bool {
		return !p.current || slices.ContainsFunc(changed, p.keys.Contains)
	})
}

// get returns a cached value.
func (r *remote) get(head *state.BlockRef, key string) (value []byte, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v, ok := r.values.Get(key); ok && v.validAt(head) {
		return v.value, true
	}
	p, ok := r.pageOf(head, key)
	if !ok {
		return nil, false
	}
	value, err := p.proof.Get([]byte(key))
	return value, err == nil
}

// pageOf returns a cached page that contains a key. The caller holds r.mu.
func (r *remote) pageOf(head *state.BlockRef, key string) (fetchedPage, bool) {
	for i := range r.pages {
		if p := &r.pages[i]; p.keys.Contains(key) && p.validAt(head) {
			return *p, true
		}
	}
	return fetchedPage{}, false
}

// cachedPages returns the cached pages that cover the beginning of a range, trimmed to that range. It also returns the
// part of the range that they do not cover.
func (r *remote) cachedPages(head *state.BlockRef, keys state.KeyRange) (pages []fetchedPage, rest []state.KeyRange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		p, ok := r.pageOf(head, keys.From)
		if !ok {
			return pages, []state.KeyRange{keys}
		}
		p.keys.From = keys.From
		if p.keys.Until == "" || !keys.Contains(p.keys.Until) {
			p.keys = keys
			return append(pages, p), nil
		}
		pages, keys.From = append(pages, p), p.keys.Until
	}
}

// keys returns the cached keys with a prefix that exist in a snapshot.
func (r *remote) keys(head *state.BlockRef, prefix string) (keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	add := func(key string) {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	for key, v := range r.values.All() {
		if v.value != nil && v.validAt(head) {
			add(key)
		}
	}
	for _, p := range r.pages {
		if p.validAt(head) && overlap(p.keys, state.WithPrefix(prefix)) {
			_ = p.proof.Each(p.keys, func(key string, _ []byte) error { // the proof covers the page
				add(key)
				return nil
			})
		}
	}
	return keys
}

// keep caches a range that a proof at a block covers.
func (r *remote) keep(head *state.BlockRef, keys state.KeyRange, proof *state.Register) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := fetched{height: head.Height, admin: head.Admin, events: overlap(keys, eventKeys)}
	newest := head.Admin == r.admin
	if !isOneKey(keys) {
		at.current = newest && !at.events && !overlap(keys, ownerKeys) &&
			!slices.ContainsFunc(residentKeys, func(r state.KeyRange) bool { return overlap(r, keys) })
		r.pages = slices.DeleteFunc(r.pages, func(p fetchedPage) bool { return p.keys.From == keys.From })
		r.pages = append(r.pages, fetchedPage{at, keys, proof})
	} else if value, err := proof.Get([]byte(keys.From)); err == nil {
		at.current = newest && (value != nil || !ownerKeys.Contains(keys.From))
		r.values.Put(keys.From, fetchedValue{at, slices.Clone(value)}) // cloning lets the proof be freed
	}
}

// fetch proves ranges against a header. It calls the callback for each range, or for consecutive parts of it, with a
// proof that covers that part.
func (ask asker) fetch(ctx context.Context, header *recordv1.BlockHeader, ranges []state.KeyRange,
	got func(state.KeyRange, *state.Register)) error {
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r state.KeyRange) bool { return !r.Contains(r.From) })
	slices.SortFunc(ranges, func(a, b state.KeyRange) int { return strings.Compare(a.From, b.From) })
	for len(ranges) > 0 {
		page := ranges[:min(len(ranges), rangesPerCall)]
		var proof *state.Register
		if err := ask(ctx, func(client ledgerv1.LedgerServiceClient) (err error) {
			proof, err = fetchPage(ctx, client, header, page)
			return err
		}); err != nil {
			return err
		}
		rest := covered(proof, page, got)
		ranges = ranges[len(page)-len(rest):]
		copy(ranges, rest)
	}
	return nil
}

// covered calls the callback for the part of each range that a proof covers, and returns the parts that the proof does
// not cover.
func covered(proof *state.Register, ranges []state.KeyRange,
	got func(state.KeyRange, *state.Register)) (rest []state.KeyRange) {
	for _, keys := range ranges {
		missing, incomplete := proof.Missing(keys)
		if incomplete {
			rest, keys.Until = append(rest, missing), missing.From
		}
		if !incomplete || keys.From != keys.Until {
			got(keys, proof)
		}
	}
	return rest
}

// fetchPage returns a verified proof that covers at least the first key of the ranges.
func fetchPage(ctx context.Context, client ledgerv1.LedgerServiceClient, header *recordv1.BlockHeader,
	ranges []state.KeyRange) (*state.Register, error) {
	timeout := pageTimeout
	if len(ranges) <= fewKeys && !slices.ContainsFunc(ranges, func(r state.KeyRange) bool { return !isOneKey(r) }) {
		timeout = keyTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{Height: new(header.GetHeight()),
		Ranges: rangesOf(ranges), ProofOnly: true})
	if err != nil {
		return nil, err
	}
	proof, err := state.OpenRegister(header, response.GetProof())
	if err != nil {
		return nil, refuted(err)
	}
	if missing, ok := proof.Missing(ranges[0]); ok && missing.From == ranges[0].From {
		return nil, refuted(fmt.Errorf("its proof of the register withholds %q", missing.From))
	}
	return proof, nil
}

func rangesOf(ranges []state.KeyRange) []*ledgerv1.KeyRange {
	list := make([]*ledgerv1.KeyRange, len(ranges))
	for i, r := range ranges {
		list[i] = &ledgerv1.KeyRange{From: []byte(r.From), Until: []byte(r.Until)}
	}
	return list
}

// askAny is the asker of a Follower. It starts with the replica that is followed. If all fail, the error has the
// reason NOT_READY instead of the reason that the replicas gave, so that callers do not mistake a failed read for a
// refusal.
func (f *Follower) askAny(ctx context.Context, ask func(ledgerv1.LedgerServiceClient) error) error {
	replicas := f.replicas.Load()
	err := replicas.preferred.Try(ctx, len(replicas.list), func(i int) (string, error) {
		return replicas.list[i].endpoint.Address, ask(replicas.list[i].client)
	})
	if err == nil {
		return nil
	}
	return rpcerror.With(reason.New(reason.NotReady, "no replica can provide a proof of the register now: %v",
		errors.Join(err, ctx.Err())), rpcerror.RetryAfter(retryAfter))
}
