package refusal

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// One replica of four may lie: what it says of a sample counts with a receipt that holds, or once another says the
// same.
func TestOneReplicaCannotDecideWhatBecomesOfASample(t *testing.T) {
	n := receipttest.Found(t, receipttest.Algorithm{
		Module: []byte("a module"), Schema: approval.Schema{Values: []approval.Field{{Name: "one", Unit: "1"}}},
		Run: func([]byte, uint64) ([]byte, uint64) {
			b, err := abi.EncodeOutput(abi.Output{Values: []int64{1}})
			if err != nil {
				t.Error(err)
			}
			return b, 1
		},
	})
	n.Register("m")
	capture := receipttest.Capture{Meter: "m", Samples: receipttest.Pulse(900, 5)}
	var samples []digest.Digest
	var receipts [][]byte
	for _, index := range n.Measure([]int{0, 1}, capture, capture) {
		receipts = append(receipts, n.Receipt(index))
		r, err := receipt.Parse(n.Receipt(index))
		if err != nil {
			t.Fatal(err)
		}
		samples = append(samples, r.Sample.Digest)
	}
	proven := func(text []byte) *ledgerv1.RecordOutcome { return &ledgerv1.RecordOutcome{Receipt: text} }
	refused := func(why string) *ledgerv1.RecordOutcome { return &ledgerv1.RecordOutcome{Reason: why} }
	flipped := bytes.Clone(receipts[1])
	flipped[len(flipped)/2] ^= 1
	good, bad, stale := proven(receipts[1]), refused("BAD_SIGNATURE"), refused("STALE_CONFIG")
	for _, c := range []struct {
		name     string
		second   []*ledgerv1.RecordOutcome // of the second sample, by each replica in turn
		believed int                       // which answer decides; -1 for none
	}{
		{"certified", []*ledgerv1.RecordOutcome{good}, 0},
		{"a false receipt", []*ledgerv1.RecordOutcome{proven(flipped), good}, 1},
		{"a receipt that strangers certify", []*ledgerv1.RecordOutcome{proven(strangers(t, receipts[1])), good}, 1},
		{"another sample's receipt", []*ledgerv1.RecordOutcome{proven(receipts[0]), good}, 1},
		{"refused by one", []*ledgerv1.RecordOutcome{bad, good}, 1},
		{"refused by two", []*ledgerv1.RecordOutcome{bad, bad}, 1},
		{"refused by two, each for another reason", []*ledgerv1.RecordOutcome{bad, stale}, -1},
		{"refused by two, with a lie between", []*ledgerv1.RecordOutcome{stale, bad, stale}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := &Measurements{Samples: samples, Trusted: n.Trust, Deliver: func(int, []byte) {}}
			believed := -1
			for i, outcome := range c.second {
				answer := &ledgerv1.SubmitResponse{
					Outcomes: []*ledgerv1.RecordOutcome{{Accepted: true}, proven(receipts[0]), outcome}}
				if err := m.Check("replica", answer, 1); err == nil && believed < 0 {
					believed = i
				}
			}
			if believed != c.believed {
				t.Errorf("answer %d was believed, want %d", believed, c.believed)
			}
		})
	}
	m := &Measurements{Samples: samples[:1], Trusted: func() *trust.Bundle { return nil }, Deliver: func(int, []byte) {}}
	unknown := &ledgerv1.SubmitResponse{Outcomes: []*ledgerv1.RecordOutcome{{}, proven(flipped)}}
	if err := m.Check("replica", unknown, 1); err != nil {
		t.Errorf("nothing is known to judge by, and the meter judges too: %v", err)
	}
}

// A bad sample whose refusal nobody can confirm holds up no receipt of those beside it.
func TestAReceiptDoesNotWaitForTheSamplesBesideIt(t *testing.T) {
	const good, bad = 0, 1
	var certified []int
	m := &Measurements{Samples: make([]digest.Digest, 2), Trusted: func() *trust.Bundle { return nil },
		Deliver: func(i int, _ []byte) { certified = append(certified, i) }}
	answer := &ledgerv1.SubmitResponse{Outcomes: []*ledgerv1.RecordOutcome{{Accepted: true}, {Receipt: []byte("receipt")},
		{Reason: string(reason.BadSignature)}}}
	for _, replica := range []string{"a", "b"} {
		if err := m.Check(replica, answer, 2); err == nil {
			t.Error("a refusal by as many as may lie is believed")
		}
		if !slices.Equal(certified, []int{good}) || !m.Delivered(good) || m.Delivered(bad) {
			t.Errorf("after replica %s, samples %v have receipts, want only sample %d", replica, certified, good)
		}
	}
}

// A leader that lies can keep an honest replica back, so that it does not know the meter yet. Whoever refuses a sample
// for good, and is not confirmed, is named.
func TestARefusalThatNobodyConfirmsIsNoticed(t *testing.T) {
	m := &Measurements{Samples: make([]digest.Digest, 1), Height: 7}
	refused := func(height uint64, why reason.Reason) *ledgerv1.SubmitResponse {
		return &ledgerv1.SubmitResponse{CertifiedHeight: height,
			Outcomes: []*ledgerv1.RecordOutcome{{}, {Reason: string(why)}}}
	}
	for _, c := range []struct {
		replica  string
		response *ledgerv1.SubmitResponse
		believed bool
	}{
		{"liar", refused(7, reason.BadSignature), false},
		{"behind", refused(6, reason.BadSignature), false},
		{"outdated", refused(7, reason.StaleConfig), false},
		{"honest", refused(8, reason.StaleConfig), true},
	} {
		if doubt := m.Check(c.replica, c.response, 1); (doubt == nil) != c.believed {
			t.Errorf("%s: %v", c.replica, doubt)
		}
	}
	liar := map[string]int{"liar": 1}
	for _, c := range []struct {
		name  string
		final *ledgerv1.SubmitResponse
		last  bool // it is the sample's last try
		want  map[string]int
	}{
		{"another reason is true", refused(8, reason.StaleConfig), false, liar},
		{"the others cannot read the history", refused(8, reason.NotReady), true, nil},
		{"nobody could confirm it, as in an election", nil, false, nil},
		{"nobody confirms it until the sample is given up", nil, true, liar},
	} {
		if got := m.Contradicted(c.final, func(int) bool { return c.last }); !maps.Equal(got, c.want) {
			t.Errorf("%s: contradicted are %v, want %v", c.name, got, c.want)
		}
	}
	if got := m.Contradicted(refused(8, reason.BadSignature), func(int) bool { return true }); len(got) > 0 {
		t.Errorf("%v was confirmed", got)
	}
}

// strangers gives a receipt the certificate of keys that no configuration names.
func strangers(t *testing.T, text []byte) []byte {
	t.Helper()
	proof, err := tlog.ParseProof(text)
	if err != nil {
		t.Fatal(err)
	}
	key, checkpoint := statetest.Key("stranger"), proof.Certificate.Checkpoint
	log, err := tlog.SignLog(key, checkpoint)
	if err != nil {
		t.Fatal(err)
	}
	cosignature, err := tlog.Cosign(key, checkpoint.Origin+"/stranger", checkpoint, 1)
	if err != nil {
		t.Fatal(err)
	}
	if proof.Certificate, err = tlog.NewCertificate(checkpoint, log, []tlog.Cosignature{cosignature}); err != nil {
		t.Fatal(err)
	}
	return proof.Text()
}
