package history

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// Whoever asks what became of a measurement, or of a meter, is told of corrections and doubts too: also of a doubt
// about one of its statements, and of none about another meter's.
func TestLaterCorrectionsAndDoubtsAreTold(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: 3})
	r := &receipt.Receipt{}
	var id digest.Digest
	l.Do(func(n *statetest.Network) {
		n.Approve()
		id = n.ID
		n.Register("m-2")
		other := n.Store.Head().FirstIndex
		m := n.Register("m-1")
		registration := n.Store.Head().FirstIndex
		index := n.AcceptCaptures(m.Capture())
		var err error
		if r.Measurement, err = receipt.ParseMeasurement(n.Store.Leaves[index]); err != nil {
			t.Fatal(err)
		}
		certificate, err := tlog.ParseCertificate(n.Certificate(n.Store.Head().Height))
		if err != nil {
			t.Fatal(err)
		}
		r.Proof = &tlog.Proof{Index: index, Certificate: certificate}
		n.Accept(n.Sign(n.Correction(m.ID, registration), statetest.Body()))
		span := &recordv1.CaptureSpan{FromUnixNano: 1}
		n.Accept(n.Sign(n.Doubt(record.SubjectMeter(m.ID), span), statetest.Body()))
		for _, about := range []uint64{registration, other} {
			leaf, err := record.Parse(n.Store.Leaves[about])
			if err != nil {
				t.Fatal(err)
			}
			n.Accept(n.Sign(n.Doubt(record.SubjectStatement(record.ToEnvelope(leaf.GetStatement()).Digest()), span),
				statetest.Body()))
		}
	})
	c := ForReceipt(r)
	ledger, err := altering(t, l, nil).Current(t.Context(), id, c)
	if err != nil {
		t.Fatal(err)
	}
	today, _, err := Since(ledger, c, r, 1)
	if err != nil {
		t.Fatal(err)
	}
	text := today.String()
	if len(today.Later) != 3 || strings.Contains(text, "no later statement") || !strings.Contains(text, "corrects statement 1") ||
		strings.Count(text, "in doubt") != 2 {
		t.Errorf("%d later: %s", len(today.Later), text)
	}
}
