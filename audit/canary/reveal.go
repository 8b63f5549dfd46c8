package canary

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Compared is the result of comparing a vector's measurement with the
// expectation.
type Compared struct {
	Counter uint64 `json:"counter"`
	Verdict string `json:"verdict"` // match, mismatch or missing
	Detail  string `json:"detail,omitempty"`
	// BillAgain is absent unless a bill can have included the signal.
	BillAgain *BilledTime `json:"billAgain,omitempty"`
}

// BilledTime is the time for which a meter's bills can include a test signal. The reveal changes those bills.
type BilledTime struct {
	Meter string    `json:"meter"`
	From  time.Time `json:"from"`
	Until time.Time `json:"until"` // inclusive
}

// billedTime returns the time of the signal v, whose measurement is r. It returns nil if no bill can include it.
func billedTime(v *recordv1.CanaryVector, r *receipt.Receipt, schema *approval.Schema) *BilledTime {
	if r == nil || r.Result.Code != abi.CodeValid || !bytes.Equal(r.Sample.RawDigest[:], v.GetRawDigest()) {
		return nil
	}
	builtIn, _ := instrument.ByModule(r.Claim.Algorithm)
	if builtIn != nil && !builtIn.Joined && !builtIn.Intervals && builtIn.Session == nil {
		return nil // its results, such as speeds, do not add up
	}

	// A window or a delivery is billed at its capture time. A table or a session states its own times.
	captured := r.Sample.CapturedAtUnixNano
	billed := receipt.Span{From: captured, Until: captured}
	if schema != nil {
		period, hasPeriod := receipt.PeriodOf(schema.Values, r.Result, captured)
		switch {
		case hasPeriod && period.Empty():
			billed.From = 0 // its times are unusable, so a bill may have placed it at any earlier time
		case hasPeriod:
			billed = period
		}
	}
	return &BilledTime{Meter: r.Sample.MeterID, From: time.Unix(0, billed.From).UTC(),
		Until: time.Unix(0, billed.Until).UTC()}
}

// Receipt fetches and verifies the receipt of a vector's measurement. It
// returns nil if the ledger has none. A receipt that fails verification is an
// error, and means that the replica cannot be trusted.
func Receipt(ctx context.Context, client ledgerv1.LedgerServiceClient, verifier *receipt.Verifier,
	v *recordv1.CanaryVector) (*receipt.Receipt, error) {
	response, err := client.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{
		Measurement: &ledgerv1.MeasurementKey{MeterId: v.GetMeterId(), Counter: v.GetCounter()},
	})
	if reason.Of(err) == reason.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r, report := verifier.Receipt(response.GetReceipt())
	if report.Verdict != receipt.Verified || r.Sample.MeterID != v.GetMeterId() || r.Sample.Counter != v.GetCounter() {
		return nil, fmt.Errorf("the receipt of counter %d of meter %s is %v: %s", v.GetCounter(), v.GetMeterId(),
			report.Verdict, report.Conclusion)
	}
	return r, nil
}

// Reveal drafts the statement that reveals a test, without its header. It derives each
// vector's verdict from the verified receipt at the same index, which is nil if the
// ledger has no such measurement. schema is used to format differing results and to find the
// times of a table or a session. It may be nil.
func (t *Test) Reveal(receipts []*receipt.Receipt, schema *approval.Schema) (*recordv1.CanaryReveal, []Compared,
	error) {
	expectation, vectors, err := t.expected()
	if err != nil {
		return nil, nil, err
	}
	if len(receipts) != len(vectors) {
		return nil, nil, fmt.Errorf("%d receipts for %d vectors", len(receipts), len(vectors))
	}
	m := &recordv1.CanaryReveal{CanaryId: t.ID, NotifiedBody: t.NotifiedBody, Expectation: expectation}
	compared := make([]Compared, len(vectors))
	for i, r := range receipts {
		v := vectors[i]
		verdict := Compare(v, r)
		m.Verdicts = append(m.Verdicts, verdict)
		compared[i] = Compared{Counter: v.GetCounter(), Verdict: Name(verdict), BillAgain: billedTime(v, r, schema)}
		if r != nil && verdict == recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH {
			compared[i].Detail = fmt.Sprintf("expected %s, endorsed %s", schema.ResultText(v.GetResult()),
				schema.ResultText(r.Claim.Result))
			if !bytes.Equal(r.Sample.RawDigest[:], v.GetRawDigest()) {
				compared[i].Detail += fmt.Sprintf("; another raw vector was sent: got %s, expected %x", r.Sample.RawDigest,
					v.GetRawDigest())
			}
		}
	}
	return m, compared, nil
}

// Expected returns the vectors in the form that the commitment covers.
func (t *Test) Expected() ([]*recordv1.CanaryVector, error) {
	_, vectors, err := t.expected()
	return vectors, err
}

func (t *Test) expected() (expectation []byte, vectors []*recordv1.CanaryVector, err error) {
	if expectation, err = t.Expectation(); err != nil {
		return nil, nil, err
	}
	e, err := state.ParseCanaryExpectation(expectation)
	return expectation, e.GetVectors(), err
}
