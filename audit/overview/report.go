package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Report is the audit report for one period.
type Report struct {
	Verdict    receipt.Verdict  `json:"verdict"` // refuted means that there are objections
	Conclusion string           `json:"conclusion"`
	Name       string           `json:"name"` // name of the network
	Network    string           `json:"network"`
	Ordering   *notation.Engine `json:"ordering,omitempty"` // the ordering engine; nil if it is unknown
	From       string           `json:"from"`               // RFC 3339; at least the first block's time
	Until      string           `json:"until"`              // exclusive; at most the newest certified block's time
	Silent     string           `json:"silent_after"`
	Answers    []Answer         `json:"answers"`

	// Outcomes counts the period's measurements by their assessment as of the ledger's end.
	Outcomes measurements.Outcomes `json:"outcomes"`

	Meters        []Meter        `json:"meters"`        // every meter ever registered, sorted by id
	Organisations []Computations `json:"organisations"` // by name
	Owners        []Computations `json:"owners,omitempty"`
	// Odd counts how often each organisation's result differed from the majority's, according to the gateways.
	Odd        map[string]uint64 `json:"signed_another_result,omitempty"`
	Statements []Statements      `json:"statements"` // on meters and modules, in the period
	// Objections lists the period's statements that take an approval or a meter out of use, shorten its validity,
	// correct an earlier statement, or put measurements in doubt. Statements on modules come first.
	Objections []Objection    `json:"objections"`
	Events     []events.Event `json:"events"` // events in the period
	Canaries   *canary.List   `json:"canaries"`
	Ledger     *audit.Report  `json:"ledger"`

	endsEarly  bool           // the ledger ends before the period does
	onlyPeriod bool           // the rest of the ledger was not read
	zone       *time.Location // the zone in which times are shown first; nil means UTC
}

// Computations counts the measurements that an organisation computed, or that were computed for an owner.
type Computations struct {
	Name         string            `json:"name"`
	Measurements uint64            `json:"measurements"`
	For          map[string]uint64 `json:"by_organisation,omitempty"` // set only for an owner
}

// Statements counts the statements of one type.
type Statements struct {
	What  string `json:"what"`
	Count uint64 `json:"count"`
}

// Objection is a statement that may affect measurements.
type Objection struct {
	Record  uint64 `json:"record"`
	Subject string `json:"subject"` // such as "meter/road"
	Of      string `json:"of"`      // the meter, or name and version of the module
	What    string `json:"what"`    // a description, including the stated reason

	module digest.Digest // zero unless the subject is a module
}

// State classifies an answer.
type State string

// The states of an answer.
const (
	Good  State = "good"
	Bad   State = "bad"
	Doubt State = "doubt" // the question could not be decided
	Plain State = "plain" // the answer is informational
)

// Answer is the answer to one question.
type Answer struct {
	Topic    string   `json:"topic"` // in a few words
	Question string   `json:"question"`
	State    State    `json:"state"`
	Answer   string   `json:"answer"`
	Evidence []string `json:"evidence"` // records and commands that support the answer
}

// objections returns the topics of the answers whose state is Bad.
func (r *Report) objections() (list []string) {
	for _, a := range r.Answers {
		if a.State == Bad {
			list = append(list, a.Topic)
		}
	}
	return list
}

// report builds the report from the certified blocks.
func (c *collector) report(replayed *audit.Report) (*Report, error) {
	r := &Report{Network: replayed.Network.String(), Ledger: replayed, Silent: length(int64(c.Silent / time.Second)),
		Meters:        []Meter{},
		Organisations: []Computations{}, Statements: []Statements{}, Objections: []Objection{},
		Events: []events.Event{}, Outcomes: measurements.Outcomes{}}
	replayed.Verdict, replayed.Conclusion = blocks.Qualify(replayed.Verdict, replayed.Conclusion, replayed.Unconfirmed)
	if replayed.Findings == nil {
		replayed.Findings = []audit.Finding{}
	}
	if replayed.Verdict == receipt.Refuted || !replayed.Certified { // no other question can be answered
		r.Answers = []Answer{r.whole()}
		r.conclude()
		return r, nil
	}
	newest, _, err := c.view.Block(replayed.CertifiedHeight)
	if err != nil {
		return nil, err
	}
	first, _, err := c.view.Block(0)
	if err != nil {
		return nil, err
	}
	end := newest.BlockTimeUnixNano
	if c.UntilUnixNano != 0 {
		end = min(end, c.UntilUnixNano)
	}
	r.endsEarly = min(c.UntilUnixNano, c.NowUnixNano)-newest.BlockTimeUnixNano > int64(c.Silent)
	r.From, r.Until = moment(max(c.FromUnixNano, first.BlockTimeUnixNano)), moment(end)
	config, err := state.GetConfig(c.view)
	if err != nil {
		return nil, err
	}
	engine := notation.Engine(config.Message.GetOrdering())
	r.Name, r.Ordering = config.Message.GetName(), &engine
	counted, err := c.accounts.Account(replayed)
	if err != nil {
		return nil, err
	}
	list, err := c.events.List(replayed)
	if err != nil {
		return nil, err
	}
	r.Events = list.Events
	if err := r.odd(c.view); err != nil {
		return nil, err
	}
	for _, of := range stated {
		if n := c.statements[of.payload]; n > 0 {
			r.Statements = append(r.Statements, Statements{of.what, n})
		}
	}
	r.Objections = append(r.Objections, c.objections...)
	of := func(o Objection) int { return strings.Count(o.Subject, record.SubjectMeter("")) }
	slices.SortStableFunc(r.Objections, func(a, b Objection) int {
		return cmp.Compare(of(a), of(b))
	})
	if r.Canaries = c.tested; r.Canaries == nil {
		if r.Canaries, err = c.canaries.List(replayed); err != nil {
			return nil, err
		}
	}
	for _, id := range c.ids(replayed) {
		m, err := c.row(id, end)
		if err != nil {
			return nil, err
		}
		r.Meters = append(r.Meters, *m)
		for o, n := range m.Outcomes {
			r.Outcomes[o] += n
		}
	}
	r.onlyPeriod = c.newest != nil
	compareNeighbours(r.Meters)
	r.standOut()
	r.account(counted, len(c.Owners) > 0)
	r.answer()
	return r, nil
}

