package schedule

import (
	"strings"
	"testing"
	"time"
)

func TestSubmittersTakeTurnsInTheirOwnOrder(t *testing.T) {
	q := fairQueue{backlogs: make(map[string]backlog)}
	now := time.Unix(1e9, 0)
	push := func(names string) {
		for name := range strings.FieldsSeq(names) {
			q.push(&Sample{Submitter: name[:1], Raw: []byte(name), Size: 1}, now)
		}
	}
	check := func(batch []*Sample, want string) {
		t.Helper()
		var names []string
		for _, s := range batch {
			names = append(names, string(s.Raw))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	pop := func(limit int) []*Sample {
		batch, _ := q.pop(limit, maxBatchBytes, now)
		return batch
	}

	push("a1 a2 a3 a4 a5 a6 a7 a8 a9")
	check(pop(2), "a1 a2")
	push("b1 b2 b3 c1 d1 d2")
	check(q.withdraw("d"), "d1 d2")
	check(pop(2*batchShare), "a3 b1 c1 a4 b2")
	push("c2")
	check(pop(batchShare), "a5 b3 c2")
	now = now.Add(maxWait)
	check(pop(batchShare), "a6 a7 a8 a9")
	if len(q.backlogs) != 0 || q.bytes != 0 {
		t.Errorf("the empty queue has %d backlogs and %d bytes", len(q.backlogs), q.bytes)
	}
}
