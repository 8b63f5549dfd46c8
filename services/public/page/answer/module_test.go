package answer

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

func TestAnOfferedModuleNeverRefutesABundle(t *testing.T) {
	b, err := receipt.ParseBundle(read(t, "measurement.bundle"))
	if err != nil {
		t.Fatal(err)
	}
	module := b.GetModule()
	b.Module = nil
	bare, err := receipt.BuildBundle(b)
	if err != nil {
		t.Fatal(err)
	}
	trusted := read(t, "trust.bundle")
	for _, wrong := range [][]byte{nil, {}, module[1:], make([]byte, receipt.MaxModuleBytes+1)} {
		a := Check(Question{Content: bare, Trust: trusted, Module: wrong})
		if a.Report.Verdict != receipt.Verified || a.UsedModule || a.NeededModule != digest.Plain(module).String() {
			t.Errorf("with %d wrong bytes: %+v", len(wrong), a)
		}
	}
	a := Check(Question{Content: bare, Trust: trusted, Module: module})
	if a.Report.Step(receipt.StepModule).Verdict != receipt.Verified || !a.UsedModule || a.NeededModule != "" {
		t.Errorf("with the right module: %+v", a)
	}
	if a := Check(Question{Content: bare}); a.NeededModule != "" {
		t.Error("a bundle that is not verified asks for a download")
	}
}
