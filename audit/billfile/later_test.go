package billfile_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// consult does what --today does, with an honest replica.
func (l *ledger) consult(v *billfile.Verified) {
	l.TB.Helper()
	ctx := l.TB.Context()
	if err := v.Update(l.Trust(), must(l.reader().Today(ctx, v))); err != nil {
		l.TB.Fatal(err)
	}
	if err := l.reader().ExamineLater(ctx, v); err != nil {
		l.TB.Fatal(err)
	}
}

// checkLater examines the later counters of a file, for whose period the whole ledger gives bill.
func (h *history) checkLater(name string, v *billfile.Verified, bill *bills.Bill) {
	wasComplete := v.Outcome == billfile.Complete
	inFile := energyOf(v.Bill.Sum)
	h.checkWithholding(name, v)
	h.consult(v)
	h.checkAgainstTruth(name, v)

	later := h.samples[v.LastCounter:]
	for len(later) > 0 && later[len(later)-1].lost { // the ledger cannot know of it
		later = later[:len(later)-1]
	}
	contradicted := slices.ContainsFunc(later, func(s *signedTable) bool {
		isCovered := func(slot int) bool { return slot >= s.from }
		return s.contradicts && slices.ContainsFunc(h.slotsOf(periodOf(v)), isCovered)
	})
	hasGap := slices.ContainsFunc(later, func(s *signedTable) bool { return s.lost })
	complete := v.Outcome == billfile.Complete
	switch {
	case complete && (contradicted || !bill.Complete || !wasComplete),
		!complete && wasComplete && bill.Complete && !h.inventsReadings, // an earlier table may explain a jump
		!v.Later.Examined,
		!v.Later.ChangeBill && (inFile != energyOf(bill.Sum) || wasComplete && !complete),
		energyOf(v.Bill.Sum) != inFile:
		h.TB.Fatalf("%s, with the later counters:\n%s\n%s", name, v, bill)
	}
	h.counts.note("later counters contradict a complete file", wasComplete && contradicted)
	h.counts.note("later counters add to a file", inFile != energyOf(bill.Sum))
	h.counts.note("later counters leave a file complete", complete && len(later) > 0)
	h.counts.note("a later counter is lost", hasGap)
}

// checkWithholding examines a file with replicas that hide the first later counter which was recorded in time.
func (h *history) checkWithholding(name string, v *billfile.Verified) {
	later := h.samples[v.LastCounter:]
	i := slices.IndexFunc(later, func(s *signedTable) bool { return !s.lost && !slices.Contains(h.late, s.Capture) })
	h.counts.note("a replica withholds a later counter", i >= 0)
	if i < 0 {
		return
	}
	counter := later[i].Sample.Counter
	for _, replica := range []faultyReplica{{withheld: counter}, {newest: counter - 1}} {
		if err := h.examineLater(v, replica); err == nil || v.Outcome != billfile.Unconfirmed {
			h.TB.Fatalf("%s, with the replica %+v:\n%s", name, replica, v)
		}
	}
}

// endEarly examines the later counters of the shortest file and of the shortest complete one.
func (f forger) endEarly(bill *bills.Bill) {
	first := f.honest.FirstCounter
	for last := first; last <= f.honest.LastCounter; last++ {
		v := must(f.verify(f.file.withRecords(f.newest.records("home", first, last)).zip()))
		complete := v.Outcome == billfile.Complete
		if v.Bill != nil && (last == first || complete) {
			f.checkLater("a file that ends early", v, bill)
		}
		if complete {
			return
		}
	}
}

// A faultyReplica changes the answers about a meter's measurements.
type faultyReplica struct {
	ledgerv1.LedgerServiceClient
	meterErr, listErr, blocksErr error
	newest, withheld             uint64 // counters, or 0
	caller                       digest.Digest
}

// examineLater examines the later counters of a file with the faults of replica.
func (l *ledger) examineLater(v *billfile.Verified, replica faultyReplica) error {
	reader := l.reader()
	replica.LedgerServiceClient = reader.Client
	reader.Client = replica
	reader.Caller = replica.caller
	return reader.ExamineLater(l.TB.Context(), v)
}

