package noticecmd

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// fixedReplica gives the same answer to every GetBundle.
type fixedReplica struct {
	ledgerv1.LedgerServiceClient
	answer *ledgerv1.GetBundleResponse
	err    error
	calls  int
}

func (r *fixedReplica) GetBundle(context.Context, *ledgerv1.GetBundleRequest,
	...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	r.calls++
	return r.answer, r.err
}

func noEquivocations(context.Context, []byte) (*objections.Equivocations, error) {
	return new(objections.Equivocations), nil
}

// revealOf returns a reveal, at an index, of a test with one signal.
func revealOf(t *testing.T, s *sample.Sample, index uint64) receipt.Stated {
	t.Helper()
	expectation, err := proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: s.MeterID, Counter: s.Counter, RawDigest: s.RawDigest[:],
			Result: statetest.Result(0, 1)}}})
	if err != nil {
		t.Fatal(err)
	}
	e, err := record.NewStatement(&recordv1.CanaryReveal{CanaryId: "test", Expectation: expectation}, statetest.Body())
	if err != nil {
		t.Fatal(err)
	}
	return receipt.Stated{Index: index, Envelope: e}
}

func TestOnlyAProvenUnchallengedMeasurementBecomesANotice(t *testing.T) {
	n := receipttest.FoundUnder(t, receipttest.Height(20), state.RegisterSince)
	n.Register("m-1")
	n.Register("m-2")
	measure := func(c receipttest.Capture) uint64 {
		c.Samples = receipttest.Pulse(500, 3)
		return n.Measure([]int{0, 1}, c)[0]
	}
	n.NowUnix += 60
	timely, known := measure(receipttest.Capture{Meter: "m-1"}), n.Store.Head()
	n.NowUnix += 40 * 86_400
	late := measure(receipttest.Capture{Meter: "m-2", Late: true, Header: func(h *sample.Header) {
		h.CapturedAtUnixNano, h.KnownHeight, h.KnownBlock = known.BlockTimeUnixNano, known.Height, known.Header
	}})
	// The replica's bundles never have this reveal.
	n.Register("m-3")
	tested := measure(receipttest.Capture{Meter: "m-3"})
	signal, err := receipt.ParseMeasurement(n.Store.Leaves[tested])
	if err != nil {
		t.Fatal(err)
	}
	reveals, err := objections.Of([]receipt.Stated{revealOf(t, signal.Sample, tested+10)})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		index         uint64
		meter         string
		bundle        func(*recordv1.Bundle)
		proof         func([]byte) []byte
		status, cause string
		exit          int
	}{
		"honest":              {index: timely, meter: "m-1", status: statusReady},
		"late":                {index: late, meter: "m-2", status: statusWithheld, cause: "deadline", exit: 1},
		"hidden reveal":       {index: tested, meter: "m-3", status: statusWithheld, cause: "Test signal", exit: 1},
		"another measurement": {index: timely, meter: "m-2", status: statusFailed, cause: "of meter m-1, want", exit: 1},
		"changed raw vector": {index: timely, meter: "m-1", bundle: func(b *recordv1.Bundle) {
			b.RawVector = slices.Clone(b.GetRawVector())
			b.RawVector[len(b.GetRawVector())-1] ^= 1
		}, status: statusFailed, cause: "refuted", exit: 1},
		"no standing": {index: timely, meter: "m-1", bundle: func(b *recordv1.Bundle) { b.Standing = nil },
			status: statusFailed, cause: "could not be ruled out", exit: 2},
		"no register proof": {index: timely, meter: "m-1", proof: func([]byte) []byte { return nil },
			status: statusFailed, cause: "could not be ruled out", exit: 2},
		"truncated register proof": {index: timely, meter: "m-1", proof: func(p []byte) []byte { return p[:len(p)-1] },
			status: statusFailed, cause: "bundle.register is not used", exit: 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := n.BundleWithStanding(c.index)
			proof := n.RegisterProof(b)
			if c.bundle != nil {
				c.bundle(b)
			}
			if c.proof != nil {
				proof = c.proof(proof)
			}
			encoded, err := receipt.BuildBundle(b)
			if err != nil {
				t.Fatal(err)
			}
			w := &noticeWriter{dir: t.TempDir(), page: "https://radar.example/check/", zone: time.UTC,
				stale: math.MaxInt64, trust: n.Trust(), reveals: reveals, fetchEquivocations: noEquivocations,
				replica: &fixedReplica{answer: &ledgerv1.GetBundleResponse{Bundle: encoded, RegisterProof: proof}}}
			row := w.process(t.Context(), listRow{meter: c.meter, counter: 1})
			if row.Status != c.status || row.exit != c.exit || !strings.Contains(row.Reason, c.cause) {
				t.Errorf("got %s, exit code %d: %s; want %s, %d: %s", row.Status, row.exit, row.Reason, c.status, c.exit, c.cause)
			}
			ready := c.status == statusReady
			if written, err := os.ReadDir(w.dir); err != nil || (len(written) > 0) != ready || (row.Code != "") != ready {
				t.Errorf("wrote %v with the code %q: %v", written, row.Code, err)
			}
		})
	}
}

