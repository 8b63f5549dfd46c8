package household

import (
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Bill is a recomputed bill. Its times are in the claimed zone, so that the page needs no zone database. Counters are
// strings in JSON, because JavaScript would round large numbers.
type Bill struct {
	// These are the supplier's claims.
	Meter    string    `json:"meter"`
	From     time.Time `json:"from"`
	Until    time.Time `json:"until"`
	Zone     string    `json:"zone"`
	Rules    []Rule    `json:"rules,omitempty"`
	Holidays []string  `json:"holidays,omitempty"`

	// ZoneDifference is nil unless the supplier's zone data differ from the page's. There are then no tariff amounts,
	// days or hours.
	ZoneDifference *billfile.ZoneDifference `json:"zoneDifference,omitempty"`

	Site            string     `json:"site,omitempty"`
	Counters        Counters   `json:"counters"`
	MissingCounters []Counters `json:"missingCounters,omitempty"`
	StartUnproven   bool       `json:"startUnproven,omitempty"`
	AsOf            time.Time  `json:"asOf"`

	Total   *Energy  `json:"total,omitempty"` // nil if no interval is billed
	Tariffs []Tariff `json:"tariffs,omitempty"`
	Days    []Step   `json:"days,omitempty"`
	Hours   []Step   `json:"hours,omitempty"`

	Faults      []Fault             `json:"faults,omitempty"`
	Assumptions []Assumption        `json:"assumptions,omitempty"`
	Assessment  *receipt.Assessment `json:"assessment,omitempty"` // the most serious one
	Against     []string            `json:"against,omitempty"`    // all objections, in English
	Notes       []string            `json:"notes,omitempty"`      // in English
}

// Rule assigns some hours of some days to a tariff period.
type Rule struct {
	Name  string   `json:"name"`
	Days  []string `json:"days"`
	From  string   `json:"from"`
	Until string   `json:"until"`
}

// Counters is a range of a meter's counters, with both ends.
type Counters struct {
	First uint64 `json:"first,string"`
	Last  uint64 `json:"last,string"`
}

// Energy has exact decimals, in kWh.
type Energy struct {
	Imported string `json:"imported"`
	Exported string `json:"exported"`
}

// Tariff is the energy of a tariff period.
type Tariff struct {
	Name   string  `json:"name"`
	Energy *Energy `json:"energy"`
}

// Step is a day or an hour.
type Step struct {
	From   string  `json:"from"`
	Energy *Energy `json:"energy,omitempty"` // nil if no interval is billed, which does not mean zero
	Flaw   string  `json:"flaw,omitempty"`   // "gap" or "challenged"
}

// Fault is a time that is not accounted for exactly once.
type Fault struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Why   string    `json:"why"` // in English
}

// Assumption is something that the amounts depend on, and that the records cannot decide.
type Assumption struct {
	ID   string    `json:"id"`
	From time.Time `json:"from"`
	Text string    `json:"text"` // in English
}

// describe converts the bill of a file that is neither forged nor uncheckable.
func describe(v *billfile.Verified) (*Bill, error) {
	zone, err := time.LoadLocation(v.Claims.Zone)
	if err != nil {
		return nil, err
	}
	b := &Bill{
		Meter:         v.Claims.Meter,
		From:          v.Claims.From.In(zone),
		Until:         v.Claims.Until.In(zone),
		Zone:          v.Claims.Zone,
		Site:          v.Site,
		Counters:      Counters{First: v.FirstCounter, Last: v.LastCounter},
		StartUnproven: v.StartUnproven,
		AsOf:          v.AsOf.In(zone),
		Assessment:    v.Bill.Assessment,
		Against:       v.Bill.Against,
		Notes:         v.Bill.Notes,
	}
	b.ZoneDifference = v.ZoneDifference
	if tariffs := v.Claims.Tariffs; tariffs != nil {
		b.Holidays = tariffs.Holidays()
		for _, rule := range tariffs.Rules() {
			b.Rules = append(b.Rules, Rule(rule))
		}
	}
	for _, missing := range v.MissingCounters {
		b.MissingCounters = append(b.MissingCounters, Counters(missing))
	}
	for _, fault := range v.Bill.Missing {
		b.Faults = append(b.Faults, Fault{From: fault.From.In(zone), Until: fault.Until.In(zone), Why: fault.Why})
	}
	for _, a := range v.Bill.Assumptions {
		b.Assumptions = append(b.Assumptions, Assumption{ID: string(a.ID), From: a.From.In(zone), Text: a.Text})
	}
	if v.Bill.Windows > 0 {
		b.setAmounts(v)
	}
	return b, nil
}

func (b *Bill) setAmounts(v *billfile.Verified) {
	b.Total = energyOf(billfile.Step{Sum: v.Bill.Sum})
	for _, tariff := range v.Bill.Tariffs {
		b.Tariffs = append(b.Tariffs, Tariff{Name: tariff.Name, Energy: energyOf(billfile.Step{Sum: tariff.Sum})})
	}
	if v.ZoneDifference != nil {
		return
	}
	// The outcome does not depend on the charts.
	days, err := v.Days()
	if err != nil {
		b.Notes = append(b.Notes, "the days cannot be shown: "+err.Error())
		return
	}
	b.Days = describeSteps(days)
	hours, err := v.Hours()
	if err != nil {
		b.Notes = append(b.Notes, "the hours cannot be shown: "+err.Error())
		return
	}
	b.Hours = describeSteps(hours)
}

func describeSteps(steps []billfile.Step) []Step {
	described := make([]Step, len(steps))
	for i, step := range steps {
		described[i].From = step.Local
		if step.Windows > 0 {
			described[i].Energy = energyOf(step)
		}
		switch {
		case step.Missing > 0:
			described[i].Flaw = "gap"
		case !step.Complete:
			described[i].Flaw = "challenged"
		}
	}
	return described
}

// energyOf converts the registers of an interval meter, which are in Wh.
func energyOf(step billfile.Step) *Energy {
	const kilo = 3
	energy := new(Energy)
	for _, register := range step.Registers {
		amount := approval.ShortDecimal(register.Amount, register.Scale-kilo)
		switch register.Name {
		case "energy_import":
			energy.Imported = amount
		case "energy_export":
			energy.Exported = amount
		}
	}
	return energy
}
