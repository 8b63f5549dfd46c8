package service

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the host may have no time zones

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// The manual's query gives each tariff the energy that the billing engine gives its hours.
func TestTariffQueryEqualsTheBill(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	printed := recipes(t)["intervals"]
	queries := map[time.Month]string{
		time.March: printed, // has a day of 23 hours
		time.October: strings.NewReplacer( // has a day of 25 hours
			"1772319600, 1774746000, 3600", "1790805600, 1792890000, 7200",
			"1774746000, 1774994400, 7200", "1792890000, 1793487600, 3600").Replace(printed),
	}
	for month, query := range queries {
		t.Run(month.String(), func(t *testing.T) {
			dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
				w := newWorld(t, db, statetest.Options{})
				var want []string
				w.Do(func(n *statetest.Network) {
					h := &household{w: w, n: approveIntervals(n), from: time.Date(2026, month, 1, 0, 0, 0, 0, berlin)}
					h.recordMonth()
					want = tariffRows(h.completeBill(), berlin)
					n.NowUnix = h.n.NowUnix
				})
				w.start().sync()
				db.Want("SELECT DISTINCT outcome FROM interval_measurements ORDER BY 1",
					"canary", "contested", "late", "refused", "unchallenged")
				db.Want(query, want...)
			})
		})
	}
}

// tariffRows adds up the hours of a bill by the manual's tariff.
func tariffRows(bill *bills.Bill, zone *time.Location) []string {
	var rows []string
	for _, tariff := range []string{"off-peak", "peak"} {
		var intervals uint64
		var imported, exported int64
		for _, step := range bill.Steps {
			at := step.From.In(zone)
			isWeekend := at.Weekday() == time.Saturday || at.Weekday() == time.Sunday
			isPeak := !isWeekend && at.Hour() >= 18 && at.Hour() < 21
			if isPeak == (tariff == "peak") {
				intervals += step.Windows
				imported += step.Registers[interval.Import].Amount
				exported += step.Registers[interval.Export].Amount
			}
		}
		rows = append(rows, fmt.Sprintf("%s|%d|%d|%d", tariff, intervals, imported, exported))
	}
	return rows
}

// approveIntervals approves the built-in module, and returns a view of the network that uses it.
func approveIntervals(n *statetest.Network) *statetest.Network {
	other := *n
	other.Algorithm = digest.Plain(interval.Module())
	schema := approval.SchemaOf(interval.Schema())
	terms := other.Terms()
	terms.ModuleName = interval.Name
	terms.Schema.Values = schema.Values
	terms.Schema.Refusals = schema.Refusals
	index := other.Accept(other.SignApproval(terms, statetest.Body(), statetest.Maker()))
	other.Approval = envelopeAt(&other, index).Digest()
	return &other
}

const halfHour = hour / 2

// A household records a month of half hours, which are numbered from the start of the month.
type household struct {
	w       *world
	n       *statetest.Network
	from    time.Time
	reveals []receipt.Stated
}

// recordMonth records a history that has a complete bill, despite samples that must not count.
func (h *household) recordMonth() {
	old := register(h.n, "house-2", "home", "")
	replacement := register(h.n, "house-2-new", "home", "")
	neighbour := register(h.n, "house-3", "home", "")

	// The first sample begins before the month. Two others repeat parts of it.
	h.n.NowUnix = h.startOf(20)
	h.send(old, -4, 20)
	h.send(old, 10, 20)
	h.send(old, -2, 12)
	h.deliver(h.sign(neighbour, inflated(h.truth(0, 20))))

	// An interval is signed unfinished, and later whole.
	h.n.NowUnix = h.startOf(30) + 600
	unfinished := h.truth(20, 31)
	unfinished.Intervals[10].Energy = [2]uint32{5, 1}
	h.deliver(h.sign(old, unfinished))

	// These samples cannot be billed. Their energy is too high, so that it would show.
	h.n.NowUnix = h.startOf(50)
	h.deliver(h.sign(old, inflated(h.truth(40, 51)))) // signed just as its last interval begins
	distant := h.truth(40, 50)
	distant.StartMinute = 3_000_000_000 // overflows in nanoseconds
	h.deliver(h.sign(old, distant))
	refused := inflated(h.truth(32, 36))
	refused.Intervals[0].Status = interval.ChipHadFault
	h.deliver(h.sign(old, refused))
	h.sendCanary(old, inflated(h.truth(36, 38)))
	late := h.sign(old, inflated(h.truth(38, 40)))
	h.n.NowUnix += h.n.Config.GetLimits().GetLatenessBoundNano()/second + 1
	h.deliver(late)

	// The meter is replaced within an interval, whose two parts happen to be equal.
	const replaced = 1400
	h.n.NowUnix = h.startOf(replaced) + 900
	h.send(old, 30, 700)
	h.send(old, 724, replaced+1)
	h.send(old, 700, 724)

	// The new meter signs weeks later, and its last sample ends after the month.
	h.n.NowUnix += 20 * day
	first := h.truth(replaced, replaced+5)
	first.Intervals[0].Status = interval.PowerWasCut
	h.deliver(h.sign(replacement, first))
	h.send(replacement, replaced+5, 1500)
	h.send(replacement, 80, 90) // both meters agree on these

	// An objection concerns only a copy.
	h.n.NowUnix += day
	h.send(replacement, 1420, 1430)
	doubted := &recordv1.CaptureSpan{FromUnixNano: h.n.NowUnix * second}
	h.n.Accept(h.n.Sign(h.n.Doubt(record.SubjectMeter(replacement.ID), doubted), statetest.Body()))
}

