package account

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Tally counts replayed blocks in order. It is for callers that run their own audit and use the blocks for other
// purposes too; otherwise use Of. It must be called from the audit's goroutine.
type Tally struct {
	Options
	after   state.View               // state after the newest block; initially that of Resume
	sites   map[digest.Digest]string // site names, by the digest of a parameter statement
	unowned map[string]bool          // meters that Owners does not name
	rows    map[string]*Row          // totals of the certified blocks
	settled uint64                   // height of the last block in rows
	pending blocks.Held[block]       // blocks above settled
	failed  error                    // first error; it ends the account
}

// block holds the counts of one block.
type block struct {
	height uint64
	rows   map[string]*Row
}

// NewTally returns an empty Tally. It ignores the replay options, which the
// caller applies.
func NewTally(o Options) *Tally {
	return &Tally{Options: o, sites: map[digest.Digest]string{}, unowned: map[string]bool{}, rows: map[string]*Row{}}
}

// Block counts a block. It relies on the replay to have checked that each
// record is well formed and that each measurement follows its set.
func (t *Tally) Block(b *audit.Block, after state.View) {
	t.after = after
	ref, _, err := after.Block(b.Height)
	if err != nil {
		t.fail(err)
		return
	}
	added := block{height: b.Height, rows: map[string]*Row{}}
	if t.within(ref.BlockTimeUnixNano) {
		t.measurements(added.rows, b.Leaves, ref.BlockTimeUnixNano)
	}
	t.settle(t.pending.Add(b.Height, added))
}

func (t *Tally) fail(err error) {
	if t.failed == nil {
		t.failed = fmt.Errorf("account: %w", err)
	}
}

// measurements counts a block's leaves.
func (t *Tally) measurements(rows map[string]*Row, leaves [][]byte, at int64) {
	var endorsers []string // organisations of the newest set
	for _, leaf := range leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			continue
		}
		if set := r.GetEndorsementSet(); set != nil {
			endorsers = t.organisations(set)
		}
		if r.GetMeasurement() == nil {
			continue
		}
		if m, err := receipt.ParseMeasurement(leaf); err == nil {
			t.measurement(rows, m, endorsers, at)
		}
	}
}

// organisations returns the organisations whose nodes signed a set.
func (t *Tally) organisations(set *recordv1.EndorsementSet) []string {
	var list []string
	for _, e := range set.GetEndorsements() {
		node, err := state.GetNode(t.after, e.GetNodeId())
		if err != nil {
			t.fail(err)
		}
		if organisation := node.GetOrganisation(); !slices.Contains(list, organisation) { // count each once
			list = append(list, organisation)
		}
	}
	return list
}

func (t *Tally) within(blockTimeUnixNano int64) bool {
	return blockTimeUnixNano >= t.FromUnixNano && (t.UntilUnixNano == 0 || blockTimeUnixNano < t.UntilUnixNano)
}

// settle adds blocks that are certified.
func (t *Tally) settle(certified []block) {
	for _, b := range certified {
		t.settled = b.height
		for key, r := range b.rows {
			row(t.rows, key).add(r)
		}
	}
}

func (t *Tally) measurement(rows map[string]*Row, m *receipt.Measurement, endorsers []string, at int64) {
	one := Row{Measurements: 1, Computations: map[string]uint64{}}
	if m.Result.Code != abi.CodeValid {
		one.Refused = 1
	}
	if m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE {
		one.Late = 1
	}
	for _, organisation := range endorsers {
		one.Computations[organisation] = 1
	}
	if t.By == Organisation {
		for organisation := range one.Computations { // separate rows, so order is irrelevant
			row(rows, organisation).add(&Row{
				Measurements: 1, Refused: one.Refused, Late: one.Late, Computations: map[string]uint64{organisation: 1},
			})
		}
		return
	}
	row(rows, t.key(m, at)).add(&one)
}

// key returns the row key of a measurement.
func (t *Tally) key(m *receipt.Measurement, at int64) string {
	switch t.By {
	case Meter:
		return m.Sample.MeterID
	case Site:
		return t.site(m)
	case Owner:
		if owner := t.Owners[m.Sample.MeterID]; owner != "" {
			return owner
		}
		t.unowned[m.Sample.MeterID] = true
		return Unlisted
	}
	return time.Unix(0, at).In(cmp.Or(t.Zone, time.UTC)).Format(layouts[t.Period])
}

// site returns the meter's site at the capture time. Sites are cached by the
// parameter statement in the claim, which the replay has checked.
func (t *Tally) site(m *receipt.Measurement) string {
	if known, ok := t.sites[m.Claim.Registration]; ok {
		return known
	}
	meter, err := state.GetMeter(t.after, m.Sample.MeterID)
	if err != nil {
		t.fail(err)
		return ""
	}
	parameters, err := state.ParametersAt(meter, m.Sample.CapturedAtUnixNano)
	if err != nil {
		t.fail(err)
		return ""
	}
	t.sites[parameters.Statement] = parameters.Site.GetName()
	return parameters.Site.GetName()
}

// Unlisted is the owner of meters that the list does not name.
const Unlisted = "(not listed)"

var layouts = map[string]string{"day": time.DateOnly, "month": "2006-01", "year": "2006"}
