package intentions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	meterID     = "a"
	bystanderID = "b" // a meter that the examiner never names
)

// longAgo is a time before every capture.
const longAgo = (statetest.GenesisUnix - 365*86_400) * statetest.Second

// choices has the values of each field. The first is that of the registration.
var choices = map[string][]string{
	"module":          {"test 1.0.0", "test 2.0.0"},
	"rate":            {"2000", "1000", "4000"},
	"channel_spacing": {"2 m", "2.5 m", "2.75 m"},
	"threshold":       {"250 permille", "300 permille"},
	"site":            {"km 41", "school", "motorway"},
	"lane":            {"1", "2", "0"},
	"latitude":        {"-22.8", "-23.5"},
	"longitude":       {"-43.1", "-46.6"},
	"seal":            {"seal", "4711", "4712"},
	"table":           {"", "br", "uy"},
}

// The ways in which an examiner states an intention.
const (
	byCommand = "command"
	byForm    = "form" // of the office
	byTable   = "table"
)

// An examiner carries out intentions about one meter, and compares the ledger with the model after each statement.
type examiner struct {
	*network
	desk   *drafting.Desk
	sensor *statetest.Meter
	truth  timeline
	// statuses is the truth about suspensions and verifications.
	statuses statuses
	// reasons has the reason of every doubt so far, and ending those that the drafter of each change chose to end.
	reasons []string
	ending  map[digest.Digest][]string
	// restated has the reasons of the doubts that a remedy asked for. Each stands for all earlier reasons.
	restated []string
	// body raises the next doubts.
	body bodies
	// unfinished lists the times during which an interrupted correction was left unfinished.
	unfinished []receipt.Span
	doubtTimes []int64 // at which a doubt begins or ends
	// meanwhile, if not nil, is called at each interruption of a correction.
	meanwhile func()

	script    bool // the examiner has no terminal
	reviews   bool // the signers use the product's review, which is slow, and not only their keys
	ended     bool // the model cannot follow the ledger any further
	withdrawn bool // the first module is withdrawn
	seen      map[string]int
	asked     []statement.Question
}

func (e *examiner) Show(string)      {}
func (e *examiner) Note(string)      {}
func (e *examiner) Unattended() bool { return e.script }

func (e *examiner) Ask(questions []statement.Question) error {
	e.asked = append(e.asked, questions...)
	return nil
}

// found returns an examiner on an empty network. It must be called in a bubble of package synctest.
func found(tb testing.TB, recordVersion uint32) *examiner {
	n := statetest.New(tb, statetest.Options{Organisations: 1, RecordVersion: recordVersion})
	time.Sleep(time.Until(time.Unix(n.NowUnix, 0))) //nolint:forbidigo // the clock is simulated.
	e := &examiner{truth: timeline{{statement: 1, fields: fields{}}}, seen: map[string]int{},
		ending: map[digest.Digest][]string{}, body: responsibleBody}
	e.network = &network{Network: n, chain: follower.NewChain(n.ID), modules: map[string]digest.Digest{},
		schemas: map[digest.Digest][]approval.Field{}}
	e.accepted = e.noteStatus
	e.desk = &drafting.Desk{Network: e.network, User: e}
	return e
}

// newExaminer is like found, but also registers the meters. The second version of their module has the same parameters
// in another order, unit and scale.
func newExaminer(tb testing.TB, recordVersion uint32) *examiner {
	e := found(tb, recordVersion)
	e.admitOtherBody()
	e.approve("test 2.0.0", []approval.Field{{Name: "threshold", Unit: "permille", Scale: -1},
		{Name: "channel_spacing", Unit: "m", Scale: -2}})
	e.approve("test 1.0.0", []approval.Field{{Name: "channel_spacing", Unit: "um"}, {Name: "threshold", Unit: "permille"}})
	e.sensor = e.Register(meterID)
	e.Register(bystanderID)
	e.noteVerification(e.MeterRegistration(meterID, e.sensor.Key).GetVerification())
	for name, values := range choices {
		e.truth[0].fields[name] = values[0]
	}
	return e
}