// heightRunner runs the module of receipttest.Height, which is not built in.
type heightRunner struct{}

func (heightRunner) Run(_, input []byte, fuelLimit uint64) ([]byte, uint64, error) {
	result, fuel := receipttest.Height(20).Run(input, fuelLimit)
	return result, fuel, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestAReissueNeedsTheSameProofsAsANotice(t *testing.T) {
	algorithm := receipttest.Height(20)
	n := receipttest.FoundUnder(t, algorithm, state.RegisterSince)
	n.Register("m-1")
	n.NowUnix += 60
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 3)})[0]
	n.NowUnix += 60
	n.LayAnew("m-1", 8)
	statements := must(state.GetMeter(n.Store, "m-1")).GetStatements()
	right := must(record.Parse(n.Store.Leaves[statements[len(statements)-1]]))
	correction := n.Correction("m-1", statements[0])
	correction.Parameters = record.ToEnvelope(right.GetStatement()).Digest().Bytes()
	n.Accept(n.Sign(correction, statetest.Body()))
	b := n.BundleWithStanding(index)
	encoded := must(receipt.BuildBundle(b))
	writer := func() *noticeWriter {
		return &noticeWriter{dir: t.TempDir(), page: "https://radar.example/check/", zone: time.UTC, reissue: true,
			stale: math.MaxInt64, trust: n.Trust(), reveals: must(objections.Of(nil)), runner: heightRunner{},
			modules: map[digest.Digest][]byte{n.Algorithm: algorithm.Module}, fetchEquivocations: noEquivocations,
			replica: &fixedReplica{answer: &ledgerv1.GetBundleResponse{Bundle: encoded, RegisterProof: n.RegisterProof(b)}}}
	}
	l := listRow{meter: "m-1", counter: 1}
	reveal := revealOf(t, must(receipt.ParseMeasurement(n.Store.Leaves[index])).Sample, index+10)
	for cause, spoil := range map[string]func(*noticeWriter){
		"--module":    func(w *noticeWriter) { w.modules = nil },
		"--stale":     func(w *noticeWriter) { w.stale = math.MinInt64 },
		"Test signal": func(w *noticeWriter) { w.reveals = must(objections.Of([]receipt.Stated{reveal})) },
		"could not be ruled out": func(w *noticeWriter) {
			w.replica = &fixedReplica{answer: &ledgerv1.GetBundleResponse{Bundle: encoded}}
		},
	} {
		w := writer()
		spoil(w)
		row := w.process(t.Context(), l)
		if row.Status != statusWithheld || !strings.Contains(row.Reason, cause) || len(must(os.ReadDir(w.dir))) > 0 {
			t.Errorf("got %s: %s; want no folder, because of %q", row.Status, row.Reason, cause)
		}
	}

	// A recheck takes the module from the case file, and keeps what a clerk has added to it.
	w := writer()
	path := filepath.Join(w.dir, w.process(t.Context(), l).Folder, caseFile)
	added := must(receiptcheck.PackCase(map[string][]byte{"letter.pdf": {1}}, time.Time{}, readCase(path)))
	must(0, os.WriteFile(path, added, 0o600))
	w.modules = nil
	w.reissued = must(findReissued(w.dir))
	if row := w.process(t.Context(), l); row.Status != statusReissued {
		t.Fatalf("got %s: %s", row.Status, row.Reason)
	}
	if others := readCase(path).Others; !slices.Contains(others, "letter.pdf") {
		t.Errorf("the case file has only %q", others)
	}
}

func TestALostReplicaIsAskedOnce(t *testing.T) {
	replica := &fixedReplica{err: &base.UnreachedError{Address: "replica.example:7401", Silent: true}}
	w := &noticeWriter{replica: replica}
	for counter := range uint64(3) {
		if row := w.process(t.Context(), listRow{meter: "m-1", counter: counter + 1}); row.exit != base.ExitFailed {
			t.Errorf("got %+v, want a failure", row)
		}
	}
	if replica.calls != 1 {
		t.Errorf("%d calls, want 1", replica.calls)
	}
}