func (r faultyReplica) StreamBlocks(ctx context.Context, request *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	if r.blocksErr != nil && request.GetView() == blocks.Records {
		return nil, r.blocksErr
	}
	return r.LedgerServiceClient.StreamBlocks(ctx, request)
}

func (r faultyReplica) GetMeter(ctx context.Context, request *ledgerv1.GetMeterRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetMeterResponse, error) {
	answer := must(r.LedgerServiceClient.GetMeter(ctx, request))
	if r.newest > 0 {
		answer.NewestCounter = r.newest
	}
	return answer, r.meterErr
}

func (r faultyReplica) ListMeasuredValues(ctx context.Context, request *ledgerv1.ListMeasuredValuesRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasuredValuesResponse, error) {
	page := must(r.LedgerServiceClient.ListMeasuredValues(ctx, request))
	page.Measurements = slices.DeleteFunc(page.Measurements, func(m *ledgerv1.MeasuredValues) bool {
		return m.GetCounter() == r.withheld
	})
	return page, r.listErr
}

func TestLaterCountersMarkTheHourThatTheyContradict(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.sendAll(inflated(steady(4, 8)))
	v := must(l.verify(file.Content))
	if err := l.reader().ExamineLater(t.Context(), v); err != nil {
		t.Fatal(err)
	}
	var complete []bool
	for _, hour := range must(v.Hours()) {
		complete = append(complete, hour.Complete)
	}
	if want := []bool{true, false, true}; !slices.Equal(complete, want) {
		t.Errorf("the hours are complete: %v, want %v", complete, want)
	}
}

var errRefused = reason.New(reason.PermissionDenied, "only observers")

// A laterCase is the expected result for a file, given a replica.
type laterCase struct {
	replica  faultyReplica
	want     billfile.Outcome
	examined bool
	says     string
}

func (l *ledger) checkLaterCases(file *bills.File, cases []laterCase) {
	l.TB.Helper()
	for _, c := range cases {
		v := must(l.verify(file.Content))
		err := l.examineLater(v, c.replica)
		if v.Outcome != c.want || v.Later.Examined != c.examined || !strings.Contains(v.String(), c.says) ||
			(err != nil) != (c.want == billfile.Unconfirmed) || v.Bill.Complete != (c.want == billfile.Complete) {
			l.TB.Errorf("want %s with %q, but the error is %v:\n%s", c.want, c.says, err, v)
		}
	}
}

var observerKey = digest.Digest{1}

