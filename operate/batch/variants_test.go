package batch

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file generates a statement of each kind with every field set, and the variants that differ from it in one field.

// awkwardNames are the parameters of every generated module. They imitate labels, separators and each other.
var awkwardNames = []string{"spacing", "seal", "parameter seal", "site name", "meter id", "WRONG", "a: 1", "a: 2",
	"network id", "the meter's site", "parameter 11"}

func awkwardSchemas(digest.Digest) (*approval.Schema, string) {
	s := new(approval.Schema)
	for _, name := range awkwardNames {
		s.Parameters = append(s.Parameters, approval.Field{Name: name, Unit: "um"})
	}
	return s, "according to the test"
}

// A variation is the one difference of a variant. The zero value makes none.
type variation struct {
	path   string
	absent bool // the field or list element is left out instead of changed
}

// A generator builds one statement. Each value depends only on its path and on the variation.
type generator struct {
	variation
	t        *testing.T
	id       string      // of the subject
	possible []variation // of the fields so far
}

func allKinds() []string { return append(record.MessageTypes(), record.TypeApproval) }

// generate returns a variant of the statement of a kind, and all variations of that statement.
func generate(t *testing.T, kind, id string, v variation) (*envelope.Envelope, []variation) {
	t.Helper()
	g := &generator{t: t, id: id, variation: v}
	if kind == record.TypeApproval {
		terms := exampleTerms(t, id)
		g.term("", reflect.ValueOf(terms).Elem())
		return approvalEnvelope(t, terms), g.possible
	}
	payload := g.encoded("", record.NewMessage(kind))
	return &envelope.Envelope{PayloadType: kind, Payload: payload}, g.possible
}

// varies reports whether a variation is the generator's, and notes that it is possible.
func (g *generator) varies(v variation) bool {
	g.possible = append(g.possible, v)
	return v == g.variation
}

func (g *generator) encoded(path string, m proto.Message) []byte {
	g.fill(path, m.ProtoReflect())
	return wire.MustEncode(m)
}

func (g *generator) fill(parent string, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		path := parent + "." + string(f.Name())
		if f.IsMap() || f.ContainingOneof() != nil {
			g.t.Fatalf("no generator for %s", f.FullName())
		}
		if !f.IsList() {
			isRequired := strings.HasPrefix(path, ".header")
			if isRequired || !g.varies(variation{path, true}) {
				m.Set(f, g.value(path, f, m.NewField(f)))
			}
			continue
		}

		length := 3
		if f.Name() == "parameters" {
			length = len(awkwardNames) + 1 // the last one has no name
		}
		for j := range length {
			element := fmt.Sprintf("%s[%d]", path, j)
			if !g.varies(variation{element, true}) {
				list := m.Mutable(f).List()
				list.Append(g.value(element, f, list.NewElement()))
			}
		}
	}
}

func (g *generator) value(path string, f protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
	switch {
	case f.Message() != nil:
		g.fill(path, empty.Message())
		return empty
	case f.FullName() == "lacre.record.v1.CanaryReveal.expectation":
		return protoreflect.ValueOf(g.encoded(path, new(recordv1.CanaryExpectation)))
	case f.FullName() == "lacre.record.v1.MeterReverification.reports":
		return protoreflect.ValueOf(g.encoded(path, new(recordv1.MeterStatus)))
	case f.FullName() == "lacre.record.v1.ProvenRecord.record":
		signed := &envelope.Envelope{PayloadType: record.TypeMeterRegistration,
			Payload: g.encoded(path, new(recordv1.MeterRegistration))}
		if err := signed.Sign(statetest.Body(), signature.Ed25519); err != nil {
			g.t.Fatal(err)
		}
		leaf, err := record.FromEnvelope(signed)
		if err != nil {
			g.t.Fatal(err)
		}
		return protoreflect.ValueOf(leaf)
	case f.Kind() == protoreflect.BoolKind:
		return protoreflect.ValueOf(true) // its only variation is to be absent
	}
	return g.scalar(path, f)
}

