package approval_test

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// doubtedBench returns a bench with the meters "doubted", whose registration is in doubt, and "sound".
func doubtedBench(t *testing.T, version uint32, configure ...func(*ledgertest.Replica)) *bench {
	b := benchAt(t, version, configure...)
	b.record(b.make(approve))
	b.record(b.make(meter("sound")))
	registration := b.make(meter("doubted"))
	b.record(registration)
	b.record(b.doubt(registration, statetest.Body()))
	return b
}

func (b *bench) record(envelope []byte) {
	b.t.Helper()
	if _, err := b.submit(envelope); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) doubt(about []byte, signer crypto.Signer) []byte {
	e, err := envelope.Parse(about)
	if err != nil {
		b.t.Fatal(err)
	}
	return b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.Doubt(record.SubjectStatement(e.Digest()), &recordv1.CaptureSpan{FromUnixNano: 1}), signer)
	})
}

// parameters returns a meter's next parameters, with a new seal and the given changes.
func (b *bench) parameters(id string, signer crypto.Signer, changes ...func(*recordv1.MeterParameters)) []byte {
	return b.make(func(n *statetest.Network) []byte {
		m := n.Parameters(id, (n.NowUnix+60)*statetest.Second)
		for _, change := range changes {
			change(m)
		}
		return n.Sign(m, signer)
	})
}

func repair(m *recordv1.MeterParameters) { m.Parameters = []int64{2_100_000, 250} }

func (b *bench) suspension(id string) []byte {
	return b.make(func(n *statetest.Network) []byte {
		return n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second,
			Reason: "under examination"}, statetest.Body())
	})
}

// wantOutcomes makes a call as a dry run and then as a submission. Both must give these reasons and the same indexes.
func (b *bench) wantOutcomes(envelopes [][]byte, want ...reason.Reason) {
	b.t.Helper()
	indexes := make(map[bool][]uint64)
	for _, dryRun := range []bool{true, false} {
		response, err := b.submitAll(dryRun, envelopes...)
		var got []reason.Reason
		for _, o := range response.GetOutcomes() {
			got = append(got, reason.Reason(o.GetReason()))
			indexes[dryRun] = append(indexes[dryRun], o.GetIndex())
		}
		if err != nil || !slices.Equal(got, want) {
			b.t.Fatalf("dry run %v: %v, %v; want the reasons %q", dryRun, response, err, want)
		}
	}
	if !slices.Equal(indexes[true], indexes[false]) {
		b.t.Errorf("the dry run has the indexes %d, and the submission %d", indexes[true], indexes[false])
	}
}

func TestParametersDoNotLoseADoubt(t *testing.T) {
	for version := uint32(3); version <= state.RecordVersion; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			b := doubtedBench(t, version)
			copied := b.parameters("doubted", statetest.Body())
			if _, err := b.submit(copied); reason.Of(err) != reason.EndsDoubt {
				t.Errorf("a single copy: %v", err)
			}
			b.wantOutcomes([][]byte{copied}, reason.EndsDoubt)
			b.wantOutcomes([][]byte{[]byte("{}"), copied, b.parameters("sound", statetest.Body())},
				reason.Malformed, reason.EndsDoubt, "")
			b.wantOutcomes([][]byte{b.doubt(copied, statetest.Key("stranger")), copied},
				reason.NotAuthorised, reason.EndsDoubt)

			carried := [][]byte{b.doubt(copied, statetest.Body()), copied}
			b.wantOutcomes(carried, "", "")
			b.wantOutcomes(carried, "", "") // already recorded

			b.ledger.Do(func(n *statetest.Network) { n.NowUnix += 60 })
			b.wantOutcomes([][]byte{b.parameters("doubted", statetest.Body(), repair)}, "")
		})
	}
}

func TestARepairThatWasDraftedBeforeTheDoubtIsRefused(t *testing.T) {
	b := benchAt(t, 4)
	b.record(b.make(approve))
	registration := b.make(meter("road"))
	b.record(registration)
	drafted := b.parameters("road", statetest.Body(), repair)
	b.ledger.Do(func(n *statetest.Network) { n.NowUnix += 60 })
	b.record(b.doubt(registration, statetest.Body()))
	if _, err := b.submit(drafted); reason.Of(err) != reason.EndsDoubt {
		t.Errorf("got %v, want %s", err, reason.EndsDoubt)
	}
	b.record(b.parameters("road", statetest.Body(), repair))
}

