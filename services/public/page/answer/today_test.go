package answer

import (
	"encoding/json"
	"testing"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Whatever the server responds, a contested record neither becomes usable nor is called forged.
func FuzzTodaysLedger(f *testing.F) {
	var today todaysLedger
	today.Files.Bundle = read(f, "standing.bundle")
	b, err := receipt.ParseBundle(today.Files.Bundle)
	if err != nil {
		f.Fatal(err)
	}
	r, err := receipt.Parse(b.GetReceipt())
	if err != nil {
		f.Fatal(err)
	}
	tree := r.Proof.Certificate.Checkpoint
	today.Certificate = r.Proof.Certificate.Text()
	today.Prefixes = []receiptcheck.Prefix{{Size: tree.Size, Root: tree.Root}}
	honest, err := json.Marshal(today)
	if err != nil {
		f.Fatal(err)
	}
	trusted := read(f, "trust.bundle")
	outcome := func(response []byte) receipt.Outcome {
		return Check(Question{Content: b.GetReceipt(), Trust: trusted, Current: response, Reassess: true}).Assessment.Outcome
	}
	if got := outcome(honest); got != receipt.OutcomeContested {
		f.Fatalf("the honest response gives %s, want contested", got)
	}
	f.Add(honest)
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, response []byte) {
		if got := outcome(response); got != receipt.OutcomeContested && got != receipt.OutcomeUnknown {
			t.Errorf("got %s, want contested or unknown", got)
		}
	})
}
