package standing

import (
	"cmp"
	"crypto"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	station "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/vector"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const (
	founded  = statetest.GenesisUnix * statetest.Second
	lateness = 20 * minute
	forever  = founded + 300*24*60*minute
	never    = founded + 2*horizon // later than any decision
)

// successor is a second approved module, under which nothing is measured.
var successor = digest.Plain([]byte("successor"))

// A world is a ledger with meters of one instrument, and the model's record of what the ledger accepted.
type world struct {
	*statetest.Network
	history
	measurements []*measurement

	instrument *instrument.Instrument
	meters     []*meter
	stated     map[*statement]receipt.Stated
	raw        map[uint64][]byte // by the index of the measurement
	script     []string          // what happened, for the report of a failure
	kinds      []string          // of the accepted statements, in order
	events     []string          // the rarer decisions of the ledger, for the report of coverage

	keys      map[string]crypto.Signer // of each party
	by        []string                 // the parties that sign in place of the usual ones
	refusal   state.Outcome            // of the last submitted record
	unchecked bool                     // the ledger's decisions are not compared with the model

	// send submits records to the ledger, and reports whether it accepted them. Store then has them too.
	send func(records, raw [][]byte) bool
	// run runs the instrument's module.
	run func(input []byte) (result []byte, fuel uint64)
	// tick is called after the clock has advanced.
	tick func()
}

// A meter is the state of a sensor unit.
type meter struct {
	*statetest.Meter
	captured int64      // newest capture time
	until    int64      // end of the newest period
	next     *recording // the canary signal that it should send next
	held     []*signed  // captured, but not delivered
}

// A recording is a raw vector with what the model needs to know about it.
type recording struct {
	channels [][]int16
	raw      []byte
	period   span
	unusable bool
	flagged  bool   // the meter reports errors
	flaw     string // the key in flaws of a submission to try before the sound one
}

type signed struct {
	*statetest.Capture
	*recording
}

// found returns a world with only a genesis block. spki, if not nil, returns the digest of a node's TLS key.
func found(tb testing.TB, name string, version uint32, spki func(node string) []byte) *world {
	n := statetest.New(tb, statetest.Options{Organisations: 1, RecordVersion: version, Limits: &recordv1.Limits{
		LatenessBoundNano: lateness, FutureBoundNano: futureBound, MaxMissingRanges: 8,
		MaxUncertifiedBlocks: 8, RawVectorRetentionNano: minute}})
	w := &world{Network: n, instrument: instrumentNamed(name), stated: map[*statement]receipt.Stated{},
		raw: map[uint64][]byte{}, tick: func() {},
		keys:    map[string]crypto.Signer{roots: root(), bodies[0]: statetest.Body()},
		history: history{{kind: configured, version: version, bodies: bodies[:1]}}}
	owner := n.Config.Organisations[0]
	owner.EvidenceKey = statetest.EvidenceKey(owner.Id).PublicKey().Bytes()
	records := n.GenesisRecords()[:1]
	for _, node := range []statetest.Node{n.Gateway, n.Endorsers[0], n.Replicas[0].Node} {
		m := n.Registration(node, 1, digest.Zero)
		if spki != nil {
			m.TlsSpki = spki(node.ID)
		}
		records = append(records, n.Sign(m, root()))
	}
	block, err := state.Genesis(records, founded, state.Options{})
	w.must(err)
	n.Store, n.Algorithm = statetest.NewStore(), w.instrument.Current().Digest
	n.Apply(block)
	w.log("# a network at record version %d with the instrument %s", version, name)
	if w.instrument.Name == generated {
		w.log("# its values are %v", w.instrument.Current().Values)
	}
	return w
}

// inMemory returns a world whose ledger is only the state transition.
func inMemory(tb testing.TB, name string, version uint32) *world {
	w := found(tb, name, version, nil)
	w.Verifier = trusting{}
	w.send = func(records, raw [][]byte) bool {
		outcomes := w.Submit(records, raw)
		w.refusal = outcomes[len(outcomes)-1]
		return !slices.ContainsFunc(outcomes, func(o state.Outcome) bool { return !o.Accepted })
	}
	twin := w.instrument.Current().Twin
	w.run = func(input []byte) ([]byte, uint64) {
		if name != "speed" {
			return twin(input), 1
		}
		result, ok := speeds.Load(string(input))
		if !ok {
			result, _ = speeds.LoadOrStore(string(input), twin(input))
		}
		return result.([]byte), 1
	}
	return w.begin()
}

var speeds sync.Map // results of the speed module, by input

// trusting accepts every signature, which halves the time that a history takes.
type trusting struct{}

func (trusting) Verify(signature.Kind, signature.Key, []byte, []byte) bool { return true }

func root() crypto.Signer { return statetest.Root(statetest.OrganisationID(0)) }

// begin approves the modules and records the first national table.
func (w *world) begin() *world {
	w.approve(span{founded - 60*minute, forever})
	other := *w.Network
	other.Algorithm = successor
	terms := other.Terms()
	terms.ModuleName, terms.Schema = "successor", approval.SchemaOf(w.instrument.Current().Definition)
	if w.instrument.Name == generated {
		terms.Schema = approval.SchemaOf(upgraded(w.instrument.Current().Definition))
	}
	w.send([][]byte{w.SignApproval(terms, statetest.Body(), statetest.Maker())}, nil)
	w.table(7000)
	w.wait(10)
	return w
}

func (w *world) must(err error) {
	w.TB.Helper()
	if err != nil {
		w.TB.Fatal(err)
	}
}

func (w *world) now() int64 { return w.NowUnix * statetest.Second }

func (w *world) tabled() bool { return w.instrument.Name == "speed" || w.instrument.Name == generated }

func moment(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339Nano) }

