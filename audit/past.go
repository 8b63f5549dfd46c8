package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// past holds the findings and unresolved items of the earlier parts of an audit. It
// is saved with the state so that later reports include them.
type past struct {
	// Unknown is set if an earlier part was saved in the v2 format, which does not
	// record findings.
	Unknown bool      `json:"unknown,omitempty"`
	Found   []Finding `json:"found,omitempty"`   // sorted by position
	Omitted uint64    `json:"omitted,omitempty"` // number of findings beyond MaxFindings
	// Absent lists the missing raw vectors that no expiry decision covers yet. Named
	// holds findings for the first of them.
	Absent [][2]uint64 `json:"absent,omitempty"` // height, count
	Named  []Finding   `json:"named,omitempty"`
	// Open describes an audit that ended before the newest block. It is nil after a
	// complete audit.
	Open *part `json:"open,omitempty"`
	// Covered counts the re-executed measurements of all parts. It is nil if an earlier release saved one of them.
	Covered *[2]uint64 `json:"covered,omitempty"` // re-executed, all
}

// part records the progress of an audit that ended early.
type part struct {
	FromHeight     uint64            `json:"fromHeight"`
	Records        uint64            `json:"records"`
	Measurements   uint64            `json:"measurements"`
	ReExecuted     uint64            `json:"reExecuted"`
	Codes          map[uint32]uint64 `json:"codes"`
	Refusals       map[string]uint64 `json:"refusals,omitempty"`
	Computations   map[string]uint64 `json:"computations"`
	SamplePermille int               `json:"samplePermille"`
	Seed           uint64            `json:"seed"`
	Since          uint64            `json:"since"`
}

// bytes encodes p as JSON. It encodes twice so that the output survives a round trip
// even if a string was not valid UTF-8.
func (p *past) bytes() []byte {
	text := encode(p)
	again := new(past)
	if err := json.Unmarshal(text, again); err != nil {
		panic(fmt.Sprintf("audit: cannot read back its own JSON: %v", err))
	}
	return encode(again)
}

func encode(p *past) []byte {
	text, err := json.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("audit: cannot encode the findings as JSON: %v", err)) // they are plain structs
	}
	return text
}

// continues restores the earlier audit's missing raw vectors and its sampling
// settings, unless the options override the settings.
func (a *auditor) continues() {
	before := a.state.past
	a.absences.named = slices.Clone(before.Named)
	for _, b := range before.Absent {
		a.absences.blocks = append(a.absences.blocks, absent{height: b[0], count: b[1]})
	}
	if open := before.Open; open != nil {
		a.SamplePermille = cmp.Or(a.SamplePermille, open.SamplePermille)
		a.Seed = cmp.Or(a.Seed, open.Seed)
		a.Since = cmp.Or(a.Since, open.Since)
	}
}

// total returns the counts of this part plus those of preceding interrupted
// parts.
func (a *auditor) total() part {
	r, before := a.report, a.state.past.Open
	t := part{
		FromHeight: r.FromHeight, Records: r.Records, Measurements: r.Measurements, ReExecuted: r.ReExecuted,
		Codes: maps.Clone(r.Codes), Refusals: maps.Clone(r.Refusals), Computations: maps.Clone(r.Computations),
		SamplePermille: a.SamplePermille, Seed: a.Seed, Since: a.Since,
	}
	if before == nil {
		return t
	}
	t.FromHeight = before.FromHeight
	t.Records += before.Records
	t.Measurements += before.Measurements
	t.ReExecuted += before.ReExecuted
	for code, n := range before.Codes {
		t.Codes[code] += n
	}
	for name, n := range before.Refusals {
		t.Refusals[name] += n
	}
	for organisation, n := range before.Computations {
		t.Computations[organisation] += n
	}
	return t
}

// settle merges the earlier findings with the new ones and stores what the next part
// needs in the state. Findings that follow from the state itself are not stored,
// because each run derives them again.
func (a *auditor) settle() {
	before, total := a.state.past, a.total()
	next := before
	if a.LedgerOnly {
		if a.report.Measurements > 0 {
			next.Found = merge(slices.Clone(before.Found), Finding{
				Kind: NotReExecuted, Detail: "the ledger was only replayed, as \"lacre account\" does, and no module was run",
				Measurements: a.report.Measurements,
			})
		}
	} else {
		for _, f := range before.Found {
			a.findings.merge(f)
		}
		a.findings.omitted += before.Omitted
		next.Found, next.Omitted = a.findings.sorted()
		next.Found = slices.Clone(next.Found)
		next.Absent, next.Named = a.absences.left(a.cut, a.decided())
	}
	if a.report.FromHeight == 0 {
		next.Covered = new([2]uint64)
	}
	a.report.before = "it is unknown how many measurements earlier audits re-executed"
	if c := next.Covered; c != nil {
		next.Covered = &[2]uint64{c[0] + a.report.ReExecuted, c[1] + a.report.Measurements}
		a.report.before = fmt.Sprintf("all audits together re-executed %d of %s", next.Covered[0],
			measurements(next.Covered[1]))
	} else if before.Unknown {
		a.report.before = "for earlier findings see the report of the previous audit"
	}
	next.Open = nil
	if a.cut {
		next.Open = &total
	}
	a.state.past = next
	if a.Whole {
		r := a.report
		r.FromHeight = total.FromHeight
		r.Records = total.Records
		r.Measurements = total.Measurements
		r.ReExecuted = total.ReExecuted
		r.Codes = total.Codes
		r.Refusals = total.Refusals
		r.Computations = total.Computations
	}
}

// left returns the missing raw vectors that the next part must classify again. If the audit ended early, it returns
// all of them. Otherwise it returns those that no decision covers.
func (s *absences) left(all bool, below uint64) (blocks [][2]uint64, named []Finding) {
	for _, b := range s.blocks {
		if all || b.height >= below {
			blocks = append(blocks, [2]uint64{b.height, b.count})
		}
	}
	for _, f := range s.named {
		if all || f.Height >= below {
			named = append(named, f)
		}
	}
	return blocks, named
}

// merge appends f to list. If list already has the same finding for other
// measurements, merge adds to its count instead.
func merge(list []Finding, f Finding) []Finding {
	for i := range list {
		if f.Measurements > 0 && list[i].Kind == f.Kind && list[i].Detail == f.Detail {
			list[i].Measurements += f.Measurements
			return list
		}
	}
	return append(list, f)
}
