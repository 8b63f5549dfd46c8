package bench

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/change"
)

// quarterHoursPerDay is the number of intervals in a complete bill.
const quarterHoursPerDay = samplesPerDay * interval.MaxIntervals

// bill bills every meter for the day, as "lacre meter bill --all" does, and checks each bill.
func (g *grid) bill(ctx context.Context, done *atomic.Int64) error {
	bundle, err := change.ReadTrust(g.run.network.TrustPath())
	if err != nil {
		return err
	}
	replica, _, err := g.run.caughtUp(ctx)
	if err != nil {
		return err
	}
	day, previous := g.households.day, -1
	ledger := bills.Ledger{Client: replica, Trust: bundle, Progress: func(read, _ uint64) {
		g.blocksRead.Store(read)
	}}
	_, err = ledger.All(ctx,
		bills.Options{FromUnixNano: day.UnixNano(), UntilUnixNano: day.AddDate(0, 0, 1).UnixNano()},
		func(b *bills.Bill) error {
			previous++ // bills are ordered by id
			imported, err := g.households.check(previous, b)
			g.report.ImportedMWh += imported
			done.Add(1)
			return err
		})
	if n := previous + 1; err == nil && n != g.options.Households {
		return fmt.Errorf("there are %d bills for %d meters", n, g.options.Households)
	}
	return err
}

// check compares a bill with what a meter counted, and returns the billed import in milliwatt-hours.
func (h *households) check(i int, b *bills.Bill) (int64, error) {
	if b.Meter != householdID(i) {
		return 0, fmt.Errorf("bill %d is for meter %s, want %s", i+1, b.Meter, householdID(i))
	}
	if !b.Complete || b.Windows != quarterHoursPerDay || len(b.Registers) != 2 {
		return 0, escape.LaidOut(fmt.Errorf("meter %s: want a complete bill of %d intervals and two registers, got\n%v",
			b.Meter, quarterHoursPerDay, b))
	}
	for direction, counted := range h.counted(i) {
		if r := b.Registers[direction]; r.Amount != counted || r.Unit != "Wh" || r.Scale != -3 {
			return 0, fmt.Errorf("meter %s: %s is billed as %s %s, but the meter counted %d mWh", b.Meter, r.Name,
				r.Difference, r.Unit, counted)
		}
	}
	return b.Registers[interval.Import].Amount, nil
}
