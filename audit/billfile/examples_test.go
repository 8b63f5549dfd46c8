package billfile_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// steady returns the table of some slots, each with an import of 1 Wh.
func steady(from, until int) interval.Sample {
	table := interval.Sample{
		StartMinute: uint32(slotTime(from).Unix() / 60),
		Registers:   [2]uint64{uint64(5+from) * 1000, 0},
	}
	for range until - from {
		table.Intervals = append(table.Intervals, interval.Counts{Energy: [2]uint32{1000, 0}})
	}
	return table
}

// signAtEnd has home sign a table when its last interval has ended.
func (l *ledger) signAtEnd(table interval.Sample) *statetest.Capture {
	next := table.Next(15)
	l.waitUntil(next.Start())
	return sign(l.home, table)
}

func (l *ledger) sendAll(tables ...interval.Sample) {
	for _, table := range tables {
		l.deliver(l.signAtEnd(table))
	}
}

// threeHours returns a ledger on which home has signed slots 0 to 11, an hour at a time.
func threeHours(t testing.TB) *ledger {
	l := newLedger(t, state.RecordVersion)
	l.sendAll(steady(0, 4), steady(4, 8), steady(8, 12))
	return l
}

func wantOutcome(t testing.TB, v *billfile.Verified, want billfile.Outcome) {
	t.Helper()
	if v.Outcome != want {
		t.Fatalf("the file is %s, want %s:\n%s", v.Outcome, want, v)
	}
}

