package receipt_test

// The vectors and the model of standing check verdicts and outcomes. These tests check the explanations: each file in
// testdata has the lines by which a case differs from an ordinary measurement.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// lenient accepts every signature, which saves most of these tests' time.
type lenient struct{}

func (lenient) Verify(signature.Kind, signature.Key, []byte, []byte) bool { return true }

var (
	digestText = regexp.MustCompile(`[0-9a-f]{16,}|[0-9a-f]{8}\.\.`)
	treeLines  = regexp.MustCompile(`^(ledger|certified|verified +(inclusion|certificate|canonical))`)
)

// A transcript collects the lines of each case that the first case lacks.
type transcript struct {
	strings.Builder
	first []string
}

func (tr *transcript) add(title, text string) {
	text = digestText.ReplaceAllString(text, "HASH")
	lines := slices.DeleteFunc(strings.SplitAfter(text, "\n"), treeLines.MatchString)
	fmt.Fprintf(tr, "# %s (%+d lines)\n", title, len(lines)-len(tr.first))
	for _, line := range lines {
		if !slices.Contains(tr.first, line) {
			tr.WriteString(line)
		}
	}
	if tr.first == nil {
		tr.first = lines
	}
}

// A scene is a ledger with one measurement, a day after its capture.
type scene struct {
	*receipttest.Network
	index    uint64
	captured int64
	onMeter  []uint64 // the registration and the verification
}

func newScene(t *testing.T) *scene {
	s := new(scene)
	s.Network, s.index = measuredUnder(t, 6, func(n *receipttest.Network) {
		n.Verifier = lenient{}
		n.NowUnix += 60
		s.captured = n.NowUnix * statetest.Second
	})
	s.onMeter = statementsOf(t, s.Network, "m-1")
	return s
}

func (s *scene) clone() *scene {
	c := *s
	c.Network = new(*s.Network)
	c.Network.Network = s.Clone(s.TB)
	return &c
}

func (s *scene) record(m proto.Message) uint64 { return s.Accept(s.Sign(m, statetest.Body())) }

func (s *scene) digestOf(index uint64) []byte {
	return record.ToEnvelope(must(record.Parse(s.Store.Leaves[index])).GetStatement()).Digest().Bytes()
}

// explain returns everything that the package prints about a bundle.
func (s *scene) explain(b *recordv1.Bundle, proof []byte) string {
	v := receipt.Verifier{Trust: s.Trust(), Runner: runner{}, Signatures: lenient{}}
	c, report := v.BundleWithRegister(must(receipt.BuildBundle(b)), proof)
	if c == nil || report.Verdict == receipt.Refuted {
		return report.String()
	}
	summary := receipt.Describe(c.Receipt, c)
	summary.Recalculated = v.Recalculate(c, c.Lives)
	a := summary.Assess(&report)
	text := fmt.Sprintln(report.String()+summary.String()+a.Headline, a.Caveats, summary.Figure(a.Use))
	for _, outcome := range a.Also {
		text += a.Line(outcome, nil) + "\n"
	}
	for _, o := range a.Objections {
		text += fmt.Sprintf("%s of %q from %q until %q\n", o.ID, o.Of, o.From, o.Until)
	}
	return text
}

func (s *scene) bundle() *recordv1.Bundle {
	b := s.BundleWithStanding(s.index)
	b.Module = s.Module
	return b
}

// correct records other parameters, and corrects the registration to them.
func (s *scene) correct(change func(*recordv1.MeterParameters)) (right uint64) {
	p := s.Parameters("m-1", s.NowUnix*statetest.Second)
	change(p)
	right = s.record(p)
	c := s.Correction("m-1", s.onMeter[0])
	c.Parameters = s.digestOf(right)
	s.record(c)
	return right
}

func (s *scene) moduleStatus(action string, at int64, successor []byte) *recordv1.AlgorithmStatus {
	return &recordv1.AlgorithmStatus{Header: s.Header(record.SubjectAlgorithm(s.Algorithm)),
		Algorithm: s.Algorithm.Bytes(), EffectiveAtUnixNano: at, Successor: successor,
		Action: recordv1.AlgorithmAction(recordv1.AlgorithmAction_value["ALGORITHM_ACTION_"+action])}
}

func offset(n int64) func(*recordv1.MeterParameters) {
	return func(p *recordv1.MeterParameters) { p.Parameters = []int64{n} }
}