func (r *Report) answer() {
	r.Answers = []Answer{r.whole(), r.delivered(), r.silence(), r.refusals(), r.computed(), r.attempts(), r.tested(),
		r.changes(), r.outcomes()}
	r.conclude()
}

// In returns a copy of the report whose text and page show times in a zone first. A nil zone means UTC.
func (r *Report) In(zone *time.Location) *Report {
	local := *r
	local.zone = zone
	if r.Canaries != nil { // otherwise the ledger is invalid, and its one answer has no times
		local.answer()
	}
	return &local
}

// odd fills in r.Odd.
func (r *Report) odd(view state.View) error {
	r.Odd = map[string]uint64{}
	for _, e := range r.Events {
		if e.Kind != disagreement {
			continue
		}
		odd, err := events.Odd(e.Detail, view)
		if err != nil {
			return err
		}
		for _, o := range odd {
			r.Odd[o]++
		}
	}
	return nil
}

// account sets each meter's computations, and sums them by organisation and by owner.
func (r *Report) account(counted *account.Account, byOwner bool) {
	total, owners := map[string]uint64{}, map[string]*Computations{}
	for _, row := range counted.Rows {
		at, ok := slices.BinarySearchFunc(r.Meters, row.Key, func(m Meter, id string) int {
			return strings.Compare(m.Meter, id)
		})
		if !ok {
			continue
		}
		m := &r.Meters[at]
		m.Computations = row.Computations
		if byOwner && m.Owner == "" {
			m.Owner = account.Unlisted
		}
		if owners[m.Owner] == nil {
			owners[m.Owner] = &Computations{Name: m.Owner, For: map[string]uint64{}}
		}
		owners[m.Owner].Measurements += row.Measurements
		for organisation, n := range row.Computations {
			total[organisation] += n
			owners[m.Owner].For[organisation] += n
		}
	}
	for _, organisation := range slices.Sorted(maps.Keys(total)) {
		r.Organisations = append(r.Organisations, Computations{Name: organisation, Measurements: total[organisation]})
	}
	if byOwner {
		for _, name := range slices.Sorted(maps.Keys(owners)) {
			r.Owners = append(r.Owners, *owners[name])
		}
	}
}

func (r *Report) conclude() {
	objections := r.objections()
	doubts := slices.ContainsFunc(r.Answers, func(a Answer) bool { return a.State == Doubt })
	switch {
	case len(objections) == 1:
		only := r.Answers[slices.IndexFunc(r.Answers, func(a Answer) bool { return a.State == Bad })]
		r.Verdict, r.Conclusion = receipt.Refuted, "One: "+only.Answer
	case len(objections) > 1:
		r.Verdict = receipt.Refuted
		r.Conclusion = fmt.Sprintf("%d, on %s and %s", len(objections), strings.Join(objections[:len(objections)-1], ", "),
			objections[len(objections)-1])
	case doubts:
		r.Verdict, r.Conclusion = receipt.Undecidable, "no objection, but not everything could be decided"
	case len(r.Objections) > 0:
		r.Verdict = receipt.Verified
		r.Conclusion = count(len(r.Objections), "statement") + " of the period may contest or correct measurements: " +
			`see "What changed?". All other checks passed`
	case challenged(r.Outcomes) > 0:
		r.Verdict = receipt.Verified
		r.Conclusion = "later statements contest or correct " + count(challenged(r.Outcomes), "measurement") +
			`: see "Which measurements may be used?". All other checks passed`
	case r.onlyPeriod:
		r.Verdict, r.Conclusion = receipt.Verified, "the period is certified, and all checks passed"
	default:
		r.Verdict, r.Conclusion = receipt.Verified, "the ledger is complete and valid, and all checks passed"
	}
	if notice := r.Ledger.Unconfirmed; notice != "" && r.Verdict == receipt.Refuted {
		r.Conclusion = notice + " If it is genuine: " + r.Conclusion
	} else if notice != "" {
		r.Conclusion = notice
	}
}

func moment(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339) }
