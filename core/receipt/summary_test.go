package receipt_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// The vectors let another implementer check a receipt and a bundle: the trust
// bundle accepts both, and the JSON files say what each step finds and holds.
func TestGoldenVectors(t *testing.T) {
	n, first, _ := ledgerUnder(t, 1)
	text := n.Receipt(first[2])
	b := n.Bundle(first[2])
	b.Module = algorithm().Module
	encoded, err := receipt.BuildBundle(b)
	if err != nil {
		t.Fatal(err)
	}
	r, certified := receipt.Verify(text, n.Trust())
	contents, executed := receipt.VerifyBundle(encoded, n.Trust(), runner{})
	golden.Bytes(t, "receipts/trust.bundle", n.Trust().Bytes())
	golden.Bytes(t, "receipts/measurement.receipt", text)
	golden.Bytes(t, "receipts/measurement.bundle", encoded)
	golden.JSON(t, "receipts/receipt.json", map[string]any{"report": certified, "summary": receipt.Describe(r, nil)})
	golden.JSON(t, "receipts/bundle.json", map[string]any{"report": executed, "summary": assessed(contents, &executed)})
	golden.Bytes(t, "receipts/summary.txt", []byte(assessed(contents, &executed).String()))
}

// assessed returns the summary of a bundle as a verifier shows it.
func assessed(c *receipt.Contents, report *receipt.Report) receipt.Summary {
	s := receipt.Describe(c.Receipt, c)
	s.Assess(report)
	return s
}

// The vector of a bundle with what became of the measurement since.
func TestGoldenStanding(t *testing.T) {
	n, first, _ := ledgerUnder(t, 1)
	captured := n.NowUnix * statetest.Second
	n.NowUnix += 86_400
	n.Apply(n.Begin())
	act(n, "m-1", recordv1.MeterAction_METER_ACTION_SUSPEND, captured-statetest.Second)
	n.Accept(n.Sign(sumTable(n.Network, "other"), statetest.Body()))
	rule(n, recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, 0)
	n.Apply(n.Begin())
	encoded, err := receipt.BuildBundle(n.BundleWithStanding(first[2]))
	if err != nil {
		t.Fatal(err)
	}
	contents, report := receipt.VerifyBundle(encoded, n.Trust(), nil)
	golden.Bytes(t, "receipts/standing.bundle", encoded)
	golden.JSON(t, "receipts/standing.json", map[string]any{"report": report, "summary": assessed(contents, &report)})
}

// The vector of a bundle with corrections and doubts.
func TestGoldenCorrections(t *testing.T) {
	n, index, captured := marked(t)
	span := &recordv1.CaptureSpan{FromUnixNano: captured, UntilUnixNano: captured + 1}
	n.Accept(n.Sign(n.Doubt("meter/m-1", &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
	n.Accept(n.Sign(n.Doubt("meter/m-1", span), statetest.Body()))
	n.Accept(n.Sign(n.Doubt("statement/"+digestAt(t, n, statementsOf(t, n, "m-1")[1]), span), statetest.Body()))
	act(n, "m-1", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0)
	n.Accept(n.Sign(n.Correction("m-1", n.Store.Head().Size-2), statetest.Body()))
	later := n.Correction("m-1", statementsOf(t, n, "m-1")[1])
	later.Verification = &recordv1.Verification{Certificate: "2026/1", ValidFromUnixNano: captured + 1,
		ValidUntilUnixNano: captured + 300*86_400*statetest.Second}
	n.Accept(n.Sign(later, statetest.Body()))
	n.Apply(n.Begin())
	encoded, err := receipt.BuildBundle(n.BundleWithStanding(index))
	if err != nil {
		t.Fatal(err)
	}
	contents, report := receipt.VerifyBundle(encoded, n.Trust(), nil)
	golden.Bytes(t, "receipts/corrections.trust", n.Trust().Bytes())
	golden.Bytes(t, "receipts/corrections.bundle", encoded)
	golden.JSON(t, "receipts/corrections.json", map[string]any{"report": report, "summary": assessed(contents, &report)})
}

func TestSummaryClaimsNoMoreThanItKnows(t *testing.T) {
	n, first, _ := ledger(t)
	r, err := receipt.Parse(n.Receipt(first[0]))
	if err != nil {
		t.Fatal(err)
	}
	alone := receipt.Describe(r, nil)
	if alone.Site != nil || alone.Endorsers != nil || alone.Measured[0].Name != "" {
		t.Errorf("a receipt alone: %+v", alone)
	}
	for _, text := range []string{"Signal origin", "Clock accuracy", "Freshness", "no legal requirement is claimed"} {
		if !strings.Contains(alone.String(), text) {
			t.Errorf("%q is not said in:\n%s", text, alone.String())
		}
	}
	contents, report := verify(t, n, n.Bundle(first[0]), nil)
	full := receipt.Describe(r, contents)
	if report.Verdict != receipt.Verified || full.Site == nil || len(full.Endorsers) != 2 ||
		full.Measured[0].Name != "sum" {
		t.Errorf("with a bundle: %+v\n%s", full, report.String())
	}
	if !strings.Contains(full.String(), "measured      sum: 28.567 km/h\n") {
		t.Error(full.String())
	}
	var back receipt.Summary
	encoded, err := json.Marshal(full)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, &back); err != nil || back.String() != full.String() {
		t.Errorf("JSON %s does not give the summary back: %v", encoded, err)
	}
}

func TestReportInJSON(t *testing.T) {
	n, first, _ := ledger(t)
	_, report := receipt.Verify(n.Receipt(first[0]), n.Trust())
	encoded, err := json.Marshal(report)
	if err != nil {
		t.Fatal(err)
	}
	var back receipt.Report
	if err := json.Unmarshal(encoded, &back); err != nil || back.String() != report.String() {
		t.Errorf("%s: %v", encoded, err)
	}
	if !bytes.Contains(encoded, []byte(`"verdict":"verified"`)) {
		t.Errorf("%s", encoded)
	}
}

// A charging point stands on no road: nothing is said of lanes and places that nobody gave.
func TestASiteSaysWhatIsKnownOfIt(t *testing.T) {
	for want, site := range map[string]receipt.Site{
		"garage 3; model": {Name: "garage 3"}, "not named; model": {},
		"km 41, lane 2 (-22.8, -43.1); model": {Name: "km 41", Lane: 2, Latitude: "-22.8", Longitude: "-43.1"},
	} {
		if text := (receipt.Summary{Site: &site}).String(); !strings.Contains(text, " "+want) {
			t.Errorf("no %q in %s", want, text)
		}
	}
}
