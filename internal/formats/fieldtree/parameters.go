package fieldtree

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// parametrised is a statement that gives a meter the parameters of its module.
type parametrised interface {
	GetAlgorithm() []byte
	GetParameters() []int64
}

// schemaOf returns the schema of a statement's module, or an empty one if it is unknown.
func (b Builder) schemaOf(m parametrised) (*approval.Schema, string) {
	if module, err := digest.FromBytes(m.GetAlgorithm()); err == nil {
		if schema, from := b.Schemas(module); schema != nil {
			return schema, from
		}
	}
	return new(approval.Schema), "whose names and units are in the approval of the module, which is not known here"
}

// ParameterPath returns the path of a module's parameter. It has the parameter's name instead of an index, because
// another version of the module may have another order.
func ParameterPath(name string) string { return fmt.Sprintf("parameters[%q]", name) }

// IsParameter reports whether a field is a parameter that the statement gives to its module.
func (f *Field) IsParameter() bool { return strings.HasPrefix(f.Path, "parameters[") }

// parameters adds a group with a statement's parameters. Its label gives the source of their names.
func (w *walker) parameters(statement *Field, numbers []int64) {
	group := statement.add(&Field{Path: "parameters", Label: "parameters, " + w.schemaFrom})
	for i, v := range approval.Values(w.schema.Parameters, numbers) {
		f := &Field{Path: ParameterPath(v.Name), Label: Literal(v.Name), Name: parameterName(Literal(v.Name)), Value: v}
		if v.Name == "" {
			f.Path = fmt.Sprintf("parameters[%d]", i)
			f.Label = fmt.Sprint(parameterPrefix, i)
			f.Name = f.Label
		}

		v.Unit = Literal(v.Unit)
		f.Text = v.Readable()
		exact := v.Quantity() // in the encoded unit
		if f.Text != exact && !strings.HasSuffix(f.Text, " "+v.Unit) && v.Unit != "" && v.Unit != "1" {
			f.remark = " (" + exact + ")"
		}
		group.Fields = append(group.Fields, f)
	}

	if have, want := len(numbers), len(w.schema.Parameters); want > 0 && have != want {
		group.add(newField(wrongCount)).Text = fmt.Sprintf("%d parameters are given, but the module has %d", have, want)
	}
}

const (
	parameterPrefix = "parameter "
	wrongCount      = "WRONG"
)

// parameterName returns the name of a parameter in a table, where it is not below the label of its group. It adds a
// prefix if another field could have that name.
func parameterName(name string) string {
	if takenNames()[name] || strings.HasPrefix(name, parameterPrefix) {
		return parameterPrefix + name
	}
	return name
}

// takenNames returns the names of the other fields that a table may show beside parameters.
var takenNames = sync.OnceValue(func() map[string]bool {
	taken := make(map[string]bool)
	others := []string{wrongCount, "network id", "verification last valid day", "valid from", "statement", "predecessor"}
	for _, name := range slices.Concat(meterLabels, others) {
		taken[name] = true
	}

	var add func(prefix string, fields protoreflect.FieldDescriptors)
	add = func(prefix string, fields protoreflect.FieldDescriptors) {
		for i := range fields.Len() {
			name := prefix + labelOf(string(fields.Get(i).Name()))
			taken[name] = true
			if group := fields.Get(i).Message(); group != nil {
				add(name+" ", group.Fields())
			}
		}
	}
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover, MeterReverification,
	// NationalTable, Correction, Doubt: they are not parametrised.
	for _, m := range []proto.Message{new(recordv1.MeterRegistration), new(recordv1.MeterParameters)} {
		add("", m.ProtoReflect().Descriptor().Fields())
	}
	return taken
})
