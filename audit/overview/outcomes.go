package overview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// assess assesses every meter's measurements, using the statements up to a height. It reports whether a statement
// applies to only some of a group of measurements that were counted together before the statement was read.
func (c *collector) assess(height uint64) (mixed bool, err error) {
	newest, _, err := c.view.Block(height)
	if err != nil {
		return false, err
	}
	for id, one := range c.meters {
		if one.runs, err = one.tally.Assess(&c.known, id, newest.BlockTimeUnixNano); err != nil {
			return false, err
		}
		mixed = mixed || slices.ContainsFunc(one.runs, func(r objections.Run) bool { return r.Mixed() })
	}
	return mixed, nil
}

// assessReplayed calls assess after a replay. If a group must be split, it rereads the blocks with all statements
// known.
func (c *collector) assessReplayed(ctx context.Context, source audit.Source, replayed *audit.Report) error {
	if replayed.Verdict == receipt.Refuted || !replayed.Certified {
		return nil
	}
	if mixed, err := c.assess(replayed.CertifiedHeight); err != nil || !mixed || replayed.State == nil {
		return err
	}
	for _, one := range c.meters {
		one.tally = objections.Tally{}
	}
	var failed error
	err := replayed.State.Again(ctx, source, func(b *audit.Block) { failed = cmp.Or(failed, c.recount(b)) })
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	_, err = c.assess(replayed.CertifiedHeight)
	return err
}

func (c *collector) recount(b *audit.Block) error {
	ref, _, err := c.view.Block(b.Height)
	if err != nil || !c.within(ref.BlockTimeUnixNano) {
		return err
	}
	for i, leaf := range b.Leaves {
		if record.Kind(leaf) != record.KindMeasurement {
			continue
		}
		m, err := receipt.ParseMeasurement(leaf)
		if err != nil {
			return err
		}
		if err := c.tally(m, ref.FirstIndex+uint64(i)); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) tally(m *receipt.Measurement, index uint64) error {
	id := m.Sample.MeterID
	schema := c.known.Schema(m.Approval)
	kind := objections.KindOf(m)
	kind.Code = schema.Judge(m.Result).Code
	contents, err := c.termsOf(m, schema)
	if err != nil {
		return fmt.Errorf("record %d: %w", index, err)
	}
	kind.Valueless = !receipt.HasValue(m, contents)
	return c.meters[id].tally.Add(&c.known, id, kind, receipt.CaseOf(m, index, c.known.Values(m.Approval)))
}

// termsOf returns the parameters, the approved schema and the national table that decide whether m has a value.
func (c *collector) termsOf(m *receipt.Measurement, schema *approval.Schema) (*receipt.Contents, error) {
	one := c.meters[m.Sample.MeterID]
	captured := m.Sample.CapturedAtUnixNano
	if one.parameters != m.Claim.Registration {
		registered, err := state.GetMeter(c.view, m.Sample.MeterID)
		if err != nil {
			return nil, err
		}
		parameters, err := state.ParametersAt(registered, captured)
		if err != nil {
			return nil, err
		}
		one.parameters = m.Claim.Registration
		one.table = parameters.NationalTable
	}
	contents := &receipt.Contents{Parameters: &claim.Parameters{NationalTable: one.table},
		Approval: &approval.Approval{Schema: *schema}}
	if one.table == "" {
		return contents, nil
	}
	versions, err := c.tableVersions(one.table)
	for _, table := range versions {
		if table.GetValidFromUnixNano() <= captured {
			contents.Table = table
		}
	}
	return contents, err
}

// tableVersions returns the versions of a national table that are in c.view, oldest first.
func (c *collector) tableVersions(id string) ([]*recordv1.NationalTable, error) {
	if versions, ok := c.tables[id]; ok {
		return versions, nil
	}
	published, err := state.GetTable(c.view, id)
	if err != nil {
		return nil, err
	}
	var versions []*recordv1.NationalTable
	for _, v := range published.GetVersions() {
		table := new(recordv1.NationalTable)
		if err := record.Decode(v.GetPayload(), record.MaxBytes, table); err != nil {
			return nil, fmt.Errorf("national table %s: %w", id, err)
		}
		versions = append(versions, table)
	}
	c.tables[id] = versions
	return versions, nil
}

// count fills in a meter's counts, and returns its refusals.
func (m *Meter) count(runs []objections.Run) map[refusal]uint64 {
	codes := map[refusal]uint64{}
	for _, run := range runs {
		a := &run.Parts[0].Assessment
		switch {
		case run.Mixed(): // the replay ended early, and its blocks cannot be read again
			m.Outcomes[receipt.OutcomeUnknown] += run.Count
		case run.Valueless && a.Outcome == receipt.OutcomeUnchallenged:
			m.Outcomes[measurements.NoValueToUse] += run.Count
		default:
			m.Outcomes[a.Outcome] += run.Count
		}
		switch {
		case a.Applies(receipt.OutcomeLate):
			m.Late += run.Count
		case a.Applies(receipt.OutcomeRefused):
			m.Refused += run.Count
			codes[refusal{run.Module, run.Code}] += run.Count
		default:
			m.Measured += run.Count
		}
	}
	return codes
}

// challenged counts the contested and the corrected measurements.
func challenged(o measurements.Outcomes) uint64 {
	return o[receipt.OutcomeContested] + o[receipt.OutcomeCorrected]
}

func (r *Report) outcomes() Answer {
	a := Answer{Topic: "outcomes", Question: "Which measurements may be used?", State: Plain, Evidence: []string{}}
	var total uint64
	var counts, said []string
	for _, o := range []receipt.Outcome{receipt.OutcomeUnchallenged, receipt.OutcomeCorrected, receipt.OutcomeContested,
		receipt.OutcomeLate, receipt.OutcomeRefused} {
		total, counts = total+r.Outcomes[o], append(counts, notation.Grouped(r.Outcomes[o])+" "+string(o))
	}
	for _, o := range []receipt.Outcome{measurements.NoValueToUse, receipt.OutcomeCanary, receipt.OutcomeUnknown} {
		if n := r.Outcomes[o]; n > 0 {
			total, counts = total+n, append(counts, notation.Grouped(n)+" "+measurements.Words(o))
		}
	}
	a.Answer = count(total, "measurement") + ": " + strings.Join(counts, ", ")
	for i := range r.Meters {
		m := &r.Meters[i]
		if challenged(m.Outcomes) == 0 {
			continue
		}
		if said = append(said, fmt.Sprintf("%s (%s)", m.Meter, &m.Outcomes)); len(said) <= named {
			a.Evidence = append(a.Evidence, "lacre meter measurements "+m.Meter)
		}
	}
	if len(said) > 0 {
		a.Answer += ". Later statements affect " + count(len(said), "meter") + ": " + of(said)
	}
	return a
}