func TestACorrectionDoesNotRestoreDoubtedValues(t *testing.T) {
	b := doubtedBench(t, state.RecordVersion)
	b.ledger.Do(func(n *statetest.Network) { n.NowUnix += 60 })
	repaired := b.parameters("doubted", statetest.Body(), repair)
	recorded, err := b.submit(repaired)
	if err != nil {
		t.Fatal(err)
	}
	b.ledger.Do(func(n *statetest.Network) { n.NowUnix += 60 })
	b.record(b.parameters("doubted", statetest.Body(), func(m *recordv1.MeterParameters) {
		m.Parameters = []int64{2_000_000, 250}
	}))

	// Without the repair, the doubted values are followed by a copy.
	cancellation := b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.Correction("doubted", recorded.GetIndex()), statetest.Body())
	})
	b.wantOutcomes([][]byte{cancellation, b.suspension("sound")}, reason.EndsDoubt, "")
}

func TestAnUnprovenHistoryStopsOnlyTheParametersAtRisk(t *testing.T) {
	for name, fault := range map[string]func(*ledgerv1.ListStatementsResponse) error{
		"no answer": func(*ledgerv1.ListStatementsResponse) error { return errors.New("down") },
		"without the doubt": func(r *ledgerv1.ListStatementsResponse) error {
			r.Statements = r.GetStatements()[:1]
			return nil
		},
		"one statement twice": func(r *ledgerv1.ListStatementsResponse) error {
			r.Statements[1] = r.GetStatements()[0]
			return nil
		},
		"without headers": func(r *ledgerv1.ListStatementsResponse) error {
			r.Headers = nil
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := doubtedBench(t, state.RecordVersion, func(r *ledgertest.Replica) { r.OnStatements = fault })
			b.wantOutcomes([][]byte{b.parameters("doubted", statetest.Body()), b.parameters("sound", statetest.Body())},
				reason.NotReady, "")
			b.wantOutcomes([][]byte{b.parameters("doubted", statetest.Body(), repair), b.suspension("sound")},
				reason.NotReady, "")
			b.record(b.suspension("doubted"))
		})
	}
}

func TestASuspensionNeedsNoProofOfTheRegister(t *testing.T) {
	var down atomic.Bool
	b := doubtedBench(t, state.RecordVersion, func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(*ledgerv1.GetRegisterProofRequest, *ledgerv1.GetRegisterProofResponse) error {
			if down.Load() {
				return errors.New("down")
			}
			return nil
		}
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error {
			down.Store(false) // the follower needs proofs to read the new block
			return nil
		}
	})
	down.Store(true)
	response, err := b.submitAll(false, b.parameters("doubted", statetest.Body()), b.suspension("sound"))
	if err != nil {
		t.Fatal(err)
	}
	if o := response.GetOutcomes(); o[0].GetReason() != string(reason.NotReady) || o[1].GetReason() != "" {
		t.Errorf("the outcomes are %v", o)
	}
}

func TestOnlyAcceptableParametersAtRiskCostAHistory(t *testing.T) {
	var lists, submissions atomic.Int32
	b := doubtedBench(t, state.RecordVersion, func(r *ledgertest.Replica) {
		r.OnStatements = func(*ledgerv1.ListStatementsResponse) error { lists.Add(1); return nil }
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { submissions.Add(1); return nil }
	})
	submissions.Store(0)
	b.wantOutcomes([][]byte{b.parameters("doubted", statetest.Key("stranger"))}, reason.NotAuthorised)
	if n := submissions.Load(); n != 0 {
		t.Errorf("parameters that failed the rehearsal were submitted %d times", n)
	}
	b.wantOutcomes([][]byte{b.parameters("sound", statetest.Body())}, "")
	if n := lists.Load(); n != 0 {
		t.Errorf("%d reads of a history", n)
	}
}