func (s span) String() string { return "--from " + moment(s.from) + " --until " + moment(s.until) }

func (w *world) log(format string, args ...any) {
	w.script = append(w.script, fmt.Sprintf(format, args...))
}

func (w *world) wait(minutes int64) {
	if w.NowUnix += 60 * minutes; minutes > 0 {
		w.log("# it is %s", moment(w.now()))
		w.tick()
	}
}

// lastRecord returns the index of the newest record that is not a block header.
func (w *world) lastRecord() uint64 {
	head := w.Store.Head()
	if head.Size-head.FirstIndex == 1 { // the empty block after a configuration
		return head.FirstIndex - 2
	}
	return head.Size - 2
}

// enact submits a signed statement. If the ledger accepts it, enact adds s to the history and returns it.
func (w *world) enact(s *statement, leaf []byte, command string) *statement {
	r, err := record.Parse(leaf)
	w.must(err)
	s.subject, err = state.SubjectOf(record.ToEnvelope(r.GetStatement()))
	w.must(err)
	accepted := w.send([][]byte{leaf}, nil)
	if !w.unchecked {
		w.checkDecision(s, accepted, command)
	}
	if !accepted {
		return nil
	}
	s.index = w.lastRecord()
	w.history, w.kinds = append(w.history, s), append(w.kinds, s.kind)
	w.stated[s] = receipt.Stated{Index: s.index, BlockTimeUnixNano: w.now(),
		Envelope: record.ToEnvelope(r.GetStatement())}
	w.log("lacre %s  # record %d %s", command, s.index, strings.Join(s.by, " and "))
	return s
}

// state is like enact for a statement that is not signed yet.
func (w *world) state(s *statement, m proto.Message, format string, args ...any) *statement {
	if s.by == nil {
		s.by = w.signers(m.(interface {
			GetHeader() *recordv1.StatementHeader
		}).GetHeader().GetSubject())
	}
	return w.enact(s, w.Sign(m, w.keysOf(s.by...)...), fmt.Sprintf(format, args...))
}

func (w *world) digest(s *statement) digest.Digest { return w.stated[s].Envelope.Digest() }

func (w *world) approve(valid span) {
	if s := w.approveModule(approved, w.Algorithm, valid); s != nil {
		w.Approval = w.digest(s)
	}
}

func (w *world) approveModule(kind string, id digest.Digest, valid span) *statement {
	n := *w.Network
	n.Algorithm = id
	module, terms, by := w.instrument.Current(), n.Terms(), w.signers(record.SubjectAlgorithm(id))
	terms.ModuleName, terms.ModuleVersion, terms.FuelLimit = module.Name, module.Version, module.FuelLimit
	terms.Schema = approval.SchemaOf(module.Definition)
	terms.NotBeforeUnix, terms.NotAfterUnix = valid.from/statetest.Second, valid.until/statetest.Second
	valid = span{terms.NotBeforeUnix * statetest.Second, terms.NotAfterUnix * statetest.Second}
	if valid.from >= valid.until {
		return nil
	}
	if terms.NotifiedBody = by[0]; kind == planned {
		terms.ModuleName = "upcoming"
	}
	return w.enact(&statement{kind: kind, at: valid.from, valid: valid, by: by, body: by[0]},
		w.SignApproval(terms, append(w.keysOf(by...), statetest.Maker())...),
		fmt.Sprint("approval draft ", terms.ModuleName, " ", valid))
}

