package receipt_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// measuredUnder returns a network of a record version with one measurement of the meter m-1. The second of two
// versions of the national table was in force at the capture.
func measuredUnder(t testing.TB, recordVersion uint32, before func(*receipttest.Network)) (*receipttest.Network,
	uint64) {
	n := receipttest.FoundUnder(t, algorithm(), recordVersion)
	for range 2 {
		n.Accept(n.Sign(sumTable(n.Network, "br"), statetest.Body()))
		n.NowUnix += 60
	}
	n.NationalTable = "br"
	n.Register("m-1")
	n.Verify("m-1", "2026/1")
	before(n)
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})[0]
	n.NowUnix += 86_400
	return n, index
}

func doubtSinceGenesis(n *receipttest.Network, about string) {
	span := &recordv1.CaptureSpan{FromUnixNano: statetest.GenesisUnix * statetest.Second}
	n.Accept(n.Sign(n.Doubt(about, span), statetest.Body()))
}

func doubtMeter(n *receipttest.Network) { doubtSinceGenesis(n, "meter/m-1") }

// eventful returns a measurement from before the network raised its record version. Every kind of statement that
// concerns the measurement was made, and more statements on other meters than a bundle can list.
func eventful(t *testing.T) (*receipttest.Network, uint64) {
	t.Helper()
	n, index := measuredUnder(t, state.RegisterSince-1, func(n *receipttest.Network) {
		doubtSinceGenesis(n, record.SubjectAlgorithm(n.Algorithm))
	})
	act(n, "m-1", recordv1.MeterAction_METER_ACTION_SUSPEND, n.NowUnix*statetest.Second)
	n.Accept(n.Sign(n.Correction("m-1", n.Store.Head().Size-2), statetest.Body()))
	n.Config.Header, n.Config.RecordVersion = n.Header(record.SubjectNetwork), state.RegisterSince
	n.Accept(n.Sign(n.Config, statetest.Root(statetest.OrganisationID(0)), statetest.Root(statetest.OrganisationID(1)),
		statetest.Root(statetest.OrganisationID(2))))
	if proof := n.RegisterProof(n.Bundle(index)); proof != nil {
		t.Fatal("the block that raises the record version has a register proof")
	}
	n.RegisterOthers(receipt.MaxOthers + 1)
	n.Accept(n.Sign(sumTable(n.Network, "br"), statetest.Body()))
	n.RollOver("m-1")
	act(n, "m-1", recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0)
	rule(n, recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, 0)
	n.Accept(n.Sign(n.Doubt("meter/m-1"), statetest.Body()))
	doubtSinceGenesis(n, "meter/m-1")
	for _, at := range statementsOf(t, n, "m-1")[:2] {
		doubtSinceGenesis(n, "statement/"+digestAt(t, n, at))
	}
	return n, index
}

// standingBundle returns the content of the standing file for a measurement under the genesis configuration.
func standingBundle(n *receipttest.Network, index uint64) *recordv1.Bundle {
	b := n.BundleWithStanding(index)
	b.Config, b.RawVector = n.Prove(0), nil
	return b
}

func verifyWith(t testing.TB, n *receipttest.Network, b *recordv1.Bundle, proof []byte) (*receipt.Contents,
	receipt.Report) {
	t.Helper()
	return receipt.Verifier{Trust: n.Trust()}.BundleWithRegister(encodeBundle(t, b), proof)
}

