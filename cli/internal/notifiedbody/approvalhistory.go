package notifiedbody

import (
	"cmp"
	"context"
	"encoding/base64"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// historyEntry is one statement of `approval history`.
type historyEntry struct {
	Index     uint64          `json:"index"`
	Height    uint64          `json:"height"`
	BlockTime string          `json:"block_time"`
	Statement string          `json:"statement"` // digest of the statement
	Type      string          `json:"payload_type"`
	Payload   string          `json:"payload"` // base64: the exact bytes
	SignedBy  []historySigner `json:"signed_by"`
	Text      string          `json:"text"`
}

type historySigner struct {
	KeyID string `json:"key_id"`
	Who   string `json:"who"`
}

// NewApprovalHistory returns the command "lacre approval history".
func NewApprovalHistory(a *base.App) *cobra.Command {
	var t base.Target
	var tr base.TrustFlags
	c := a.Reading(&cobra.Command{
		Use:   "history MODULE",
		Short: "Show and verify every statement about a module: who signed it, and when",
		Long: `Shows all statements about a module: approvals, suspensions, replacement and
withdrawal. MODULE is a name, name and version, SHA-256 (or a prefix) or file.

The statements are read from a replica and verified against a checkpoint that
the trust bundle accepts, so a forged or omitted statement is detected.

Exit code: 0 verified; 1 the replica serves a different ledger; 2 cannot be
decided.`,
		Example: `  lacre approval history "speed 1.2.0"
  lacre approval history HEX --server ledger.example:7401 --spki HEX --trust trust --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			module, err := t.Approved(c.Context(), args[0])
			if err != nil {
				return err
			}
			return runHistory(c.Context(), a, &t, &tr, record.SubjectAlgorithm(module))
		},
	})
	t.Flags(c)
	tr.Flags(c)
	a.Summarising(c)
	return c
}

func runHistory(ctx context.Context, a *base.App, t *base.Target, tr *base.TrustFlags, subject string) error {
	bundle, err := tr.Required(t)
	if err != nil {
		return err
	}
	var h *history.History
	err = t.History().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) (err error) {
		bundle = v.Trust
		h, err = v.Statements().History(ctx, bundle, subject)
		return err
	})
	if err != nil {
		return base.Judged(ctx, err)
	}
	v := struct {
		Subject         string         `json:"subject"`
		Statements      []historyEntry `json:"statements"`
		CertifiedHeight uint64         `json:"certified_height"`
		BlockTime       string         `json:"block_time"` // time of the statement's block
	}{subject, []historyEntry{}, h.CertifiedHeight, notation.Second(h.BlockTimeUnixNano)}
	var b strings.Builder
	for _, e := range h.Entries {
		text, err := statement.Text(e.Envelope)
		if err != nil {
			return err
		}
		entry := historyEntry{
			Index: e.Index, Height: e.Height, BlockTime: notation.Second(e.BlockTimeUnixNano),
			Statement: e.Envelope.Digest().String(),
			Type:      e.Envelope.PayloadType, Payload: base64.StdEncoding.EncodeToString(e.Envelope.Payload), Text: text,
		}
		escape.Fprintf(&b, "record %d in block %d at %s, statement %s\n", e.Index, e.Height, entry.BlockTime,
			entry.Statement)
		for _, s := range e.Signers {
			entry.SignedBy = append(entry.SignedBy, historySigner(s))
			who := cmp.Or(s.Who, "a key that the ledger names, such as a meter's")
			escape.Fprintf(&b, "  signed by %s, key %s\n", who, s.KeyID)
		}
		b.WriteString("  " + strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n  ") + "\n\n")
		v.Statements = append(v.Statements, entry)
	}
	escape.Fprintf(&b, "%s about %s, complete up to block %d of %s, verified with trust bundle %s\n",
		plural.Count(len(h.Entries), "statement"), subject, h.CertifiedHeight, v.BlockTime, bundle.Digest())
	summary, err := summariseModuleHistory(subject, h)
	if err != nil {
		return err
	}
	a.NameTrust(&summary, tr)
	return a.Answer(v, b.String(), summary)
}