// moduleStatus changes the status of the module. A supersession without a time is a cancellation.
func (w *world) moduleStatus(kind string, at int64) *statement {
	word := strings.TrimPrefix(kind, "AlgorithmStatus ")
	m := &recordv1.AlgorithmStatus{Header: w.Header(record.SubjectAlgorithm(w.Algorithm)),
		Algorithm: w.Algorithm.Bytes(), EffectiveAtUnixNano: at,
		Action: recordv1.AlgorithmAction(recordv1.AlgorithmAction_value["ALGORITHM_ACTION_"+word])}
	if kind == supersede && at != 0 {
		m.Successor = successor.Bytes()
	}
	return w.state(&statement{kind: kind, at: at}, m, "approval status %s MODULE --at %s", strings.ToLower(word),
		moment(at))
}

func (w *world) table(deduct int64) { w.publish("br", deduct, w.now()+minute) }

func (w *world) publish(id string, deduct, from int64) *statement {
	return w.publishScaled(id, statement{at: from, deduct: deduct})
}

// publishScaled is like publish, and can give the table another scale, name or unit.
func (w *world) publishScaled(id string, s statement) *statement {
	m := w.Table(id)
	m.Bands = []*recordv1.ErrorBand{{Absolute: s.deduct}}
	if s.ppm != 0 {
		m.Bands = []*recordv1.ErrorBand{{RelativePpm: uint32(s.ppm)}}
	}
	m.Step = tableStep
	m.ErrorOnlyStated = s.stated
	if measured := w.instrument.Current().Values[0]; w.tabled() {
		m.Value = cmp.Or(s.value.Name, measured.Name)
		m.Unit = cmp.Or(s.value.Unit, measured.Unit)
		m.Scale = int32(measured.Scale)
	}
	m.Scale += s.scale
	m.ValidFromUnixNano = s.at
	s.kind = table
	s.value = schema.Field{Name: m.Value, Unit: m.Unit, Scale: int(m.Scale)}
	return w.state(&s, m, "table draft %s.json --from %s  # %s in 1e%d %s, error %d or %d ppm, only stated: %t", id,
		moment(s.at), m.Value, m.Scale, m.Unit, s.deduct, s.ppm, s.stated)
}

// rateOf returns the sample rate of a registration or of parameters.
func (w *world) rateOf(s *statement) uint64 { return cmp.Or(s.rate, w.instrument.SampleRateMillihertz) }

// tableOf returns the table that a registration or parameters should name.
func (w *world) tableOf(s *statement) string {
	if !w.tabled() || s.table == noTable {
		return ""
	}
	return cmp.Or(s.table, "br")
}

func certificate(valid span) *recordv1.Verification {
	if valid == (span{}) {
		return nil
	}
	return &recordv1.Verification{Certificate: fmt.Sprint("certificate ", valid.from),
		ValidFromUnixNano: valid.from, ValidUntilUnixNano: valid.until}
}

// imprecise is the set of parameters with which a speed has an uncertainty of about 6 %. That is 3.6 to 8.3 km/h for
// the vehicles, so it is on either side of the tables' permissible errors.
const imprecise = 3

// settings returns one of a few sets of parameters. Set 0 is the usual one of a registration.
func (w *world) settings(set int64) []int64 {
	values := slices.Clone(w.instrument.Current().Typical)
	switch w.instrument.Name {
	case "speed":
		values[0] = []int64{2_750_000, 2_500_000, 2_300_000, 2_750_000}[set]
		if set == imprecise {
			values[1] = 165_000
		}
	case generated:
		values[selectorIndex(w.instrument.Current().Definition)] = set
	case "interval":
		values[interval.ParameterLength], values[interval.ParameterCorrection] = 1, 1000*set
	default:
		values[0] += set // another station's key
	}
	return values
}

func (w *world) register(id, site string, valid span) *meter {
	return w.enrol(statement{meter: id, site: site, valid: valid})
}

