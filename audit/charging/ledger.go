package charging

import (
	"errors"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// ErrOutdatedModule reports that records would add a measurement to a station on version 1.0.0 of the module.
var ErrOutdatedModule = errors.New("the station uses the module ocmf 1.0.0, which misreads sessions, so no new " +
	"records are imported")

const moveRemedy = `approve and install ocmf 2.0.0, move the station with "lacre meter parameters METER --module ` +
	`'ocmf 2.0.0' --reason TEXT", and repeat the import; see docs/charging-records.md`

// Ledger summarises the measurements of one station that are on the ledger, using about 250 bytes per measurement. The
// zero value is empty. A Ledger is not safe for concurrent use.
type Ledger struct {
	entries []*account.Entry
	index   account.Index
	starts  account.SessionStarts
	summary summary
	meter   int64 // digest of the serial number in the first valid session; 0 if unknown
}

// Add records the result of a measurement of either module version. The caller must add results in counter order:
// first those on the ledger, then the Measurement.Result of each measurement that it submits.
func (l *Ledger) Add(result abi.Output) {
	e := account.EntryOf(result)
	if !e.HasPages() {
		return
	}
	l.entries = append(l.entries, &e)
	l.index.Add(&e)
	l.summary.note(&e)
	if e.IsSession() {
		l.starts.Add(e.Begin())
	}
	if l.meter == 0 && e.IsValid() {
		l.meter = e.Values[ocmf2.ValueMeter]
	}
}

// SetMeter makes Plan accept the records of the meter whose serial number has the given digest, as in
// ocmf2.ValueMeter. By default, it accepts those of the meter in the first valid session.
func (l *Ledger) SetMeter(digest int64) { l.meter = digest }

// MissingPages lists the transaction pages that are neither on the ledger nor among the given records, as in "T5 to
// T6". Unlike Plan, it reads the whole summary.
func (l *Ledger) MissingPages(waiting []*Record) []string {
	pages, _ := pagesOf(waiting)
	rows := make([]account.Row, 0, len(l.entries)+len(pages))
	for _, e := range l.entries {
		rows = append(rows, account.Row{Entry: *e})
	}
	for _, p := range pages {
		rows = append(rows, account.Row{Entry: p.Entry})
	}
	return account.Read(rows).MissingPages
}

// Batch is the plan for some records of one station.
type Batch struct {
	Import  []Measurement // in the order of their pages, except for pages that also wait
	Known   int           // sessions that the ledger already has
	Left    []Left        // records that can never be imported for this station
	Waiting []*Record     // genuine records whose neighbouring pages are absent; pass them to Plan again
}

// Left is a record that is not imported.
type Left struct {
	Record *Record
	Cause  string
}

func (l Left) String() string { return l.Record.Place + ": " + l.Cause }

// Measurement is what an importer submits for a session, or for pages outside any session.
type Measurement struct {
	Records []*Record
	Text    string // the recording, for ocmf.Samples
	// Sealed holds the signed records if Text is an extract of them. It must be submitted as sealed evidence; if
	// there is no key for that, the measurement must be omitted. Why then gives the reason for the extract.
	Sealed, Why string
	Result      abi.Output // the result that the module will return
	// Session is false for fragments and for readings outside sessions, which only account for their pages. Their
	// result is a refusal, which does not indicate an error.
	Session bool
}

// Plan checks records against a station's registered parameters, which give its key and its module version, and
// compares them with the ledger. It does not change l. Its cost grows with the records and only logarithmically with
// the ledger, unless the station reuses page numbers very often, or has no running total and pages that wait behind
// later ones.
//
// Plan fails if the parameters are invalid. If they are those of version 1.0.0, it returns ErrOutdatedModule instead of
// a batch with anything to import.
func (l *Ledger) Plan(parameters []int64, records []*Record) (*Batch, error) {
	key, err := KeyOf(parameters)
	if err != nil {
		return nil, err
	}
	p := planner{
		ledger:        l,
		summary:       l.summary,
		key:           key,
		version1:      len(parameters) == ocmf.ParameterCount,
		hiddenPages:   map[int64][]*page{},
		knownSessions: map[*account.Entry]bool{},
	}
	pages := p.genuinePages(records)
	pages = p.dropOtherMeters(pages)
	pages = p.dropKnownSessions(pages)
	if p.version1 { // it has no place for fiscal readings, and no bill needs them
		pages = slices.DeleteFunc(pages, (*page).IsFiscal)
	}
	p.grouping = groupPages(pages, &l.starts)
	for _, r := range p.grouping.runs {
		p.planRun(r)
	}
	p.recordNewlyHiddenRuns()
	if p.version1 && len(p.batch.Import) > 0 {
		return nil, remedy.With(ErrOutdatedModule, moveRemedy)
	}
	p.batch.Known = len(p.knownSessions)
	return &p.batch, nil
}
