package batch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Known is the available information about the ledger, used to display statements. All fields are optional.
// Earlier fields are more informative and take precedence.
type Known struct {
	Ledger   state.View                       // the certified state
	Meters   map[string]*ledgerv1.ListedMeter // as listed by a replica
	Source   string                           // human-readable origin of Ledger and Meters
	Previous *envelope.Envelope               // the preceding statement, read from a file
	Notes    []*Note                          // from the statements' file, by statement index
	// Approvals are the payloads of the approvals of the modules that Batch.Unnamed returns. They provide
	// the parameter names.
	Approvals [][]byte
	// Modules gives, for each meter of a revealed test, the module that computes its results.
	Modules map[string]digest.Digest
}

// computing returns a function that looks up a meter's module for the statement with the given index.
func (k *Known) computing(number int) statement.Computing {
	return func(meter string) digest.Digest {
		if k == nil {
			return digest.Zero
		}
		module, ok := k.Modules[meter]
		if !ok && number < len(k.Notes) && k.Notes[number] != nil {
			module = k.Notes[number].Modules[meter]
		}
		if k.Ledger == nil {
			return module
		}
		had := k.modulesOf(meter)
		switch {
		case slices.Contains(had, module):
			return module
		case len(had) == 1:
			return had[0]
		}
		return digest.Zero // showing no unit is better than showing a wrong one
	}
}

// modulesOf returns all modules that a meter has ever used according to the ledger.
func (k *Known) modulesOf(meter string) (modules []digest.Digest) {
	m, err := state.GetMeter(k.Ledger, meter)
	if err != nil || m == nil {
		return nil
	}
	times := []int64{math.MinInt64}
	for _, v := range m.GetParameters() {
		times = append(times, v.GetFromUnixNano())
	}
	for _, at := range times {
		if p, err := state.ParametersAt(m, at); err == nil && !slices.Contains(modules, p.Algorithm) {
			modules = append(modules, p.Algorithm)
		}
	}
	return modules
}

// Before holds the values on the ledger that a statement replaces.
type Before struct {
	Message    proto.Message // same type as the statement; nil if unknown
	Standing   string        // the meter's standing before the statement
	Site, Seal string        // set for a verification, whose statement does not include them
	Source     string
}

// before returns the values that m replaces, or nil if there are none or they are unknown.
func (k *Known) before(number int, m proto.Message) (*Before, error) {
	if k == nil {
		return nil, nil
	}
	var b *Before
	var err error
	// Ignores Approval: not a message; it is compared as text.
	// Ignores governance, canaries, retention, oversight, AlgorithmStatus, MeterRegistration, MeterKeyRollover,
	// Correction, Doubt: their fields are shown without earlier values.
	switch m := m.(type) {
	case *recordv1.MeterParameters:
		b, err = k.parameters(m)
	case *recordv1.MeterStatus:
		b, err = k.status(m)
	case *recordv1.MeterReverification:
		b, err = k.reverification(m)
	case *recordv1.NationalTable:
		b, err = k.table(m)
	default:
		return nil, nil
	}
	switch {
	case err != nil:
		return nil, err
	case b != nil:
		b.Source = k.Source
		return b, nil
	case k.Previous != nil:
		return k.fromFile(m)
	case number < len(k.Notes) && k.Notes[number] != nil:
		return k.Notes[number].before(m)
	}
	return nil, nil
}

// parameters returns the meter's current parameters, or nil if the ledger or the meter is unknown.
func (k *Known) parameters(m *recordv1.MeterParameters) (*Before, error) {
	if k.Ledger == nil {
		return nil, nil
	}
	meter, err := state.GetMeter(k.Ledger, m.GetMeterId())
	if err != nil || meter == nil {
		return nil, err
	}
	p, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	return &Before{Message: &recordv1.MeterParameters{Version: p.Version, Algorithm: p.Algorithm.Bytes(),
		SampleRateMillihertz: p.SampleRateMillihertz, Parameters: p.Values, Site: p.Site, Seal: p.Seal,
		NationalTable: p.NationalTable}}, nil
}