func encodeBundle(t testing.TB, b *recordv1.Bundle) []byte {
	t.Helper()
	encoded, err := receipt.BuildBundle(b)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func isWhole(c *receipt.Contents) bool { return c.Lives != nil && c.Lives.Whole }

// without returns a copy of a bundle without the statement at an index.
func without(b *recordv1.Bundle, index uint64) *recordv1.Bundle {
	b = proto.CloneOf(b)
	for _, list := range []*[]*recordv1.ProvenRecord{&b.Rollovers, &b.History, &b.Standing.Algorithm,
		&b.Standing.Corrections} {
		*list = slices.DeleteFunc(*list, func(p *recordv1.ProvenRecord) bool { return p.GetIndex() == index })
	}
	return b
}

func laterStatements(b *recordv1.Bundle) []*recordv1.ProvenRecord {
	s := b.GetStanding()
	return slices.Concat(b.GetRollovers(), b.GetHistory(), s.GetAlgorithm(), s.GetCorrections())
}

func TestS8_TheRegisterProvesAStandingComplete(t *testing.T) {
	n, index := eventful(t)
	b := standingBundle(n, index)
	proof := n.RegisterProof(b)
	if c, _ := verifyWith(t, n, b, nil); isWhole(c) {
		t.Error("the standing is complete without the register proof")
	}
	c, report := verifyWith(t, n, b, proof)
	s := receipt.Describe(c.Receipt, c).Standing
	if report.Verdict != receipt.Verified || c.RegisterError != nil || !s.Whole || len(s.Against) != 6 {
		t.Fatalf("%s%v\n%+v", report.String(), c.RegisterError, s)
	}

	type withheld struct {
		Index    uint64          `json:"index"`
		Verdict  receipt.Verdict `json:"verdict"`
		Standing receipt.Verdict `json:"standing"`
	}
	var cases []withheld
	for _, p := range laterStatements(b) {
		c, report := verifyWith(t, n, without(b, p.GetIndex()), proof)
		if isWhole(c) {
			t.Errorf("the standing is complete without record %d", p.GetIndex())
		}
		cases = append(cases, withheld{p.GetIndex(), report.Verdict, report.Step(receipt.StepStanding).Verdict})
	}
	golden.Bytes(t, "receipts/register.trust", n.Trust().Bytes())
	golden.Bytes(t, "receipts/register.bundle", encodeBundle(t, b))
	golden.Bytes(t, "receipts/register.bundle.register", append([]byte("lacre/register-proof/v1\n"), proof...))
	golden.JSON(t, "receipts/register.json", map[string]any{"report": report, "against": s.Against, "without": cases})
}

// The newest statement of a chain leaves no gap when it is withheld, so only the register shows that it is missing.
func TestS8_TheRegisterNamesAWithheldStatement(t *testing.T) {
	n, index := eventful(t)
	b := standingBundle(n, index)
	proof, marks := n.RegisterProof(b), b.GetStanding().GetCorrections()
	verification := digestAt(t, n, statementsOf(t, n, "m-1")[1])
	for want, p := range map[string]*recordv1.ProvenRecord{
		"5 statements on meter/m-1, but the bundle has 4":           b.GetHistory()[len(b.GetHistory())-1],
		"2 statements on " + record.SubjectAlgorithm(n.Algorithm):   b.GetStanding().GetAlgorithm()[0],
		"1 statements on doubt/algorithm/" + n.Algorithm.String():   marks[0],
		"1 statements on correction/m-1, but the bundle has 0":      marks[1],
		"2 statements on doubt/meter/m-1, but the bundle has 1":     marks[3],
		"1 statements on doubt/statement/" + verification + ", but": marks[5],
	} {
		c, report := verifyWith(t, n, without(b, p.GetIndex()), proof)
		step := report.Step(receipt.StepStanding)
		if report.Verdict != receipt.Verified || step.Verdict != receipt.Undecidable ||
			!strings.Contains(step.Detail, want) {
			t.Errorf("want %q in the last step:\n%s", want, report.String())
		} else if s := receipt.Describe(c.Receipt, c).Standing; s.Whole || !strings.Contains(s.Limit, want) {
			t.Errorf("want %q in the standing: %+v", want, s)
		}
	}
}

func TestS8_AnAlteredStatementIsRefuted(t *testing.T) {
	n, index := eventful(t)
	b := standingBundle(n, index)
	proof := n.RegisterProof(b)
	for i := range laterStatements(b) {
		altered := proto.CloneOf(b)
		p := laterStatements(altered)[i]
		p.Record[len(p.Record)/2] ^= 1
		if c, report := verifyWith(t, n, altered, proof); report.Verdict != receipt.Refuted || isWhole(c) {
			t.Errorf("record %d is altered:\n%s", p.GetIndex(), report.String())
		}
	}
}

func TestS8_AnUnusableRegisterProofProvesNothing(t *testing.T) {
	n, index := eventful(t)
	earlier := n.RegisterProof(standingBundle(n, index))
	doubtSinceGenesis(n, "meter/m-1")
	b := standingBundle(n, index)
	proof := n.RegisterProof(b)
	proofs := map[string][]byte{
		"of an earlier block": earlier, "truncated": proof[:len(proof)-1],
		"too large": make([]byte, receipt.MaxRegisterProofBytes+1),
	}
	for at := 0; at < len(proof); at += 499 {
		altered := slices.Clone(proof)
		altered[at] ^= 1
		proofs[fmt.Sprintf("altered at byte %d", at)] = altered
	}
	c, _ := verifyWith(t, n, b, proof)
	ranges, err := receipt.RegisterRanges(c.Receipt.Measurement, b)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range ranges {
		if value, err := c.Register.Get([]byte(r.From)); err != nil || value == nil {
			continue // the proof of a neighbour may show that this key is absent
		}
		others := slices.Delete(slices.Clone(ranges), i, i+1)
		proofs["without "+r.From], err = state.ProveRegister(n.Store, n.Store.Head().Height, others, len(proof))
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, proof := range proofs {
		c, report := verifyWith(t, n, b, proof)
		if report.Verdict != receipt.Verified || isWhole(c) || c.Register != nil || c.RegisterError == nil {
			t.Errorf("%s: %v\n%s", name, c.RegisterError, report.String())
		}
	}
}

// A list of the statements since the measurement cannot show that an earlier doubt is missing. The register can.
func TestS8_TheRegisterOverrulesTheListOfOthers(t *testing.T) {
	n, index := measuredUnder(t, state.RegisterSince, doubtMeter)
	b := standingBundle(n, index)
	b.Standing.Corrections = nil
	if c, _ := verifyWith(t, n, b, nil); !isWhole(c) || !c.LacksRegister() {
		t.Error("without the register proof, the list does not count or the proof is not missed")
	}
	if c, _ := verifyWith(t, n, b, n.RegisterProof(b)); isWhole(c) || c.RegisterError == nil {
		t.Error("the withheld doubt was not noticed")
	}
}

func TestS8_TheRegisterShowsAReplacedNationalTable(t *testing.T) {
	n, index := measuredUnder(t, state.RegisterSince, func(*receipttest.Network) {})
	table, err := state.GetTable(n.Store, "br")
	if err != nil {
		t.Fatal(err)
	}
	b := standingBundle(n, index)
	b.NationalTable = n.Prove(table.GetVersions()[0].GetIndex())
	c, report := verifyWith(t, n, b, n.RegisterProof(b))
	if s := receipt.Describe(c.Receipt, c); isWhole(c) || s.Considered.Considered != "" ||
		!strings.Contains(report.Step(receipt.StepStanding).Detail, "version 2 of national table br was in force") {
		t.Errorf("%s%+v", report.String(), s.Considered)
	}
}

func TestS8_AReaderUsesTheRegister(t *testing.T) {
	n, index := measuredUnder(t, state.RegisterSince, doubtMeter)
	m, err := receipt.ParseMeasurement(n.Store.Leaves[index])
	if err != nil {
		t.Fatal(err)
	}
	read := func(b *recordv1.Bundle, proof []byte, table uint32) (*receipt.Reading, error) {
		r := receipt.Reader{Verifier: receipt.Verifier{Trust: n.Trust()},
			BundleWithRegister: func(context.Context, *receipt.Measurement) ([]byte, []byte, error) {
				return encodeBundle(t, b), proof, nil
			}}
		return r.Read(t.Context(), m, index, table)
	}
	b := standingBundle(n, index)
	b.Standing.Corrections = nil
	if r, err := read(b, nil, 2); err != nil || !r.StandingUnknown {
		t.Errorf("the doubt and the proof are withheld: %+v, %v", r, err)
	}
	n.RegisterOthers(receipt.MaxOthers + 1)
	b = standingBundle(n, index)
	proof := n.RegisterProof(b)
	if r, err := read(b, proof, 2); err != nil || r.StandingUnknown || len(r.Against) != 1 {
		t.Errorf("nothing is withheld: %+v, %v", r, err)
	}
	b.Standing.Corrections = nil
	if r, err := read(b, proof, 2); err != nil || !r.StandingUnknown {
		t.Errorf("the doubt is withheld: %+v, %v", r, err)
	}
	if _, err := read(b, proof, 1); err == nil || !strings.Contains(err.Error(), "was in force, not 1") {
		t.Errorf("the replica names a replaced table: %v", err)
	}
}

func TestATableThatWasNotInForceLeavesNoValueToUse(t *testing.T) {
	for version := uint32(1); version <= state.RecordVersion; version++ {
		n := receipttest.FoundUnder(t, algorithm(), version)
		n.NationalTable = "br"
		n.Register("m-1")
		index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})[0]
		n.NowUnix += 60
		n.Accept(n.Sign(sumTable(n.Network, "br"), statetest.Body()))

		b := standingBundle(n, index)
		var proof []byte
		if version >= state.RegisterSince {
			proof = n.RegisterProof(b)
		}
		c, report := verifyWith(t, n, b, proof)
		must(0, c.Lives.ReadTables(c.Receipt.Measurement, n.Store))
		summary := receipt.Describe(c.Receipt, c)
		reader := receipt.Reader{Verifier: receipt.Verifier{Trust: n.Trust()},
			BundleWithRegister: func(context.Context, *receipt.Measurement) ([]byte, []byte, error) {
				return encodeBundle(t, b), proof, nil
			}}
		row := must(reader.Read(t.Context(), c.Receipt.Measurement, index, 0))

		for surface, a := range map[string]receipt.Assessment{
			"bundle": receipt.Assess(receipt.FactsOf(&report, &summary)),
			"list":   row.Assessment,
		} {
			if a.Outcome != receipt.OutcomeUnchallenged || a.Use != receipt.NoValue ||
				!slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown) {
				t.Errorf("record version %d, %s: got %+v, want no value to use", version, surface, a)
			}
		}
		if a := row.AssessMeasured(); a.Use != receipt.CertifiedValue {
			t.Errorf("record version %d, bill: got %+v, want the certified value", version, a)
		}
	}
}

// standingBytes returns the sizes of a standing file and its register proof, after statements on other meters.
func standingBytes(t testing.TB, others int) (standing, register int) {
	n, index := measuredUnder(t, state.RegisterSince, func(*receipttest.Network) {})
	n.RegisterOthers(others)
	b := standingBundle(n, index)
	proof := n.RegisterProof(b)
	if c, report := verifyWith(t, n, b, proof); !isWhole(c) {
		t.Fatal(report.String())
	}
	standing = len(encodeBundle(t, b))
	if standing+len(proof) >= 30_000 {
		t.Errorf("after %d statements the standing has %d bytes and the proof %d, want less than 30 KB together",
			others, standing, len(proof))
	}
	return standing, len(proof)
}

func TestS8_AStandingStaysSmall(t *testing.T) { standingBytes(t, 2000) }

func BenchmarkStandingAfter100000Statements(b *testing.B) {
	for b.Loop() {
		standing, register := standingBytes(b, 100_000)
		b.ReportMetric(float64(standing), "standing-bytes")
		b.ReportMetric(float64(register), "register-bytes")
	}
}
