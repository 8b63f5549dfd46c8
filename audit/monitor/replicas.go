package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/view"
)

// shown is a replica's newest checkpoint.
type shown struct {
	Height uint64        `json:"height"`
	Size   uint64        `json:"size"`
	Root   digest.Digest `json:"root"`
	Note   string        `json:"note"` // the checkpoint as a signed note
	At     int64         `json:"at"`   // median of the cosigners' clocks, Unix nanoseconds; 0 unless certified

	certified bool // a quorum of the keys in force signed it
}

// checkpoints fetches every replica's newest checkpoint, and reports what is wrong with it. Replicas that do not
// respond are omitted.
func (m *Monitor) checkpoints(ctx context.Context) map[string]shown {
	replicas := make([]view.Replica, len(m.Replicas))
	for i, r := range m.Replicas {
		replicas[i] = view.Replica{Name: r.Name, Client: r.Client}
	}
	checkpoints := m.network.Checkpoints(ctx, 0, replicas...)
	m.Trust = m.network.Trust()
	m.unreached = nil
	all := make(map[string]shown)
	if ctx.Err() != nil {
		return all
	}
	for i, r := range m.Replicas {
		c := checkpoints[i]
		subject := "replica/" + r.Name
		switch {
		case c.Response == nil:
			m.unreached = errors.Join(m.unreached, c.Err)
			m.observe(Finding{Kind: Silent, Subject: subject,
				What: cmp.Or(r.Node, "it") + " does not answer: " + c.Err.Error(), See: "lacre status"})
		case c.Certificate == nil:
			m.report(Finding{Kind: BadCertificate, Subject: subject, What: c.Err.Error()})
		default:
			all[r.Name] = m.examine(r, c)
		}
	}
	return all
}

// examine reports a well-formed checkpoint that is rejected or old.
func (m *Monitor) examine(r Replica, c view.Checkpoint) shown {
	tree := c.Certificate.Checkpoint
	one := shown{Height: c.Response.GetHeight(), Size: tree.Size, Root: tree.Root,
		Note: string(c.Response.GetCertificate()), certified: c.Err == nil}
	if one.certified {
		one.At = c.AsOf.UnixNano()
	}

	subject := "replica/" + r.Name
	node := cmp.Or(r.Node, "this replica")
	switch {
	case errors.Is(c.Err, trust.ErrReplaced): // an honest replica that missed the change shows the same
		m.unreached = errors.Join(m.unreached, fmt.Errorf("%s: %w", r.Name, c.Err))
		m.observe(Finding{Kind: Stale, Subject: subject, See: "lacre status",
			What: fmt.Sprintf("the keys that signed the newest checkpoint of %s have been replaced", node)})
	case c.Err != nil:
		m.refute(Finding{Kind: BadCertificate, Subject: subject, What: c.Err.Error(), Checkpoints: []string{one.Note}}, one)
	case time.Duration(m.now-one.At) > m.Stale:
		m.observe(Finding{Kind: Stale, Subject: subject, See: "lacre status",
			What: fmt.Sprintf("the newest checkpoint of %s was signed at %s, more than %s ago", node, text(one.At), m.Stale)})
	}
	return one
}

// newestFirst returns the replicas whose checkpoints are certified, beginning with the largest ledger.
func (m *Monitor) newestFirst(all map[string]shown) []Replica {
	certified := slices.DeleteFunc(slices.Clone(m.Replicas), func(r Replica) bool { return !all[r.Name].certified })
	slices.SortStableFunc(certified, func(a, b Replica) int { return cmp.Compare(all[b.Name].Size, all[a.Name].Size) })
	return certified
}

// refute reports a contradiction once, even if it is re-signed with new time
// stamps.
func (m *Monitor) refute(f Finding, by shown) {
	f.ID = fmt.Sprintf("%s %s %d %s", f.Kind, f.Subject, by.Size, by.Root)
	if m.memory.Refuted[f.ID] {
		return
	}
	m.memory.Refuted[f.ID] = true
	m.report(f)
}

// compare checks each replica's checkpoint against the replayed tree and against the replica's previous
// checkpoint.
func (m *Monitor) compare(ctx context.Context, all map[string]shown) {
	for _, r := range m.Replicas {
		now, ok := all[r.Name]
		if !ok {
			continue
		}
		subject := "replica/" + r.Name
		if before, ok := m.memory.Shown[r.Name]; ok && now.Size < before.Size {
			m.refute(Finding{Kind: NotExtended, Subject: subject, Checkpoints: []string{before.Note, now.Note},
				What: fmt.Sprintf("it showed %d records before, but shows %d now", before.Size, now.Size)}, now)
		}
		m.memory.Shown[r.Name] = now
		if now.Size == 0 || now.Size > m.ledger.Head().Size { // ahead of the replay; the next Look compares it
			continue
		}
		ref, _, err := m.ledger.View().Block(m.ledger.HeightOf(now.Size - 1))
		switch {
		case err != nil || ref.Size == now.Size && ref.Root == now.Root:
		case ref.Size != now.Size:
			m.refute(Finding{Kind: NotExtended, Subject: subject, Checkpoints: m.evidence(ctx, ref, now),
				What: fmt.Sprintf("it signed a tree of %d records, but no block of the ledger ends at that size", now.Size)}, now)
		default:
			m.refute(Finding{Kind: TwoRoots, Subject: subject, Checkpoints: m.evidence(ctx, ref, now),
				What: fmt.Sprintf("its tree of %d records has the root %s, but the ledger's tree has %s; signed by %s", now.Size,
					now.Root.Short(), ref.Root.Short(), signers(now.Note))}, now)
		}
	}
}

// signers returns the names of a checkpoint's cosigners.
func signers(note string) string {
	c, err := tlog.ParseCertificate([]byte(note))
	if err != nil {
		return "nobody"
	}
	names := make([]string, len(c.Cosignatures))
	for i, s := range c.Cosignatures {
		names[i] = strings.TrimPrefix(s.Name, c.Checkpoint.Origin+"/")
	}
	return strings.Join(names, ", ")
}

// evidence returns the signed checkpoint of the replayed tree at a block, if some replica has it, and the one
// that contradicts it.
func (m *Monitor) evidence(ctx context.Context, ref state.BlockRef, other shown) []string {
	for _, r := range m.Replicas {
		response, err := r.Client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{Height: &ref.Height})
		if err != nil {
			continue
		}
		c, err := tlog.ParseCertificate(response.GetCertificate())
		isOfBlock := err == nil && c.Checkpoint.Size == ref.Size && c.Checkpoint.Root == ref.Root
		if isOfBlock && m.network.Check(ctx, r.Client, m.verifier, c) == nil {
			return []string{string(response.GetCertificate()), other.Note}
		}
	}
	return []string{cmp.Or(m.memory.Newest, "(no replica shows it any more)"), other.Note}
}
