package indexer

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// objected is a ledger on whose second day a seal was broken, and a module and a meter came into doubt.
func objected(t *testing.T) (n *client, seal uint64) {
	l := foundUnder(t, 3)
	begin := l.NowUnix
	registration := l.MeterRegistration("m-3", statetest.Key("meter/m-3"))
	registration.Parameters = []int64{7}
	registration.Verification.ValidUntilUnixNano = (begin + secondsOfDay + 43_200) * statetest.Second
	l.Accept(l.Sign(registration, statetest.Body()))
	status := func(meter string, action recordv1.MeterAction, fromUnix int64) uint64 {
		return l.Accept(l.Sign(&recordv1.MeterStatus{Header: l.Header(record.SubjectMeter(meter)), MeterId: meter,
			Action: action, EffectiveAtUnixNano: fromUnix * statetest.Second, Reason: "found on the road"}, statetest.Body()))
	}
	l.NowUnix = begin + 3600
	l.Measure([]int{0, 1}, append(pulses("m-1", 500), pulses("m-2", 800)...)...)
	l.NowUnix = begin + secondsOfDay + 3600
	l.Measure([]int{0, 1}, append(pulses("m-1", 500), pulses("m-2", 800)...)...)
	seal = status("m-1", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0)
	wrong := status("m-2", recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0)
	l.Accept(l.Sign(l.Correction("m-2", wrong), statetest.Body()))
	status("m-2", recordv1.MeterAction_METER_ACTION_SUSPEND, begin+secondsOfDay+7200)
	status("m-2", recordv1.MeterAction_METER_ACTION_RESUME, begin+secondsOfDay+10800)
	span := &recordv1.CaptureSpan{FromUnixNano: (begin + secondsOfDay) * statetest.Second,
		UntilUnixNano: (begin + secondsOfDay + 60) * statetest.Second}
	l.Accept(l.Sign(l.Doubt(record.SubjectAlgorithm(l.Algorithm), span), statetest.Body()))
	for day := range int64(3) {
		l.NowUnix = begin + (day+2)*secondsOfDay + 3600
		l.Measure([]int{0, 1}, pulses("m-2", 800)...)
		l.NowUnix += 60
		l.Measure([]int{0, 1}, pulses("m-2", 800)...)
	}
	return &client{n: l}, seal
}

func TestDaySaysWhatSpeaksAgainstIt(t *testing.T) {
	c, seal := objected(t)
	days := read(t, c, Options{})
	kinds := func(d *Day) (list []string) {
		for _, o := range d.Summary.Objections {
			list = append(list, string(o.Kind)+" "+o.Meter)
		}
		return list
	}
	for i, want := range [][]string{
		{"seal_broken m-1"}, // known before the day was closed
		{"seal_broken m-1", "suspended m-2", "unverified m-3", "module_doubted "},
		{"seal_broken m-1", "unverified m-3"}, // the first has no row any more
	} {
		if got := kinds(days[i]); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q, want %q", days[i].Summary.Day, got, want)
		}
	}
	if got := days[2].Summary.Meters; len(got) != 2 || got[0].Meter != "m-2" {
		t.Errorf("rows %+v", got)
	}
	broken, suspended := days[1].Summary.Objections[0], days[1].Summary.Objections[1]
	if broken.Record != seal || !reflect.DeepEqual(broken.By, []string{"nb"}) || broken.Why != "found on the road" ||
		!strings.HasPrefix(broken.From, "2026-01-02T01:") || broken.Until != "" {
		t.Errorf("%+v", broken)
	}
	if suspended.From != "2026-01-02T02:00:00Z" || suspended.Until != "2026-01-02T03:00:00Z" {
		t.Errorf("%+v", suspended)
	}
	if ended := days[2].Summary.Objections[1]; ended.From != "2026-01-02T12:00:00Z" || ended.By != nil {
		t.Errorf("%+v", ended)
	}
	for i, d := range days[:3] {
		from := date(d.Summary.Day)
		o := Options{From: from, Until: from.AddDate(0, 0, 1), Kept: days[max(0, i-1)].Kept}
		if got := read(t, c, o); !reflect.DeepEqual(got[0].Summary, d.Summary) {
			t.Errorf("%s from what was kept: %+v\nwant %+v", d.Summary.Day, got[0].Summary, d.Summary)
		}
	}
}