// scalar returns a value whose variation is the smallest possible, and at its end.
func (g *generator) scalar(path string, f protoreflect.FieldDescriptor) protoreflect.Value {
	sum := digest.Plain([]byte(path))
	step := 0
	if g.varies(variation{path: path}) {
		step = 1
	}
	n := 2 + int(sum[0])<<8 + int(sum[1]) + step

	switch path {
	case ".header.subject":
		return protoreflect.ValueOf("meter/" + g.id + strings.Repeat("x", step))
	case ".meter_id":
		return protoreflect.ValueOf(g.id + strings.Repeat("x", step))
	case ".scale":
		n = -3 + step
	}
	switch f.Kind() {
	case protoreflect.StringKind:
		return protoreflect.ValueOf(fmt.Sprintf("a: \"b\"\t(c);\n  reason: %d", n))
	case protoreflect.BytesKind:
		sum[digest.Size-1] ^= byte(step)
		return protoreflect.ValueOf(sum[:])
	case protoreflect.EnumKind:
		values := f.Enum().Values()
		return protoreflect.ValueOf(values.Get((1 + step) % values.Len()).Number())
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOf(uint32(n))
	case protoreflect.Uint64Kind:
		return protoreflect.ValueOf(uint64(n))
	case protoreflect.Sint32Kind:
		return protoreflect.ValueOf(int32(n))
	case protoreflect.Int64Kind, protoreflect.Sint64Kind:
		return protoreflect.ValueOf(int64(n))
	}
	g.t.Fatalf("no generator for %s, which is of kind %s", f.FullName(), f.Kind())
	return protoreflect.Value{}
}

func makerKey(t *testing.T, name string) signature.Key {
	t.Helper()
	key, err := signature.KeyOf(signature.Ed25519, statetest.Key(name).Public())
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func exampleTerms(t *testing.T, id string) *approval.Approval {
	t.Helper()
	place := statement.Place{NetworkID: digest.Plain([]byte("n")), Sequence: 3, Predecessor: digest.Plain([]byte("p"))}
	two := policy.OutOf(2, policy.Organisation("a"), policy.Organisation("b"), policy.Organisation("c"))
	terms := statement.Approval(place, time.Unix(1_800_000_000, 0), instrument.Default().Current(), "body", "maker",
		makerKey(t, "maker"), two, digest.Plain([]byte("report")))
	terms.Module = digest.Plain([]byte(id))
	fields := []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3}, {Name: "flags", Unit: schema.Bits},
		{Name: "code", Unit: schema.OBIS}, {Name: "start", Unit: schema.UnixTime}}
	terms.Schema = approval.Schema{Parameters: fields, Values: slices.Clone(fields),
		Refusals: []approval.Refusal{{Code: 10, Name: "LOW"}, {Code: 20, Name: "HIGH"}, {Code: 30, Name: "ODD"}}}
	return terms
}

func approvalEnvelope(t *testing.T, terms *approval.Approval) *envelope.Envelope {
	t.Helper()
	payload, err := terms.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &envelope.Envelope{PayloadType: record.TypeApproval, Payload: payload}
}

// term applies the variation to a term of an approval. Approvals are JSON, so their Go type stands for a descriptor.
func (g *generator) term(path string, v reflect.Value) {
	isKey := v.Type() == reflect.TypeFor[signature.Key]()
	switch {
	case strings.HasPrefix(path, ".Policy") && v.IsZero(): // a policy has an organisation or a threshold, never both
	case v.Kind() == reflect.Struct && !isKey:
		for i := range v.NumField() {
			g.term(path+"."+v.Type().Field(i).Name, v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		if v.Len() < 2 {
			g.t.Fatalf("the example needs several elements in %s", path)
		}
		for i := range v.Len() {
			g.term(fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
		if g.varies(variation{path, true}) {
			v.SetLen(v.Len() - 1)
		}
	case g.varies(variation{path: path}):
		g.changeTerm(path, v)
	}
}

func (g *generator) changeTerm(path string, v reflect.Value) {
	switch term := v.Addr().Interface().(type) {
	case *signature.Key:
		*term = makerKey(g.t, "other")
	case *digest.Digest:
		term[digest.Size-1] ^= 1
	case *approval.Disclosure:
		*term = approval.Withheld
	case *string:
		*term += "x"
	case *int, *int64:
		v.SetInt(v.Int() + 1)
	case *uint32, *uint64:
		v.SetUint(v.Uint() + 1)
	default:
		g.t.Fatalf("no generator for the term %s, which is a %s", path, v.Type())
	}
}
