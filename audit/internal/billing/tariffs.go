package billing

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/tariff"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

type (
	// Tariffs assigns every local time to a named tariff period.
	Tariffs = tariff.Schedule
	// TariffRule assigns some hours of some days to a tariff period.
	TariffRule = tariff.Rule
)

// MaxTariffsBytes limits the size of a file of tariff periods.
const MaxTariffsBytes = tariff.MaxBytes

// ParseTariffs reads a file of tariff periods, of at most MaxTariffsBytes.
func ParseTariffs(content []byte) (*Tariffs, error) { return tariff.Parse(content) }

// TariffSum is the energy of one tariff period. It has no readings and no uncertainty.
type TariffSum struct {
	Name string `json:"name"`
	Sum
}

// KeepUndivided makes a bill that cannot be divided into tariff periods incomplete, where it would otherwise be an
// error. One meter then cannot prevent the bills of all others.
func KeepUndivided(o *Options) { o.keepUndivided = true }

// A tariffSplit divides the amounts of a span among the tariff periods. Spans can therefore merge across boundaries,
// and the size of a Meter does not grow with the number of days.
type tariffSplit struct {
	shares   []tariffShare // only of the periods that have an interval
	crossing *crossing     // the first interval with a boundary inside it, or nil
}

type tariffShare struct {
	period int // index in Tariffs.Names
	tally
}

// A crossing is an interval within which the tariff period changes.
type crossing struct{ from, boundary, until int64 }

// newTariffSplit returns the split of a single interval, or nil if the bill has no tariffs.
func newTariffSplit(o *Options, interval *span) *tariffSplit {
	if o.Tariffs == nil {
		return nil
	}
	// A window may miss a boundary by as much as it may miss the next window.
	from := time.Unix(0, interval.from+interval.slack()).In(o.zone())
	until := time.Unix(0, interval.until-interval.slack())
	period, boundary := tariff.Find(o.Tariffs, from, until)
	share := tariffShare{period: period, tally: tally{count: 1, amounts: interval.amounts}}
	split := &tariffSplit{shares: []tariffShare{share}}
	if !boundary.IsZero() {
		split.crossing = &crossing{from: interval.from, boundary: boundary.UnixNano(), until: interval.until}
	}
	return split
}

// add adds other, which may be nil, to t.
func (t *tariffSplit) add(other *tariffSplit) error {
	if other == nil {
		return nil
	}
	if t.crossing == nil {
		t.crossing = other.crossing
	}
	for _, share := range other.shares {
		i, found := slices.BinarySearchFunc(t.shares, share, func(x, y tariffShare) int { return x.period - y.period })
		if !found {
			t.shares = slices.Insert(t.shares, i, tariffShare{period: share.period})
		}
		if err := t.shares[i].add(share.tally); err != nil {
			return err
		}
	}
	return nil
}

// extendTariffs merges the split of next into that of s.
func (s *span) extendTariffs(next *span) error {
	if s.tariffs == nil {
		s.tariffs = next.tariffs
		return nil
	}
	return s.tariffs.add(next.tariffs)
}

// divideIntoTariffs sets the sum of every tariff period, if the options have tariffs (stage 6).
func (b *billBuilder) divideIntoTariffs() error {
	if b.options.Tariffs == nil {
		return nil
	}
	if b.options.Zone == nil {
		return errors.New("tariff periods are in local time, but the bill has no zone")
	}
	if err := b.checkDivisible(); err != nil {
		if !b.options.keepUndivided {
			return err
		}
		cause, _ := remedy.Split(err)
		b.addMissing(b.from, b.until, noSamples, cause)
		return nil
	}

	var total tariffSplit
	for period := range b.options.Tariffs.Names() {
		total.shares = append(total.shares, tariffShare{period: period})
	}
	for _, m := range b.meters {
		for _, s := range m.billed {
			if err := total.add(s.tariffs); err != nil {
				return err
			}
		}
	}
	b.bill.Tariffs = b.tariffSums(total)
	b.noteYearWithoutHolidays()
	return nil
}

// checkDivisible fails unless all billed energy is known to belong to one tariff period or another.
func (b *billBuilder) checkDivisible() error {
	if !b.isContinuous() {
		return remedy.With(fmt.Errorf("%s cannot be divided into tariff periods", b.bill.plural()),
			"bill this meter without tariffs")
	}
	for _, m := range b.meters {
		for _, s := range m.billed {
			if s.tariffs == nil || s.tariffs.crossing == nil {
				continue
			}
			c := s.tariffs.crossing
			err := fmt.Errorf("the tariff period changes at %s, inside the interval of meter %s from %s until %s",
				b.localTime(c.boundary), m.id, b.localTime(c.from), b.localTime(c.until))
			return remedy.With(err, "an interval is never split: check the zone and the times of the tariffs, "+
				"or bill this meter without tariffs")
		}
	}
	return nil
}

// noteYearWithoutHolidays warns of a file that was written for another year.
func (b *billBuilder) noteYearWithoutHolidays() {
	firstYear := utc(b.from).In(b.bill.zone).Year()
	lastYear := utc(b.until - 1).In(b.bill.zone).Year()
	for year := firstYear; year <= lastYear; year++ {
		if tariff.LacksHolidays(b.options.Tariffs, year) {
			b.addNote("the tariffs have rules for holidays, but list no holiday in %d", year)
			return
		}
	}
}

// addTariffsToSteps gives each step the sums of the tariff periods in which it has intervals (stage 9).
func (b *billBuilder) addTariffsToSteps() error {
	if len(b.bill.Tariffs) == 0 {
		return nil
	}
	splits := make([]tariffSplit, len(b.bill.Steps))
	for _, m := range b.meters {
		for _, s := range m.billed {
			if err := splits[b.bill.stepIndex(utc(s.billedAt()))].add(s.tariffs); err != nil {
				return err
			}
		}
	}
	for i, split := range splits {
		b.bill.Steps[i].Tariffs = b.tariffSums(split)
	}
	return nil
}

func (b *billBuilder) tariffSums(split tariffSplit) []TariffSum {
	names := b.options.Tariffs.Names()
	var sums []TariffSum
	for _, share := range split.shares {
		sums = append(sums, TariffSum{Name: names[share.period], Sum: share.toSum(b.fields)})
	}
	return sums
}
