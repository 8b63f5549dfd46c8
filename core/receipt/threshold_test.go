package receipt_test

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// smuggle records a statement as replicas that check nothing would. The state follows the sound one.
func smuggle(n *receipttest.Network, sound, forged []byte) {
	b := n.Begin()
	if o := must(b.Submit(statetest.Parse([][]byte{sound}, nil)))[0]; !o.Accepted {
		n.TB.Fatal(o.Detail)
	}
	sealed := must(b.Seal())
	sealed.Records[0] = forged
	sealed.LeafHashes[0] = tlog.LeafHash(forged)
	n.Store.Apply(sealed)
}

// foundWithBody returns a network that was founded with a second notified body.
func foundWithBody(t *testing.T, keys []crypto.Signer, threshold int) *receipttest.Network {
	body := &recordv1.NotifiedBody{Id: "nc", Threshold: uint32(threshold)}
	for _, key := range keys {
		body.Keys = append(body.Keys, statetest.Tagged(signature.Ed25519, key))
	}
	slices.SortFunc(body.Keys, bytes.Compare)
	n := receipttest.FoundUnder(t, algorithm(), state.ResponsibleSince-1) // either body may decide on any meter
	n.Config.NotifiedBodies = append(n.Config.NotifiedBodies, body)
	n.Store = statetest.NewStore()
	n.Apply(must(state.Genesis(n.GenesisRecords(), n.NowUnix*statetest.Second, state.Options{})))
	n.Approve()
	return n
}

func TestLedgerAndVerifierRequireABodysThreshold(t *testing.T) {
	keys := []crypto.Signer{statetest.Key("1"), statetest.Key("2"), statetest.Key("3")}
	for threshold := 1; threshold <= len(keys); threshold++ {
		n := foundWithBody(t, keys, threshold)
		for subset := 1; subset < 1<<len(keys); subset++ {
			var signers []crypto.Signer
			for i, key := range keys {
				if subset>>i&1 == 1 {
					signers = append(signers, key)
				}
			}
			id := fmt.Sprint("m-", subset)
			n.Register(id)
			parameters := n.Parameters(id, n.NowUnix*statetest.Second)
			leaf := n.Sign(parameters, signers...)
			accepted := must(n.Begin().Submit(statetest.Parse([][]byte{leaf}, nil)))[0].Accepted
			smuggle(n, n.Sign(parameters, keys...), leaf)
			index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: id, Samples: receipttest.Pulse(900, 5)})[0]
			_, report := verifyWith(t, n, n.Bundle(index), nil)
			want := receipt.Refuted
			if len(signers) >= threshold {
				want = receipt.Verified
			}
			if report.Verdict != want || accepted != (want == receipt.Verified) {
				t.Errorf("signers %03b, threshold %d: accepted %t, want %v\n%s", subset, threshold, accepted, want, &report)
			}
		}
	}
}
