package statement

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
)

// Decode returns the protobuf message of a statement. It does not support approvals.
func Decode(e *envelope.Envelope) (proto.Message, error) { return fieldtree.Decode(e) }

// Text calls TextBy with the schemas of the built-in modules.
func Text(e *envelope.Envelope) (string, error) { return TextBy(e, BuiltIn) }

// TextBy formats a statement for its signer. It shows every encoded field exactly once, and adds only the
// names and units of parameters. It returns an error if the statement is not in canonical form or has an
// unknown type.
func TextBy(e *envelope.Envelope, schemas Schemas) (string, error) { return TextOf(e, schemas, nil) }

// Computing returns the module that computes a meter's results, or the zero digest if it is unknown.
type Computing func(meter string) digest.Digest

// TextOf is like TextBy but formats the results of a revealed test using the schema of each meter's module. If
// computing is nil, the results are shown as plain numbers.
func TextOf(e *envelope.Envelope, schemas Schemas, computing Computing) (string, error) {
	tree, err := fieldtree.Builder{Schemas: schemas, Computing: computing}.Of(e)
	if err != nil {
		return "", err
	}
	return tree.String(), nil
}

// Word returns the display form of an enum value, such as "suspend" for ALGORITHM_ACTION_SUSPEND. For a
// value without a name it returns the number.
func Word(e protoreflect.Enum) string { return fieldtree.Word(e.Descriptor(), e.Number()) }
