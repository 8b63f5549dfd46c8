package client

import (
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func TestFollowAllFetchesNoBundle(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	f := followAll(w, w.open(), "")
	for counter := range uint64(3) {
		w.do(func(n *statetest.Network) { n.Register(fmt.Sprint("other-", counter)) })
		w.certify(w.capture("a", 1)...)
		w.publish()
		f.want(counter + 1)
	}
	for _, r := range w.replicas {
		if n := r.bundleCalls.Load(); n != 0 {
			t.Errorf("a replica served %d bundles", n)
		}
	}
}

// Measurements derives each reading from a bundle. A follower must give the same, whether it has just loaded the
// statements or has added them block by block.
func TestFollowingAgreesWithTheBundles(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for seed := range uint64(4) {
		w := newWorld(t, statetest.Options{})
		random := rand.New(rand.NewPCG(seed, 0))
		c := w.open()
		running := new(blockSource)
		for step := range 48 {
			meter := []string{"a", "b"}[random.IntN(2)]
			w.do(func(n *statetest.Network) {
				n.NowUnix += 60
				measureTwice(n, w.meters[meter])
				change(n, w.meters[meter], random)
			})
			if step%16 != 15 {
				continue
			}
			w.publish()
			want := w.readingsFromBundles(c)
			w.compare(w.readSource(c, running), want)
			w.compare(c.CatchUp(t.Context(), AllMeters, ""), want)
			w.compare(func(yield func(*Measurement, error) bool) {
				c.CatchUp(t.Context(), "a", "")(yield)
				c.CatchUp(t.Context(), "b", "")(yield)
			}, want)
			for _, m := range want {
				seen[string(m.Assessment.Outcome)] = true
				seen["table"] = seen["table"] || m.Considered.Table != nil && m.Considered.Table.ReplacedFrom != ""
				seen["absent table"] = seen["absent table"] || m.Considered.AbsentTable() != ""
				for _, o := range m.Assessment.Objections {
					seen[string(o.ID)] = true
				}
			}
		}
	}
	for _, kind := range []any{"table", "absent table", receipt.OutcomeUnchallenged, receipt.CanaryRevealed,
		receipt.MeterSuspended, receipt.MeterSealBroken, receipt.ModuleSuspended, receipt.MeterDoubted,
		receipt.ModuleDoubted, receipt.ParametersDoubted, receipt.ParametersCorrected} {
		if !seen[fmt.Sprint(kind)] {
			t.Errorf("no history has the case %q", kind)
		}
	}
}

func TestFollowAllForgetsDroppedStatements(t *testing.T) {
	t.Parallel()
	for _, laterBlocks := range []int{0, 5} { // the new history is shorter or longer than the dropped one
		w := newWorld(t, statetest.Options{})
		w.certify(w.capture("a", 1)...)
		recoverLedger := w.backUp()
		w.do(func(n *statetest.Network) { n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body())) })
		w.do(func(n *statetest.Network) { n.Register("c") })
		w.publish()
		c := w.open()
		running := new(blockSource)
		check := func(want receipt.Outcome) {
			if got := w.pull(w.readSource(c, running)).want(1).Assessment.Outcome; got != want {
				t.Errorf("the outcome is %s, want %s", got, want)
			}
		}
		check(receipt.OutcomeContested)

		recoverLedger()
		for range laterBlocks {
			w.certify(w.capture("b", 1)...)
		}
		w.publish()
		check(receipt.OutcomeUnchallenged)
	}
}

// readingsFromBundles returns all measurements by index.
func (w *world) readingsFromBundles(c *Client) map[uint64]*Measurement {
	w.Helper()
	all := map[uint64]*Measurement{}
	for meter := range w.meters {
		for m, err := range c.Measurements(w.Context(), meter, time.Time{}, time.Time{}) {
			w.must(err)
			all[m.Index] = m
		}
	}
	return all
}

// readSource reads all measurements again from a source, which keeps its statements.
func (w *world) readSource(c *Client, from *blockSource) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		from.at = nil
		c.subscribe("", "", yield, func(s *subscription) error {
			s.source = from
			_, err := s.readToEnd(w.patience(), &c.replicas, untilTimeout)
			return err
		})
	}
}

