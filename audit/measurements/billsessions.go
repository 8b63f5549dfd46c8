package measurements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// session is a row with what its record says of its place among the station's others.
type session struct {
	*Row
	instrument.Session
}

// firstOf finds the instrument of a meter whose measurements are sessions, by any of them; nil for others.
func firstOf(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options) (*Row, *instrument.Instrument,
	error) {
	o.UntilUnixNano, o.Progress = 0, nil // a session may be imported long after it ended
	reader := New(client, o)
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil, nil, reader.Unknown(ctx, err)
		}
		if of := instrumentOf(row); of != nil && of.Session != nil {
			return row, of, nil
		}
		break
	}
	return nil, nil, nil
}

// readSessions reads the bill of a period in which sessions ended, by the station's clock. Their pages tell whether
// one is missing, and their register whether energy flowed without a session.
func readSessions(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, d draft, first *Row,
	of *instrument.Instrument) (*Bill, error) {
	if err := d.choose(first.Fields[:1]); err != nil { // the others are registers, which do not add up
		return nil, err
	}
	o.UntilUnixNano = 0
	var all []session
	for row, err := range New(client, o).Rows(ctx) {
		if err != nil {
			return nil, err
		}
		all = append(all, session{row, of.Session(row.Measurement.Result.Values)})
	}
	slices.SortStableFunc(all, func(a, b session) int { return cmp.Compare(a.FirstPage, b.FirstPage) })
	for i := range all { // a refused one may have no times
		all[i].EndedAt = max(all[i].EndedAt, all[i].BegunAt)
		if i > 0 && all[i].EndedAt == 0 {
			all[i].EndedAt = all[i-1].EndedAt
		}
	}
	until := cmp.Or(d.until, 1<<63-1)
	within := func(s session) bool {
		at := s.EndedAt * int64(time.Second)
		return at >= d.from && at < until
	}
	b, last := &d.bill, -1
	b.sessions = true
	for i, s := range all {
		if !within(s) {
			continue
		}
		if i > 0 {
			d.between(all[i-1], s)
		}
		d.session(s)
		last = i
	}
	if b.Windows == 0 {
		return nil, &NoneError{Meter: o.Meter, First: moment(all[0].EndedAt), Last: moment(all[len(all)-1].EndedAt)}
	}
	if d.until != 0 && last == len(all)-1 { // otherwise the bill is up to the newest page, and says so
		b.Open = append(b.Open, fmt.Sprintf("the ledger has no page after T%d, and the station may have signed more",
			all[last].LastPage))
	}
	b.Complete = len(b.Missing)+len(b.Open)+len(b.Against) == 0
	return b, nil
}

func moment(seconds int64) string { return notation.Moment(seconds * int64(time.Second)) }

// between looks for pages and energy that are missing between two sessions.
func (d *draft) between(before, after session) {
	var why string
	switch missing := after.FirstPage - before.LastPage - 1; {
	case missing < 0:
		why = fmt.Sprintf("page T%d is there twice", after.FirstPage)
	case missing == 1:
		why = fmt.Sprintf("page T%d is not on the ledger", after.FirstPage-1)
	case missing > 1:
		why = fmt.Sprintf("pages T%d to T%d are not on the ledger", before.LastPage+1, after.FirstPage-1)
	case before.Refused || after.Refused || before.End == after.Begin:
		return
	default:
		counted := d.bill.Registers[0].field.Value(after.Begin - before.End)
		why = "the register counted " + counted.Readable() + " without a session"
	}
	d.bill.Missing = append(d.bill.Missing, Missing{From: moment(before.EndedAt), Until: moment(after.BegunAt), Why: why})
}

func (d *draft) session(s session) {
	b := &d.bill
	if b.assess(s.Row); !s.summed() {
		b.Missing = append(b.Missing, Missing{From: moment(s.BegunAt), Until: moment(s.EndedAt), FirstCounter: s.Counter,
			LastCounter: s.Counter, Why: "refused or late: " + s.CodeName})
		return
	}
	r := &b.Registers[0]
	if b.Windows == 0 {
		b.From, r.before, b.FirstCounter = moment(s.BegunAt), s.Begin, s.Counter
	}
	b.Until, r.after, b.Windows = moment(s.EndedAt), s.End, b.Windows+1
	b.FirstCounter, b.LastCounter = min(b.FirstCounter, s.Counter), max(b.LastCounter, s.Counter)
	r.within += s.Measured[0].Number
	text := func(number int64) string { return r.field.Value(number).Text }
	r.Opening, r.Closing, r.Difference = text(r.before), text(r.after), text(r.within)
	if s.Extract {
		b.Extracts++
	}
	for _, against := range s.Against {
		d.against(against)
	}
}