func now() int64 { return time.Now().UnixNano() }

func (e *examiner) log(format string, args ...any) {
	e.TB.Logf("%s  %s", notation.Second(now()), fmt.Sprintf(format, args...))
}

func (e *examiner) wait(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // the clock is simulated.
	e.NowUnix = time.Now().Unix()
}

// measure records a measurement, unless the meter or its module is out of service.
func (e *examiner) measure() {
	p, err := state.ParametersAt(e.meter(), now())
	e.must(err)
	module, err := state.GetAlgorithm(e.Store, p.Algorithm)
	e.must(err)
	if !e.meter().GetBarred() && !e.suspended() && !module.GetWithdrawn() {
		e.log("measure")
		e.Algorithm = p.Algorithm
		e.Approval = record.StatementDigest(record.TypeApproval, module.GetApprovalPayload())
		b := e.Batch(e.sensor.Capture(func(h *sample.Header) { h.SampleRateMillihertz = p.SampleRateMillihertz }))
		if o := e.Submit(b.Records(), b.Raw)[1]; !o.Accepted {
			e.TB.Fatalf("the ledger refused a measurement: %v", o)
		}
	}
	e.wait(time.Second)
}

// flags returns the named fields as the commands pass them on.
func (e *examiner) flags(named fields, at int64) drafting.Parameters {
	p := drafting.Parameters{Meter: meterID, Reason: "found on site", AtUnixNano: at, Named: map[string]string{}}
	for name, text := range named {
		number, _ := strconv.ParseFloat(text, 64)
		switch name {
		case "module":
			p.Module = &text
		case "rate":
			p.SampleRateMillihertz = new(uint64(1000 * number))
		case "site":
			p.Site = &text
		case "lane":
			p.Lane = new(uint32(number))
		case "latitude":
			p.LatitudeE7 = new(int32(math.Round(1e7 * number)))
		case "longitude":
			p.LongitudeE7 = new(int32(math.Round(1e7 * number)))
		case "seal":
			p.Seal = &text
		case "table":
			p.NationalTable = &text
		default:
			p.Named[name] = text
		}
	}
	return p
}

// table returns the named fields as a form or as a CSV file.
func (e *examiner) table(way string, named fields, at int64) *batch.Table {
	columns := []string{"meter", "reason"}
	cells := []string{meterID, "found on site"}
	if at != 0 {
		named = named.with(fields{"at": notation.Second(at)})
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		columns = append(columns, name)
		cells = append(cells, named[name])
	}
	if way == byForm {
		return batch.OneLine(columns, cells)
	}
	t, err := batch.ParseTable(strings.Join(columns, ",") + "\n" + strings.Join(cells, ",") + "\n")
	e.must(err)
	return t
}

func (e *examiner) draftChange(way string, named fields, at int64) (*drafting.Draft, error) {
	e.log("change %v by %s, at %s", named, way, timeOrDefault(at))
	return e.watch(func(desk *drafting.Desk) (*drafting.Draft, error) {
		if way == byCommand {
			return desk.DraftParameters(context.Background(), e.flags(named, at))
		}
		return desk.DraftBatch(context.Background(), drafting.Batch{Change: batch.Parameters, Rows: e.table(way, named, at)})
	})
}

func timeOrDefault(at int64) string {
	if at == 0 {
		return "the default time"
	}
	return notation.Second(at)
}

// change gives fields new values from a time on. A time of 0 leaves the choice to Lacre.
func (e *examiner) change(way string, named fields, at int64) {
	draft, err := e.draftChange(way, named, at)
	if way == byTable && e.scheduled() > now() && strings.Contains(fmt.Sprint(err), "would undo") {
		draft, err = e.draftChange(byForm, named, at) // a table cannot show that today's value is meant
	}
	if !e.refused(err, at) {
		e.checkBeginning(draft, at)
		e.recordChange(draft, named)
		e.seen["change by "+way]++
	}
}

