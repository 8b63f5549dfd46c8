package monitor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// asOf returns the time of the latest certified checkpoint of the replayed tree, up to which a quorum attests that
// there is no newer block. Uncertified checkpoints are ignored, because their time is arbitrary.
func (m *Monitor) asOf() int64 {
	head := m.ledger.Head()
	at := head.BlockTimeUnixNano
	for _, s := range m.memory.Shown {
		if s.certified && s.Size == head.Size && s.Root == head.Root {
			at = max(at, s.At)
		}
	}
	return at
}

// meters reports meters that are silent or have missing samples.
func (m *Monitor) meters(ctx context.Context, all map[string]shown) error {
	var listed []silence.Meter
	var err error
	if m.memory.Public {
		replicas := m.upToDate(all)
		err = new(failover.Ring).Try(ctx, len(replicas), func(i int) (_ string, err error) {
			listed, _, err = silence.Told(ctx, replicas[i].Client, m.asOf(), m.Silent, m.memory.Meters)
			return replicas[i].Name, err
		})
	} else {
		listed, _, err = silence.Now(m.ledger, m.asOf(), m.Silent)
	}
	if err != nil {
		return err
	}
	for _, one := range listed {
		subject, see := "meter/"+one.Meter, "lacre meter silence"
		if one.Silent && one.Standing == "in service" {
			f := Finding{Kind: MeterSilent, Subject: subject, What: "it has never sent a sign of life", See: see}
			recent := false
			if one.LastSign != "" {
				f.What = fmt.Sprintf("the last sign of life was a %s at %s", one.Kind, one.LastSign)
			} else if recent, err = m.registeredWithin(one.Meter, m.Silent); err != nil {
				return err
			}
			if !recent {
				m.observe(f)
			}
		}
		if one.Missing+one.Undelivered > 0 {
			m.observe(Finding{Kind: CountersMissing, Subject: subject, See: see,
				What: fmt.Sprintf("%s missing below counter %d, and %d above it",
					plural.Phrase(one.Missing, "sample is", "samples are"), one.Newest, one.Undelivered)})
		}
	}
	return nil
}

// upToDate is like newestFirst, but omits a replica that lags far behind the first. Its list of meters would make a
// working meter silent.
func (m *Monitor) upToDate(all map[string]shown) []Replica {
	replicas := m.newestFirst(all)
	if len(replicas) == 0 {
		return nil
	}
	newest := all[replicas[0].Name]
	return slices.DeleteFunc(replicas, func(r Replica) bool {
		own := all[r.Name]
		return own.Size < newest.Size && time.Duration(newest.At-own.At) > m.Stale
	})
}

// registeredWithin reports whether a meter was registered no more than the given
// duration ago.
func (m *Monitor) registeredWithin(id string, longer time.Duration) (bool, error) {
	view := m.ledger.View()
	meter, err := state.GetMeter(view, id)
	if err != nil || meter == nil {
		return false, err
	}
	ref, _, err := view.Block(m.ledger.HeightOf(meter.GetRegistrationIndex()))
	return m.asOf()-ref.BlockTimeUnixNano <= int64(longer), err
}

// outliers reports the outliers of the days closed since the last Look. On the first call, it reports
// only the newest day.
func (m *Monitor) outliers() error {
	if m.Daily == nil {
		return nil
	}
	index, err := m.Daily.Index()
	if errors.Is(err, fs.ErrNotExist) { // no day has been written yet
		return nil
	}
	if err != nil || len(index.Spans) == 0 {
		return err
	}
	newest := index.Spans[len(index.Spans)-1].Last
	day := newest
	if m.memory.Day != "" {
		day = next(m.memory.Day)
	}
	for ; day <= newest; day = next(day) {
		found, err := m.Daily.Outliers(day)
		if errors.Is(err, fs.ErrNotExist) { // a day without a ledger
			continue
		}
		if err != nil {
			return err
		}
		inspections, err := m.Daily.Inspections(day)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an earlier release wrote none
			return err
		}
		for i, o := range append(found.Outliers, inspections.Flags...) {
			switch o.Kind { // the other kinds were reported when they happened
			case daily.Pile, daily.Distribution, daily.Refusals, daily.LaneChange, daily.LaneLevel, daily.LaneOrder:
				subject := "meter/" + o.Meter
				if o.Meter == "" {
					subject = "organisation/" + o.Organisation
				}
				m.report(Finding{ID: fmt.Sprintf("%s %s %s %d", Outlier, subject, day, i), Kind: Outlier, Subject: subject,
					What: fmt.Sprintf("%s: %s. It may be innocent: %s", day, o.What, o.Innocent)})
			}
		}
	}
	m.memory.Day = newest
	return nil
}

// next returns the following day. For an invalid day it returns a string that
// sorts after all days.
func next(day string) string {
	t, err := daily.ParseDay(day)
	if err != nil {
		return "~"
	}
	return t.AddDate(0, 0, 1).Format("2006-01-02")
}
