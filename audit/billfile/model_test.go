package billfile_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// This file is the model of bill files. `make billfiles` runs it with a fresh seed. Its properties:
//
//   - A bill file agrees with the ledger and the truth, and no altered file gives another complete amount.
//   - A complete bill gets a complete file unless the ledger lacks a sample. At least 80 % of the complete bills
//     must get one.
//   - Other zone data never confirm tariff amounts.
//   - `--today` finds every later counter that contradicts a file. A replica that hides a later counter confirms no
//     file.
//
// With a fresh seed, shares and coverage are asserted from 1,000 histories onwards.

var histories = flag.Int("histories", 0, "number of histories to generate from a fresh seed")

const fixedHistories = 60

// coveringHistories is the number of fresh histories that have even the rarest event, except by a negligible chance.
const coveringHistories = 1000

// The results whose shares are asserted.
const (
	completeBills = "complete bills"
	completeFiles = "complete files"
)

var tariffs = must(bills.ParseTariffs([]byte("name,days,from,until\nnight,all,21:00,06:00\nday,all,06:00,21:00\n")))

func TestFilesAgreeWithTheTruth(t *testing.T) {
	var firstSeed uint64
	count := testtier.Sample(t, 4, fixedHistories)
	if *histories > 0 {
		firstSeed = testseed.New(t)
		count = *histories
	}
	counts := tally{}
	for i := range uint64(count) {
		checkHistory(t, firstSeed+i, counts)
	}
	if count < fixedHistories || *histories > 0 && count < coveringHistories {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%7d %s", counts[name], name)
		if counts[name] == 0 {
			t.Errorf("no history has this event: %s", name)
		}
	}
	// checkHonestFile excuses only the bills for which the ledger lacks a sample. This bounds their share.
	if counts[completeBills] < count/2 || counts[completeFiles]*100 < counts[completeBills]*80 {
		t.Errorf("%d of %d complete bills have a complete file, want 80 %% of at least %d",
			counts[completeFiles], counts[completeBills], count/2)
	}
}

