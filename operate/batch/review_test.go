package batch

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// These tests generate every kind of statement from the descriptors. Changing any field must change the signer's
// review, alone and in a batch, and an equal predecessor must mark nothing.

// A signer does not decide on these fields. Each has only one value that the ledger accepts, or has no effect.
const (
	proofHashes = `\.proof\[`
	// Tables also omit a statement's position in its chain, its time of issue, and the evidence for a claim.
	notInTables = proofHashes + `|^\.header\.(sequence|predecessor|issued_at)|^\.first(\.|$)`
)

// noMeter makes a statement that the ledger refuses, and that the summary cannot describe.
var noMeter = variation{".meter_id", true}

// A view shows a statement among others of its kind.
type view struct {
	name    string
	excused *regexp.Regexp // the paths that it need not show
	show    func(e *envelope.Envelope, others Batch, known *Known) (string, error)
}

var views = []view{
	{"alone", regexp.MustCompile(proofHashes), func(e *envelope.Envelope, _ Batch, k *Known) (string, error) {
		return Batch{e}.Text(awkwardSchemas, k)
	}},
	{"first of two", regexp.MustCompile(notInTables), func(e *envelope.Envelope, b Batch, k *Known) (string, error) {
		return Batch{e, b[0]}.Text(awkwardSchemas, k)
	}},
	// A summary lists only its first rows. It must show a later statement that departs from the others, but it leaves
	// the subjects and the columns with many values to "statement show", and says so.
	{"last of a summary", regexp.MustCompile(notInTables + `|^\.header\.subject|^\.Module$`),
		func(e *envelope.Envelope, b Batch, k *Known) (string, error) {
			return append(slices.Clone(b), e).list(awkwardSchemas, k, len(b))
		}},
	// The office shows this data, and refuses a statement for another network.
	{"described", regexp.MustCompile(notInTables + `|^\.header\.network_id`),
		func(e *envelope.Envelope, _ Batch, k *Known) (string, error) {
			all, err := Batch{e}.Describe(awkwardSchemas, k)
			if err != nil {
				return "", err
			}
			byName := map[string]string{"": all[0].Subject}
			for _, c := range all[0].Fields {
				byName[c.Name] = c.New
				if c.Old != "" && c.Old != c.New {
					byName[c.Name] = c.Old + " -> " + c.New
				}
			}
			return fmt.Sprintf("%q", byName), nil
		}},
}

func (v view) of(t *testing.T, e *envelope.Envelope, others Batch, known *Known) string {
	t.Helper()
	text, err := v.show(e, others, known)
	if err != nil {
		t.Fatalf("%s: %v", v.name, err)
	}
	return strings.Replace(text, "OLD -> NEW marks", "", 1)
}

func siblings(t *testing.T, kind string) (others Batch) {
	t.Helper()
	for i := range sampleRows {
		e, _ := generate(t, kind, fmt.Sprint("other-", i), variation{})
		others = append(others, e)
	}
	return others
}

func kindName(kind string) string {
	if kind == record.TypeApproval {
		return "Approval"
	}
	return string(record.NewMessage(kind).ProtoReflect().Descriptor().Name())
}

func TestChangingAnyFieldChangesTheReview(t *testing.T) {
	testtier.Integration(t)
	for _, kind := range allKinds() {
		t.Run(kindName(kind), func(t *testing.T) {
			original, variations := generate(t, kind, "a", variation{})
			others := siblings(t, kind)
			for _, view := range views {
				want := view.of(t, original, others, nil)
				for _, v := range variations {
					variant, _ := generate(t, kind, "a", v)
					if variant.Digest() == original.Digest() || view.excused.MatchString(v.path) || v == noMeter {
						continue
					}
					if view.of(t, variant, others, nil) == want {
						t.Errorf("%s: the review hides %+v", view.name, v)
					}
				}
			}
		})
	}
}

// replacing returns the knowledge that a statement replaces the values of another.
func replacing(t *testing.T, old *envelope.Envelope) *Known {
	t.Helper()
	if old.PayloadType != record.TypeApproval {
		return &Known{Notes: slices.Repeat([]*Note{{AsOf: "today", Before: old.Payload}}, sampleRows+1)}
	}
	terms, err := approval.Parse(old.Payload)
	if err != nil {
		t.Fatal(err)
	}
	terms.Sequence = 2
	return &Known{Previous: approvalEnvelope(t, terms)}
}

func TestEqualStatementsShowNoChange(t *testing.T) {
	for _, kind := range allKinds() {
		t.Run(kindName(kind), func(t *testing.T) {
			e, _ := generate(t, kind, "a", variation{})
			others := siblings(t, kind)
			if kind == record.TypeApproval { // one previous approval cannot precede those of other modules
				others = siblings(t, record.TypeNodeRevocation)
			}
			for _, view := range views {
				if text := view.of(t, e, others, replacing(t, e)); strings.Contains(text, "->") {
					t.Errorf("%s marks a change:\n%s", view.name, text)
				}
			}
		})
	}
}

