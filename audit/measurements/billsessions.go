package measurements

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/ocmf2"
	"github.com/lacre-metrology/lacre/internal/ocmf2/account"
)

// hasSessions reports whether a meter's measurements are charging sessions. The first of them decides. It
// returns ErrIntervals for an interval meter.
func hasSessions(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options) (bool, error) {
	o.UntilUnixNano, o.Progress = 0, nil // a session may be imported long after it ended
	reader := New(client, o)
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return false, reader.Unknown(ctx, err)
		}
		of := instrumentOf(row)
		if of != nil && of.Intervals {
			return false, ErrIntervals
		}
		return of != nil && of.Session != nil, nil
	}
	return false, nil
}

// readSessions reads the bill of the sessions that ended in a period, by the station's clock. Package account checks
// the pages and the registers.
func readSessions(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, d draft) (*Bill, error) {
	o.UntilUnixNano = 0
	var rows []*Row
	var entries []account.Row
	for row, err := range New(client, o).Rows(ctx) {
		if err != nil {
			return nil, err
		}
		if row.Assessment.Applies(receipt.OutcomeCanary) { // it is not one of the station's sessions
			continue
		}
		entries = append(entries, account.Row{Entry: account.EntryOf(row.Measurement.Result),
			ImportedAt: row.CapturedAtUnixNano / int64(time.Second), Late: row.Assessment.Applies(receipt.OutcomeLate)})
		rows = append(rows, &Row{Meter: row.Meter, Counter: row.Counter, // omit the receipt, to keep the history small
			Reading: receipt.Reading{Assessment: row.Assessment}})
	}
	s := account.Close(entries, seconds(d.from), seconds(d.until))
	if s.Outside {
		return nil, &NoneError{Meter: o.Meter, First: moment(s.Earliest), Last: moment(s.Latest)}
	}
	if err := d.registers(s); err != nil {
		return nil, err
	}
	b := &d.bill
	b.sessions, b.Notes, b.Extracts = true, s.Notes, uint64(s.Unchecked)
	if b.From, b.Until = moment(s.From), moment(s.Until); len(s.Billed) == 0 {
		b.From, b.Until = notation.Moment(d.from), notation.Moment(d.until)
		if d.until == 0 {
			b.Until = moment(s.Latest)
		}
	}
	billed := s.Billed
	for _, i := range s.Sessions {
		row := rows[i]
		if b.assess(row); len(billed) == 0 || billed[0] != i {
			continue
		}
		if b.Windows == 0 {
			b.FirstCounter = row.Counter
		}
		billed, b.Windows = billed[1:], b.Windows+1
		b.FirstCounter, b.LastCounter = min(b.FirstCounter, row.Counter), max(b.LastCounter, row.Counter)
		values := &entries[i].Values
		at := func(value int) int64 { return min(values[value], entries[i].ImportedAt) * int64(time.Second) }
		d.challenge(row, at(ocmf2.ValueBegunAt), at(ocmf2.ValueEndedAt), func(f approval.Field) int64 {
			if f.Name == ocmf2.Schema().Values[ocmf2.ValueEnergy].Name {
				return values[ocmf2.ValueEnergy]
			}
			return values[ocmf2.ValueExportEnergy]
		})
	}
	for _, issue := range s.Issues {
		m := Missing{From: moment(issue.From), Until: moment(issue.Until), Why: issue.Why}
		if issue.Row >= 0 {
			m.FirstCounter, m.LastCounter = rows[issue.Row].Counter, rows[issue.Row].Counter
		}
		b.Missing = append(b.Missing, m)
	}
	if s.Open != "" {
		b.Open = append(b.Open, s.Open)
	}
	b.Complete = s.Complete() && len(b.Against) == 0
	return b, nil
}

// registers fills in the sums that the caller asked for: import, and export if the station counts it.
func (d *draft) registers(s *account.Statement) error {
	values := approval.SchemaOf(ocmf2.Schema()).Values
	fields := []approval.Field{values[ocmf2.ValueEnergy]}
	if s.Export.Registers != nil {
		fields = append(fields, values[ocmf2.ValueExportEnergy])
	}
	if err := d.choose(fields); err != nil {
		return err
	}
	for i := range d.bill.Registers {
		r, sum := &d.bill.Registers[i], &s.Import
		if r.Name != fields[0].Name {
			sum = &s.Export
		}
		text := func(number int64) string { return r.field.Value(number).Text }
		r.before, r.after, r.within, r.PerSession = sum.Opening, sum.Closing, sum.Energy, sum.PerSession
		r.Opening, r.Closing, r.Difference = text(r.before), text(r.after), text(r.within)
		var codes []string
		for _, code := range sum.Registers {
			if code != ocmf2.Unnamed {
				codes = append(codes, approval.Field{Unit: schema.OBIS}.Value(int64(code)).Text)
			}
		}
		r.OBIS = strings.Join(codes, " ")
		r.Compensated = len(codes) > 0 && !slices.ContainsFunc(sum.Registers, func(code ocmf2.Register) bool {
			return !code.Compensated()
		})
	}
	return nil
}

// seconds converts to Unix seconds. It rounds up, so that a period contains the same whole
// seconds after conversion.
func seconds(unixNano int64) int64 {
	if unixNano%int64(time.Second) > 0 {
		return unixNano/int64(time.Second) + 1
	}
	return unixNano / int64(time.Second)
}

// moment formats Unix seconds. A station's clock may show years that do not fit in an int64 of nanoseconds.
func moment(seconds int64) string { return time.Unix(seconds, 0).UTC().Format(time.RFC3339) }
