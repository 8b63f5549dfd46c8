package follower

// This file serves callers that read many meters. Nothing here fills the cache or changes what it evicts.

import (
	"context"
	"maps"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// changesKept is the number of changed keys that a follower remembers for ChangedSince.
const changesKept = 1 << 16

// Walk is like Scan but caches nothing. It holds one page of at most 1 MiB at a time, and fetches the next page only
// after it has visited the previous one.
func (s *Snapshot) Walk(ctx context.Context, keys state.KeyRange, visit func(key string, value []byte) error) error {
	if s.remote == nil || isResident(keys) {
		return s.Scan(ctx, keys, visit)
	}
	for rest := []state.KeyRange{keys}; len(rest) > 0 && rest[0].Contains(rest[0].From); {
		var proof *state.Register
		err := s.remote.ask(ctx, func(client ledgerv1.LedgerServiceClient) (err error) {
			proof, err = fetchPage(ctx, client, s.header, rest)
			return err
		})
		if err != nil {
			return err
		}
		rest = covered(proof, rest, func(page state.KeyRange, _ *state.Register) { err = proof.Each(page, visit) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Held returns a snapshot that never calls a replica. It has the resident values of s and the cached values with a
// prefix, and all other keys appear to be absent. If s does not fetch on demand, Held returns s.
func (s *Snapshot) Held(prefix string) *Snapshot {
	if s.remote == nil {
		return s
	}
	held := *s
	held.values = maps.Clone(s.values)
	held.remote = nil
	held.memory = nil
	s.remote.mu.Lock()
	defer s.remote.mu.Unlock()
	for key, v := range s.remote.values.All() {
		if v.value != nil && strings.HasPrefix(key, prefix) && v.validAt(&s.head) {
			held.values[key] = v.value
		}
	}
	return &held
}

// ChangedSince returns the keys of the meters, doubts, canaries and evidence that changed after an earlier snapshot of
// the same follower, up to s. A key may appear more than once. It returns false if the follower does not know the
// keys, for example because too many changed. The caller must then assume that all changed.
func (s *Snapshot) ChangedSince(earlier *Snapshot) (keys []string, ok bool) {
	from := earlier.head.Admin
	if from == s.head.Admin {
		return nil, true
	}
	if s.remote == nil || s.remote != earlier.remote {
		return nil, false
	}
	s.remote.mu.Lock()
	defer s.remote.mu.Unlock()
	for _, c := range s.remote.changes.list {
		if c.before != from {
			continue
		}
		keys = append(keys, c.keys...)
		from = c.after
		if from == s.head.Admin {
			return keys, true
		}
	}
	return nil, false
}

// changeLog holds the newest changes, oldest first.
type changeLog struct {
	list   []change
	weight int // number of changes plus number of their keys
}

// change lists the keys that changed between two running digests.
type change struct {
	before, after digest.Digest
	keys          []string
}

func (l *changeLog) add(c change) {
	l.list, l.weight = append(l.list, c), l.weight+1+len(c.keys)
	for l.weight > changesKept {
		l.weight -= 1 + len(l.list[0].keys)
		l.list[0], l.list = change{}, l.list[1:]
	}
}
