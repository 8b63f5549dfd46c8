package witness_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/witness"
)

func TestB6_AWitnessedTextWithReplacedSignersIsMarked(t *testing.T) {
	n := receipttest.Found(t, receipttest.Height(1))
	p, err := witness.ParsePolicy(policy(t))
	if err != nil {
		t.Fatal(err)
	}
	_, signatures := witnessed(t, "w-1", "w-2")
	text := signatures.Behind(n.Newest().Text())
	before, after := witness.Verify(text, n.Trust(), p), witness.Verify(text, n.RetiredTrust(), p)
	if before.Unconfirmed != "" || after.Verdict != before.Verdict ||
		!strings.HasPrefix(after.String(), "Not confirmed") {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}
