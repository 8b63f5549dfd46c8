package bills

import (
	"log/slog"
	"testing"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// equivocate records that a meter signed its next counter twice.
func equivocate(t *testing.T, n *statetest.Network, m *statetest.Meter) {
	t.Helper()
	report := &recordv1.EventReport{NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Counter: m.Counter,
		Subject: record.SubjectMeter(m.ID), Kind: recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION}
	for _, c := range []*statetest.Capture{m.Peek(), m.Peek(func(h *sample.Header) { h.StatusFlags = 1 })} {
		report.Evidence = append(report.Evidence,
			wire.MustEncode(&recordv1.SignedSample{Header: c.Sample.Bytes, Signature: c.Signature}))
	}
	leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, report)
	if err != nil {
		t.Fatal(err)
	}
	n.Accept(leaf)
}

func TestABillOfDeliveriesGetsTheConflictsOfItsMeter(t *testing.T) {
	for _, version := range []uint32{state.RegisterSince - 1, state.RegisterSince} {
		served := ledgertest.New(t, statetest.Options{RecordVersion: version})
		var l Ledger
		served.Do(func(n *statetest.Network) {
			n.Approve()
			n.Register("pump-1")
			equivocate(t, n, n.Register("pump-10"))
			l.Trust = (&receipttest.Network{Network: n}).Trust()
		})
		replica := served.Serve(t, "replica")
		spki, err := digest.Parse(replica.SPKI)
		if err != nil {
			t.Fatal(err)
		}
		connection, err := rpcclient.Dial(replica.Address, rpcclient.Options{Server: identity.Pin(identity.SPKI(spki)),
			Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { connection.Close() })
		l.Client = ledgerv1.NewLedgerServiceClient(connection)
		for id, want := range map[string]int{"pump-1": 0, "pump-10": 1} {
			source := billing.Source{ID: id}
			err := l.addEvidence(t.Context(), &source)
			if err != nil || len(source.Conflicts) != want || source.ConflictsUnproven != (version < state.RegisterSince) {
				t.Errorf("version %d: got %+v, %v; want %d conflicts", version, source, err, want)
			}
		}
	}
}