// compare checks that a sequence has the wanted readings.
func (w *world) compare(all iter.Seq2[*Measurement, error], want map[uint64]*Measurement) {
	w.Helper()
	left := len(want)
	for m, err := range all {
		w.must(err)
		got := m.Reading
		wanted := want[m.Index].Reading
		if !proto.Equal(got.Considered.Rules(), wanted.Considered.Rules()) {
			w.Errorf("record %d has table %v, want %v", m.Index, got.Considered.Rules(), wanted.Considered.Rules())
		}
		same := asJSON(got) == asJSON(wanted) && reflect.DeepEqual(got.Assessment, wanted.Assessment) &&
			reflect.DeepEqual(got.Fields, wanted.Fields) &&
			got.Considered.AbsentTable() == wanted.Considered.AbsentTable()
		if !same {
			w.Fatalf("record %d:\n got %s\nwant %s", m.Index, asJSON(got), asJSON(wanted))
		}
		left--
	}
	if left != 0 {
		w.Errorf("got %d measurements, want %d", len(want)-left, len(want))
	}
}

func asJSON(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// measureTwice submits a meter's next sample, and then a second signing of its counter. The ledger may refuse both.
func measureTwice(n *statetest.Network, m *statetest.Meter) {
	second := m.Peek(func(h *sample.Header) { h.StatusFlags = 1 })
	for _, capture := range []*statetest.Capture{m.Capture(), second} {
		batch := n.Batch(capture)
		n.Submit(batch.Records(), batch.Raw)
	}
}

// change submits statements on a meter, its module or its table. The ledger may refuse them.
func change(n *statetest.Network, m *statetest.Meter, random *rand.Rand) {
	submit := func(statement proto.Message) {
		n.Submit([][]byte{n.Sign(statement, statetest.Body())}, nil)
	}
	at := func(seconds int64) int64 { return (n.NowUnix + seconds) * statetest.Second }
	entry, _ := state.GetMeter(n.Store, m.ID)
	onMeter := record.SubjectMeter(m.ID)
	onModule := record.SubjectAlgorithm(n.Algorithm)

	switch random.IntN(10) {
	case 0:
		submit(&recordv1.MeterStatus{Header: n.Header(onMeter), MeterId: m.ID,
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: at(-200)})
		submit(&recordv1.MeterStatus{Header: n.Header(onMeter), MeterId: m.ID,
			Action: recordv1.MeterAction_METER_ACTION_RESUME, EffectiveAtUnixNano: at(0)})
	case 1:
		submit(&recordv1.AlgorithmStatus{Header: n.Header(onModule), Algorithm: n.Algorithm.Bytes(),
			Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND, EffectiveAtUnixNano: at(-200)})
		submit(&recordv1.AlgorithmStatus{Header: n.Header(onModule), Algorithm: n.Algorithm.Bytes(),
			Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME, EffectiveAtUnixNano: at(0)})
	case 2:
		submit(n.BrokenSeal(m.ID, at(-200)))
		submit(n.Reverification(m.ID, nil))
	case 3, 4:
		subjects := []string{onMeter, onModule, record.SubjectStatement(digest.Digest(entry.GetRegistration()))}
		submit(n.Doubt(subjects[random.IntN(len(subjects))],
			&recordv1.CaptureSpan{FromUnixNano: at(-600), UntilUnixNano: at(0)}))
	case 5:
		parameters := n.Parameters(m.ID, at(30))
		parameters.NationalTable = []string{"br", "absent"}[random.IntN(2)]
		submit(parameters)
	case 6:
		submit(n.Table("br"))
	case 7:
		parameters := n.Parameters(m.ID, at(30))
		parameters.NationalTable = "br"
		submit(parameters)
		entry, _ = state.GetMeter(n.Store, m.ID)
		correction := n.Correction(m.ID, entry.GetRegistrationIndex())
		correction.Parameters = entry.GetLast().GetDigest()
		submit(correction)
	case 8:
		submit(n.Correction(m.ID, entry.GetLast().GetIndex()))
	case 9:
		recordCanary(n, fmt.Sprint("test-", n.NowUnix), m.Capture())
	}
}