// enrol is like register, and can name another table and other parameters.
func (w *world) enrol(s statement) *meter {
	id, site, valid := s.meter, s.site, s.valid
	m := &meter{Meter: &statetest.Meter{Network: w.Network, ID: id, Key: statetest.Key("meter/" + id), Counter: 1},
		until: w.now() - 8*minute}
	r := w.MeterRegistration(id, m.Key)
	r.Channels, r.SampleRateMillihertz = uint32(w.instrument.Channels), w.instrument.SampleRateMillihertz
	r.Parameters, r.Site, r.Verification = w.settings(0), &recordv1.Site{Name: site, Lane: 1}, certificate(valid)
	if s.values != nil {
		r.Parameters = s.values
	}
	r.NationalTable = w.tableOf(&s)
	s.kind, s.values, s.table = registration, r.Parameters, r.NationalTable
	if w.state(&s, r, "meter register %s --site %q --table %q --parameter %v %v", id, site, s.table, s.values[:2],
		valid) != nil {
		w.meters = append(w.meters, m)
	}
	return m
}

// change records new parameters.
func (w *world) change(m *meter, s statement) *statement {
	registered, err := state.GetMeter(w.Store, m.ID)
	w.must(err)
	p := w.Parameters(m.ID, s.at)
	p.Version, p.Parameters, p.Site = state.NextVersion(registered), s.values, &recordv1.Site{Name: s.site, Lane: 1}
	if p.Algorithm = w.Algorithm.Bytes(); s.other {
		p.Algorithm = successor.Bytes()
	}
	p.NationalTable = w.tableOf(&s)
	p.SampleRateMillihertz = w.rateOf(&s)
	s.kind, s.meter, s.table = parameters, m.ID, p.NationalTable
	return w.state(&s, p, "meter parameters %s --at %s --site %q --table %q --module %x --parameter %v  # %d mHz",
		m.ID, moment(s.at), s.site, s.table, p.Algorithm[:4], s.values[:2], p.SampleRateMillihertz)
}

func (w *world) status(m *meter, kind string, at int64, valid span) *statement {
	action := strings.TrimPrefix(kind, "MeterStatus ")
	command := fmt.Sprintf("meter status %s %s", strings.ReplaceAll(strings.ToLower(action), "_", "-"), m.ID)
	if at != 0 {
		command += " --at " + moment(at)
	} else if valid != (span{}) {
		command += " " + valid.String()
	}
	return w.state(&statement{kind: kind, meter: m.ID, at: at, valid: valid}, &recordv1.MeterStatus{
		Header: w.Header(record.SubjectMeter(m.ID)), MeterId: m.ID, EffectiveAtUnixNano: at,
		Action:       recordv1.MeterAction(recordv1.MeterAction_value["METER_ACTION_"+action]),
		Verification: certificate(valid)}, "%s", command)
}

// correct records a correction. With neither of the last two arguments, the statement should not have been made.
func (w *world) correct(wrong, right *statement, valid span) *statement {
	m, command := w.Correction(wrong.meter, wrong.index), fmt.Sprintf("--statement RECORD-%d", wrong.index)
	if right != nil {
		m.Parameters, command = w.digest(right).Bytes(), fmt.Sprintf("%s --right RECORD-%d", command, right.index)
	}
	if m.Verification = certificate(valid); m.Verification != nil {
		command += " " + valid.String()
	}
	return w.state(&statement{kind: correction, meter: wrong.meter, about: wrong, right: right, valid: valid}, m,
		"meter correct %s %s", wrong.meter, command)
}

// doubt records a doubt about a statement, or else about a meter, or else about the module.
func (w *world) doubt(id string, about *statement, spans ...span) *statement {
	subject := record.SubjectAlgorithm(w.Algorithm)
	name := "MODULE"
	if about != nil {
		subject, name = record.SubjectStatement(w.digest(about)), fmt.Sprintf("%s --statement RECORD-%d", id, about.index)
	} else if id != "" {
		subject, name = record.SubjectMeter(id), id
	}
	m := w.Doubt(subject)
	for _, s := range spans {
		if s.until == forever {
			s.until = 0
		}
		m.Spans = append(m.Spans, &recordv1.CaptureSpan{FromUnixNano: s.from, UntilUnixNano: s.until})
	}
	return w.state(&statement{kind: doubt, meter: id, about: about, spans: spans}, m, "doubt %s %v", name, spans)
}