func (h *household) startOf(number int64) int64 { return h.from.Unix() + number*halfHour }

// truth returns the half hours from first until just before end. No two half hours have the same energy.
func (h *household) truth(first, end int64) interval.Sample {
	registers := func(number int64) [2]uint64 {
		age := uint64(number + 100)
		return [2]uint64{age * age * age, age * age}
	}
	s := interval.Sample{StartMinute: uint32(h.startOf(first) / 60), Registers: registers(first)}
	for number := first; number < end; number++ {
		var counts interval.Counts
		for direction := range counts.Energy {
			counts.Energy[direction] = uint32(registers(number + 1)[direction] - registers(number)[direction])
		}
		s.Intervals = append(s.Intervals, counts)
	}
	return s
}

func inflated(s interval.Sample) interval.Sample {
	s.Intervals[0].Energy[interval.Import] += 1_000_000
	return s
}

// sign captures s now, with the module's result.
func (h *household) sign(m *statetest.Meter, s interval.Sample) passage {
	parameters := interval.TypicalParameters()
	parameters[interval.ParameterLength] = halfHour / 60
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: parameters,
		Samples: s.Channels()})
	h.w.must(err)
	result, err := abi.DecodeOutput(interval.Measure(input))
	h.w.must(err)
	return passage{m.Capture(), result.Code, result.Values}
}

// send records the true half hours from first until just before end.
func (h *household) send(m *statetest.Meter, first, end int64) {
	var samples []passage
	for ; first < end; first += interval.MaxIntervals {
		samples = append(samples, h.sign(m, h.truth(first, min(first+interval.MaxIntervals, end))))
	}
	h.deliver(samples...)
}

func (h *household) deliver(samples ...passage) {
	h.w.tb.Helper()
	if recorded := submit(h.n, samples...); len(recorded) != len(samples) {
		h.w.tb.Fatalf("the ledger took %d of %d samples", len(recorded), len(samples))
	}
}

// sendCanary records s, and reveals it as a test signal.
func (h *household) sendCanary(m *statetest.Meter, s interval.Sample) {
	n := h.n
	signal := h.sign(m, s)
	expectation, err := proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: m.ID, Counter: signal.Sample.Counter,
			RawDigest: signal.Sample.RawDigest[:], Result: statetest.Result(signal.code, signal.values...)}}})
	h.w.must(err)
	subject := record.SubjectCanary("test")
	n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
		Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
	h.deliver(signal)
	index := n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
		Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MATCH}},
		statetest.Body()))
	h.reveals = append(h.reveals, receipt.Stated{Index: index, Envelope: envelopeAt(n, index)})
}

// completeBill returns the month's bill in hours, from verified receipts. It fails the test if the bill is incomplete.
func (h *household) completeBill() *bills.Bill {
	reveals, err := objections.Of(h.reveals)
	h.w.must(err)
	hourly, err := bills.ParseEvery("hour")
	h.w.must(err)
	network := &receipttest.Network{Network: h.n}
	replica := &measurementstest.Replica{N: network}
	replica.Lie = func(page []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
		for _, row := range page {
			row.Considered = nil // the fake replica assumes that every meter has a national table
		}
		return page
	}
	ledger := bills.Ledger{Client: replica, Trust: network.Trust(), Reveals: reveals}
	bill, err := ledger.Read(h.w.tb.Context(), []string{"house-2", "house-2-new"}, bills.Options{
		FromUnixNano:  h.from.UnixNano(),
		UntilUnixNano: h.from.AddDate(0, 1, 0).UnixNano(),
		Zone:          h.from.Location(),
		Every:         hourly,
	})
	h.w.must(err)
	if !bill.Complete {
		h.w.tb.Fatalf("the bill is incomplete: %v %q", bill.Missing, bill.Against)
	}
	return bill
}
