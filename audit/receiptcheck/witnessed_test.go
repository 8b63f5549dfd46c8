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
	for _, dash := range []string{"\x97", "?", "\u00e2\u20ac\u201d"} { // nor does an editor's encoding
		for want, content := range map[receipt.Verdict][]byte{receipt.Undecidable: plain, receipt.Refuted: forged} {
			saved := bytes.ReplaceAll(content, []byte("\u2014"), []byte(dash))
			if v, err := Verify(File{Content: saved}, Options{Trust: n.Trust()}); err != nil || v.Verdict != want {
				t.Errorf("with %q for the dash: %+v, %v; want %s", dash, v, err, want)
			}
		}
	}
	for _, c := range []struct {
		name    string
		content []byte
		want    receipt.Verdict
	}{
		{"a receipt", plain, receipt.Verified},
		{"a witnessed one", s.Behind(plain), receipt.Undecidable},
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
