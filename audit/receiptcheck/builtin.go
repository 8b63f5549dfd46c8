package receiptcheck

import (
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// BuiltIn looks up a module's schema in the instrument registry, including older
// versions. It can be used as Options.Schema.
func BuiltIn(module digest.Digest) (*approval.Schema, string) {
	_, known := instrument.ByModule(module)
	if known == nil {
		return nil, ""
	}
	schema := approval.SchemaOf(known.Definition)
	return &schema, fmt.Sprintf("according to the built-in module %s %s", known.Name, known.Version)
}

// withBuiltInModule adds the module to a bundle that lacks only that for a re-execution, if the instrument registry has
// a module with the claimed digest. It returns any other bundle unchanged, including a malformed one.
func withBuiltInModule(bundle []byte) []byte {
	b, err := receipt.ParseBundle(bundle)
	if err != nil || len(b.GetModule()) > 0 || len(b.GetRawVector()) == 0 {
		return bundle
	}
	_, known := instrument.ByModule(Claimed(bundle))
	if known == nil {
		return bundle
	}
	complete, err := WithModule(bundle, known.Bytes())
	if err != nil { // the bundle would be too large; the report shows that it was not re-executed
		return bundle
	}
	return complete
}
