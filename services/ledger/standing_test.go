package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// S6: a bundle that is asked for with standing tells of a withdrawal that came after
// the measurement, whenever the replica was asked before; one that is asked for as
// ever has today's form.
func TestS6_ABundleTellsOfAWithdrawal(t *testing.T) { simulate(t, testS6_ABundleTellsOfAWithdrawal) }

func testS6_ABundleTellsOfAWithdrawal(t *testing.T) {
	c, m := running(t)
	via := c.follower(four...)
	c.measure(via, m, 1)
	client, n := c.public(via), c.mirror
	get := func(with bool) *receipt.Contents {
		t.Helper()
		got, err := client.GetBundle(t.Context(), &ledgerv1.GetBundleRequest{
			Measurement: &ledgerv1.MeasurementKey{MeterId: m.ID, Counter: 1}, WithStanding: with,
		})
		c.must(err)
		contents, report := receipt.VerifyBundle(got.GetBundle(), c.trust(), nil)
		if (report.Step(receipt.StepStanding).Verdict == receipt.Verified) != with {
			t.Fatal(report.String())
		}
		return contents
	}
	told := func() *receipt.Standing {
		contents := get(true)
		return receipt.Describe(contents.Receipt, contents).Standing
	}
	if s := told(); !s.Whole || len(s.Against) != 0 || s.Subjects[0].Now != "unchanged" {
		t.Errorf("before the withdrawal: %+v", s)
	}
	c.advance(time.Minute, four...)
	c.accept(via, [][]byte{n.Sign(&recordv1.AlgorithmStatus{
		Header: n.Header(record.SubjectAlgorithm(n.Algorithm)), Algorithm: n.Algorithm.Bytes(),
		Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, Reason: "speed too high for lorries",
	}, statetest.Body())}, nil)
	s := told()
	if !s.Whole || len(s.Against) != 1 || !strings.Contains(s.Against[0], " was withdrawn on 20") ||
		!strings.HasSuffix(s.Against[0], ": speed too high for lorries") {
		t.Errorf("after the withdrawal: %+v", s)
	}
	if contents := get(false); contents.Lives.Algorithm != nil {
		t.Error("a bundle in today's form tells of the module's life")
	}
}

// S8: a measurement from before the upgrade has a complete standing after more statements than a bundle can list.
func TestS8_AStandingIsCompleteAfterManyStatements(t *testing.T) {
	simulate(t, testS8_AStandingIsCompleteAfterManyStatements)
}

func testS8_AStandingIsCompleteAfterManyStatements(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: state.RegisterSince - 1})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	m := c.register(via, "meter-1")
	c.measure(via, m, 1)
	client, n := c.public(via), c.mirror
	var others [][]byte
	for i := range receipt.MaxOthers + 1 {
		id := fmt.Sprint("other-", i)
		others = append(others, n.Sign(n.MeterRegistration(id, statetest.Key(id)), statetest.Body()))
	}
	var recorded *ledgerv1.SubmitResponse
	c.until("the statements are answered", func() bool {
		recorded, _ = c.client(via, c.gateway).Submit(c.context(), &ledgerv1.SubmitRequest{Statements: others})
		return len(recorded.GetOutcomes()) == len(others)
	})
	_, err := c.nodes[via].service.ledger.collector.Wait(c.context(), recorded.GetCertifiedHeight())
	c.must(err)
	c.sync(via)
	check := func(whole bool, against int) {
		t.Helper()
		request := &ledgerv1.GetBundleRequest{Measurement: &ledgerv1.MeasurementKey{MeterId: m.ID, Counter: 1},
			WithoutRawVector: true, WithStanding: true, WithCorrections: true}
		got, err := client.GetBundle(t.Context(), request)
		if c.must(err); len(got.GetRegisterProof()) > 0 {
			t.Error("the replica sent a register proof that was not requested")
		}
		request.WithRegisterProof = true
		got, err = client.GetBundle(t.Context(), request)
		c.must(err)
		verifier := receipt.Verifier{Trust: c.trust()}
		contents, report := verifier.BundleWithRegister(got.GetBundle(), got.GetRegisterProof())
		s := receipt.Describe(contents.Receipt, contents).Standing
		if report.Verdict != receipt.Verified || s.Whole != whole || len(s.Against) != against {
			t.Errorf("want whole = %t and %d objections:\n%s%+v", whole, against, report.String(), s)
		}
		page, err := client.ListMeasuredValues(t.Context(), &ledgerv1.ListMeasuredValuesRequest{MeterId: m.ID})
		c.must(err)
		if row := page.GetMeasurements()[0]; row.GetStandingUnknown() == whole || len(row.GetAgainst()) != against {
			t.Errorf("want whole = %t and %d objections: %v", whole, against, row)
		}
	}
	check(false, 0)
	c.change(via, func(config *recordv1.NetworkConfig) { config.RecordVersion = state.RegisterSince })
	c.measure(via, m, 1)
	check(true, 0)
	c.accept(via, [][]byte{n.Sign(n.Doubt(record.SubjectStatement(m.Registration),
		&recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body())}, nil)
	check(true, 1)
}
