package audit_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/receipt"
)

func TestB6_ACopyThatEndsUnderReplacedKeysIsMarked(t *testing.T) {
	n := honest(t)
	kept, err := n.Trust().Extend(n.Store.Head().Size, n.Trust().Newest().Policy)
	if err != nil {
		t.Fatal(err)
	}
	for _, replaced := range []bool{false, true} {
		o := options(n)
		if o.Trust = kept; replaced {
			o.Trust = n.RetiredTrust()
		}
		for _, name := range []string{"from genesis", "resumed"} {
			r := run(t, copyOf(n), o)
			if r.Verdict != receipt.Verified || strings.HasPrefix(r.String(), "Not confirmed") != replaced {
				t.Errorf("%s, replaced %t:\n%s", name, replaced, r)
			}
			o.Resume = reread(t, r.State)
		}
	}
}
