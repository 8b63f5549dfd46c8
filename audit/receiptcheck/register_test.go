package receiptcheck_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
)

func TestRegisterFileCompletesAStanding(t *testing.T) {
	must := func(content []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	const vectors = "../../core/testdata/receipts/register."
	standing, register := must(os.ReadFile(vectors+"bundle")), must(os.ReadFile(vectors+"bundle.register"))
	trusted, err := trust.Parse(must(os.ReadFile(vectors + "trust")))
	if err != nil {
		t.Fatal(err)
	}
	b, err := receipt.ParseBundle(standing)
	if err != nil {
		t.Fatal(err)
	}
	b.Standing.Algorithm = nil
	withheld := must(receipt.BuildBundle(b))
	b.Standing = nil
	bundle, text := must(receipt.BuildBundle(b)), b.GetReceipt()
	damaged := slices.Clone(register)
	damaged[len(damaged)-1] ^= 1

	for name, c := range map[string]struct {
		file, standing, register []byte
		whole                    bool
		unused                   string
	}{
		"a receipt":              {text, standing, register, true, ""},
		"a bundle":               {bundle, standing, register, true, ""},
		"a bundle with standing": {standing, nil, register, true, ""},
		"no register file":       {text, standing, nil, false, ""},
		"no standing file":       {text, nil, register, false, ""},
		"a damaged proof":        {text, standing, damaged, false, "r is not used: the proof of the register gives"},
		"another kind of file":   {text, standing, text, false, "r is not used: want the line"},
		"an empty file":          {text, standing, []byte{}, false, "r is not used: want the line"},
		"a withheld withdrawal":  {text, withheld, register, false, "r proves that statements were left out"},
	} {
		v, err := receiptcheck.Verify(receiptcheck.File{
			Name: "f", Content: c.file,
			Beside:   func() (string, []byte, error) { return "s", c.standing, nil },
			Register: func() (string, []byte, error) { return "r", c.register, nil },
		}, receiptcheck.Options{Trust: trusted})
		if err != nil {
			t.Fatal(err)
		}
		whole := v.Summary.Standing != nil && v.Summary.Standing.Whole
		if v.Verdict != receipt.Verified || whole != c.whole || !strings.HasPrefix(v.Unused, c.unused) ||
			c.unused == "" && v.Unused != "" {
			t.Errorf("%s: %v, whole is %t, unused is %q", name, v.Verdict, whole, v.Unused)
		}
	}

	_, err = receiptcheck.Verify(receiptcheck.File{Name: "r", Content: register}, receiptcheck.Options{})
	if unknown := (*receiptcheck.UnknownError)(nil); !errors.As(err, &unknown) ||
		!strings.Contains(unknown.What, "register proof") {
		t.Errorf("a register file alone: %v", err)
	}
}
