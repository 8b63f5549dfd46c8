package receipt_test

import (
	"bytes"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

func proveTable(tb testing.TB, n *receipttest.Network, id string) []byte {
	tb.Helper()
	keys := []state.KeyRange{state.OneKey(state.TableKey(id))}
	proof, err := state.ProveRegister(n.Store, n.Store.Head().Height, keys, receipt.MaxRegisterProofBytes)
	if err != nil {
		tb.Fatal(err)
	}
	return proof
}

// FuzzProveTable checks that a proof gives the version of the corrected table that was in force, or no value to use.
func FuzzProveTable(f *testing.F) {
	publish := func(n *receipttest.Network) {
		f.Add(proveTable(f, n, "uy")) // of an earlier block
		n.Accept(n.Sign(sumTable(n.Network, "uy"), statetest.Body()))
		n.NowUnix += 60
	}
	n, index := measuredUnder(f, state.RegisterSince, func(n *receipttest.Network) {
		publish(n)
		publish(n)
	})
	n.Apply(n.Begin())
	publish(n)
	right := n.Parameters("m-1", n.NowUnix*statetest.Second)
	right.NationalTable = "uy"
	leaf := n.Sign(right, statetest.Body())
	n.Accept(leaf)
	parsed, err := record.Parse(leaf)
	if err != nil {
		f.Fatal(err)
	}
	correction := n.Correction("m-1", n.Bundle(index).GetRegistration().GetIndex())
	correction.Parameters = record.ToEnvelope(parsed.GetStatement()).Digest().Bytes()
	n.Accept(n.Sign(correction, statetest.Body()))
	b := n.BundleWithStanding(index)
	b.Module = algorithm().Module
	genuine := proveTable(f, n, "uy")
	for _, seed := range [][]byte{genuine, genuine[:len(genuine)-1], proveTable(f, n, "br"), nil} {
		f.Add(seed)
	}
	encoded := encodeBundle(f, b)
	verifier := receipt.Verifier{Trust: n.Trust(), Runner: runner{}}

	f.Fuzz(func(t *testing.T, proof []byte) {
		c, report := verifier.Bundle(encoded)
		err := c.ProveTable(proof)
		s := receipt.Describe(c.Receipt, c)
		s.Recalculated = verifier.Recalculate(c, c.Lives)
		a := receipt.Assess(receipt.FactsOf(&report, &s))
		switch table := s.Recalculated.Considered.Table; {
		case err == nil:
			if a.Use != receipt.RecalculatedValue || table == nil || table.ID != "uy" || table.Version != 2 {
				t.Errorf("use %s by table %+v, want the recalculated value by version 2 of uy", a.Use, table)
			}
		case bytes.Equal(proof, genuine):
			t.Errorf("the genuine proof is refused: %v", err)
		case a.Use != receipt.NoValue || !a.Applies(receipt.OutcomeUnknown):
			t.Errorf("the assessment without a table is %+v", a)
		}
	})
}

func TestABundleWithoutItsTableHasNoValueToUse(t *testing.T) {
	n, index := measuredUnder(t, state.RegisterSince, func(*receipttest.Network) {})
	b := standingBundle(n, index)
	b.NationalTable = nil
	for _, proof := range [][]byte{nil, n.RegisterProof(b)} {
		c, report := verifyWith(t, n, b, proof)
		s := receipt.Describe(c.Receipt, c)
		a := receipt.Assess(receipt.FactsOf(&report, &s))
		if a.Outcome != receipt.OutcomeUnknown || a.Use != receipt.NoValue {
			t.Errorf("with a register proof of %d bytes: %+v", len(proof), a)
		}
	}
}
