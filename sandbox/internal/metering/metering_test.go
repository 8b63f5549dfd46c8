package metering

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func check(t testing.TB, module []byte) *profile.Module {
	t.Helper()
	m, err := profile.Check(module)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestChargesOfRegions fixes the weights by hand: they are part of lacre/1.
func TestChargesOfRegions(t *testing.T) {
	zero, drop := w.I32Const(0), w.Op(0x1a)
	cases := []struct {
		name   string
		locals []byte
		body   []byte
		want   []uint64
	}{
		// 8 for the call, 1 for the parameter, then the instructions.
		{"constant and end", nil, w.Cat(zero, w.End), []uint64{8 + 1 + 2}},
		{"locals are cleared", []byte{w.I32, w.I64, w.I64}, w.Cat(zero, w.End), []uint64{8 + 4 + 2}},
		{"load and store", nil, w.Cat(zero, zero, w.Store(0x28, 0, 0), w.Store(0x36, 0, 0), zero, w.End),
			[]uint64{9 + 4 + 4 + 4}},
		{"division", nil, w.Cat(zero, zero, w.Op(0x6d), zero, w.Op(0x70), w.End), []uint64{9 + 3 + 32 + 1}},
		{"64-bit division", nil, w.Cat(w.I64Const(1), w.I64Const(1), w.Op(0x7f), w.I64Const(1), w.Op(0x82), w.Op(0xa7),
			w.End), []uint64{9 + 3 + 32 + 2}},
		{"multiplication is not division", nil, w.Cat(zero, zero, w.Op(0x6c), w.End), []uint64{9 + 4}},
		{"call", nil, w.Cat(w.Call(0), w.End), []uint64{9 + 8 + 1}},
		{"br_table", nil, w.Cat(zero, zero, []byte{0x0e, 0, 0}, w.End), []uint64{9 + 2 + 4 + 1}},
		{"both arms", nil, w.Cat(zero, w.Block(0x04, w.Void, zero, drop, w.Op(0x05), zero, drop), zero, w.End),
			[]uint64{9 + 1 + 1 + 2 + 1 + 2 + 1 + 2}},
		{"loops", nil, w.Cat(
			w.Block(0x03, w.Void, zero, drop, // loop, 2, end
				w.Block(0x03, w.Void, w.Op(0x01)),  // loop, 1, end
				w.Block(0x02, w.Void, zero, drop)), // 4
			w.Block(0x03, w.Void), // loop, end
			zero, w.End), []uint64{9 + 2, 2 + 2 + 4, 3, 2}},
		{"loop in an if", nil, w.Cat(zero, w.Block(0x04, w.Void, w.Block(0x03, w.Void), zero, drop), zero, w.End),
			[]uint64{9 + 1 + 1 + 2 + 1 + 2, 2}},
	}
	for _, c := range cases {
		m := check(t, w.WithMeasure(c.locals, c.body).Encode())
		if got := charges(m, w.Measure); !slices.Equal(got, c.want) {
			t.Errorf("%s: charges %v, want %v", c.name, got, c.want)
		}
	}
}

// FuzzInstrument: every generated module can be instrumented, and charges are
// positive. That the result is valid and equivalent is FuzzEngines' business.
func FuzzInstrument(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte("the quick brown fox jumps over the lazy dog"))
	f.Fuzz(func(t *testing.T, seed []byte) {
		m, err := profile.Check(w.Generate(seed))
		if err != nil {
			return
		}
		rewritten := Rewrite(m, Form{})
		if len(rewritten) <= len(m.Bytes())-len("lacre.module")-20 || len(States(m)) != 4 {
			t.Fatalf("%d bytes became %d, state %v", len(m.Bytes()), len(rewritten), States(m))
		}
		for i := range m.Functions() {
			for _, c := range charges(m, i) {
				if c == 0 {
					t.Fatalf("function %d has a free region", i)
				}
			}
		}
	})
}
