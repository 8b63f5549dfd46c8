package billfile_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
)

// changeOffsets gives the supplier other zone data, which differ from this computer's for some slots.
func (f forger) changeOffsets() {
	claims := f.honest.Claims
	_, own := claims.From.In(must(time.LoadLocation(claims.Zone))).Zone()
	from := f.random.IntN(len(f.truth)+4) - 2
	until := from + 1 + f.random.IntN(6)
	other := own + []int{-3600, 600, 3600}[f.random.IntN(3)]
	var text string
	for i, slot := range []int{-100, from, until} {
		text += fmt.Sprintf("%s %+d\n", slotTime(slot).Format(time.RFC3339), []int{own, other, own}[i])
	}

	differs := slotTime(from).Before(claims.Until) && slotTime(until).After(claims.From)
	want := f.honest.Outcome
	if differs && claims.Tariffs != nil && want == billfile.Complete {
		want = billfile.Unconfirmed
	}
	v := f.try("the supplier has other zone data", f.file.with("bill.offsets", []byte(text)), want)
	f.counts.note("the zone data differ in the period", differs)
	f.counts.note("the zone data differ only outside the period", !differs)
	f.counts.note("the zone data leave tariffs unconfirmed", want != f.honest.Outcome)
	_, daysErr := v.Days()
	switch {
	case !differs && (v.String() != f.honest.String() || daysErr != nil):
		f.TB.Fatalf("a difference outside the period has an effect:\n%s\n%s", text, v)
	case differs && (len(v.Bill.Tariffs) > 0 || daysErr == nil || !strings.Contains(v.Lead(), "on this computer")),
		energyOf(v.Bill.Sum) != energyOf(f.honest.Bill.Sum):
		f.TB.Fatalf("the supplier has other zone data:\n%s\n%s", text, v)
	}

	old := f.try("the file has no offsets", f.file.with("bill.offsets", nil), f.honest.Outcome)
	if assumesZoneData(f.honest) || assumesZoneData(old) != (claims.Tariffs != nil && claims.Zone != "UTC") {
		f.TB.Fatalf("without offsets, the assumptions are %v, and with them %v",
			old.Bill.Assumptions, f.honest.Bill.Assumptions)
	}
}

func assumesZoneData(v *billfile.Verified) bool {
	return slices.Contains(v.Bill.Assumptions.IDs(), "zoneData")
}

func TestOtherZoneDataAreNamedAndSurviveARenewal(t *testing.T) {
	l := threeHours(t)
	o := slots(0, 12)
	o.Zone = must(time.LoadLocation("America/Sao_Paulo"))
	o.Tariffs = tariffs
	_, file := l.file(o)
	offsets := []byte("2026-01-02T22:00:00Z -10800\n2026-01-02T23:00:00Z -7200\n")
	v := must(l.verify(unzip(file.Content).with("bill.offsets", offsets).zip()))
	renewed := must(l.verify(must(v.WithRenewal([]byte("a renewal"), time.Time{}))))
	l.consult(v)

	const want = "Not confirmed: at 2026-01-02T23:00:00Z, the zone America/Sao_Paulo is UTC-02:00 for the supplier " +
		"but UTC-03:00 on this computer, so the tariff periods, days and hours are not computed; update"
	for _, got := range []*billfile.Verified{v, renewed} {
		if !strings.HasPrefix(got.Headline(), want) {
			t.Errorf("got %q, want %q", got.Headline(), want)
		}
	}
}

func TestTariffNamesAreComposedButOldFilesKeepBothForms(t *testing.T) {
	const both = "name,days,from,until\nintermedi\u00e1rio,all,0:00,23:00\nintermedia\u0301rio,all,23:00,24:00\n"
	l := threeHours(t)
	o := slots(0, 12)
	o.Zone = time.UTC
	o.Tariffs = must(bills.ParseTariffs([]byte(both)))
	_, file := l.file(o)
	if got := file.Verified.Bill.Tariffs; len(got) != 1 || got[0].Name != "intermedi\u00e1rio" {
		t.Errorf("the periods are %+v, want one with a composed name", got)
	}

	old := must(l.verify(unzip(file.Content).with("bill.tariffs", []byte(both)).zip()))
	wantOutcome(t, old, billfile.Complete)
	if len(old.Bill.Tariffs) != 2 {
		t.Errorf("want the two periods that the supplier billed:\n%s", old)
	}
}