// vehicles holds a few recordings of a speed meter. The module refuses the last one.
var vehicles = sync.OnceValue(func() (list [][][]int16) {
	speed := instrument.Named("speed")
	values := slices.Clone(speed.Current().Typical)
	values[0] = 2_750_000
	for i, kmh := range []float64{60, 80, 99, 138, 0} {
		r, err := speed.Simulator.Record(instrument.Conditions{Parameters: values, Channels: speed.Channels,
			SampleRateMillihertz: speed.SampleRateMillihertz, Varied: max(kmh, 100*float64(i/4))},
			instrument.NewRand(1, uint64(i)))
		if err != nil {
			panic(err)
		}
		if kmh == 0 {
			clear(r.Samples[1])
		}
		list = append(list, r.Samples)
	}
	return list
})

// record returns the recording for a meter's next counter. Variants 0 to 3 have a value, and 4 is refused or has
// unusable times. A period continues the previous one, and ends by the given time.
func (w *world) record(m *meter, variant int, by int64) *recording {
	r := new(recording)
	from := max(m.until, by-by%minute-int64(2+2*variant)*minute)
	period := span{from, max(by-by%minute-int64(variant%2)*minute, from+minute)}
	switch w.instrument.Name {
	case "speed":
		r.channels = vehicles()[variant]
	case generated:
		return w.invent(m, variant, period)
	case "interval":
		s := interval.Sample{StartMinute: uint32(from / minute)}
		for range (period.until - from) / minute {
			s.Intervals = append(s.Intervals, interval.Counts{Energy: [2]uint32{uint32(1000 + variant)}})
		}
		if r.period = period; variant == 4 {
			s.Intervals[0].Status, r.period = interval.ChipHadFault, span{}
		}
		r.channels = s.Channels()
	default:
		page := int64(m.Counter)
		s := station.Session{Station: m.ID, Page: page, Begin: 1000 * page, End: 1000*page + 996 + int64(variant),
			BegunAt: time.Unix(0, from).UTC(), EndedAt: time.Unix(0, period.until).UTC()}
		payload := s.Payloads()[0]
		if r.period = period; variant == 4 {
			payload, r.period, r.unusable = strings.ReplaceAll(payload, ` S"`, ` U"`), span{}, true
		}
		read := ocmf2.Read(payload)
		var err error
		r.channels, err = ocmf.Samples(read.Extract())
		w.must(err)
	}
	return w.encoded(r)
}

// encoded adds the raw vector to a recording.
func (w *world) encoded(r *recording) *recording {
	var err error
	r.raw, err = vector.Encode(recordv1.Encoding_ENCODING_INT16, r.channels)
	w.must(err)
	return r
}

// capture signs a recording with the meter's next counter. It does not advance that counter.
func (w *world) capture(m *meter, r *recording, at int64) *signed {
	at = max(at, m.captured, r.period.until)
	known := w.Store.Head()
	for known.BlockTimeUnixNano > at && known.Height > 0 {
		known = w.Store.Blocks[known.Height-1]
	}
	c := m.Peek(func(h *sample.Header) {
		h.CapturedAtUnixNano, h.KnownHeight, h.KnownBlock = at, known.Height, known.Header
		h.Channels, h.SamplesPerChannel = uint32(len(r.channels)), uint32(len(r.channels[0]))
		h.SampleRateMillihertz, h.RawDigest = w.rateOf(w.parametersAt(m.ID, at)), sample.DigestRaw(r.raw)
		if r.flagged {
			h.StatusFlags = 1 << (m.Counter % 32)
		}
	})
	c.Raw = r.raw
	return &signed{c, r}
}

// advance makes s the meter's newest sample.
func (m *meter) advance(s *signed) {
	m.Counter, m.Previous, m.captured = m.Counter+1, s.Sample.Digest, s.Sample.CapturedAtUnixNano
	m.until, m.next = max(m.until, s.period.until), nil
}

func (w *world) input(r *recording, rate uint64, values []int64) []byte {
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: rate, Parameters: values, Samples: r.channels})
	w.must(err)
	return input
}

// parametersAt returns the statement that gives a meter's parameters for a new capture.
func (w *world) parametersAt(id string, at int64) *statement {
	return w.newest(func(s *statement) bool { return s.meter == id && s.values != nil && s.at <= at && w.counts(s) })
}

