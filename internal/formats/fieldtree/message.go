package fieldtree

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A Builder builds trees. Its functions provide the names and units that statements lack.
type Builder struct {
	// Schemas returns a module's schema and a phrase that says where it is from, or nil if the schema is unknown.
	Schemas func(module digest.Digest) (schema *approval.Schema, from string)
	// Computing returns the module of a meter in a revealed test, or the zero digest if it is unknown. It may be nil.
	Computing func(meter string) digest.Digest
}

// Decode returns the protobuf message of a statement. It does not support approvals.
func Decode(e *envelope.Envelope) (proto.Message, error) {
	m := record.NewMessage(e.PayloadType)
	if m == nil {
		return nil, fmt.Errorf("unknown type of statement: %.80q", e.PayloadType)
	}
	err := record.Decode(e.Payload, record.MaxBytes, m)
	if err != nil && e.PayloadType == record.TypeNetworkConfig {
		err = cmp.Or(state.CheckNamedVersion(e.Payload), err)
	}
	return m, err
}

// Of returns the tree of a statement. It fails if the statement is not in canonical form or has an unknown type.
func (b Builder) Of(e *envelope.Envelope) (*Tree, error) {
	if e.PayloadType == record.TypeApproval {
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return nil, err
		}
		return OfApproval(terms), nil
	}
	m, err := Decode(e)
	if err != nil {
		return nil, err
	}
	return b.OfMessage(m), nil
}

// OfMessage returns the tree of a protobuf statement.
func (b Builder) OfMessage(m proto.Message) *Tree {
	t := &Tree{Field: Field{Label: string(m.ProtoReflect().Descriptor().Name()), layout: title}, Message: m}
	w := &walker{Builder: b}
	// Ignores Approval: it is not a message.
	// Default for MeterRegistration, MeterParameters: they are parametrised.
	// Default for governance, canaries, retention, oversight, AlgorithmStatus, MeterStatus, MeterKeyRollover,
	// MeterReverification, Correction, Doubt: the walker needs no preparation for them.
	switch m := m.(type) {
	case parametrised:
		w.schema, w.schemaFrom = b.schemaOf(m)
	case *recordv1.NationalTable:
		if scale := int(m.GetScale()); -approval.MaxScale <= scale && scale <= approval.MaxScale {
			w.table = &approval.Field{Unit: Literal(m.GetUnit()), Scale: scale}
		}
	}
	w.message(&t.Field, m.ProtoReflect())

	status, _ := m.(*recordv1.AlgorithmStatus)
	if status.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE && status.GetSuccessor() == nil {
		t.add(newField("successor")).Text = "none, which cancels the planned supersession"
	}
	for _, f := range t.Fields {
		f.omitted = f.Path == "header" || f.Path == "first" || f.Path == "meter_id" && t.isAbout(f.Value)
	}
	return t
}

// isAbout reports whether the statement's subject names a meter.
func (t *Tree) isAbout(meter any) bool {
	subject := t.Find("header.subject")
	if subject == nil {
		return true
	}
	_, id, _ := strings.Cut(fmt.Sprint(subject.Value), "/")
	return id == meter
}

// A walker adds the fields that are set, in schema order. In the ledger's canonical encoding, an unset field has its
// zero value.
type walker struct {
	Builder
	schema     *approval.Schema // of a parametrised statement
	schemaFrom string
	table      *approval.Field // unit and scale of a national table's numbers
	meter      string          // the meter of the current revealed result
}

// newField returns an empty field with a name from the schema.
func newField(name string) *Field {
	label := labelOf(name)
	return &Field{Path: name, Label: label, Name: label}
}

// units maps the suffixes of field names to their units.
var units = map[string]approval.Field{
	"_millihertz": {Unit: "Hz", Scale: -3}, "_e7": {Unit: "degrees", Scale: -7}, "_ppm": {Unit: "%", Scale: -4},
}

// labelOf returns a name from the schema in words, without its unit.
func labelOf(name string) string {
	name = strings.TrimSuffix(strings.TrimSuffix(name, "_unix_nano"), "_nano")
	for suffix := range units {
		name = strings.TrimSuffix(name, suffix)
	}
	return strings.ReplaceAll(name, "_", " ")
}

func (w *walker) message(group *Field, m protoreflect.Message) {
	status, _ := m.Interface().(*recordv1.MeterStatus)
	descriptors := m.Descriptor().Fields()
	for i := range descriptors.Len() {
		d := descriptors.Get(i)
		name := string(d.Name())
		if name == "effective_at_unix_nano" && status.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN {
			name = "last_seen_intact_unix_nano"
		}

		switch p, _ := m.Interface().(parametrised); {
		case !m.Has(d):
		case name == "parameters" && p != nil:
			w.parameters(group, p.GetParameters())
		case d.IsList():
			w.list(group, d, m.Get(d).List())
		default:
			w.fill(group.add(newField(name)), d, m.Get(d))
			if name == "valid_until_unix_nano" {
				group.add(newField("last_valid_day")).Text = lastValidDay(time.Unix(0, m.Get(d).Int()))
			}
		}
	}
}

// list adds the elements of a list. Their names are numbered from the second on.
func (w *walker) list(group *Field, d protoreflect.FieldDescriptor, list protoreflect.List) {
	for i := range list.Len() {
		f := newField(string(d.Name()))
		f.Path += fmt.Sprintf("[%d]", i)
		if i > 0 {
			f.Name += fmt.Sprintf(" %d", i+1)
		}
		w.fill(group.add(f), d, list.Get(i))
		if f.Text == "" && f.Fields == nil {
			f.Text = "empty"
		}
	}
}

