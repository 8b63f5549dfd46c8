package noticecmd

import (
	"context"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// The endorser in this test supplies the module to anyone, as it would if it had not seen the renewal.
func TestANoticeHasTheModuleOnlyWhileItIsPublic(t *testing.T) {
	algorithm := receipttest.Height(20)
	n := receipttest.FoundUnder(t, algorithm, state.RegisterSince)
	n.Register("m-1")
	n.NowUnix += 60
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 3)})[0]
	first := n.Bundle(index).GetApproval().GetIndex()
	for _, disclosure := range []approval.Disclosure{approval.Public, approval.Withheld, approval.Public} {
		terms := n.Terms()
		terms.Schema = algorithm.Schema
		terms.Disclosure = disclosure
		n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
		b := n.Bundle(index)
		b.Approval = n.Prove(first)
		b.Standing = n.Standing(b, index)
		answer := &ledgerv1.GetBundleResponse{Bundle: must(receipt.BuildBundle(b)), RegisterProof: n.RegisterProof(b)}
		for source, given := range map[string][]byte{"an endorser": nil, "--module": algorithm.Module} {
			w := &noticeWriter{dir: t.TempDir(), page: "https://radar.example/check/", zone: time.UTC,
				stale: math.MaxInt64, trust: n.Trust(), reveals: must(objections.Of(nil)), runner: heightRunner{},
				modules: map[digest.Digest][]byte{n.Algorithm: given}, replica: &fixedReplica{answer: answer},
				fetchEquivocations: noEquivocations,
				fetchModule:        func(context.Context, digest.Digest) []byte { return algorithm.Module }}
			row := w.process(t.Context(), listRow{meter: "m-1", counter: 1})
			if row.Status != statusReady {
				t.Fatalf("got %s: %s", row.Status, row.Reason)
			}
			packed := readCase(filepath.Join(w.dir, row.Folder, caseFile)).Entries[receiptcheck.CaseModule]
			if (packed != nil) != (disclosure == approval.Public) {
				t.Errorf("a %s module from %s: the case file has %d bytes of it", disclosure, source, len(packed))
			}
		}
	}
}
