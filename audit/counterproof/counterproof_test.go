package counterproof

import (
	"bytes"
	"context"
	"encoding/json"
	"iter"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/sandbox"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// samplesAt is where a module finds the top of a pulse: behind the header with one parameter, sample 16 of channel 0.
const samplesAt = 32 + 8 + 2*16

// measuring gives one sample, more by some, as its value.
func measuring(more int64) []byte {
	return w.WithMeasure(nil,
		w.I32Const(w.OutputPtr), w.I64Const(1<<32), w.Store(0x37, 3, 0),
		w.I32Const(w.OutputPtr), w.I32Const(w.InputPtr), w.Store(0x32, 1,
			samplesAt), w.I64Const(more), w.Op(0x7c), w.Store(0x37, 3, 8),
		w.I32Const(16), w.End).Encode()
}

// refusing gives a refusal whatever the input.
func refusing() []byte {
	return w.WithMeasure(nil, w.I32Const(w.OutputPtr), w.I64Const(8), w.Store(0x37, 3, 0), w.I32Const(8), w.End).Encode()
}

func schema() approval.Schema {
	return approval.Schema{Parameters: []approval.Field{{Name: "offset", Unit: "1"}},
		Values: []approval.Field{{Name: "speed", Unit: "km/h", Scale: -1}}, Refusals: []approval.Refusal{{Code: 8,
			Name: "LOW_SNR"}}}
}

func ledger(t *testing.T) *receipttest.Network { return ledgerUnder(t, state.RecordVersion) }

func ledgerUnder(t *testing.T, recordVersion uint32) *receipttest.Network {
	t.Helper()
	engine, err := sandbox.NewEngine(t.Context(), sandbox.Config{InterpreterOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { engine.Close(context.Background()) })
	program, err := engine.Load(t.Context(), measuring(0))
	if err != nil {
		t.Fatal(err)
	}
	n := receipttest.FoundUnder(t, receipttest.Algorithm{Module: measuring(0), Parameters: []int64{7}, Schema: schema(),
		Run: func(input []byte, fuelLimit uint64) ([]byte, uint64) {
			result, err := program.Run(input, fuelLimit)
			if err != nil {
				panic(err)
			}
			return result.Output, result.FuelUsed
		}}, recordVersion)
	n.Register("m-1")
	n.Register("m-2")
	for _, height := range []int16{500, 600, 700} {
		n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(height, 5)},
			receipttest.Capture{Meter: "m-2", Samples: receipttest.Pulse(height, 5)})
	}
	return n
}

// source reads a ledger; lost is a record whose recording is gone.
type source struct {
	n    *receipttest.Network
	lost uint64
}

func (s source) Blocks(_ context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		for _, ref := range s.n.Store.Blocks[from:] {
			b := &audit.Block{Height: ref.Height, Certificate: s.n.Certificate(ref.Height)}
			for i, leaf := range s.n.Store.BlockLeaves(ref.Height) {
				index := ref.FirstIndex + uint64(i)
				raw := bytes.Clone(s.n.Raw(index))
				if index > 0 && index == s.lost {
					raw[0]++
				}
				b.Leaves, b.Raw = append(b.Leaves, leaf), append(b.Raw, raw)
			}
			if !yield(b, nil) {
				return
			}
		}
	}
}

func of(t *testing.T, n *receipttest.Network, module []byte, change func(*Options)) *Report {
	t.Helper()
	s := schema()
	o := Options{Trust: n.Trust(), Module: module, Schema: &s, Name: "other", Version: "1"}
	if change != nil {
		change(&o)
	}
	r, report, err := Of(t.Context(), source{n: n}, o)
	if err != nil || r == nil {
		t.Fatalf("%v\n%s", err, report)
	}
	return r
}

func TestDifferencesDoNotWrapAround(t *testing.T) {
	for _, c := range [][3]int64{{5, 7, -2}, {math.MaxInt64 - 1, -2, math.MaxInt64}, {-3, math.MaxInt64, math.MinInt64},
		{0, math.MinInt64, math.MaxInt64}, {-2, math.MinInt64, math.MaxInt64 - 1}} {
		if got := subtract(c[0], c[1]); got != c[2] {
			t.Errorf("%d minus %d is %d, want %d", c[0], c[1], got, c[2])
		}
	}
}

