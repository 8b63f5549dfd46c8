package history

import (
	"context"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Today is the current status of a receipt's meter according to a followed ledger. A receipt
// file alone cannot provide it.
type Today struct {
	Standing        string           `json:"standing"` // status for a capture at the time At
	At              string           `json:"at"`
	CertifiedHeight uint64           `json:"certified_height"`
	AsOf            string           `json:"as_of"` // median time of that block's certificate
	Later           []MeterStatement `json:"later"` // statements about the meter that follow the receipt's checkpoint

	Lives *receipt.Lives `json:"-"` // the statements that the measurement's standing was derived from
}

// BehindError indicates that a replica's ledger ends before a receipt's
// checkpoint.
type BehindError struct{ Size, Checkpoint uint64 }

func (e *BehindError) Error() string {
	return fmt.Sprintf("the replica is behind: its ledger has %d certified records, but the receipt's checkpoint has "+
		"%d", e.Size,
		e.Checkpoint)
}

// ForReceipt returns the chronicle that Since needs.
func ForReceipt(r *receipt.Receipt) *Chronicle {
	return NewChronicle(r.Proof.Index, append(receipt.SubjectsOfMarks(r.Sample.MeterID, r.Claim.Algorithm),
		record.SubjectMeter(r.Sample.MeterID), record.SubjectAlgorithm(r.Claim.Algorithm),
		record.SubjectNetwork, allCanaries)...)
}

// Since returns the current status of a verified receipt: the status of its meter for a
// capture at the given time, and the measurement's standing according to the whole followed
// ledger.
func Since(ledger *follower.Snapshot, c *Chronicle, r *receipt.Receipt,
	unixNano int64) (*Today, *receipt.Standing, error) {
	head, size := ledger.Head(), r.Proof.Certificate.Checkpoint.Size
	if head.Size < size {
		return nil, nil, &BehindError{head.Size, size}
	}
	meter, err := state.GetMeter(ledger, r.Sample.MeterID)
	if err != nil {
		return nil, nil, err
	}
	if meter == nil {
		return nil, nil, fmt.Errorf("meter %s is not registered (as of block %d)", r.Sample.MeterID, head.Height)
	}
	certificate, err := tlog.ParseCertificate(ledger.Certificate())
	if err != nil {
		return nil, nil, err
	}
	asOf := max(head.BlockTimeUnixNano, certificate.MedianTimeUnixNano())
	t := &Today{
		Standing: string(state.MeterStandingAt(meter, unixNano)), At: notation.Moment(unixNano),
		CertifiedHeight: head.Height, AsOf: notation.Moment(asOf), Later: []MeterStatement{},
	}
	onMeter := c.On(record.SubjectMeter(r.Sample.MeterID), head.Height)
	statements, err := OnMeter(ledger, c.About(r.Sample.MeterID, head.Height),
		c.On(record.SubjectNetwork, head.Height)...)
	if err != nil {
		return nil, nil, err
	}
	for _, st := range statements {
		if st.Index >= size {
			t.Later = append(t.Later, st)
		}
	}
	marks := c.OnAny(head.Height, receipt.SubjectsOfMarks(r.Sample.MeterID, r.Claim.Algorithm)...)
	t.Lives = &receipt.Lives{
		RecordedUnixNano: c.Recorded(), KnownUnixNano: asOf, Whole: true,
		Meter: onMeter, Algorithm: c.On(record.SubjectAlgorithm(r.Claim.Algorithm), head.Height),
		Corrections: c.withoutOthers(r.Sample.MeterID, head.Height, marks), Reveals: c.reveals(head.Height),
	}
	if err := t.Lives.ReadTables(r.Measurement, ledger); err != nil {
		return nil, nil, err
	}
	standing, err := receipt.StandingOf(r.Measurement, r.Proof.Index, t.Lives)
	return t, standing, err
}

// Current returns the proof of how a ledger begins at the given sizes. It omits sizes beyond its end.
func Current(ctx context.Context, client ledgerv1.LedgerServiceClient, ledger *follower.Snapshot,
	sizes []uint64) (current receiptcheck.Current, err error) {
	current = receiptcheck.Current{Certificate: ledger.Certificate(), Prefixes: []receiptcheck.Prefix{}}
	for _, size := range sizes {
		if p := (receiptcheck.Prefix{Size: size}); size <= ledger.Head().Size {
			if p.Root, p.Proof, err = blocks.At(client, ledger.Head()).RootAt(ctx, size); err != nil {
				return current, err
			}
			current.Prefixes = append(current.Prefixes, p)
		}
	}
	return current, nil
}

func (t *Today) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\ntoday       the meter is %s for a capture at %s, according to block %d, certified as of %s\n",
		t.Standing,
		t.At, t.CertifiedHeight, t.AsOf)
	if len(t.Later) == 0 {
		b.WriteString("            no later statement about it\n")
	}
	for _, st := range t.Later {
		fmt.Fprintf(&b, "            later statement: record %d of %s, by %s: %s\n", st.Index, st.BlockTime,
			st.by(), st.Effect)
	}
	return b.String()
}
