package receiptcheck

import (
	"bytes"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
)

// Signatures of witnesses behind a receipt do not make it a forgery, and do not save one.
func TestWitnessedReceiptIsNotRefuted(t *testing.T) {
	result, err := abi.EncodeOutput(abi.Output{Values: []int64{80}})
	if err != nil {
		t.Fatal(err)
	}
	n := receipttest.Found(t, receipttest.Algorithm{Module: []byte("a module"),
		Schema: approval.Schema{Values: []approval.Field{{Name: "speed", Unit: "km/h"}}},
		Run:    func([]byte, uint64) ([]byte, uint64) { return result, 1 }})
	n.Register("m-1")
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 5)})[0]
	log, err := tlog.SignLog(statetest.Key("feeder"), n.Newest().Checkpoint)
	if err != nil {
		t.Fatal(err)
	}
	s, err := witness.New(log, nil)
	if err != nil {
		t.Fatal(err)
	}
	plain := n.Receipt(index)
	forged := bytes.Replace(plain, []byte("\nindex "), []byte("\nindex 1"), 1)
	for _, c := range []struct {
		name    string
		content []byte
		want    receipt.Verdict
	}{
		{"a receipt", plain, receipt.Verified},
		{"a witnessed one", s.Behind(plain), receipt.Undecidable},
		{"one saved as Windows-1252", bytes.ReplaceAll(plain, []byte("\u2014"), []byte{0x97}), receipt.Undecidable},
		{"one saved as ASCII", bytes.ReplaceAll(plain, []byte("\u2014"), []byte("?")), receipt.Undecidable},
		{"a forged one saved as Windows-1252", bytes.ReplaceAll(forged, []byte("\u2014"), []byte{0x97}), receipt.Refuted},
		{"a forged one", s.Behind(forged), receipt.Refuted},
	} {
		v, err := Verify(File{Name: c.name, Content: c.content}, Options{Trust: n.Trust()})
		if err != nil {
			t.Fatal(err)
		}
		if v.Verdict != c.want || c.want == receipt.Undecidable && !strings.Contains(v.Conclusion, "lacre witness verify") {
			t.Errorf("%s is %s, want %s: %s", c.name, v.Verdict, c.want, v.Conclusion)
		}
	}
}