func (e *examiner) recordChange(draft *drafting.Draft, named fields) {
	want := e.changedBy(draft, named, e.truth)
	for i := range e.unfinished { // new parameters end an abandoned correction
		e.unfinished[i].Until = min(e.unfinished[i].Until, want.last().from)
	}
	if before := e.truth.last(); before.inDoubt() {
		e.seen[fmt.Sprintf("change in doubt, copy %t, carried %t", want.last().copies(before), want.last().inDoubt())]++
	}
	e.must(e.submit(draft, want))
}

// changedBy returns a timeline after the change in a draft.
func (e *examiner) changedBy(draft *drafting.Draft, named fields, t timeline) timeline {
	m := versionsIn(draft)[0]
	return t.changed(m.GetHeader().GetSequence(), m.GetEffectiveAtUnixNano(), named, e.ending[draft.Digest]...)
}

func versionsIn(draft *drafting.Draft) (versions []*recordv1.MeterParameters) {
	for _, m := range draft.Messages {
		if p, ok := m.(*recordv1.MeterParameters); ok {
			versions = append(versions, p)
		}
	}
	return versions
}

func (e *examiner) export() *register.Register {
	e.log("export the fleet")
	fleet, err := register.List(context.Background(), replica{network: e.network}, register.Filter{}, time.Now())
	e.must(err)
	return fleet
}

// setParameter edits or adds a parameter in a row of an export.
func setParameter(row *register.Meter, name, value string) {
	others := slices.DeleteFunc(row.Parameters, func(item string) bool { return strings.HasPrefix(item, name+": ") })
	row.Parameters = slices.Concat(others, []string{name + ": " + value})
}

// unsettled reports whether a field may have had another value than its final one since the last measurement. An export
// has no other date, so Lacre cannot know which value it showed.
func (e *examiner) unsettled(name string, lastMeasured int64) bool {
	final := e.truth.last().values()[name]
	differs := func(p period) bool { return p.from >= e.truth.at(lastMeasured).from && p.values()[name] != final }
	return slices.ContainsFunc(e.truth, differs) || e.meter().GetLastCorrection() != nil || len(e.unfinished) > 0
}

// submitExport submits an export of the fleet in which one cell has a value that it never had.
func (e *examiner) submitExport(fleet *register.Register, column string, at int64) {
	row := &fleet.Meters[0]
	shown := func(m register.Meter) string { return fmt.Sprint(m.Seal, m.Site, m.Lane, m.Module, m.Parameters) }
	outdated := shown(*row) != shown(e.export().Meters[0])
	exported := fields{"seal": row.Seal, "site": row.Site, "lane": fmt.Sprint(row.Lane)}[column]
	lastMeasured, _ := notation.ParseMoment(row.LastMeasurement) // 0 if there is none
	number := 400 + len(e.Store.Blocks)
	value := fmt.Sprint(number)
	switch column {
	case "seal":
		row.Seal = value
	case "site":
		row.Site = value
	case "lane":
		row.Lane = uint32(number)
	default:
		value += " permille"
		setParameter(row, column, value)
	}
	e.log("submit the export with %s %s, at %s", column, value, timeOrDefault(at))
	rows, err := batch.ParseTable(fleet.CSV())
	e.must(err)
	t := drafting.Batch{Change: batch.Parameters, Rows: rows}
	if at != 0 {
		t.ForAll = map[string]string{"at": notation.Second(at)}
	}
	draft, err := e.watch(func(desk *drafting.Desk) (*drafting.Draft, error) {
		return desk.DraftBatch(context.Background(), t)
	})
	if final := e.truth.last().values()[column]; err == nil && exported != "" && exported != final {
		e.TB.Fatalf("the export overwrites the %s %q, which it does not show", column, final)
	}
	if (outdated || e.unsettled(column, lastMeasured)) && strings.Contains(fmt.Sprint(err), "export it again") {
		e.seen["outdated export"]++
	} else if !e.refused(err, at) {
		e.seen[fmt.Sprint("export, scheduled ", e.scheduled() > now())]++
		e.checkBeginning(draft, at)
		e.recordChange(draft, fields{column: value})
	}
}