func checkHistory(t *testing.T, seed uint64, counts tally) {
	h := new(history)
	defer func() {
		if t.Failed() {
			t.Logf("repeat with %s=%d and -histories 1\n%s", testseed.Variable, seed, strings.Join(h.log, "\n"))
		}
	}()
	h = generate(t, seed, counts)
	for round := range 2 {
		o := h.choosePeriod()
		h.log = append(h.log, fmt.Sprint("bill from ", time.Unix(0, o.FromUnixNano).UTC(),
			" until ", time.Unix(0, o.UntilUnixNano).UTC()))
		bill, file, err := h.reader().File(t.Context(), "home", o)
		hasData := slices.ContainsFunc(h.slotsOf(o), func(slot int) bool { return h.billedSample(slot) != nil })
		if errors.Is(err, billing.ErrNothing) && !hasData {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		h.checkHonestFile(bill, file.Verified)
		h.checkDisclosed(file.Verified)
		if round == 0 {
			h.checkForgeries(bill, file)
		} else {
			h.checkLater("the honest file", file.Verified, bill)
		}
	}
}

func (h *history) choosePeriod() bills.Options {
	from := h.random.IntN(len(h.truth) - 1)
	o := slots(from, from+2+h.random.IntN(len(h.truth)-from-1))
	switch {
	case h.happens("the period has no given ends", 12):
		o = bills.Options{}
	case h.happens("the period begins within an interval", 8):
		o.FromUnixNano += int64(quarter / 3)
	case h.happens("the period ends within an interval", 5):
		o.UntilUnixNano -= int64(quarter / 3)
	}
	zones := []string{"UTC", "America/Sao_Paulo", "Asia/Kathmandu"}
	o.Zone = must(time.LoadLocation(zones[h.random.IntN(len(zones))]))
	if h.happens("the bill has tariff periods", 2) {
		o.Tariffs = tariffs
	}
	return o
}

func periodOf(v *billfile.Verified) bills.Options {
	return bills.Options{FromUnixNano: v.Claims.From.UnixNano(), UntilUnixNano: v.Claims.Until.UnixNano()}
}

// slotsOf returns the slots that begin in a period.
func (h *history) slotsOf(o bills.Options) (list []int) {
	for slot := range h.truth {
		if at := slotTime(slot).UnixNano(); at >= o.FromUnixNano && (o.UntilUnixNano == 0 || at < o.UntilUnixNano) {
			list = append(list, slot)
		}
	}
	return list
}

// billedSample returns the first billable sample that has the whole of a slot, or nil.
func (h *history) billedSample(slot int) *signedTable {
	for _, s := range h.samples {
		if s.billable && s.from <= slot && slot < s.until && s.capturedAt() >= slotTime(slot+1).UnixNano() {
			return s
		}
	}
	return nil
}

// lacksProof reports whether the ledger lacks a sample that a complete file for a period may need.
func (h *history) lacksProof(o bills.Options) bool {
	var lastNeeded uint64
	for _, slot := range h.slotsOf(bills.Options{FromUnixNano: o.FromUnixNano - int64(quarter) + 1,
		UntilUnixNano: o.UntilUnixNano}) {
		s := h.billedSample(slot)
		if s == nil {
			return true
		}
		lastNeeded = max(lastNeeded, s.Sample.Counter)
	}
	if h.inventsReadings { // any sample may be the one that explains a jump
		return slices.ContainsFunc(h.samples, func(s *signedTable) bool { return s.lost })
	}
	for _, s := range slices.Backward(h.samples[:lastNeeded]) {
		if s.lost || s.capturedAt() < o.FromUnixNano {
			return s.lost
		}
	}
	return false
}

// checkHonestFile compares the supplier's file with the bill from the whole ledger.
func (h *history) checkHonestFile(bill *bills.Bill, v *billfile.Verified) {
	complete := v.Outcome == billfile.Complete
	switch {
	case !h.unsound && !complete:
		h.TB.Fatalf("the history is sound, but:\n%s\n%s", v, bill)
	case complete && !bill.Complete,
		!complete && bill.Complete && !h.lacksProof(periodOf(v)),
		(v.Outcome == billfile.Contested) != (len(bill.Against) > 0),
		!reflect.DeepEqual(v.Bill.Challenged, bill.Challenged),
		energyOf(v.Bill.Sum) != energyOf(bill.Sum):
		h.TB.Fatalf("the file and the ledger differ:\n%s\n%s", v, bill)
	}
	h.checkAgainstTruth("the honest file", v)
	h.counts[string(v.Outcome)+" files"]++
	if bill.Complete {
		h.counts[completeBills]++
	}
	for _, steps := range [][]billfile.Step{must(v.Days()), must(v.Hours())} {
		var sum energy
		for _, step := range steps {
			sum = sum.plus(energyOf(step.Sum))
		}
		if sum != energyOf(bill.Sum) {
			h.TB.Fatalf("the steps add up to %v:\n%s", sum, v)
		}
	}
}

// An energy is an import and an export, in mWh.
type energy [2]int64

func energyOf(sum bills.Sum) energy { return energy{sum.Registers[0].Amount, sum.Registers[1].Amount} }

func (e energy) plus(other energy) energy { return energy{e[0] + other[0], e[1] + other[1]} }

// checkAgainstTruth checks what the outcome "complete" promises, for any file.
func (h *history) checkAgainstTruth(name string, v *billfile.Verified) {
	if v.Outcome != billfile.Complete {
		if v.Bill != nil && v.Bill.Complete {
			h.TB.Fatalf("%s is %s, but its bill is complete", name, v.Outcome)
		}
		return
	}
	zone := must(time.LoadLocation(v.Claims.Zone))
	want := map[string]energy{}
	for _, slot := range h.slotsOf(periodOf(v)) {
		if s := h.billedSample(slot); s == nil || h.contested.Contains(s.capturedAt()) {
			h.TB.Fatalf("%s: slot %d is missing or contested, but:\n%s", name, slot, v)
		}
		tariff := "night"
		if hour := slotTime(slot).In(zone).Hour(); hour >= 6 && hour < 21 {
			tariff = "day"
		}
		counts := h.truth[slot].Energy
		want[tariff] = want[tariff].plus(energy{int64(counts[0]), int64(counts[1])})
	}
	isWrong := func(got bills.TariffSum) bool { return energyOf(got.Sum) != want[got.Name] }
	if energyOf(v.Bill.Sum) != want["day"].plus(want["night"]) || slices.ContainsFunc(v.Bill.Tariffs, isWrong) ||
		(v.Claims.Tariffs != nil) != (len(v.Bill.Tariffs) == 2) {
		h.TB.Fatalf("%s: the truth is %v, but:\n%s", name, want, v)
	}
	if first := h.samples[v.FirstCounter-1]; v.FirstCounter > 1 && first.capturedAt() >= v.Claims.From.UnixNano() {
		h.TB.Fatalf("%s does not begin before the period, but:\n%s", name, v)
	}
}

// checkDisclosed goes through the history minute by minute.
func (h *history) checkDisclosed(v *billfile.Verified) {
	shown := map[int64]bool{}
	wantUndated := 0
	for _, s := range h.samples[v.FirstCounter-1 : v.LastCounter] {
		switch {
		case s.lost:
		case s.undated:
			wantUndated++
		default:
			end := min(slotTime(s.until).UnixNano(), s.capturedAt())
			for at := slotTime(s.from); at.UnixNano() < end; at = at.Add(time.Minute) {
				shown[at.UnixNano()] = at.Before(v.Claims.From) || !at.Before(v.Claims.Until)
			}
		}
	}
	spans, undated := v.Disclosed()
	if undated != wantUndated {
		h.TB.Fatalf("%d samples are reported as undated, want %d", undated, wantUndated)
	}
	for at := slotTime(-1); at.Before(slotTime(len(h.truth) + 1)); at = at.Add(time.Minute) {
		reported := slices.ContainsFunc(spans, func(s receipt.Span) bool { return s.Contains(at.UnixNano()) })
		if reported != shown[at.UnixNano()] {
			h.TB.Fatalf("%v is reported as disclosed: %t, want %t", at, reported, !reported)
		}
	}
}