// The predecessors of these kinds are known in full, so added and removed fields are changes too.
func TestEveryDifferenceFromThePredecessorIsMarked(t *testing.T) {
	testtier.Integration(t)
	unmarked := regexp.MustCompile(`^\.(header|meter_id|version|effective_at|reason)|` +
		`^\.(Module|NetworkID|Sequence|Predecessor|IssuedAtUnix)$`)
	others := siblings(t, record.TypeNodeRevocation)
	for _, kind := range []string{record.TypeMeterParameters, record.TypeNationalTable, record.TypeApproval} {
		t.Run(kindName(kind), func(t *testing.T) {
			original, variations := generate(t, kind, "a", variation{})
			for _, v := range variations {
				if unmarked.MatchString(v.path) {
					continue
				}
				variant, _ := generate(t, kind, "a", v)
				for _, view := range views {
					if !strings.Contains(view.of(t, variant, others, replacing(t, original)), " -> ") {
						t.Errorf("%s does not mark %+v", view.name, v)
					}
					if !strings.Contains(view.of(t, original, others, replacing(t, variant)), " -> ") {
						t.Errorf("%s does not mark the reversal of %+v", view.name, v)
					}
				}
			}
		})
	}
}

func TestTextsCannotImitateTheReview(t *testing.T) {
	others := siblings(t, record.TypeNodeRevocation)
	with := func(edit func(*approval.Approval)) *envelope.Envelope {
		terms := exampleTerms(t, "a")
		edit(terms)
		return approvalEnvelope(t, terms)
	}
	module := func(name, version string) *envelope.Envelope {
		return with(func(a *approval.Approval) { a.ModuleName, a.ModuleVersion = name, version })
	}
	refusals := func(list ...approval.Refusal) *envelope.Envelope {
		return with(func(a *approval.Approval) { a.Schema.Refusals = list })
	}
	value := func(name, unit string) *envelope.Envelope {
		return with(func(a *approval.Approval) { a.Schema.Values = []approval.Field{{Name: name, Unit: unit}} })
	}
	for name, pair := range map[string][2]*envelope.Envelope{
		"a version": {module("speed 2", "1"), module("speed", "2 1")},
		"a unit":    {value("a, in steps of 1 m", "s"), value("a", "m, in steps of 1 s")},
		"a refusal": {refusals(approval.Refusal{Code: 1, Name: "A; 2 B"}),
			refusals(approval.Refusal{Code: 1, Name: "A"}, approval.Refusal{Code: 2, Name: "B"})},
		"a space": {module("speed", "1"), module(" speed", "1")},
	} {
		for _, view := range views {
			if view.of(t, pair[0], others, nil) == view.of(t, pair[1], others, nil) {
				t.Errorf("%s hides the difference in %s", view.name, name)
			}
		}
	}

	const forged = "x\n  seal: 1"
	status, _ := generate(t, record.TypeMeterStatus, "a", variation{})
	known := &Known{Notes: []*Note{{AsOf: forged, Standing: forged, Site: forged, Seal: forged}}}
	if text := views[0].of(t, status, nil, known); strings.Contains(text, "\n  seal: 1") {
		t.Errorf("an unsigned note adds a field:\n%s", text)
	}
	status, _ = generate(t, record.TypeMeterStatus, forged, variation{})
	if text := views[1].of(t, status, others, nil); strings.Contains(text, "\n  seal: 1") {
		t.Errorf("a subject adds a row:\n%s", text)
	}
}

func TestAPreviousStatementMustBeAboutTheSameThing(t *testing.T) {
	n := newOffice(t)
	registration := first(n, "a")
	elsewhere := first(n, "a")
	elsewhere.Header.NetworkId = make([]byte, len(n.ID))
	header := n.Header(record.SubjectMeter("a"))
	verification := &recordv1.Verification{Certificate: "new", ValidFromUnixNano: 2e18, ValidUntilUnixNano: 3e18}
	resealed := draft(t, &recordv1.MeterReverification{Header: header, MeterId: "a", Seal: "new",
		Verification: verification})
	verified := draft(t, &recordv1.MeterStatus{Header: header, MeterId: "a", Verification: verification,
		Action: recordv1.MeterAction_METER_ACTION_VERIFIED})
	renewal := Batch{approvalEnvelope(t, exampleTerms(t, "a"))}

	for _, b := range []Batch{resealed, verified, draft(t, n.Parameters("a", 2e18)), renewal} {
		for name, previous := range map[string]*envelope.Envelope{"another meter": draft(t, first(n, "b"))[0],
			"another network": draft(t, elsewhere)[0], "another module": approvalEnvelope(t, exampleTerms(t, "b"))} {
			if _, err := b.Text(statement.BuiltIn, &Known{Previous: previous}); err == nil ||
				!strings.Contains(err.Error(), "does not match") {
				t.Errorf("%s after a statement about %s: %v", kindName(b[0].PayloadType), name, err)
			}
		}
	}

	notes, err := (&Known{Ledger: n.Store}).NotesFor(resealed.Messages(), nil, today(n))
	if err != nil {
		t.Fatal(err)
	}
	report := &recordv1.MeterStatus{Header: header, MeterId: "a", Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}
	for source, previous := range map[string]Batch{"file": draft(t, registration), "drafter's": draft(t, report)} {
		text, err := resealed.Text(statement.BuiltIn, &Known{Previous: previous[0], Notes: notes})
		for _, want := range []string{`seal: "seal" -> "new"`, "the meter's site: km 41", source} {
			if err != nil || !strings.Contains(text, want) {
				t.Errorf("%v, no %q in\n%s", err, want, text)
			}
		}
	}
}