func TestCounterproof(t *testing.T) {
	n := ledger(t)
	if r := of(t, n, measuring(0), nil); r.Compared != 6 || r.Same != 6 || len(r.Cases) != 0 ||
		r.Recorded[0].Digest != r.Module.Digest {
		t.Errorf("the same module: %+v", r)
	}
	r := of(t, n, measuring(-12), nil)
	if r.Compared != 6 || r.Differ != 6 || r.Differences.Count != 6 ||
		!reflect.DeepEqual(r.Differences.Edges, []string{"-1.2", "-1.1"}) || r.Quantiles.P95 != "-1.2" ||
		len(r.Cases) != 6 || r.Cases[0].What() != "differs by -1.2 km/h" {
		t.Errorf("one that gives less: %+v", r)
	}
	r = of(t, n, refusing(), func(o *Options) { o.Meter = "m-2" })
	if r.Compared != 3 || r.RefusedHere != 3 || len(r.Reasons) != 1 || r.Reasons[0].Name != "LOW_SNR" ||
		r.Cases[2].Meter != "m-2" {
		t.Errorf("one that refuses: %+v", r)
	}
	r = of(t, n, measuring(0), func(o *Options) { o.Schema.Values[0].Name = "mass" })
	if r.Compared != 0 || r.Other != 6 {
		t.Errorf("a module of another instrument: %+v", r)
	}
}

// A recording that is not the signed one is the ledger's fault, and never a difference of software.
func TestChangedRecordingGivesNoCounterproof(t *testing.T) {
	n, s := ledger(t), schema()
	r, report, err := Of(t.Context(), source{n, n.Store.Head().FirstIndex + 1},
		Options{Trust: n.Trust(), Module: measuring(0), Schema: &s})
	if err != nil || r != nil || len(report.Findings) != 1 || report.Findings[0].Kind != audit.RawVectorAltered {
		t.Errorf("%+v, %v\n%s", r, err, report)
	}
}

func TestPublishedListHasEachOnce(t *testing.T) {
	n, dir := ledger(t), t.TempDir()
	for _, module := range [][]byte{measuring(1), refusing(), measuring(1)} {
		path, err := Publish(dir, of(t, n, module, nil))
		if err != nil {
			t.Fatal(err)
		}
		var r Report
		if b, err := os.ReadFile(path); err != nil || json.Unmarshal(b, &r) != nil || r.Format != Format {
			t.Errorf("%s: %v", path, err)
		}
	}
	var list List
	b, err := os.ReadFile(filepath.Join(dir, Folder, "index.json"))
	if err != nil || json.Unmarshal(b, &list) != nil || len(list.Reports) != 2 || list.Reports[0].Otherwise != 6 {
		t.Errorf("%+v, %v", list, err)
	}
}

// What was published stays: a report on one meter does not take the place of that on all.
func TestAPublishedReportStays(t *testing.T) {
	n, dir := ledger(t), t.TempDir()
	all, err := Publish(dir, of(t, n, measuring(1), nil))
	if err != nil {
		t.Fatal(err)
	}
	one, err := Publish(dir, of(t, n, measuring(1), func(o *Options) { o.Meter = "m-1" }))
	if err != nil || one == all {
		t.Errorf("%s took the place of %s: %v", one, all, err)
	}
}

// A module that gives no value, and says that it measured, has failed; the comparison has not.
func TestAModuleWithoutValues(t *testing.T) {
	nothing := w.WithMeasure(nil, w.I32Const(w.OutputPtr), w.I64Const(0), w.Store(0x37, 3, 0), w.I32Const(8),
		w.End).Encode()
	if r := of(t, ledger(t), nothing, nil); r.Compared == 0 || r.Same+r.Differ > 0 && r.RefusedHere == 0 {
		t.Errorf("%+v", r)
	}
}