// fill gives a field its value, or the fields below it.
func (w *walker) fill(f *Field, d protoreflect.FieldDescriptor, v protoreflect.Value) {
	m := embedded(d, v)
	if d.Kind() == protoreflect.MessageKind {
		m = v.Message().Interface()
	}
	switch m := m.(type) {
	case nil:
		f.Value, f.Text = w.scalar(d, v)
	case *recordv1.ProvenRecord:
		w.quote(f, m)
	case *recordv1.CanaryVector:
		w.meter = m.GetMeterId()
		w.message(f, m.ProtoReflect())
	default:
		w.message(f, m.ProtoReflect())
	}
}

// embedded returns the message that a bytes field encodes. It returns nil for other fields and for invalid bytes.
func embedded(d protoreflect.FieldDescriptor, v protoreflect.Value) proto.Message {
	var m proto.Message
	switch d.FullName() {
	case "lacre.record.v1.CanaryReveal.expectation":
		m = new(recordv1.CanaryExpectation)
	case "lacre.record.v1.MeterReverification.reports":
		m = new(recordv1.MeterStatus)
	default:
		return nil
	}
	if record.Decode(v.Bytes(), record.MaxBytes, m) != nil {
		return nil
	}
	return m
}

// quote adds the statement that a correction or a claim refers to, as its signer saw it. It does not check the proof;
// the ledger does.
func (w *walker) quote(f *Field, p *recordv1.ProvenRecord) {
	f.Value = p.GetIndex()
	f.Text = fmt.Sprintf("record %d of the ledger, with a proof of %d hashes:", p.GetIndex(), len(p.GetProof()))
	if r, err := record.Parse(p.GetRecord()); err == nil && r.GetStatement() != nil {
		if quoted, err := (Builder{Schemas: w.Schemas}).Of(record.ToEnvelope(r.GetStatement())); err == nil {
			quoted.Path = "record"
			quoted.Name = quoted.Label
			f.add(&quoted.Field).qualify(quoted.Path, quoted.Name)
			return
		}
	}
	f.add(newField("record")).Text = hex.EncodeToString(p.GetRecord())
}

// qualify prefixes the paths and names below the root of a quoted statement, whose subject a table does not show.
func (f *Field) qualify(path, name string) {
	for _, child := range f.Fields {
		child.Path = path + "." + child.Path
		child.Name = name + " " + child.Name
		child.omitted = false
		child.qualify(path, name)
	}
}

func (w *walker) scalar(d protoreflect.FieldDescriptor, v protoreflect.Value) (value any, text string) {
	name := string(d.Name())
	switch {
	case d.FullName() == "lacre.record.v1.CanaryVector.result":
		return v.Bytes(), w.result(v.Bytes())
	case d.Kind() == protoreflect.BytesKind && len(v.Bytes()) == digest.Size:
		return digest.Digest(v.Bytes()), hex.EncodeToString(v.Bytes())
	case d.Kind() == protoreflect.BytesKind:
		return v.Bytes(), hex.EncodeToString(v.Bytes())
	case d.Kind() == protoreflect.EnumKind:
		return v.Enum(), Word(d.Enum(), v.Enum())
	case d.Kind() == protoreflect.StringKind: // quoted, so that it cannot imitate another field
		return v.String(), strconv.Quote(v.String())
	case strings.HasSuffix(name, "_unix_nano"):
		return time.Unix(0, v.Int()), notation.Moment(v.Int())
	case strings.HasSuffix(name, "_nano"):
		return time.Duration(v.Int()), notation.Duration(time.Duration(v.Int()))
	case w.table != nil && (name == "up_to" || name == "absolute" || name == "step"):
		quantity := w.table.Value(v.Int())
		return quantity, quantity.Readable()
	}
	for suffix, unit := range units {
		if strings.HasSuffix(name, suffix) {
			quantity := unit.Value(toInt64(v))
			return quantity, quantity.Readable()
		}
	}
	return v.Interface(), fmt.Sprint(v.Interface())
}

// result formats the expected result of a meter's module using its schema, such as "VALID: speed 87.300 km/h".
func (w *walker) result(result []byte) string {
	if w.Computing != nil {
		if module := w.Computing(w.meter); !module.IsZero() {
			if schema, _ := w.Schemas(module); schema != nil {
				return Literal(schema.ResultText(result))
			}
		}
	}
	return (*approval.Schema)(nil).ResultText(result) + " (names and units are in the approval of the meter's module, " +
		"which is not known here)"
}

// toInt64 converts an integer of any kind. No field with a unit comes near 2^63.
func toInt64(v protoreflect.Value) int64 {
	switch v.Interface().(type) {
	case uint32, uint64:
		return int64(v.Uint())
	}
	return v.Int()
}

// Word returns the display form of an enum value, or its number if it has no name. It derives the common prefix from
// the enum's first value, which Buf's linter requires to be that prefix followed by UNSPECIFIED.
func Word(d protoreflect.EnumDescriptor, number protoreflect.EnumNumber) string {
	value := d.Values().ByNumber(number)
	if value == nil {
		return fmt.Sprint(number)
	}
	prefix := strings.TrimSuffix(string(d.Values().Get(0).Name()), "UNSPECIFIED")
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(string(value.Name()), prefix), "_", " "))
}
