package receipt_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// lifeOfMeter plays a meter's life, one step a minute, and returns the indices of its measurements.
//
//	m  a measurement        i  the seal is seen intact   b  a broken seal, with that time if there was an i
//	k  a compromised key    r  a re-verification         n  a re-verification with a new key
//	o  a key rollover       c  the correction of the oldest uncorrected report of a broken seal
func lifeOfMeter(t *testing.T, steps string) (n *receipttest.Network, measurements []uint64) {
	t.Helper()
	n = receipttest.FoundUnder(t, algorithm(), 5)
	n.Register("m-1")
	var intact int64
	var reports []uint64
	for _, step := range steps {
		n.NowUnix += 60
		switch step {
		case 'm':
			measurements = append(measurements,
				n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})...)
		case 'i':
			intact = n.NowUnix * statetest.Second
		case 'b':
			reports, intact = append(reports, n.Accept(n.Sign(n.BrokenSeal("m-1", intact), statetest.Body()))), 0
		case 'k':
			act(n, "m-1", recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0)
		case 'r', 'n':
			n.Reseal("m-1", step == 'n')
		case 'o':
			n.RollOver("m-1")
		case 'c':
			n.Accept(n.Sign(n.Correction("m-1", reports[0]), statetest.Body()))
			reports = reports[1:]
		}
	}
	return n, measurements
}

func TestS9_WhatABarContests(t *testing.T) {
	letters := map[receipt.ObjectionID]string{receipt.MeterSealBroken: "b", receipt.MeterKeyCompromised: "k"}
	for steps, want := range map[string][]string{ // the objections to each measurement
		"mb":       {"b"},
		"mimb":     {"", "b"},
		"mimbk":    {"k", "bk"},
		"mbkc":     {"k"},
		"mbrm":     {"b", ""},
		"mbnm":     {"b", ""},
		"bnm":      {""},
		"mimbrm":   {"", "b", ""},
		"mimbrmb":  {"", "b", "b"},
		"mbrmbc":   {"", "b"},
		"mbrmbcc":  {"", ""},
		"mibrmk":   {"k", "k"},
		"mibnmk":   {"", "k"},
		"mknm":     {"k", ""},
		"mombnmom": {"b", "b", "", ""},
	} {
		t.Run(steps, func(t *testing.T) {
			n, measurements := lifeOfMeter(t, steps)
			for i, index := range measurements {
				b := n.BundleWithStanding(index)
				verifier := receipt.Verifier{Trust: n.Trust()}
				c, report := verifier.BundleWithRegister(encodeBundle(t, b), n.RegisterProof(b))
				if report.Verdict != receipt.Verified || c.Lives == nil || !c.Lives.Whole {
					t.Fatalf("measurement %d:\n%s", i, report.String())
				}
				s, err := receipt.StandingOf(c.Receipt.Measurement, index, c.Lives)
				if err != nil {
					t.Fatal(err)
				}
				got := ""
				for _, o := range s.Objections {
					got += letters[o.ID]
				}
				if got != want[i] || len(s.Objections) != len(got) {
					t.Errorf("measurement %d has the objections %q, want %q", i, s.Against, want[i])
				}
				if now := s.Subjects[1].Now; got != "" && now == "unchanged" {
					t.Errorf("measurement %d is contested, and its meter is %s", i, now)
				}
			}
		})
	}
}

func TestS9_AMeasurementShowsTheSealOfItsTime(t *testing.T) {
	n, measurements := lifeOfMeter(t, "mbrm")
	for i, want := range []struct{ seal, certificate string }{{"seal", "certificate"}, {"seal 3", "certificate 3"}} {
		c, _ := receipt.VerifyBundle(encodeBundle(t, n.BundleWithStanding(measurements[i])), n.Trust(), nil)
		s, err := receipt.StandingOf(c.Receipt.Measurement, measurements[i], c.Lives)
		if err != nil || s.Seal != want.seal || c.Parameters.Seal != want.seal || s.Certificate != want.certificate {
			t.Errorf("measurement %d has seal %q and standing %+v, %v; want %v", i, c.Parameters.Seal, s, err, want)
		}
	}
}

// A verifier that does not know re-verifications must find no registration, so that it answers "undecidable".
func TestS9_ABundleHasOneForm(t *testing.T) {
	n, measurements := lifeOfMeter(t, "mbnm")
	b := n.BundleWithStanding(measurements[1])
	encoded, raw := encodeBundle(t, b), new(recordv1.Bundle)
	if err := wire.Decode(encoded, raw); err != nil {
		t.Fatal(err)
	}
	if raw.GetRegistration() != nil || !proto.Equal(raw.GetHistory()[0], b.GetRegistration()) {
		t.Error("the registration is not the first item of the history")
	}
	if parsed, err := receipt.ParseBundle(encoded); err != nil || !proto.Equal(parsed, b) {
		t.Errorf("ParseBundle returns another bundle, or %v", err)
	}
	if _, err := receipt.ParseBundle(wire.MustEncode(b)); err == nil {
		t.Error("a bundle with a re-verification and a registration in its own field was parsed")
	}
	for name, change := range map[string]func(*recordv1.Bundle){
		"no re-verification": func(b *recordv1.Bundle) { b.History = b.GetHistory()[:1] },
		"no report":          func(b *recordv1.Bundle) { b.History = b.GetHistory()[1:] },
		"twice":              func(b *recordv1.Bundle) { b.History = append(b.History, b.GetHistory()[1]) },
		"reversed":           func(b *recordv1.Bundle) { slices.Reverse(b.GetHistory()) },
		"unproven":           func(b *recordv1.Bundle) { b.GetHistory()[1].Index++ },
		"no registration":    func(b *recordv1.Bundle) { b.Registration = nil },
	} {
		changed := proto.CloneOf(b)
		change(changed)
		if _, report := receipt.VerifyBundle(encodeBundle(t, changed), n.Trust(), nil); report.Verdict == receipt.Verified {
			t.Errorf("%s: verified", name)
		}
	}
}

// TestGoldenResealed fixes bundles of a re-sealed meter for other verifiers, with what contests each.
func TestGoldenResealed(t *testing.T) {
	n, measurements := lifeOfMeter(t, "mimbnmb")
	var against [][]string
	for i, index := range measurements {
		encoded := encodeBundle(t, n.BundleWithStanding(index))
		golden.Bytes(t, fmt.Sprintf("receipts/resealed-%d.bundle", i+1), encoded)
		c, _ := receipt.VerifyBundle(encoded, n.Trust(), nil)
		s, err := receipt.StandingOf(c.Receipt.Measurement, index, c.Lives)
		if err != nil {
			t.Fatal(err)
		}
		against = append(against, append([]string{}, s.Against...))
	}
	golden.Bytes(t, "receipts/resealed.trust", n.Trust().Bytes())
	golden.JSON(t, "receipts/resealed.json", map[string]any{"against": against})
}