// restrictReaders restricts the measurements of one instrument, or of all if its name is empty.
func (l *ledger) restrictReaders(instrument string) {
	next := proto.CloneOf(l.Config)
	next.Header = l.Header(record.SubjectNetwork)
	next.Visibility = []*recordv1.Visibility{{Instrument: instrument, Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	next.Observers = []*recordv1.Observer{{Id: "auditor", TlsSpki: observerKey[:]}}
	l.Accept(l.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
}

func TestLaterCountersAreExaminedOnlyIfTheReplicaSuppliesThem(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.sendAll(steady(12, 16), inflated(steady(4, 8)), steady(16, 20))
	broken := errors.New("the disk is broken")
	l.checkLaterCases(file, []laterCase{
		{faultyReplica{}, billfile.Incomplete, true, "counter 5: measured twice, with different results"},
		{faultyReplica{withheld: 5}, billfile.Unconfirmed, false, "did not supply counter 5, which is on the ledger"},
		{faultyReplica{withheld: 6}, billfile.Unconfirmed, false, "did not supply counter 6, which is on the ledger"},
		{faultyReplica{newest: 1<<64 - 1}, billfile.Incomplete, true, "up to 6, the newest on the ledger."},
		{faultyReplica{newest: 4}, billfile.Unconfirmed, false, "did not supply counter 5, which is on the ledger"},
		{faultyReplica{newest: 3}, billfile.Unconfirmed, false, "did not supply counter 4, which is on the ledger"},
		{faultyReplica{newest: 2}, billfile.Unconfirmed, false, "the replica's newest counter is 2"},
		{faultyReplica{meterErr: broken}, billfile.Unconfirmed, false, "Later counters are not examined."},
		{faultyReplica{listErr: broken}, billfile.Unconfirmed, false, "the disk is broken"},
		{faultyReplica{newest: 4, blocksErr: broken}, billfile.Unconfirmed, false, "the disk is broken"},
		{faultyReplica{listErr: errRefused}, billfile.Unconfirmed, false, "a caller who may read"},
		{faultyReplica{newest: 4, blocksErr: errRefused}, billfile.Unconfirmed, false, "a caller who may read"},
	})

	l.restrictReaders("")
	l.checkLaterCases(file, []laterCase{
		{faultyReplica{listErr: errRefused}, billfile.Complete, false,
			"Later counters are not examined, because the replica reports that the caller may not read"},
		{faultyReplica{withheld: 5}, billfile.Unconfirmed, false, "which is on the ledger"},
		{faultyReplica{withheld: 5, blocksErr: errRefused}, billfile.Unconfirmed, false,
			"the replica did not supply counter 5."},
		{faultyReplica{withheld: 6, blocksErr: errRefused}, billfile.Incomplete, false,
			"the replica did not supply counter 6."},
		{faultyReplica{newest: 1<<64 - 1, blocksErr: errRefused}, billfile.Incomplete, false,
			"beginning with counter 7."},
		{faultyReplica{newest: 4, blocksErr: errRefused}, billfile.Complete, true,
			"up to 4, which the replica reports as the newest"},
		{faultyReplica{caller: observerKey, listErr: errRefused}, billfile.Unconfirmed, false, "a caller who may read"},
		{faultyReplica{caller: observerKey, newest: 4, blocksErr: errRefused}, billfile.Unconfirmed, false,
			"a caller who may read"},
	})
}

func TestARestrictionOfAnotherInstrumentExcusesOnlyTheBlocks(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.sendAll(inflated(steady(4, 8)))
	l.restrictReaders("speed")
	l.checkLaterCases(file, []laterCase{
		{faultyReplica{meterErr: errRefused}, billfile.Unconfirmed, false, "a caller who may read"},
		{faultyReplica{listErr: errRefused}, billfile.Unconfirmed, false, "a caller who may read"},
		{faultyReplica{blocksErr: errRefused}, billfile.Incomplete, true, "which the replica reports as the newest"},
	})
}

func TestALostLaterCounterIsToldFromAWithheldOne(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.sendAll(steady(12, 16))
	sign(l.home, steady(16, 20)) // counter 5 is lost
	l.sendAll(steady(20, 24))
	overtaken := sign(l.home, inflated(steady(4, 8)))
	l.sendAll(steady(24, 28))
	l.checkLaterCases(file, []laterCase{
		{faultyReplica{}, billfile.Complete, true, "up to 8, the newest on the ledger, except 2 (late or not recorded)"},
	})

	lastMomentInTime := overtaken.Sample.CapturedAtUnixNano + l.Config.GetLimits().GetLatenessBoundNano()
	l.waitUntil(time.Unix(0, lastMomentInTime))
	l.deliver(overtaken)
	l.restrictReaders("")
	l.checkLaterCases(file, []laterCase{
		{faultyReplica{}, billfile.Incomplete, true, "counter 7: measured twice"},
		{faultyReplica{withheld: 7}, billfile.Unconfirmed, false, "counter 7, which is on the ledger"},
		{faultyReplica{withheld: 7, blocksErr: errRefused}, billfile.Unconfirmed, false, "ask an observer"},
	})
}

func TestLaterCountersNeedTheLedgerOfTodaysStatements(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	past := threeHours(t)
	l.sendAll(inflated(steady(4, 8)))
	v := must(l.verify(file.Content))
	l.consult(v)
	if err := past.reader().ExamineLater(t.Context(), v); err == nil {
		t.Error("a replica that went back causes no error")
	}
	wantOutcome(t, v, billfile.Unconfirmed)
}
