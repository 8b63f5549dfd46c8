package fuel

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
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

// golden is the digest of the instrumented form of a module with globals, data,
// a loop and stores. A change of it changes fuel or its bookkeeping: a new
// profile version, unless fuel stays the same.
const golden = "0e8a485a1a4acb1a84c7e6f171fb5f1d1cd8dd638b869339104586ba8c95da69"

func sample() []byte {
	m := w.WithMeasure([]byte{w.I64})
	m.AddGlobal(w.I64, w.I64Const(-1))
	m.AddGlobal(w.I32, w.I32Const(-2))
	m.Globals = append(m.Globals, w.Global{Type: w.I32, Mutable: 0, Init: w.Cat(w.I32Const(5), w.End)})
	m.Data = []w.Data{{Offset: 64, Bytes: []byte("data")}}
	m.Functions[w.Measure].Body = w.Cat(
		w.Block(0x03, w.Void, w.Get(0), w.Get(1), w.Store(0x37, 3, 128), w.Get(0), w.I32Const(1), w.Op(0x6b), w.Tee(0),
			w.Idx(0x0d, 0)),
		w.I32Const(0), w.I32Const(1), w.Store(0x3a, 0, 0), w.I32Const(8), w.End)
	return m.Encode()
}

func TestInstrumentGolden(t *testing.T) {
	in := Instrument(check(t, sample()))
	if got := sha256.Sum256(in.Binary); hex.EncodeToString(got[:]) != golden {
		t.Errorf("instrumented module has digest %x, want %s", got, golden)
	}
	if again := Instrument(check(t, sample())); !bytes.Equal(again.Binary, in.Binary) {
		t.Error("two instrumentations of one module differ")
	}
	want := []State{{Export: "lacre.global.0", Init: 1<<64 - 1}, {Export: "lacre.global.1", Init: 1<<32 - 2}}
	if !slices.Equal(in.State, want) {
		t.Errorf("state %v, want %v", in.State, want)
	}
}
