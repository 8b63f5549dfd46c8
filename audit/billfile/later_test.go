package billfile_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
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
		v.Later.Examined == hasGap,
		!v.Later.ChangeBill && (inFile != energyOf(bill.Sum) || wasComplete && !complete),
		energyOf(v.Bill.Sum) != inFile:
		h.TB.Fatalf("%s, with the later counters:\n%s\n%s", name, v, bill)
	}
	h.counts.note("later counters contradict a complete file", wasComplete && contradicted)
	h.counts.note("later counters add to a file", inFile != energyOf(bill.Sum))
	h.counts.note("later counters leave a file complete", complete && len(later) > 0)
	h.counts.note("a later counter is lost", hasGap)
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
	meterErr, listErr error
	newest, withheld  uint64 // counters, or 0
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

func TestLaterCountersAreExaminedOnlyIfTheReplicaSuppliesThem(t *testing.T) {
	l := threeHours(t)
	_, file := l.file(slots(0, 12))
	l.sendAll(steady(12, 16), inflated(steady(4, 8)), steady(16, 20))
	broken := errors.New("the disk is broken")
	for _, c := range []struct {
		replica  faultyReplica
		want     billfile.Outcome
		examined bool
		says     string
	}{
		{faultyReplica{}, billfile.Incomplete, true, "counter 5: measured twice, with different results"},
		{faultyReplica{withheld: 5}, billfile.Complete, false, "the replica did not supply counter 5."},
		{faultyReplica{withheld: 6}, billfile.Incomplete, false, "the replica did not supply counter 6."},
		{faultyReplica{newest: 1<<64 - 1}, billfile.Incomplete, false, "beginning with counter 7."},
		{faultyReplica{newest: 4}, billfile.Complete, true, "up to 4, which the replica reports as the newest"},
		{faultyReplica{newest: 2}, billfile.Unconfirmed, false, "the replica's newest counter is 2"},
		{faultyReplica{meterErr: broken}, billfile.Unconfirmed, false, "Later counters are not examined."},
		{faultyReplica{listErr: broken}, billfile.Unconfirmed, false, "the disk is broken"},
		{faultyReplica{listErr: reason.New(reason.PermissionDenied, "only observers")}, billfile.Complete, false,
			"Later counters are not examined, because the caller may not read"},
	} {
		v := must(l.verify(file.Content))
		reader := l.reader()
		c.replica.LedgerServiceClient = reader.Client
		reader.Client = c.replica
		err := reader.ExamineLater(t.Context(), v)
		if v.Outcome != c.want || v.Later.Examined != c.examined || !strings.Contains(v.String(), c.says) ||
			(err != nil) != (c.want == billfile.Unconfirmed) {
			t.Errorf("want %s with %q, but the error is %v:\n%s", c.want, c.says, err, v)
		}
	}
}
