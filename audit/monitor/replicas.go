package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// shown is a replica's newest checkpoint.
type shown struct {
	Height uint64        `json:"height"`
	Size   uint64        `json:"size"`
	Root   digest.Digest `json:"root"`
	Note   string        `json:"note"` // the checkpoint as a signed note
	At     int64         `json:"at"`   // median of the cosigners' clocks, Unix nanoseconds

	certified bool // a quorum of the trust bundle signed it
}

// checkpoints fetches every replica's newest checkpoint. Replicas that do not respond
// are omitted.
func (m *Monitor) checkpoints(ctx context.Context) map[string]shown {
	all := make(map[string]shown)
	responses, failures := make([]*ledgerv1.GetCheckpointResponse, len(m.Replicas)), make([]error, len(m.Replicas))
	var asked sync.WaitGroup
	for i, r := range m.Replicas {
		asked.Go(func() {
			responses[i], failures[i] = r.Client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
		})
	}
	asked.Wait()
	m.unreached = errors.Join(failures...)
	if ctx.Err() != nil {
		return all
	}
	for i, r := range m.Replicas {
		response, err := responses[i], failures[i]
		subject := "replica/" + r.Name
		if err != nil {
			m.observe(Finding{Kind: Silent, Subject: subject,
				What: cmp.Or(r.Node, "it") + " does not answer: " + err.Error(), See: "lacre status"})
			continue
		}
		c, err := tlog.ParseCertificate(response.GetCertificate())
		if err != nil {
			m.report(Finding{Kind: BadCertificate, Subject: subject, What: err.Error()})
			continue
		}
		one := shown{Height: response.GetHeight(), Size: c.Checkpoint.Size, Root: c.Checkpoint.Root,
			Note: string(response.GetCertificate()), At: c.MedianTimeUnixNano()}
		if err = m.check(ctx, r.Client, c); err != nil {
			m.refute(Finding{Kind: BadCertificate, Subject: subject, What: err.Error(), Checkpoints: []string{one.Note}}, one)
		}
		one.certified = err == nil
		if age := time.Duration(m.now - one.At); one.certified && age > m.Stale {
			m.observe(Finding{Kind: Stale, Subject: subject, See: "lacre status",
				What: fmt.Sprintf("the newest checkpoint of %s was signed at %s, more than %s ago",
					cmp.Or(r.Node, "this replica"), text(one.At), m.Stale)})
		}
		all[r.Name] = one
	}
	return all
}

// check verifies a certificate, updating the trust bundle from the replica if necessary.
func (m *Monitor) check(ctx context.Context, client ledgerv1.LedgerServiceClient, c *tlog.Certificate) error {
	err := m.Trust.Check(m.verifier, c)
	if err != nil && m.Newer != nil {
		if newer := m.Newer(ctx, client, m.Trust); newer.Check(m.verifier, c) == nil {
			m.Trust, err = newer, nil
		}
	}
	return err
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
		if err == nil && c.Checkpoint.Size == ref.Size && c.Checkpoint.Root == ref.Root && m.check(ctx, r.Client, c) == nil {
			return []string{string(response.GetCertificate()), other.Note}
		}
	}
	return []string{cmp.Or(m.memory.Newest, "(no replica shows it any more)"), other.Note}
}
