package billing

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/testseed"
)

// This file is the model of bills. It knows the energy that was delivered, and nothing about pages, registers or
// counters. The generators pass that truth through a device and a delivery.

var deliveries = flag.Int("deliveries", 0, "number of deliveries to generate from a fresh seed")

// A delivered is one true session, interval or window. The import of the nth is 3^n units, so the digits of a bill's
// amount in base 3 show how often the bill counts each.
type delivered struct {
	at      int64 // determines its period
	amounts pair
}

// A history is the truth, and what reached the ledger.
type history struct {
	*rapid.T

	unit   int64 // of the imports, in the scale of the bill
	truth  []delivered
	cuts   []int64 // ascending times at which periods can begin and end
	zone   *time.Location
	every  Every
	ledger []*receipt.Measurement // in the order of arrival
	meters []string               // nil if there is only one
	quirks map[string]bool
	// unsound reports that data is lost, or that the device did something that must make a bill incomplete.
	unsound bool
	// disputed holds the times for which the ledger has copies that differ.
	disputed []int64
	spoilt   bool // a sample is lost, refused or late
	log      []string
	draws    uint64
}

// intN draws a number below n. Rapid prefers small numbers, which would make most choices alike, so they are
// scrambled. Zero stays zero, and a failure shrinks towards it.
func (h *history) intN(n int) int {
	x := rapid.Uint64().Draw(h.T, "")
	if x == 0 {
		return 0
	}
	h.draws++
	return rand.New(rand.NewPCG(x, h.draws)).IntN(n)
}

func (h *history) oneIn(n int) bool { return h.intN(n) == n-1 }

// quirk reports whether something happens, with a chance of one in n.
func (h *history) quirk(name string, n int) bool {
	happens := h.oneIn(n)
	if happens {
		h.quirks[name] = true
		h.logf("%s", name)
	}
	return happens
}

// fault is like quirk, for something that excuses an incomplete bill.
func (h *history) fault(name string, n int) bool {
	happens := h.quirk(name, n)
	h.unsound = h.unsound || happens
	return happens
}

func (h *history) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

// deliver adds to the truth, and returns the amounts in units.
func (h *history) deliver(at, export int64) pair {
	imported := int64(1)
	for range h.truth {
		imported *= 3
	}
	h.truth = append(h.truth, delivered{at, pair{imported * h.unit, export * h.unit}})
	return pair{imported, export}
}

func shuffle[T any](h *history, list []T) {
	for i := range list {
		j := i + h.intN(len(list)-i)
		list[i], list[j] = list[j], list[i]
	}
}

// verdict is the part of a bill that the model judges.
type verdict struct {
	amounts  pair
	complete bool
	steps    []Step
	text     fmt.Stringer
}

type period struct{ from, until int64 }

func (p period) has(at int64) bool { return at >= p.from && at < p.until }

func (h *history) require(holds bool, property string, p period, arrived int, v verdict) {
	if !holds {
		h.Fatalf("%s\nfrom %v until %v, after %d of %d measurements:\n%v\n%s", property, utc(p.from), utc(p.until), arrived,
			len(h.ledger), v.text, strings.Join(h.log, "\n"))
	}
}

func (h *history) truthOf(p period) (sum pair) {
	for _, d := range h.truth {
		if p.has(d.at) {
			sum[0], sum[1] = sum[0]+d.amounts[0], sum[1]+d.amounts[1]
		}
	}
	return sum
}

// once reports whether an imported amount counts nothing twice, and nothing that was not delivered.
func (h *history) once(amount int64) bool {
	rest := amount / h.unit
	for range h.truth {
		if rest%3 == 2 {
			return false
		}
		rest /= 3
	}
	return rest == 0 && amount%h.unit == 0
}

