// Package correct drafts two kinds of statement by a notified body: corrections of an earlier statement on
// a meter, and doubts about captures.
//
// Source: docs/formats.md#corrections. The ledger validates them in core/state/correction.go.
package correct

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Order describes the requested correction.
type Order struct {
	Meter string
	// Number is the position of the wrong statement in the meter's history, from 1.
	Number uint64
	// Verification replaces the wrong statement's verification. It is nil if there is no replacement.
	Verification *recordv1.Verification
	// Right is the number of the statement with the correct parameters, or 0 if there is no such statement.
	Right  uint64
	Reason string
}

// Numbered returns the statement with the given number from a meter's history.
func Numbered(stated []receipt.Stated, meter string, number uint64) (receipt.Stated, error) {
	last := uint64(0)
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return receipt.Stated{}, err
		}
		if m.GetHeader().GetSubject() != record.SubjectMeter(meter) {
			continue // a correction or a doubt
		}
		if last = m.GetHeader().GetSequence(); last == number {
			return st, nil
		}
	}
	return receipt.Stated{}, fmt.Errorf("meter %s has no statement %d; its statements have the numbers 1 to %d "+
		"(lacre meter history %s)",
		meter, number, last, meter)
}

// Draft returns the correction. The list of statements is the meter's history from the chronicle, and the given place
// is the position of the next correction in its chain.
func Draft(ctx context.Context, client ledgerv1.LedgerServiceClient, o Order, chronicle *history.Chronicle,
	stated []receipt.Stated, place statement.Place, now time.Time) (*recordv1.Correction, error) {
	wrong, err := Numbered(stated, o.Meter, o.Number)
	if err != nil {
		return nil, err
	}
	m := &recordv1.Correction{
		Header: place.Header(record.SubjectCorrection(o.Meter), now), MeterId: o.Meter,
		Verification: o.Verification, Reason: o.Reason,
	}
	if o.Right != 0 {
		right, err := Numbered(stated, o.Meter, o.Right)
		if err != nil {
			return nil, err
		}
		// Refuses governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover,
		// MeterReverification, NationalTable, Correction, Doubt: they contain no parameter values.
		if right.Envelope.PayloadType == record.TypeMeterRegistration {
			return nil, errors.New("a correction cannot name the registration; give the right values instead of --right")
		}
		if right.Envelope.PayloadType != record.TypeMeterParameters {
			return nil, fmt.Errorf("statement %d contains no parameters; first record the correct parameters (lacre meter "+
				"parameters), then give the number of that new statement",
				o.Right)
		}
		m.Parameters = right.Envelope.Digest().Bytes()
	}
	m.Corrected, m.Height, err = prove(ctx, client, chronicle, wrong.Index)
	return m, err
}

// prove fetches a record with its inclusion proof, and the height of the block that the proof leads to: the
// first certified block at or after the record's own. The ledger verifies the proof.
func prove(ctx context.Context, client ledgerv1.LedgerServiceClient, chronicle *history.Chronicle,
	index uint64) (*recordv1.ProvenRecord, uint64, error) {
	block, ok := chronicle.BlockOf(index)
	if !ok {
		return nil, 0, fmt.Errorf("none of the blocks that were read contains record %d", index)
	}
	proven, err := client.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: index})
	if err != nil {
		return nil, 0, err
	}
	under, err := tlog.ParseCertificate(proven.GetCertificate())
	if err != nil {
		return nil, 0, err
	}
	end, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{Height: &block.Height})
	if err != nil {
		return nil, 0, err
	}
	certificate, err := tlog.ParseCertificate(end.GetCertificate())
	if err != nil {
		return nil, 0, err
	}
	if certificate.Checkpoint != under.Checkpoint {
		return nil, 0, fmt.Errorf("the replica proves record %d against a tree of %d records, but block %d ends at %d "+
			"records; ask another replica (--server)",
			index, under.Checkpoint.Size, end.GetHeight(), certificate.Checkpoint.Size)
	}
	return &recordv1.ProvenRecord{Record: proven.GetRecord(), Index: index, Proof: proven.GetProof()}, end.GetHeight(),
		nil
}

// After returns the state of the meter after a correction. It returns an error if the meter's own
// statements show that the ledger would refuse the correction.
func After(meter *statev1.Meter, m *recordv1.Correction) (*statev1.Meter, error) {
	payload, err := wire.Encode(m)
	if err != nil {
		return nil, err
	}
	return state.MeterAfter(meter, &envelope.Envelope{PayloadType: record.TypeCorrection, Payload: payload},
		math.MaxInt64)
}

// Text describes a meter's standing at the given time, and its verification periods.
func Text(meter *statev1.Meter, now time.Time) string {
	var spans []string
	for _, s := range meter.GetVerifications() {
		spans = append(spans, "from "+notation.Second(s.GetFromUnixNano())+" until "+notation.Second(s.GetUntilUnixNano()))
	}
	return fmt.Sprintf("%s; verified %s", state.MeterStandingAt(meter, now.UnixNano()), strings.Join(spans, ", "))
}

// Doubt drafts a statement that puts further captures in doubt. It takes the subject of the doubt and the span to add,
// along with a reason. If the span is nil, the statement lifts all doubt. The given list holds the earlier doubts on
// the ledger, of which only the newest applies.
func Doubt(about string, before []receipt.Stated, more *recordv1.CaptureSpan, reason string,
	place statement.Place, now time.Time) (*recordv1.Doubt, error) {
	newest := new(recordv1.Doubt)
	if n := len(before); n > 0 {
		if err := record.Decode(before[n-1].Envelope.Payload, record.MaxBytes, newest); err != nil {
			return nil, err
		}
	}
	m := &recordv1.Doubt{Header: place.Header(record.SubjectDoubt(about), now), About: about, Reason: reason}
	if more == nil {
		if len(newest.GetSpans()) == 0 {
			return nil, fmt.Errorf("no period of %s is marked as in doubt", about)
		}
		return m, nil
	}
	if len(newest.GetSpans()) > 0 {
		m.Reason = reasons(newest.GetReason(), reason)
	}
	m.Spans = timeline.Spans(newest.GetSpans()).Join(timeline.Spans{more})
	return m, nil
}

// SignersOf returns who must sign a doubt: any notified body, or every body whose doubts it narrows or
// lifts.
func SignersOf(ledger state.View, m *recordv1.Doubt) ([]string, error) {
	payload, err := wire.Encode(m)
	if err != nil {
		return nil, err
	}
	parties, err := state.PartiesIn(ledger, &envelope.Envelope{PayloadType: record.TypeDoubt, Payload: payload})
	if err != nil {
		return nil, err
	}
	var who []string
	for _, p := range parties {
		if p.Missing > 0 {
			who = append(who, p.Who)
		}
	}
	return who, nil
}

// reasons appends a reason to the earlier ones, dropping the oldest if the result is too long.
func reasons(before, more string) string {
	const and = "; "
	repeated := func(r string) bool { return r == "" || slices.Contains(strings.Split(more, and), r) }
	list := slices.DeleteFunc(strings.Split(before, and), repeated)
	list = append(list, more)
	for len(list) > 1 && len(strings.Join(list, and)) > state.MaxReason {
		list = list[1:]
	}
	return strings.Join(list, and)
}