func (k *Known) status(m *recordv1.MeterStatus) (*Before, error) {
	b, old := new(Before), new(recordv1.MeterStatus)
	b.Message = old
	listed := k.Meters[m.GetMeterId()]
	if listed != nil {
		b.Standing, old.Verification = listed.GetStanding(), listed.GetVerification()
		b.Site, b.Seal = siteText(listed.GetSite()), listed.GetSeal()
	}
	if k.Ledger != nil {
		meter, err := state.GetMeter(k.Ledger, m.GetMeterId())
		if err != nil || meter == nil {
			return nil, err
		}
		if spans := meter.GetVerifications(); listed == nil && len(spans) > 0 {
			last := spans[len(spans)-1]
			old.Verification = &recordv1.Verification{ValidFromUnixNano: last.GetFromUnixNano(),
				ValidUntilUnixNano: last.GetUntilUnixNano()}
		}
		p, err := state.ParametersAt(meter, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		b.Site, b.Seal = siteText(p.Site), p.Seal
		at := cmp.Or(m.GetEffectiveAtUnixNano(), m.GetVerification().GetValidFromUnixNano(),
			m.GetHeader().GetIssuedAtUnixNano())
		b.Standing = string(state.MeterStandingAt(meter, at-1))
	} else if listed == nil {
		return nil, nil
	}
	if m.GetVerification() == nil {
		old.Verification = nil
		b.Site = ""
		b.Seal = ""
	}
	return b, nil
}

// siteText formats a site for display. It returns "" if the site has no name.
func siteText(s *recordv1.Site) string {
	if s.GetName() == "" || s.GetLane() == 0 {
		return s.GetName()
	}
	return fmt.Sprintf("%s, lane %d", s.GetName(), s.GetLane())
}

func (k *Known) table(m *recordv1.NationalTable) (*Before, error) {
	if k.Ledger == nil {
		return nil, nil
	}
	table, err := state.GetTable(k.Ledger, m.GetTableId())
	versions := table.GetVersions()
	if err != nil || len(versions) == 0 {
		return nil, err
	}
	old := new(recordv1.NationalTable)
	err = wire.Decode(versions[len(versions)-1].GetPayload(), old)
	return &Before{Message: old}, err
}

// fromFile returns the values that m replaces according to k.Previous. That statement must directly precede
// m, or the signer could mistake an older value for the current one.
func (k *Known) fromFile(m proto.Message) (*Before, error) {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("the previous statement does not match: "+format, args...)
	}
	old := record.NewMessage(k.Previous.PayloadType)
	if old == nil {
		return nil, refuse("it is of type %.80q", k.Previous.PayloadType)
	}
	if err := record.Decode(k.Previous.Payload, record.MaxBytes, old); err != nil {
		return nil, err
	}
	source := "the previous statement's file, whose signatures are not checked here"
	// Ignores MeterReverification: a known gap; it is shown without the values that it replaces.
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterKeyRollover, Correction,
	// Doubt: k.before does not pass them.
	switch m := m.(type) {
	case *recordv1.MeterParameters:
		var before *recordv1.MeterParameters
		// Refuses governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover,
		// MeterReverification, NationalTable, Correction, Doubt: they contain no parameter values.
		switch old := old.(type) {
		case *recordv1.MeterRegistration:
			before = &recordv1.MeterParameters{MeterId: old.GetMeterId(), Version: 1, Algorithm: old.GetAlgorithm(),
				SampleRateMillihertz: old.GetSampleRateMillihertz(), Parameters: old.GetParameters(), Site: old.GetSite(),
				Seal: old.GetSeal(), NationalTable: old.GetNationalTable()}
		case *recordv1.MeterParameters:
			before = old
		default:
			return nil, refuse("it has no parameters")
		}
		if before.GetMeterId() != m.GetMeterId() || before.GetVersion()+1 != m.GetVersion() {
			return nil, refuse("it is version %d of %s, but this statement is version %d of %s",
				before.GetVersion(), before.GetMeterId(),
				m.GetVersion(), m.GetMeterId())
		}
		before.Reason, before.EffectiveAtUnixNano = "", 0
		return &Before{Message: before, Source: source}, nil
	case *recordv1.MeterStatus:
		verified, ok := old.(interface {
			GetMeterId() string
			GetVerification() *recordv1.Verification
		})
		if !ok || m.GetVerification() == nil || verified.GetVerification() == nil ||
			verified.GetMeterId() != m.GetMeterId() {
			return nil, refuse("want the last verification of meter %s", m.GetMeterId())
		}
		b := &Before{Message: &recordv1.MeterStatus{Verification: verified.GetVerification()}, Source: source}
		// Default for MeterStatus, MeterReverification, Correction: only their verification is compared.
		// Refuses governance, modules, canaries, retention, oversight, MeterParameters, MeterKeyRollover, Doubt:
		// they have no verification.
		if r, ok := old.(*recordv1.MeterRegistration); ok {
			b.Site, b.Seal = siteText(r.GetSite()), r.GetSeal()
		}
		return b, nil
	case *recordv1.NationalTable:
		table, ok := old.(*recordv1.NationalTable)
		if !ok || table.GetTableId() != m.GetTableId() || table.GetVersion()+1 != m.GetVersion() {
			return nil, refuse("want version %d of table %s", m.GetVersion()-1, m.GetTableId())
		}
		return &Before{Message: table, Source: source}, nil
	}
	return nil, nil
}