// Days that a release without objections wrote stay as they are, and count as what the ledger gives.
func TestOlderSummariesStay(t *testing.T) {
	c, _ := objected(t)
	dir := t.TempDir()
	written, err := OpenDirectory(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer written.Close()
	for _, day := range read(t, c, Options{Until: date("2026-01-03")}) {
		if err := written.Write(day.inVersion1()); err != nil {
			t.Fatal(err)
		}
	}
	name := filepath.Join(dir, "days", "2026-01-02", "summary.json")
	s, err := daily.Open(os.DirFS(dir)).Summary("2026-01-02")
	if err != nil || len(s.Objections) != 4 {
		t.Fatalf("%+v, %v", s, err)
	}
	change := func(objections []daily.Objection) {
		s.Objections = objections
		older, err := daily.Encode(s)
		if err == nil {
			err = os.WriteFile(name, older, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	compare := func() (different []string) {
		d, err := OpenDirectory(dir, false)
		if err != nil {
			t.Fatal(err)
		}
		for _, day := range read(t, c, Options{Until: date("2026-01-03")}) {
			names, err := d.Compare(day)
			if err != nil {
				t.Fatal(err)
			}
			different = append(different, names...)
		}
		older, err := d.Older()
		if err != nil || (len(different) == 0) != reflect.DeepEqual(older, []string{"2026-01-02"}) {
			t.Errorf("older days %v, %v", older, err)
		}
		return different
	}
	change(nil)
	if different := compare(); len(different) > 0 {
		t.Errorf("different: %v", different)
	}
	change([]daily.Objection{}) // somebody took them out
	if different := compare(); !reflect.DeepEqual(different, []string{"days/2026-01-02/summary.json"}) {
		t.Errorf("different: %v", different)
	}
}

// Parameters are in doubt on every day on which they were in force: until they change at noon, and long after the
// verification that came with them.
func TestDoubtedParametersAreNamedWhileTheyCount(t *testing.T) {
	l := foundUnder(t, 3)
	begin := l.NowUnix
	at := func(day, second int64) int64 { return (begin + day*secondsOfDay + second) * statetest.Second }
	accept := func(m proto.Message) string {
		leaf := l.Sign(m, statetest.Body())
		l.Accept(leaf)
		r, err := record.Parse(leaf)
		if err != nil {
			t.Fatal(err)
		}
		return record.SubjectStatement(record.ToEnvelope(r.GetStatement()).Digest())
	}
	registration := l.MeterRegistration("m-3", statetest.Key("meter/m-3"))
	registration.Parameters = []int64{7}
	registration.Verification.ValidUntilUnixNano = at(1, 0)
	first := accept(registration)
	renewal := &recordv1.MeterStatus{Header: l.Header(record.SubjectMeter("m-3")), MeterId: "m-3",
		Action: recordv1.MeterAction_METER_ACTION_VERIFIED, Verification: proto.CloneOf(registration.GetVerification())}
	renewal.Verification.ValidFromUnixNano, renewal.Verification.ValidUntilUnixNano = at(1, 0), at(300, 0)
	accept(renewal)
	accept(l.Parameters("m-3", at(1, 43_200)))
	accept(l.Doubt(first, &recordv1.CaptureSpan{FromUnixNano: at(1, 60), UntilUnixNano: at(2, 60)}))
	for day := range int64(5) {
		l.NowUnix = begin + day*secondsOfDay + 3600
		l.Measure([]int{0, 1}, pulses("m-2", 800)...)
		l.NowUnix += 60
		l.Measure([]int{0, 1}, pulses("m-2", 800)...)
	}
	for i, d := range read(t, &client{n: l}, Options{})[:3] {
		var kinds []daily.ObjectionKind
		for _, o := range d.Summary.Objections {
			kinds = append(kinds, o.Kind)
		}
		if want := [][]daily.ObjectionKind{nil, {daily.ParametersDoubt}, nil}[i]; !reflect.DeepEqual(kinds, want) {
			t.Errorf("%s: %q, want %q", d.Summary.Day, kinds, want)
		}
	}
}

func TestS9_ABrokenSealIsListedUntilTheReverification(t *testing.T) {
	l := foundUnder(t, 5)
	begin := l.NowUnix
	for day := range int64(5) {
		l.NowUnix = begin + day*secondsOfDay + 3600
		l.Measure([]int{0, 1}, pulses("m-1", 500)...)
		if l.NowUnix += 60; day == 1 {
			l.Accept(l.Sign(l.BrokenSeal("m-1", (begin+secondsOfDay)*statetest.Second), statetest.Body()))
			l.Reseal("m-1", true)
		}
		l.Measure([]int{0, 1}, pulses("m-1", 500)...)
	}
	days := read(t, &client{n: l}, Options{})
	if got := days[1].Summary.Objections; len(got) != 1 || got[0].Kind != daily.SealBroken ||
		!strings.HasPrefix(got[0].From, "2026-01-02T01:01:00") || !strings.HasPrefix(got[0].Until, "2026-01-02T01:01:01") {
		t.Errorf("the day of the broken seal has the objections %+v", got)
	}
	if got := days[2].Summary.Objections; len(got) != 0 {
		t.Errorf("the next day has the objections %+v", got)
	}
}