// check bills each period and their union at several points of the delivery. It returns the number of bills, and of
// complete ones.
func (h *history) check() (bills, complete int) {
	periods := []period{{h.cuts[0], h.cuts[len(h.cuts)-1]}}
	for i := range h.cuts[1:] {
		periods = append(periods, period{h.cuts[i], h.cuts[i+1]})
	}
	points := []int{h.intN(len(h.ledger) + 1), h.intN(len(h.ledger) + 1), max(0, len(h.ledger)-1), len(h.ledger)}
	slices.Sort(points)
	settled := map[period]pair{}
	for _, arrived := range slices.Compact(points) {
		var union verdict
		var sum pair
		for i, p := range periods {
			v, all := h.bill(h.ledger[:arrived], p), arrived == len(h.ledger)
			require := func(holds bool, property string) { h.require(holds, property, p, arrived, v) }
			require(!v.complete || v.amounts == h.truthOf(p), "1: a complete bill differs from the truth")
			earlier, was := settled[p]
			require(!was || earlier == v.amounts, "2: more data changed the amount of a complete bill")
			require(v.complete || !all || h.unsound, "3: all data of a sound device arrived, but the bill is incomplete")
			require(h.once(v.amounts[0]), "5: the bill counts energy twice")
			require(!v.complete || !all || !slices.ContainsFunc(h.disputed, p.has), "copies differ, but the bill is complete")
			var steps pair
			for _, s := range v.steps {
				amounts := pair{s.Registers[0].Amount, s.Registers[1].Amount}
				steps[0], steps[1] = steps[0]+amounts[0], steps[1]+amounts[1]
				require(!s.Complete || amounts == h.truthOf(period{s.From.UnixNano(), s.Until.UnixNano()}),
					"1: a complete step differs from the truth")
			}
			require(v.steps == nil || steps == v.amounts, "4: the steps do not add up to the bill")
			if bills++; v.complete {
				settled[p], complete = v.amounts, complete+1
			}
			if i == 0 {
				union = v
			} else {
				sum[0], sum[1] = sum[0]+v.amounts[0], sum[1]+v.amounts[1]
			}
		}
		h.require(sum == union.amounts, fmt.Sprint("4: adjacent bills add up to ", sum), periods[0], arrived, union)
	}
	return bills, complete
}

// midnights are local midnights next to a change of the clocks, or in zones with unusual offsets.
var midnights = []struct{ zone, date string }{{"UTC", "2026-11-01"}, {"Europe/Berlin", "2026-03-29"},
	{"Europe/Berlin", "2026-10-25"}, {"America/Santiago", "2026-09-06"}, {"America/Havana", "2026-11-01"},
	{"Australia/Lord_Howe", "2026-04-05"}, {"Asia/Kathmandu", "2026-03-01"}}

// Each device gets a third of the deliveries. Without -deliveries, the seeds are fixed.
func TestBillsAgreeWithTheTruth(t *testing.T) {
	seed, checks := uint64(1), 400
	if *deliveries > 0 || os.Getenv(testseed.Variable) != "" {
		seed, checks = testseed.New(t), max(checks, (*deliveries+2)/3)
	}
	asked := checks
	if testing.Short() {
		asked *= 5 // rapid then runs a fifth of the checks, which are too few to cover every quirk
	}
	for name, value := range map[string]any{"rapid.checks": asked, "rapid.nofailfile": true,
		"rapid.seed": rand.New(rand.NewPCG(seed, 0)).Uint64()} {
		if err := flag.Set(name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	zones := map[string]*time.Location{}
	for _, m := range midnights {
		zones[m.zone] = zoneNamed(t, m.zone)
	}
	for _, device := range []struct {
		name     string
		generate func(h *history, midnight time.Time)
		quirks   int
	}{{"station", generateStation, 22}, {"intervals", generateIntervals, 17}, {"waveform", generateWaveform, 12}} {
		t.Run(device.name, func(t *testing.T) {
			var bills, complete, sound int
			quirks := map[string]int{}
			rapid.Check(t, func(t *rapid.T) {
				h := &history{T: t, quirks: map[string]bool{}}
				m := midnights[h.intN(len(midnights))]
				date, _ := time.Parse(time.DateOnly, m.date)
				h.zone = zones[m.zone]
				device.generate(h, utc(midnight(date.Year(), date.Month(), date.Day(), h.zone)))
				n, whole := h.check()
				h.checkVariants()
				if bills, complete = bills+n, complete+whole; !h.unsound {
					sound++
				}
				for name := range h.quirks {
					quirks[name]++
				}
			})
			t.Logf("%d deliveries, %d of them sound; %d bills, %d of them complete", checks, sound, bills, complete)
			for _, name := range slices.SortedFunc(maps.Keys(quirks), cmp.Compare) {
				t.Logf("%7d  %s", quirks[name], name)
			}
			if seed != 1 && device.name == "station" {
				device.quirks -= 2 // another seed may miss the rarest ones
			}
			if len(quirks) < device.quirks || sound < checks/10 || complete < bills/10 {
				t.Errorf("the deliveries cover too little: want %d quirks", device.quirks)
			}
		})
	}
}