func (e *examiner) draftCorrection(way string, number uint64, named fields, at int64) (*drafting.Draft, error) {
	e.log("correct %v of statement %d by %s, at %s", named, number, way, timeOrDefault(at))
	if way == byCommand {
		return e.desk.DraftCorrectedParameters(context.Background(), e.flags(named, at), number)
	}
	mistake := drafting.Mistake{Meter: meterID, Statement: number, Reason: "found on site", AtUnixNano: at}
	return e.desk.DraftCorrectedRow(context.Background(), mistake, e.table(way, named, at))
}

// correct states that fields of a statement were wrong. If a measurement overtakes the file, it starts again.
func (e *examiner) correct(way string, number uint64, named fields, at int64) {
	e.asked = nil
	draft, err := e.draftCorrection(way, number, named, at)
	if e.refused(err, at) {
		if !strings.Contains(err.Error(), "lacre meter doubt") {
			e.TB.Fatalf("the refusal offers no doubt: %v", err)
		}
		e.seen["correction refused"]++
		return
	}
	e.seen[fmt.Sprintf("correction by %s, old %t, scheduled %t", way, number != e.truth.last().statement,
		e.scheduled() > now())]++
	want := e.truth.corrected(number, named)
	e.checkNeighbours(e.checkReview(draft, want), number, named)
	err = e.submit(draft, want)
	if e.doubtFirst(err, want) {
		e.correct(way, number, named, 0)
		return
	}
	if !drafting.Overtaken(err) {
		e.must(err)
		return
	}
	e.seen["correction overtaken"]++
	again, err := e.draftCorrection(way, number, named, 0)
	e.must(err)
	e.unfinished = append(e.unfinished, receipt.Span{From: versionsIn(draft)[0].GetEffectiveAtUnixNano(),
		Until: versionsIn(again)[0].GetEffectiveAtUnixNano()})
	e.meanwhile = nil
	e.must(e.submit(again, want))
}

// correctAll is like correct for one field, but also corrects every neighbour that has the same mistake.
func (e *examiner) correctAll(way string, number uint64, named fields) {
	also := e.truth.sameMistake(number, named)
	e.log("also correct the statements %v", also)
	e.asked = nil
	e.desk.Neighbours.Also = also
	draft, err := e.draftCorrection(way, number, named, 0)
	e.desk.Neighbours.Also = nil
	e.must(err)
	if len(also) == 0 || slices.ContainsFunc(e.asked, drafting.IsAboutNeighbour) {
		e.TB.Fatalf("the neighbours are %v, and the questions %v", also, e.asked)
	}

	want := e.truth
	for _, wrong := range append(also, number) {
		want = want.edited(wrong, func(p *period) { p.fields = p.fields.with(named) })
	}
	want = want.rejoined(e.truth)
	e.checkReview(draft, want)
	e.must(e.submit(draft, want))
}

// abandon submits a correction only up to its first carrier, and reports whether it has one.
func (e *examiner) abandon(number uint64, named fields) bool {
	draft, err := e.draftCorrection(byCommand, number, named, 0)
	if e.refused(err, 0) || len(versionsIn(draft)) == 1 {
		return false
	}
	carrier := versionsIn(draft)[0]
	for _, signed := range e.sign(draft)[:slices.Index(draft.Messages, proto.Message(carrier))+1] {
		leaf, err := record.FromEnvelope(signed)
		e.must(err)
		e.Accept(leaf)
	}
	e.log("  abandoned after its carrier")
	e.unfinished = append(e.unfinished, receipt.Span{From: carrier.GetEffectiveAtUnixNano(), Until: math.MaxInt64})
	e.seen["correction abandoned"]++
	e.checkLedger()
	return true
}

