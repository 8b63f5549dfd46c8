package command

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// historyEntry is one statement of `approval history`.
type historyEntry struct {
	Index     uint64          `json:"index"`
	Height    uint64          `json:"height"`
	BlockTime string          `json:"block_time"`
	Statement string          `json:"statement"` // its digest
	Type      string          `json:"payload_type"`
	Payload   string          `json:"payload"` // base64: the exact bytes
	SignedBy  []historySigner `json:"signed_by"`
	Text      string          `json:"text"`
}

type historySigner struct {
	KeyID string `json:"key_id"`
	Who   string `json:"who"`
}

func newApprovalHistory(a *app) *cobra.Command {
	var t target
	var tr trustFlags
	c := a.reading(&cobra.Command{
		Use:   "history MODULE",
		Short: "Show and verify every statement about a module: who signed it, and when",
		Long: `Shows all statements about a module (its name, also with its version, its SHA-256 or the
beginning of it, or its file): approvals, suspensions, replacement, withdrawal. The command reads the statements from a
replica and verifies them against a checkpoint that the trust bundle accepts. So it
detects a statement that the replica forged or left out.

Exit code: 0 verified; 1 the replica serves a different ledger; 2 cannot be
decided.`,
		Example: `  lacre approval history "speed 1.2.0"
  lacre approval history HEX --server ledger.example:7401 --spki HEX --trust trust --json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			module, err := t.approved(c.Context(), args[0])
			if err != nil {
				return err
			}
			return a.runHistory(c.Context(), &t, &tr, record.SubjectAlgorithm(module))
		},
	})
	t.flags(c)
	tr.flags(c)
	return c
}

func (a *app) runHistory(ctx context.Context, t *target, tr *trustFlags, subject string) error {
	bundle, err := tr.required(t)
	if err != nil {
		return err
	}
	var h *history.History
	err = t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		bundle = change.Newer(ctx, client, bundle)
		h, err = present(client).History(ctx, bundle, subject)
		return err
	})
	if errors.Is(err, history.ErrRefuted) {
		return &exitError{code: ExitRefuted, err: err}
	}
	if errors.Is(err, history.ErrUndecided) {
		return undecided(ctx, err)
	}
	if err != nil {
		return err
	}
	v := struct {
		Subject         string         `json:"subject"`
		Statements      []historyEntry `json:"statements"`
		CertifiedHeight uint64         `json:"certified_height"`
		BlockTime       string         `json:"block_time"` // of that block
	}{subject, []historyEntry{}, h.CertifiedHeight, timeOf(h.BlockTimeUnixNano)}
	var b strings.Builder
	for _, e := range h.Entries {
		text, err := statement.Text(e.Envelope)
		if err != nil {
			return err
		}
		entry := historyEntry{
			Index: e.Index, Height: e.Height, BlockTime: timeOf(e.BlockTimeUnixNano), Statement: e.Envelope.Digest().String(),
			Type: e.Envelope.PayloadType, Payload: base64.StdEncoding.EncodeToString(e.Envelope.Payload), Text: text,
		}
		fmt.Fprintf(&b, "record %d in block %d at %s, statement %s\n", e.Index, e.Height, entry.BlockTime,
			entry.Statement)
		for _, s := range e.Signers {
			entry.SignedBy = append(entry.SignedBy, historySigner(s))
			who := s.Who
			if who == "" {
				who = "a key that the ledger names, such as a meter's"
			}
			fmt.Fprintf(&b, "  signed by %s, key %s\n", who, s.KeyID)
		}
		b.WriteString("  " + strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n  ") + "\n\n")
		v.Statements = append(v.Statements, entry)
	}
	fmt.Fprintf(&b, "%d statements about %s, complete up to block %d of %s, verified with trust bundle %s\n",
		len(h.Entries), subject, h.CertifiedHeight, v.BlockTime, bundle.Digest())
	return a.print(v, b.String())
}
