package affected_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// signedLater returns a ledger, and a function that converts minutes since the registration of its meter to a time.
// The meter is verified again with other parameters in minute 10, and signs all its samples in minute 20:
//
//	1: minutes 2 to 4    2: minutes 8 to 12    3: minutes 12 to 14    4: minutes 4 to 6
func signedLater(t *testing.T) (*measurementstest.Replica, func(minute int64) int64) {
	var start int64
	algorithm := measurementstest.Mass()
	algorithm.Schema.Values[1] = approval.Field{Name: schema.StartsAt, Unit: schema.UnixTime}
	algorithm.Schema.Values[2] = approval.Field{Name: schema.EndsAt, Unit: schema.UnixTime}
	algorithm.Run = func(input []byte, _ uint64) ([]byte, uint64) {
		in, err := abi.DecodeInput(input)
		if err != nil {
			t.Fatal(err)
		}
		from := start + 60*int64(in.Samples[0][0])
		until := start + 60*int64(in.Samples[1][0])
		out, err := abi.EncodeOutput(abi.Output{Values: []int64{1, from, until}})
		if err != nil {
			t.Fatal(err)
		}
		return out, 1
	}

	r := &measurementstest.Replica{N: receipttest.FoundUnder(t, algorithm, 3)}
	r.N.Register("m-1")
	start = r.N.NowUnix
	r.N.NowUnix = start + 10*60
	r.N.LayAnew("m-1", 8)
	r.N.NowUnix = start + 20*60
	for _, minutes := range [][2]int16{{2, 4}, {8, 12}, {12, 14}, {4, 6}} {
		signPeriod(r, minutes[0], minutes[1])
	}
	return r, func(minute int64) int64 { return (start + 60*minute) * statetest.Second }
}

func signPeriod(r *measurementstest.Replica, from, until int16) {
	r.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: [][]int16{{from}, {until}}})
	r.N.NowUnix++
}

func TestS12_APeriodSelectsWhatWasSignedLater(t *testing.T) {
	r, at := signedLater(t)
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	first := register.Meters["m-1"][0].Envelope.Digest().String()
	for _, c := range []struct {
		question    affected.Question
		from, until int64
		want        []string
	}{
		{affected.Question{Meter: "m-1"}, 3, 5, []string{"m-1 1", "m-1 4"}},
		{affected.Question{Meter: "m-1"}, 4, 8, []string{"m-1 4"}},
		{affected.Question{Meter: "m-1"}, 14, 19, nil},
		{affected.Question{Meter: "m-1"}, 19, 21, []string{"m-1 1", "m-1 2", "m-1 3", "m-1 4"}},
		{affected.Question{Module: "test"}, 9, 10, []string{"m-1 2"}},
		{affected.Question{Parameters: "m-1/2"}, 2, 3, []string{"m-1 1"}},
		{affected.Question{Parameters: "m-1/1"}, 2, 3, nil},
		{affected.Question{Certificate: first}, 0, 30, []string{"m-1 1", "m-1 2", "m-1 4"}},
		{affected.Question{Certificate: first}, 11, 30, nil},
		{affected.Question{Certificate: "next certificate"}, 0, 11, []string{"m-1 2"}},
	} {
		c.question.FromUnixNano = at(c.from)
		c.question.UntilUnixNano = at(c.until)
		got, total := list(t, r, c.question, affected.Options{})
		if !slices.Equal(got, c.want) || !total.Complete {
			t.Errorf("%+v: got %v, want %v; %s", c, got, c.want, &total)
		}
	}
}

func TestALaterSampleThatMayBelongToAPeriodIsReported(t *testing.T) {
	r, at := signedLater(t)
	signPeriod(r, 14, 12) // the times are unusable
	q := affected.Question{Meter: "m-1", FromUnixNano: at(2), UntilUnixNano: at(3)}
	if got, total := list(t, r, q, affected.Options{}); !slices.Equal(got, []string{"m-1 1", "m-1 5"}) {
		t.Errorf("got %v; %s", got, &total)
	}
	r.Missing = []*ledgerv1.CounterRange{{First: 4, Last: 4}}
	if got, total := list(t, r, q, affected.Options{}); total.Complete {
		t.Errorf("got %v; %s", got, &total)
	}
}

func TestAWindowThatBeginsBeforeThePeriodIsListed(t *testing.T) {
	r := relaid(t)
	scope, err := find(t, r, affected.Question{Meter: "m-2"})
	if err != nil {
		t.Fatal(err)
	}
	var end int64
	for row, err := range scope.Reader(r, affected.Options{Trust: r.N.Trust()}).Rows(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		end = row.EndsAtUnixNano
	}
	for from, want := range map[int64][]string{end - 1: {"m-2 1"}, end: nil} {
		got, total := list(t, r, affected.Question{Meter: "m-2", FromUnixNano: from}, affected.Options{})
		if !slices.Equal(got, want) || !total.Complete {
			t.Errorf("from %d ns before the end: got %v, want %v; %s", end-from, got, want, &total)
		}
	}
}

func TestAnOutputFileOfAnotherPeriodIsRefused(t *testing.T) {
	r, at := signedLater(t)
	scope, err := find(t, r, affected.Question{Meter: "m-1", FromUnixNano: at(3), UntilUnixNano: at(5)})
	if err != nil {
		t.Fatal(err)
	}
	for inFile, want := range map[uint64]string{1: "[4] <nil>", 3: "[1] the output file has counter 3"} {
		reader := scope.Reader(r, affected.Options{Trust: r.N.Trust()})
		place := measurements.Place{Meter: "m-1", Counter: inFile, CapturedAt: notation.Moment(at(20))}
		if err := reader.Have(place); err != nil {
			t.Fatal(err)
		}
		var appended []uint64
		var readErr error
		for row, err := range reader.Rows(t.Context()) {
			if readErr = err; err == nil && row.Replaces == nil {
				appended = append(appended, row.Counter)
			}
		}
		if got := fmt.Sprint(appended, " ", readErr); !strings.HasPrefix(got, want) {
			t.Errorf("with counter %d in the file: got %s, want %s", inFile, got, want)
		}
	}
}
