package web

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// canary is a notified body's test of the endorsers with secret signals.
type canary struct {
	ID           string `json:"canary_id"`
	NotifiedBody string `json:"notified_body"`
	Index        string `json:"index"` // index of the newest statement on the canary
	// State is "open", "overdue" (still not revealed after a long time), "match" or "mismatch" (a result was
	// unexpected or is missing).
	State    string `json:"state"`
	IssuedAt string `json:"issued_at"` // time of the newest statement, by the notified body's clock
	Vectors  int    `json:"vectors,omitempty"`
	Failed   int    `json:"failed,omitempty"`
}

const (
	canariesShown = 50
	canaryOverdue = 30 * 24 * time.Hour // as in `lacre canary list`
)

// canaries lists the newest canaries. The list comes from the ledger that this site follows. The statements come from
// a replica and are checked against that ledger.
func (s *Server) canaries(ctx context.Context) (any, error) {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	if err := snapshot.Load(ctx, state.WithPrefix(state.PrefixCanary)); err != nil {
		return nil, err
	}
	type known struct {
		id    string
		state *statev1.Canary
	}
	var all []known
	for _, id := range snapshot.IDs(state.PrefixCanary) {
		c, err := state.GetCanary(snapshot, id)
		if err != nil {
			return nil, err
		}
		all = append(all, known{id, c})
	}
	slices.SortFunc(all, func(a, b known) int {
		return cmp.Compare(b.state.GetLast().GetIndex(), a.state.GetLast().GetIndex())
	})
	_, asOf := basisOf(ctx).get() // a later reveal would be unknown here
	list := []canary{}
	for _, k := range all[:min(len(all), canariesShown)] {
		statement, err := s.statement(ctx, k.state.GetLast())
		if err != nil {
			return nil, err
		}
		list = append(list, describeCanary(k.id, k.state, statement, asOf))
	}
	return map[string]any{"total": len(all), "canaries": list, "as_of": dateOf(ctx)}, nil
}

func describeCanary(id string, c *statev1.Canary, statement *recordv1.Envelope, now time.Time) canary {
	described := canary{ID: id, NotifiedBody: c.GetNotifiedBody(), State: "open",
		Index: strconv.FormatUint(c.GetLast().GetIndex(), 10)}
	reveal := new(recordv1.CanaryReveal)
	commitment := new(recordv1.CanaryCommitment)
	var issued int64
	// Ignores governance, modules, meters, retention, oversight, NationalTable, Correction, Doubt:
	// not part of a canary test.
	switch statement.GetPayloadType() {
	case record.TypeCanaryReveal:
		if record.Decode(statement.GetPayload(), record.MaxBytes, reveal) == nil {
			issued = reveal.GetHeader().GetIssuedAtUnixNano()
		}
		described.State, described.Vectors = "match", len(reveal.GetVerdicts())
		for _, verdict := range reveal.GetVerdicts() {
			if verdict != recordv1.CanaryVerdict_CANARY_VERDICT_MATCH {
				described.State = "mismatch"
				described.Failed++
			}
		}
	case record.TypeCanaryCommitment:
		if record.Decode(statement.GetPayload(), record.MaxBytes, commitment) == nil {
			issued = commitment.GetHeader().GetIssuedAtUnixNano()
		}
		if now.Sub(time.Unix(0, issued)) > canaryOverdue {
			described.State = "overdue"
		}
	}
	described.IssuedAt = time.Unix(0, issued).UTC().Format(time.RFC3339)
	return described
}

// statement fetches a statement that the certified state refers to, and checks its digest.
func (s *Server) statement(ctx context.Context, at *statev1.StatementRef) (*recordv1.Envelope, error) {
	var found *recordv1.Envelope
	err := s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		answer, err := replica.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: at.GetIndex()})
		if err != nil {
			return err
		}
		leaf, err := record.Parse(answer.GetRecord())
		if err != nil {
			return err
		}
		found = leaf.GetStatement()
		is := record.StatementDigest(found.GetPayloadType(), found.GetPayload())
		if !bytes.Equal(is[:], at.GetDigest()) {
			return reason.New(reason.DataLoss, "record %d differs from the certified statement", at.GetIndex())
		}
		return nil
	})
	return found, err
}