// redraft drafts an overtaken file again.
func (e *examiner) redraft(draft *drafting.Draft) (*drafting.Draft, error) {
	e.log("redraft")
	b, err := batch.Parse(draft.File)
	e.must(err)
	var at int64
	if m, _ := draft.Messages[0].(*recordv1.MeterStatus); m.GetAction() == recordv1.MeterAction_METER_ACTION_RESUME {
		at = now() // the ledger itself refuses a resumption that precedes its suspension
	}
	again, err := e.watch(func(desk *drafting.Desk) (*drafting.Draft, error) {
		return desk.Redraft(context.Background(), b, at)
	})
	if err != nil {
		e.log("  refused: %v", err)
	}
	return again, err
}

// recordAgain redrafts and records a change that was drafted when the meter's newest values were those of ancestor. It
// reports whether Lacre allowed that.
func (e *examiner) recordAgain(draft *drafting.Draft, ancestor, named fields) bool {
	again, err := e.redraft(draft)
	e.checkMerge(err, ancestor, e.truth.last().values(), named)
	e.seen[fmt.Sprint("redraft of a change, refused ", err != nil)]++
	if err == nil {
		e.recordChange(again, named)
	}
	return err == nil
}

func (e *examiner) draftCancellation(number uint64) (*drafting.Draft, error) {
	e.log("cancel statement %d", number)
	order := correct.Order{Meter: meterID, Number: number, Reason: "not needed"}
	return e.desk.DraftCorrection(context.Background(), order, drafting.Certificate{})
}

// mayRefuseCancellation reports whether a correction has recorded versions, and the refusal offers a doubt.
func (e *examiner) mayRefuseCancellation(err error) bool {
	corrected := e.meter().GetLastCorrection() != nil || len(e.unfinished) > 0
	return corrected && strings.Contains(fmt.Sprint(err), "lacre meter doubt")
}

// cancel cancels a scheduled statement.
func (e *examiner) cancel(number uint64) {
	draft, err := e.draftCancellation(number)
	e.seen[fmt.Sprint("cancellation, refused ", err != nil)]++
	if e.mayRefuseCancellation(err) {
		return
	}
	e.must(err)
	e.checkReview(draft, e.truth.cancelled(number))
	if err = e.submit(draft, e.truth.cancelled(number)); e.doubtFirst(err, e.truth.cancelled(number)) {
		err = e.submit(draft, e.truth.cancelled(number))
	}
	e.must(err)
}

func (e *examiner) breakSeal() {
	e.log("report a broken seal")
	e.Accept(e.Sign(&recordv1.MeterStatus{Header: e.Header(record.SubjectMeter(meterID)), MeterId: meterID,
		Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, statetest.Body()))
}

func (e *examiner) reseal() { e.truth = e.recordSeal()(e.truth) }

// recordSeal records a new seal, and returns what that means.
func (e *examiner) recordSeal() func(timeline) timeline {
	e.log("reseal")
	m := e.Reverification(meterID, nil)
	e.Accept(e.Sign(m, statetest.Body()))
	e.seen["reseal"]++
	e.noteVerification(m.GetVerification())
	from := now()
	return func(t timeline) timeline { return t.resealed(from, m.GetSeal()) }
}

func (e *examiner) withdrawModule() {
	e.log("withdraw the first module")
	module := e.modules[choices["module"][0]]
	e.Accept(e.Sign(&recordv1.AlgorithmStatus{Header: e.Header(record.SubjectAlgorithm(module)),
		Algorithm: module.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW}, statetest.Body()))
	e.withdrawn = true
}

// submit is submitSigned for a draft of the responsible body.
func (e *examiner) submit(draft *drafting.Draft, want timeline) error {
	return e.submitSigned(e.sign(draft), want)
}

// submitSigned submits a file, with an interruption after each statement. want then becomes the truth.
func (e *examiner) submitSigned(b batch.Batch, want timeline) error {
	for {
		e.budget = 1
		_, err := e.desk.SubmitAll(context.Background(), b, false)
		if err == nil {
			break
		}
		e.log("  stopped: %.60v", err)
		e.checkInterrupted(want)
		if !errors.Is(err, errInterrupted) {
			return err
		}
		if e.meanwhile != nil {
			e.meanwhile()
		}
	}
	e.truth = want
	e.checkLedger()
	e.wait(time.Second)
	return nil
}
