package batch

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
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

// compared returns the tree of the statement with the given index, with the previous values that are known. The source
// says where they are from, and is empty if there are none.
func (k *Known) compared(number int, e *envelope.Envelope,
	schemas statement.Schemas) (tree *fieldtree.Tree, source string, err error) {
	builder := fieldtree.Builder{Schemas: schemas, Computing: k.computing(number)}
	if tree, err = builder.Of(e); err != nil {
		return nil, "", err
	}

	if tree.Terms != nil {
		old, source, err := k.renewed(tree.Terms)
		if err != nil || old == nil {
			return tree, "", err
		}
		tree.Compare(fieldtree.OfApproval(old))
		return tree, source, nil
	}

	before, err := k.before(number, tree.Message)
	if err != nil || before == nil {
		return tree, "", err
	}
	tree.AddMeter(before.Standing, before.Site, before.Seal)
	if before.Message != nil {
		tree.Compare(builder.OfMessage(before.Message))
	}
	return tree, before.Source, nil
}

// before returns the values that m replaces, or nil if there are none or they are unknown.
func (k *Known) before(number int, m proto.Message) (*Before, error) {
	if k == nil {
		return nil, nil
	}
	var b *Before
	var err error
	// Ignores Approval: not a message; see k.renewed.
	// Ignores governance, canaries, retention, oversight, AlgorithmStatus, MeterRegistration, MeterKeyRollover,
	// Correction, Doubt: their fields are shown without earlier values.
	switch m := m.(type) {
	case *recordv1.MeterParameters, *recordv1.NationalTable:
		b, err = k.version(m)
	case *recordv1.MeterStatus:
		b, err = k.status(m)
	case *recordv1.MeterReverification:
		b, err = k.reverification(m)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if b != nil {
		b.Source = k.Source
		return b, nil
	}

	if k.Previous != nil {
		if b, err := k.fromFile(m); b != nil || err != nil {
			return b, err
		}
	}
	if number < len(k.Notes) && k.Notes[number] != nil {
		return k.Notes[number].before(m)
	}
	return nil, nil
}

// version returns the latest version of a meter's parameters or of a table, or nil if it is unknown.
func (k *Known) version(m proto.Message) (*Before, error) {
	if k.Ledger == nil {
		return nil, nil
	}
	old, err := fieldtree.Replaced(k.Ledger, m)
	if err != nil || old == nil {
		return nil, err
	}
	return &Before{Message: old}, nil
}

func (k *Known) status(m *recordv1.MeterStatus) (*Before, error) {
	b, old := new(Before), new(recordv1.MeterStatus)
	b.Message = old
	listed := k.Meters[m.GetMeterId()]
	if listed != nil {
		b.Standing, old.Verification = listed.GetStanding(), listed.GetVerification()
		right := objections.RowAsCorrected(listed)
		b.Site, b.Seal = siteText(right.GetSite()), right.GetSeal()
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
		newestIsCorrected := listed.GetCorrected() != nil && listed.GetParametersVersion() == p.Version
		if !newestIsCorrected {
			b.Site, b.Seal = siteText(p.Site), p.Seal
		}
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

// mismatch returns the error for a k.Previous that does not precede the statement.
func mismatch(format string, args ...any) error {
	return fmt.Errorf("the previous statement does not match: "+format, args...)
}

// fromFile returns the values that m replaces according to k.Previous. That statement must directly precede
// m, or the signer could mistake an older value for the current one.
func (k *Known) fromFile(m proto.Message) (*Before, error) {
	old := record.NewMessage(k.Previous.PayloadType)
	if old == nil {
		return nil, mismatch("it is of type %.80q", k.Previous.PayloadType)
	}
	if err := record.Decode(k.Previous.Payload, record.MaxBytes, old); err != nil {
		return nil, err
	}
	type headed interface {
		GetHeader() *recordv1.StatementHeader
	}
	was, _ := old.(headed) // every statement has a header.
	now, _ := m.(headed)
	if !bytes.Equal(was.GetHeader().GetNetworkId(), now.GetHeader().GetNetworkId()) {
		return nil, mismatch("it is not for the network %x", now.GetHeader().GetNetworkId())
	}

	source := "the previous statement's file, whose signatures are not checked here"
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
			return nil, mismatch("it has no parameters")
		}
		if before.GetMeterId() != m.GetMeterId() || before.GetVersion()+1 != m.GetVersion() {
			return nil, mismatch("it is version %d of %s, but this statement is version %d of %s",
				before.GetVersion(), before.GetMeterId(),
				m.GetVersion(), m.GetMeterId())
		}
		before.Reason, before.EffectiveAtUnixNano = "", 0
		return &Before{Message: before, Source: source}, nil
	case *recordv1.MeterStatus:
		verification, site, seal := verificationIn(old)
		if m.GetVerification() == nil || verification == nil || meterOf(old) != m.GetMeterId() {
			return nil, mismatch("want the last verification of meter %s", m.GetMeterId())
		}
		return &Before{Message: &recordv1.MeterStatus{Verification: verification}, Site: site, Seal: seal,
			Source: source}, nil
	case *recordv1.MeterReverification:
		if meterOf(old) != m.GetMeterId() {
			return nil, mismatch("want the last verification of meter %s", m.GetMeterId())
		}
		verification, site, seal := verificationIn(old)
		if verification == nil {
			return nil, nil // such as the report of the broken seal, which has no values to replace
		}
		return &Before{Message: &recordv1.MeterReverification{Verification: verification, Seal: seal}, Site: site,
			Source: source}, nil
	case *recordv1.NationalTable:
		table, ok := old.(*recordv1.NationalTable)
		if !ok || table.GetTableId() != m.GetTableId() || table.GetVersion()+1 != m.GetVersion() {
			return nil, mismatch("want version %d of table %s", m.GetVersion()-1, m.GetTableId())
		}
		return &Before{Message: table, Source: source}, nil
	}
	return nil, nil
}

// meterOf returns the meter that a statement is about, or "" if it is about none.
func meterOf(m proto.Message) string {
	if about, ok := m.(interface{ GetMeterId() string }); ok {
		return about.GetMeterId()
	}
	return ""
}

// verificationIn returns a statement's verification, or nil. A registration also has the meter's site and seal.
func verificationIn(m proto.Message) (verification *recordv1.Verification, site, seal string) {
	if verified, ok := m.(interface{ GetVerification() *recordv1.Verification }); ok {
		verification = verified.GetVerification()
	}
	if r, ok := m.(*recordv1.MeterRegistration); ok {
		return verification, siteText(r.GetSite()), r.GetSeal()
	}
	return verification, "", ""
}

// renewed returns the approval that terms renew and where it is from, or nil if there is none or it is unknown.
func (k *Known) renewed(terms *approval.Approval) (old *approval.Approval, source string, err error) {
	// Refuses governance, meters, canaries, retention, oversight, AlgorithmStatus, NationalTable, Correction, Doubt:
	// as the previous statement, they have no terms to compare.
	switch {
	case k == nil || terms.Sequence == 1:
		return nil, "", nil
	case k.Ledger != nil:
		old, err = typeapproval.Approved(k.Ledger, terms.Module)
		return old, k.Source, err
	case k.Previous == nil:
		return nil, "", nil
	case k.Previous.PayloadType != record.TypeApproval:
		return nil, "", mismatch("want the last approval of module %s", terms.Module.Short())
	}
	if old, err = approval.ParseAccepted(k.Previous.Payload); err != nil {
		return nil, "", err
	}
	return old, "the previous approval's file, whose signatures are not checked here", checkPrecedes(old, terms)
}

// checkRenewal refuses terms, which may be nil, if the ledger has an approval that does not precede them. Tables and
// Describe accept such terms, because they also show approvals that are already recorded.
func (k *Known) checkRenewal(terms *approval.Approval) error {
	if terms == nil {
		return nil
	}
	old, _, err := k.renewed(terms)
	if err != nil || old == nil {
		return err
	}
	return checkPrecedes(old, terms)
}

func checkPrecedes(old, terms *approval.Approval) error {
	if old.NetworkID != terms.NetworkID {
		return mismatch("it is not for the network %s", terms.NetworkID)
	}
	if old.Module != terms.Module || old.Sequence >= terms.Sequence {
		return fmt.Errorf("the previous approval does not match: it is statement %d on module %s", old.Sequence,
			old.Module.Short())
	}
	return nil
}
