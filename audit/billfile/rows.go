package billfile

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
)

// A basis holds the data that the measurements under one approval share.
type basis struct {
	approval   *approval.Approval
	lives      *receipt.Lives
	objections *receipt.ObjectionSet
}

// basisOf returns the basis of m.
func (p *provenStatements) basisOf(m *receipt.Measurement) (*basis, error) {
	lives, err := p.lives(m.Sample.MeterID, m.Claim.Algorithm)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(lives.Algorithm, func(s receipt.Stated) bool { return s.Envelope.Digest() == m.Approval })
	if i < 0 {
		return nil, fmt.Errorf("the approval of counter %d is not on the ledger", m.Sample.Counter)
	}
	terms, err := approval.ParseAccepted(lives.Algorithm[i].Envelope.Payload)
	if err != nil {
		return nil, err
	}
	objections, err := receipt.NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, lives)
	return &basis{approval: terms, lives: lives, objections: objections}, err
}

// assessRows gives each row the reading and the risk that the billing engine needs.
func (v *Verified) assessRows() error {
	oldestUnrevealed, err := v.statements.oldestUnrevealed()
	if err != nil {
		return err
	}
	byApproval := map[digest.Digest]*basis{}
	for i, row := range v.rows {
		m := row.Measurement
		if byApproval[m.Approval] == nil {
			b, err := v.statements.basisOf(m)
			if err != nil {
				return err
			}
			byApproval[m.Approval] = b
		}
		v.rows[i].Reading = v.assess(row, byApproval[m.Approval])
		v.rows[i].CanaryRisk = billing.CanaryRiskOf(row.Record, oldestUnrevealed)
	}
	return nil
}

// assess returns the reading of a row. All rows are in the tree of the newest record, so they share its report.
func (v *Verified) assess(row billing.Row, b *basis) *receipt.Reading {
	fields := b.approval.Schema.Values
	inTree := &receipt.Receipt{Proof: v.Newest.Receipt.Proof, Measurement: row.Measurement}
	summary := receipt.Describe(inTree, &receipt.Contents{Approval: b.approval})
	summary.Considered = receipt.Considered{} // a bill deducts no tolerance
	summary.Standing = &receipt.Standing{
		Whole:      true,
		Checkpoint: notation.Time(v.statements.asOf),
		Objections: b.objections.To(receipt.CaseOf(row.Measurement, row.Record, fields)),
	}
	if equivocations := b.lives.Equivocations; equivocations != nil {
		summary.Standing.EquivocationsUnproven = equivocations.Unproven
	}
	return &receipt.Reading{
		CodeName:   summary.CodeName,
		Fields:     fields,
		Lives:      b.lives,
		Assessment: receipt.Assess(receipt.FactsOf(&v.Newest.Report, &summary)),
	}
}

// siteOf returns the name of the site at which the meter was registered when it signed m, as corrected.
func (p *provenStatements) siteOf(m *receipt.Measurement) (string, error) {
	lives, err := p.lives(m.Sample.MeterID, m.Claim.Algorithm)
	if err != nil {
		return "", err
	}
	corrected, err := receipt.CorrectedSite(m, lives.Meter, lives.Corrections)
	if err != nil {
		return "", err
	}
	meter, err := state.GetMeter(p.register, m.Sample.MeterID)
	if err != nil {
		return "", err
	}
	parameters, err := state.ParametersAt(meter, m.Sample.CapturedAtUnixNano)
	if err != nil {
		return "", err
	}
	return cmp.Or(corrected, parameters.Site).GetName(), nil
}

// rowsFrom implements billing.Source.Rows.
func (v *Verified) rowsFrom(fromUnixNano int64) iter.Seq2[billing.Row, error] {
	return func(yield func(billing.Row, error) bool) {
		for _, row := range v.rows {
			if row.Measurement.Sample.CapturedAtUnixNano >= fromUnixNano && !yield(row, nil) {
				return
			}
		}
	}
}

// hasFinishedEnd reports whether an unchallenged record has the whole of the period's last interval. Otherwise a later
// counter may add energy to that interval, even if the meter has since been decommissioned.
func (v *Verified) hasFinishedEnd() bool {
	return slices.ContainsFunc(v.rows, func(row billing.Row) bool {
		unchallenged := row.Assessment.Outcome == receipt.OutcomeUnchallenged
		return unchallenged && row.FinishedCoverage().Contains(v.options.UntilUnixNano-1)
	})
}

// Modules returns the modules that computed the file's records.
func (v *Verified) Modules() (modules []digest.Digest) {
	for _, row := range v.rows {
		if module := row.Measurement.Claim.Algorithm; !slices.Contains(modules, module) {
			modules = append(modules, module)
		}
	}
	return modules
}

// Disclosed returns the times outside the period whose consumption the file shows, in order. undated is the number of
// samples whose times are unusable, and which may show other times.
func (v *Verified) Disclosed() (spans []receipt.Span, undated int) {
	var pieces []receipt.Span
	for _, row := range v.rows {
		covered := row.Coverage()
		if covered.Empty() {
			undated++
			continue
		}
		before := receipt.Span{From: covered.From, Until: min(covered.Until, v.options.FromUnixNano)}
		after := receipt.Span{From: max(covered.From, v.options.UntilUnixNano), Until: covered.Until}
		pieces = append(pieces, before, after)
	}
	pieces = slices.DeleteFunc(pieces, receipt.Span.Empty)
	slices.SortFunc(pieces, func(a, b receipt.Span) int { return cmp.Compare(a.From, b.From) })
	for _, piece := range pieces {
		if last := len(spans) - 1; last >= 0 && piece.From <= spans[last].Until {
			spans[last].Until = max(spans[last].Until, piece.Until)
		} else {
			spans = append(spans, piece)
		}
	}
	return spans, undated
}