// renewal marks the lines of an approval's text that differ from the previous approval.
func (k *Known) renewal(e *envelope.Envelope, text string) (string, error) {
	terms, err := approval.Parse(e.Payload)
	if err != nil || k == nil || terms.Sequence == 1 {
		return text, err
	}
	var before []byte
	source := k.Source
	if k.Ledger != nil {
		known, err := state.GetAlgorithm(k.Ledger, terms.Module)
		if err != nil {
			return "", err
		}
		before = known.GetApprovalPayload()
	} else if k.Previous != nil && k.Previous.PayloadType == record.TypeApproval {
		before, source = k.Previous.Payload, "the previous approval's file, whose signatures are not checked here"
	}
	if len(before) == 0 {
		return text, nil
	}
	old, err := approval.ParseAccepted(before)
	if err != nil {
		return "", err
	}
	if old.Module != terms.Module || terms.Predecessor != digest.Zero && old.Sequence >= terms.Sequence {
		return "", fmt.Errorf("the previous approval does not match: it is statement %d on module %s", old.Sequence,
			old.Module.Short())
	}
	was, err := statement.Text(&envelope.Envelope{PayloadType: record.TypeApproval, Payload: before})
	if err != nil {
		return "", err
	}
	return markRows(text, was) + "OLD -> NEW marks what changes, according to " + source + "\n", nil
}

// markRows marks the rows of text that differ from the given previous text. Each row of an approval has a name column
// and a value column.
func markRows(text, was string) string {
	const column = len("  ") + 19 + len(" ") // as statement.TextBy writes them
	old := make(map[string]string)
	for line := range strings.Lines(was) {
		if len(line) > column {
			old[line[:column]] = strings.TrimSpace(line[column:])
		}
	}
	var marked strings.Builder
	for line := range strings.Lines(text) {
		if len(line) > column && !strings.HasPrefix(line, "  statement ") && !strings.HasPrefix(line, "  predecessor ") &&
			!strings.HasPrefix(line, "  issued at ") {
			name, value := line[:column], strings.TrimSpace(line[column:])
			if before := old[name]; strings.TrimSpace(name) != "" && before != value {
				line = fmt.Sprintf("%s%s -> %s\n", name, cmp.Or(before, "none"), value)
			}
		}
		marked.WriteString(line)
	}
	return marked.String()
}