func wantComplete(t testing.TB, v *billfile.Verified, first, last uint64, importMilliWh int64) {
	t.Helper()
	wantOutcome(t, v, billfile.Complete)
	if v.FirstCounter != first || v.LastCounter != last || energyOf(v.Bill.Sum)[0] != importMilliWh {
		t.Fatalf("want counters %d to %d and %d mWh:\n%s", first, last, importMilliWh, v)
	}
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func TestALaterCopyDoesNotWidenACompleteFile(t *testing.T) {
	l := threeHours(t)
	l.signAtEnd(steady(12, 16)) // lost
	l.sendAll(steady(16, 20), steady(0, 4))
	_, file := l.file(slots(0, 4))
	wantComplete(t, file.Verified, 1, 1, 4000)
}

// This is the known hole in the package's documentation.
func TestALaterConflictIsInTheHonestFileButCanBeCutOff(t *testing.T) {
	l := threeHours(t)
	l.sendAll(inflated(steady(0, 4)))
	_, file := l.file(slots(0, 4))
	wantOutcome(t, file.Verified, billfile.Incomplete)

	cut := must(l.verify(unzip(file.Content).withRecords(l.treeBefore(0).records("home", 1, 3)).zip()))
	wantComplete(t, cut, 1, 3, 4000)
	if !strings.Contains(cut.Lead(), "Later counters are not examined") {
		t.Errorf("the verdict does not state its limit:\n%s", cut.Lead())
	}
}

func TestAFileReachesBackToTheReadingsThatWereCarriedOver(t *testing.T) {
	l := threeHours(t)
	refused := steady(12, 16)
	refused.Intervals[0].Status = interval.ChipHadFault
	afterGap := steady(20, 24)
	afterGap.Registers = refused.Registers
	l.sendAll(refused, afterGap, steady(12, 20))
	_, file := l.file(slots(18, 24))
	wantComplete(t, file.Verified, 3, 6, 6000)
}

func TestAFileHasTheCopyThatBridgesAJump(t *testing.T) {
	l := threeHours(t)
	restarted := steady(12, 16)
	restarted.Registers = [2]uint64{}
	l.sendAll(restarted, steady(8, 16))
	_, file := l.file(slots(9, 16))
	wantComplete(t, file.Verified, 2, 5, 7000)
}

func TestACalibrationExplainsAJumpInAFile(t *testing.T) {
	l := threeHours(t)
	l.setParameter(interval.ParameterCorrection, 10_000)
	l.sendAll(steady(12, 16))
	_, file := l.file(slots(0, 16))
	wantComplete(t, file.Verified, 1, 4, 16_040)
}

func TestAFileCannotEndBeforeTheRestOfAnInterval(t *testing.T) {
	l := threeHours(t)
	l.waitUntil(slotTime(12).Add(quarter / 3))
	o := bills.Options{FromUnixNano: slotTime(0).UnixNano(), UntilUnixNano: l.now().UnixNano()}
	l.deliver(sign(l.home, steady(12, 13)))
	l.waitUntil(slotTime(13))
	l.Accept(l.deliverCanary(sign(l.home, steady(12, 13))))
	l.sendAll(inflated(steady(12, 13)))
	l.decommission()
	_, file := l.file(o)
	wantComplete(t, file.Verified, 1, 6, 14_000)
	for _, last := range []uint64{4, 5} {
		cut := unzip(file.Content).withRecords(l.treeBefore(0).records("home", 1, last))
		wantOutcome(t, must(l.verify(cut.zip())), billfile.Incomplete)
	}
}

// Counter 2 is captured exactly when slot 8 begins, and counter 3 has that slot.
func TestAFileMustBeginBeforeItsPeriod(t *testing.T) {
	l := threeHours(t)
	l.sendAll(steady(12, 16))
	_, file := l.file(slots(8, 16))
	wantComplete(t, file.Verified, 1, 4, 8000)

	fromSecond := unzip(file.Content).withRecords(l.treeBefore(0).records("home", 2, 4))
	for offset, want := range map[time.Duration]billfile.Outcome{
		-time.Nanosecond: billfile.Incomplete,
		0:                billfile.Incomplete,
		time.Nanosecond:  billfile.Complete,
	} {
		v := must(l.verify(fromSecond.withClaim("from", slotTime(8).Add(offset)).zip()))
		if v.Outcome != want || v.StartUnproven != (want == billfile.Incomplete) {
			t.Errorf("the period begins %v after the first capture: want %s, but:\n%s", offset, want, v)
		}
	}
}

// Counter 4 is captured within slot 12, so a later counter may add to that slot but not to slot 11.
func TestAFileMayEndWhereAnUnfinishedIntervalBegins(t *testing.T) {
	l := threeHours(t)
	l.waitUntil(slotTime(12).Add(quarter / 3))
	l.deliver(sign(l.home, steady(12, 13)))
	l.decommission() // the billing engine then takes slot 12 as final
	_, file := l.file(slots(0, 12))
	all := unzip(file.Content).withRecords(l.treeBefore(0).records("home", 1, 4))
	wantComplete(t, must(l.verify(all.zip())), 1, 4, 12_000)

	longer := all.withClaim("until", slotTime(12).Add(time.Nanosecond))
	wantOutcome(t, must(l.verify(longer.zip())), billfile.Incomplete)
}

// Each statement objects to counter 2, which is captured when slot 8 begins.
func TestEveryKindOfObjectionContestsAFile(t *testing.T) {
	from := slotTime(8)
	until := from.Add(time.Second)
	for name, object := range map[string]func(*ledger){
		"a doubt about the meter":  func(l *ledger) { l.doubt(record.SubjectMeter("home"), from, until) },
		"a doubt about the module": func(l *ledger) { l.doubt(record.SubjectAlgorithm(l.Algorithm), from, until) },
		"a doubt about the registration": func(l *ledger) {
			registration := digest.Digest(must(state.GetMeter(l.Store, "home")).GetRegistration())
			l.doubt(record.SubjectStatement(registration), from, until)
		},
		"a corrected verification": func(l *ledger) {
			correction := l.Correction("home", l.registration)
			correction.Verification = &recordv1.Verification{
				Certificate:        "certificate",
				ValidFromUnixNano:  until.UnixNano(),
				ValidUntilUnixNano: until.AddDate(0, 6, 0).UnixNano(),
			}
			l.Accept(l.Sign(correction, statetest.Body()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := threeHours(t)
			object(l)
			_, file := l.file(slots(4, 12))
			wantOutcome(t, must(l.verify(file.Content)), billfile.Contested)

			headers, list := decodeStatements(unzip(file.Content)["bill.statements"])
			withheld := unzip(file.Content).withStatements(headers, list[:len(list)-1])
			wantOutcome(t, must(l.verify(withheld.zip())), billfile.Uncheckable)
		})
	}
}

func TestAFileOfSeveralParts(t *testing.T) {
	const count = completeness.MaxMeasurements + 32
	l := newLedger(t, state.RecordVersion)
	var block []*statetest.Capture
	for slot := range count {
		block = append(block, l.signAtEnd(steady(slot, slot+1)))
		if len(block) == 32 {
			l.deliver(block...)
			block = nil
		}
	}
	_, file := l.file(slots(0, count))
	wantComplete(t, file.Verified, 1, count, count*1000)
	wantOutcome(t, must(l.verify(unzip(file.Content).with("bill.records.2", nil).zip())), billfile.Incomplete)
}

func TestTheLimitOfCounters(t *testing.T) {
	l := threeHours(t)
	l.home.Counter = billfile.MaxCounters
	l.sendAll(steady(12, 16), steady(16, 20))
	_, file := l.file(slots(0, 16))
	wantOutcome(t, file.Verified, billfile.Incomplete)
	if got := file.Verified.LastCounter; got != billfile.MaxCounters {
		t.Errorf("the file ends with counter %d, want %d", got, billfile.MaxCounters)
	}
	_, _, err := l.reader().File(t.Context(), "home", slots(0, 20))
	wantError(t, err, fmt.Sprint("a file has at most ", billfile.MaxCounters))
}

func TestRecordsFromBeforeTheRegisterGetAFileAfterTheUpgrade(t *testing.T) {
	l := newLedger(t, 4)
	l.Accept(l.deliverCanary(l.signAtEnd(inflated(steady(0, 4)))))
	l.sendAll(steady(0, 4), steady(4, 8), steady(8, 12))
	l.doubt(record.SubjectMeter("home"), slotTime(11), slotTime(13))
	_, _, err := l.reader().File(t.Context(), "home", slots(0, 4))
	wantError(t, err, "cannot prove the register")

	next := proto.CloneOf(l.Config)
	next.Header = l.Header(record.SubjectNetwork)
	next.RecordVersion = 5
	l.Accept(l.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
	l.Config = next
	l.sendAll(steady(12, 16))
	_, file := l.file(slots(0, 4))
	wantComplete(t, file.Verified, 1, 2, 4000)
	_, file = l.file(slots(0, 16))
	wantOutcome(t, file.Verified, billfile.Contested)
}

func TestRequestsThatGetNoFile(t *testing.T) {
	l := threeHours(t)
	_, _, err := l.reader().File(t.Context(), "home", slots(40, 44))
	wantError(t, err, "no certified measurement")
	_, _, err = l.reader().File(t.Context(), "home", bills.Options{Values: []string{"import"}})
	wantError(t, err, "neither values nor deliveries")

	stranger := l.reader()
	stranger.Trust = newLedger(t, 5).Trust()
	_, _, err = stranger.File(t.Context(), "home", slots(0, 4))
	if err == nil || strings.Contains(err.Error(), "register") {
		t.Errorf("another network's trust bundle gives the error %v, want one about the certificate", err)
	}

	l.Module = []byte("a radar")
	l.Algorithm = digest.Plain(l.Module)
	l.Network.Network.Approve()
	l.AcceptCaptures(l.Network.Network.Register("radar").Capture())
	if _, _, err = l.reader().File(t.Context(), "radar", bills.Options{}); !errors.Is(err, bills.ErrNotIntervals) {
		t.Errorf("a radar gives the error %v", err)
	}
	_, file := l.file(slots(0, 12))
	newest := l.treeBefore(0)
	radar := newest.withStanding(unzip(file.Content)).withRecords(newest.records("radar", 1, 1))
	wantOutcome(t, must(l.verify(radar.withClaim("meter", "radar").zip())), billfile.Uncheckable)
}

func TestABillOfTenMonthsCostsWhatItsSizeSuggests(t *testing.T) {
	testtier.Integration(t)
	const billedSlots, sampleSlots = 304 * 96, 24
	l := newLedger(t, state.RecordVersion)
	for slot := 0; slot < billedSlots; slot += sampleSlots {
		l.sendAll(steady(slot, slot+sampleSlots))
	}
	_, file := l.file(slots(0, billedSlots))
	var v *billfile.Verified
	testmemory.Check(t, len(file.Content), "", func() (err error) {
		v, err = l.verify(file.Content)
		return err
	})
	if v != nil {
		wantOutcome(t, v, billfile.Complete)
	}
}

// BenchmarkVerifyMonth verifies 31 days of quarter hours with random amounts, on a ledger without other samples.
func BenchmarkVerifyMonth(b *testing.B) {
	const monthSlots = 31 * 96
	for _, hours := range []int{1, 6} {
		b.Run(fmt.Sprintf("signed every %d h", hours), func(b *testing.B) {
			l := newLedger(b, state.RecordVersion)
			random := rand.New(rand.NewPCG(1, 1))
			for table := steady(0, 0); table.Start().Before(slotTime(monthSlots)); table = table.Next(15) {
				for range 4 * hours {
					counts := interval.Counts{Energy: [2]uint32{random.Uint32N(200_000), 0}}
					table.Intervals = append(table.Intervals, counts)
				}
				l.sendAll(table)
			}
			_, file := l.file(slots(0, monthSlots))
			for b.Loop() {
				wantOutcome(b, must(l.verify(file.Content)), billfile.Complete)
			}
			b.ReportMetric(float64(len(file.Content)), "bytes/file")
		})
	}
}
