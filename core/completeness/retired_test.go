package completeness_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
)

func TestB6_OneFileWithReplacedSignersMarksThePeriod(t *testing.T) {
	n := ledger(t)
	encoded, err := completeness.Build(file(t, n, "m-1", 3, 4, 3, 4))
	if err != nil {
		t.Fatal(err)
	}
	current := verify(t, n, file(t, n, "m-1", 1, 2, 1, 2))
	r := completeness.Join([]*completeness.Result{current, completeness.Verify(encoded, n.RetiredTrust())})
	if current.Unconfirmed != "" || r.Verdict != receipt.Verified || !strings.HasPrefix(r.String(), "Not confirmed") {
		t.Errorf("current keys:\n%s\nboth files:\n%s", current, r)
	}
}
