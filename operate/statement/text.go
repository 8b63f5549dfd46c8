package statement

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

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
	// Default for governance, meters, canaries, retention, oversight, NationalTable, Correction, Doubt:
	// written field by field.
	var b strings.Builder
	if e.PayloadType == record.TypeApproval {
		a, err := approval.Parse(e.Payload)
		if err != nil {
			return "", err
		}
		writeApproval(&b, a)
		return b.String(), nil
	}
	m, err := Decode(e)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(&b, "%s\n", m.ProtoReflect().Descriptor().Name())
	w := &writer{b: &b, schemas: schemas, computing: computing}
	// Ignores Approval: handled above.
	// Default for MeterRegistration, MeterParameters: they are parametrised.
	// Default for governance, canaries, retention, oversight, AlgorithmStatus, MeterStatus, MeterKeyRollover,
	// MeterReverification, Correction, Doubt: the writer needs no preparation for them.
	switch m := m.(type) {
	case parametrised:
		w.parameters = named(m, schemas)
	case *recordv1.NationalTable:
		w.table = &approval.Field{Unit: m.GetUnit(), Scale: int(m.GetScale())}
	}
	w.message(m.ProtoReflect(), "  ")
	if s, _ := m.(*recordv1.AlgorithmStatus); s.GetAction() == AlgorithmActions["supersede"] && s.GetSuccessor() == nil {
		b.WriteString("  successor: none, which cancels the planned supersession\n")
	}
	return b.String(), nil
}

func writeApproval(b *strings.Builder, a *approval.Approval) {
	row := func(name, format string, args ...any) {
		fmt.Fprintf(b, "  %-19s %s\n", name, fmt.Sprintf(format, args...))
	}
	b.WriteString("TYPE APPROVAL of an algorithm\n")
	row("module", "%s %s", a.ModuleName, a.ModuleVersion)
	row("SHA-256", "%s", a.Module)
	row("manufacturer", "%s", a.Manufacturer.Name)
	row("  its key", "%s %x", a.Manufacturer.Key.Kind(), a.Manufacturer.Key.Raw())
	row("notified body", "%s", a.NotifiedBody)
	row("valid from", "%s", seconds(a.NotBeforeUnix))
	row("valid until", "%s (captures from then on are not covered)", seconds(a.NotAfterUnix))
	row("last valid day", "%s", lastValidDay(time.Unix(a.NotAfterUnix, 0)))
	row("endorsement policy", "%s", a.Policy)
	if n := a.Policy.Fewest(); n == 1 {
		row("", "one organisation alone could endorse a wrong result")
	} else {
		row("", "%d organisations together could endorse a wrong result", n)
	}
	row("test report", "SHA-256 %s", a.TestReport)
	row("disclosure", "%s", a.Disclosure)
	row("sandbox profile", "%d", a.ProfileVersion)
	row("fuel limit", "%d for one run", a.FuelLimit)
	for _, list := range []struct {
		name   string
		fields []approval.Field
	}{{"parameter", a.Schema.Parameters}, {"value", a.Schema.Values}} {
		for i, f := range list.fields {
			written := "in steps of " + f.Step()
			switch f.Unit {
			case schema.Bits:
				written = f.Unit + " in hexadecimal"
			case schema.OBIS:
				written = f.Unit
			}
			row(fmt.Sprintf("%s %d", list.name, i), "%s, %s", f.Name, written)
		}
	}
	for _, r := range a.Schema.Refusals {
		row("refusal code", "%d %s", r.Code, r.Name)
	}
	row("network", "%s", a.NetworkID)
	row("statement", "%d on %s", a.Sequence, a.Subject())
	if a.Predecessor != digest.Zero {
		row("predecessor", "%s", a.Predecessor)
	}
	row("issued at", "%s (by the signer's clock; for information only)", seconds(a.IssuedAtUnix))
}

// lastValidDay formats the last day of a validity period whose end is exclusive. It adds the time of day if the period
// does not end at midnight.
func lastValidDay(end time.Time) string {
	if end = end.UTC(); end.Equal(end.Truncate(24 * time.Hour)) {
		return end.AddDate(0, 0, -1).Format(time.DateOnly) + " UTC"
	}
	return end.Format("2006-01-02, until 15:04:05 UTC")
}

func seconds(unix int64) string { return time.Unix(unix, 0).UTC().Format(time.RFC3339) }

// Word returns the display form of an enum value, such as "suspend" for ALGORITHM_ACTION_SUSPEND. For a
// value without a name it returns the number.
func Word(e protoreflect.Enum) string { return word(e.Descriptor(), e.Number()) }

// word implements Word. It derives the common prefix from the enum's first value, which Buf's linter
// requires to be that prefix followed by UNSPECIFIED.
func word(d protoreflect.EnumDescriptor, number protoreflect.EnumNumber) string {
	value := d.Values().ByNumber(number)
	if value == nil {
		return fmt.Sprint(number)
	}
	prefix := strings.TrimSuffix(string(d.Values().Get(0).Name()), "UNSPECIFIED")
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(string(value.Name()), prefix), "_", " "))
}