// deliver endorses and submits a sample. It returns nil if the ledger refuses the sample.
func (w *world) deliver(s *signed) *measurement {
	h := s.Sample
	m := &measurement{signal: signal{h.MeterID, h.Counter, h.RawDigest}, captured: h.CapturedAtUnixNano,
		period: s.period, unusable: s.unusable, flagged: s.flagged, late: w.now()-h.CapturedAtUnixNano > lateness,
		parameters: w.parametersAt(h.MeterID, h.CapturedAtUnixNano)}
	m.run = func(values []int64) output {
		encoded, _ := w.run(w.input(s.recording, h.SampleRateMillihertz, values))
		result, err := claim.ParseResult(encoded)
		w.must(err)
		return output{fields: w.instrument.Current().Values, code: result.Code, numbers: result.Values}
	}
	if !m.certified().measured() {
		m.period, m.unusable = span{}, false // the values of a refusal are only diagnostics
	}
	if !w.submit(s, m) {
		return nil
	}
	m.index, m.recorded, w.measurements = w.lastRecord(), w.now(), append(w.measurements, m)
	w.raw[m.index] = s.raw
	line := fmt.Sprintf("lacre meter send %s  # record %d: counter %d, signal %x, captured %s", m.meter, m.index,
		m.counter, m.raw[:2], moment(m.captured))
	if m.period != (span{}) {
		line += ", " + m.period.String()
	}
	if m.flagged {
		line += ", with error flags"
	}
	if w.instrument.Name == generated {
		for set := range int64(slots) {
			o := m.run(w.settings(set))
			line += fmt.Sprintf(", code %d %v", o.code, o.numbers)
		}
	}
	w.log("%s", line)
	return m
}

// batch returns the submission of a sample, before it is endorsed.
func (w *world) batch(s *signed, m *measurement) *statetest.Batch {
	input := w.input(s.recording, s.Sample.SampleRateMillihertz, m.parameters.values)
	b := w.Batch(s.Capture)
	c := b.Claims[0]
	c.Result, c.FuelUsed = w.run(input)
	c.Input = claim.InputDigest(input)
	c.FuelLimit = w.instrument.Current().FuelLimit
	if m.late {
		b.Measurements[0].Disposition = recordv1.Disposition_DISPOSITION_LATE
	}
	return b
}

// measure captures and delivers a recording.
func (w *world) measure(m *meter, r *recording, at int64) *measurement {
	s := w.capture(m, r, at)
	recorded := w.deliver(s)
	if recorded != nil {
		m.advance(s)
	}
	return recorded
}

// A test is a canary test that is not revealed yet.
type test struct {
	id          string
	body        string // that committed to it; empty if the ledger refused
	expectation []byte
	signal      signal
	result      []byte
}

// commit starts a canary test of a meter's next counter. If wrong is set, the test expects another result.
func (w *world) commit(m *meter, r *recording, wrong bool) *test {
	t := &test{id: fmt.Sprint("test-", len(w.Store.Leaves)), signal: signal{m.ID, m.Counter, sample.DigestRaw(r.raw)}}
	p := cmp.Or(w.parametersAt(m.ID, forever), &statement{values: w.settings(0)})
	if t.result, _ = w.run(w.input(r, w.rateOf(p), p.values)); wrong {
		t.result = statetest.Result(abi.CodeExecutionFailed)
	}
	var err error
	t.expectation, err = proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: m.ID, Counter: m.Counter, RawDigest: t.signal.raw[:],
			Result: t.result}}})
	w.must(err)
	by := w.signers(record.SubjectMeter(m.ID))
	if w.state(&statement{kind: commitment, meter: m.ID, by: by, body: by[0]}, &recordv1.CanaryCommitment{
		CanaryId: t.id, NotifiedBody: by[0],
		Header: w.Header(record.SubjectCanary(t.id)), Commitment: state.CanaryCommitment(t.expectation).Bytes(),
	}, "canary prepare %s --id %s  # counter %d, signal %x", m.ID, t.id, m.Counter, t.signal.raw[:2]) != nil {
		t.body = by[0]
	}
	m.next = r
	return t
}

// reveal ends a test with the verdict that the ledger accepts.
func (w *world) reveal(t *test) {
	if t.body == "" {
		return
	}
	by := w.signersOr(t.body)
	s := &statement{kind: reveal, meter: t.signal.meter, tests: []signal{t.signal}, by: by, body: by[0]}
	for verdict := range recordv1.CanaryVerdict(3) {
		if w.state(s, &recordv1.CanaryReveal{
			Header: w.Header(record.SubjectCanary(t.id)), CanaryId: t.id, Expectation: t.expectation, NotifiedBody: by[0],
			Verdicts: []recordv1.CanaryVerdict{verdict + 1}}, "canary reveal --secret %s.json", t.id) != nil {
			return
		}
	}
}