var laterEvents = []struct {
	title  string
	happen func(*scene)
}{
	{"nothing", func(*scene) {}},
	{"a suspension that ended", func(s *scene) {
		act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_SUSPEND, s.captured)
		act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_RESUME, s.captured+1)
	}},
	{"a broken seal", func(s *scene) { s.record(s.BrokenSeal("m-1", 0)) }},
	{"a new seal", func(s *scene) {
		s.record(s.BrokenSeal("m-1", s.captured-1))
		s.record(s.Reverification("m-1", nil))
	}},
	{"a new key, and a suspension", func(s *scene) {
		act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0)
		s.record(s.Reverification("m-1", statetest.Key("new")))
		act(s.Network, "m-1", recordv1.MeterAction_METER_ACTION_SUSPEND, s.captured+1)
	}},
	{"a removed verification", func(s *scene) { s.record(s.Correction("m-1", s.onMeter[1])) }},
	{"a shorter verification", func(s *scene) {
		c := s.Correction("m-1", s.onMeter[1])
		c.Verification = &recordv1.Verification{Certificate: "right", ValidFromUnixNano: s.captured,
			ValidUntilUnixNano: s.NowUnix * statetest.Second}
		s.record(c)
	}},
	{"a corrected description", func(s *scene) { s.record(s.Correction("m-1", s.onMeter[0])) }},
	{"corrected parameters", func(s *scene) { s.correct(offset(1007)) }},
	{"parameters that the module refuses", func(s *scene) { s.correct(offset(-99_000)) }},
	{"dropped parameters", func(s *scene) { s.record(s.Correction("m-1", s.correct(offset(8)))) }},
	{"a corrected rate", func(s *scene) { s.correct(func(p *recordv1.MeterParameters) { p.SampleRateMillihertz++ }) }},
	{"a corrected site", func(s *scene) {
		s.correct(func(p *recordv1.MeterParameters) { p.Site = &recordv1.Site{Name: "Macapá", LongitudeE7: -51e7} })
	}},
	{"doubts", func(s *scene) {
		doubtMeter(s.Network)
		s.record(s.Doubt("meter/m-1"))
		doubtSinceGenesis(s.Network, record.SubjectAlgorithm(s.Algorithm))
		s.record(s.Doubt(fmt.Sprintf("statement/%x", s.digestOf(s.onMeter[1])),
			&recordv1.CaptureSpan{FromUnixNano: s.captured, UntilUnixNano: s.captured + 1}))
	}},
	{"a suspended module", func(s *scene) { s.record(s.moduleStatus("SUSPEND", s.captured, nil)) }},
	{"a withdrawal", func(s *scene) { s.record(s.moduleStatus("WITHDRAW", 0, nil)) }},
	{"a cancelled supersession", func(s *scene) {
		s.record(s.moduleStatus("SUPERSEDE", (s.NowUnix+99)*statetest.Second, s.ApproveAnother("next").Bytes()))
		s.record(s.moduleStatus("SUPERSEDE", 0, nil))
	}},
	{"a later table", func(s *scene) { s.record(sumTable(s.Network.Network, "br")) }},
}

func TestWordingOfLaterStatements(t *testing.T) {
	initial := newScene(t)
	var whole, alone transcript
	for _, event := range laterEvents {
		s := initial.clone()
		event.happen(s)
		b := s.bundle()
		whole.add(event.title, s.explain(b, s.RegisterProof(b)))
		b.Standing = nil
		alone.add(event.title, s.explain(b, nil))
	}
	golden.Text(t, "statements.txt", whole.String())
	golden.Text(t, "statements-without-standing.txt", alone.String())
}

func TestWordingOfMissingParts(t *testing.T) {
	s := newScene(t)
	s.correct(offset(1007))
	s.record(s.moduleStatus("SUSPEND", s.captured+1, nil))
	doubtSinceGenesis(s.Network, fmt.Sprintf("statement/%x", s.digestOf(0)))
	var tr transcript
	b := s.bundle()
	proof := s.RegisterProof(b)
	tr.add("nothing", s.explain(b, nil))
	for _, m := range []proto.Message{b.Standing, b} {
		for _, f := range fieldsOf(m) {
			if saved := proto.Clone(m).ProtoReflect(); saved.Has(f) && f.Name() != "receipt" {
				m.ProtoReflect().Clear(f)
				tr.add(string(f.Name()), s.explain(b, nil))
				m.ProtoReflect().Set(f, saved.Get(f))
			}
		}
	}
	for i := range b.Standing.Blocks {
		b := s.bundle()
		b.Standing.Blocks = slices.Delete(b.Standing.Blocks, i, i+1)
		tr.add(fmt.Sprint("block header ", i), s.explain(b, nil))
		tr.add("the same with the register", s.explain(b, proof))
	}
	for _, p := range laterStatements(b) {
		moved := without(b, p.GetIndex())
		tr.add(fmt.Sprint("record ", p.GetIndex(), ", with the register"), s.explain(moved, proof))
		moved.Standing.Others = []*recordv1.ProvenRecord{p}
		tr.add("the same, listed as unrelated", s.explain(moved, nil))
	}
	golden.Text(t, "missing.txt", tr.String())
}

func TestWordingOfBrokenChains(t *testing.T) {
	initial := newScene(t)
	doubtMeter(initial.Network)
	var tr transcript
	for _, m := range []receipt.StatementOnMeter{initial.Doubt("meter/m-1"), initial.BrokenSeal("m-1", 0),
		initial.moduleStatus("WITHDRAW", 0, nil)} {
		for _, c := range []struct {
			title  string
			change func(*recordv1.StatementHeader)
		}{
			{"a higher number", func(h *recordv1.StatementHeader) { h.Sequence++ }},
			{"another predecessor", func(h *recordv1.StatementHeader) { h.Predecessor[0]++ }},
			{"another network", func(h *recordv1.StatementHeader) { h.NetworkId[0]++ }},
			{"a second beginning", func(h *recordv1.StatementHeader) {
				h.Sequence = 1
				h.Predecessor = nil
			}},
		} {
			s := initial.clone()
			forged := proto.CloneOf(m)
			c.change(forged.GetHeader())
			smuggle(s.Network, s.Sign(m, statetest.Body()), s.Sign(forged, statetest.Body()))
			_, report := verifyWith(t, s.Network, s.bundle(), nil)
			tr.add(fmt.Sprintf("%T with %s", m, c.title), report.String())
		}
	}
	golden.Text(t, "chains.txt", tr.String())
}
