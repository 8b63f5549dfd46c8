package meter_test

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
)

// ledger is a replica that says how one meter stands, and what was stated on its module.
type ledger struct {
	ledgerv1.LedgerServiceClient
	current *ledgerv1.ListedMeter
	stated  [][]byte
	asked   string
}

func (l *ledger) GetMeter(context.Context, *ledgerv1.GetMeterRequest, ...grpc.CallOption) (*ledgerv1.GetMeterResponse,
	error) {
	return &ledgerv1.GetMeterResponse{Current: l.current}, nil
}

func (l *ledger) ListStatements(_ context.Context, q *ledgerv1.ListStatementsRequest, _ ...grpc.CallOption) (
	*ledgerv1.ListStatementsResponse, error) {
	l.asked = q.GetSubject()
	page := new(ledgerv1.ListStatementsResponse)
	for _, leaf := range l.stated {
		page.Statements = append(page.Statements, &ledgerv1.ListedStatement{Record: &recordv1.ProvenRecord{Record: leaf}})
	}
	return page, nil
}

// A meter whose parameters were changed learns it; nothing is written where nothing changed.
func TestRefreshFollowsTheLedger(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	stated := slices.DeleteFunc(slices.Clone(n.Store.Leaves), func(leaf []byte) bool {
		r, err := record.Parse(leaf)
		return err != nil || r.GetStatement().GetPayloadType() != record.TypeApproval
	})
	replica := &ledger{stated: stated}
	r := &meter.Registration{MeterID: "meter-1", Channels: 2, SampleRateMillihertz: 2_000_000, SpacingMillimetres: 2000}
	if changed, err := r.Refresh(t.Context(), replica); changed || err == nil {
		t.Errorf("an answer without the registration: %v, %v", changed, err)
	}
	replica.current = &ledgerv1.ListedMeter{Algorithm: n.Algorithm.Bytes(), Channels: 2, SampleRateMillihertz: 1_000_000,
		Parameters: []*ledgerv1.MeasuredValue{{Name: "channel_spacing", Unit: "um", Number: 2_500_000}, {Number: 250}}}
	changed, err := r.Refresh(t.Context(), replica)
	if !changed || err != nil || r.SampleRateMillihertz != 1_000_000 || r.SpacingMillimetres != 2500 ||
		r.Module != n.Algorithm || !slices.Equal(r.Parameters, []int64{2_500_000, 250}) ||
		replica.asked != record.SubjectAlgorithm(n.Algorithm) || r.Schema == nil || len(r.Schema.Parameters) != 2 {
		t.Errorf("after a change: %v, %v, %+v", changed, err, r)
	}
	replica.asked = ""
	if changed, err := r.Refresh(t.Context(), replica); changed || err != nil || replica.asked != "" {
		t.Errorf("nothing changed: %v, %v, asked %q", changed, err, replica.asked)
	}
	replica.current.Algorithm = digest.Plain([]byte("another")).Bytes()
	if changed, err := r.Refresh(t.Context(), replica); !changed || err != nil || replica.asked == "" {
		t.Errorf("another module: %v, %v, asked %q", changed, err, replica.asked)
	}
}
