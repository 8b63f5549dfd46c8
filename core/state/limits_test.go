package state_test

// These tests vary the fields of statements and other records, and bisect for the values at which the ledger's
// decision changes.
//
// The files in testdata/limits record what released record versions accept and refuse. Only the wording of a refusal
// may change in them.

import (
	"crypto"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A probe offers records to a ledger without recording them. It neither makes nor verifies their signatures.
type probe struct {
	*statetest.Network
	t            *testing.T
	meter        *statetest.Meter
	out          strings.Builder
	certificates map[uint64][]byte
	recovering   bool
}

// newProbe returns a ledger in which meter m-1 has measured. The end of the test compares the output with a file.
func newProbe(t *testing.T, file string) *probe {
	p := &probe{t: t, certificates: map[uint64][]byte{}, Network: statetest.New(t, statetest.Options{RecordVersion: 6})}
	p.Verifier = yes{}
	p.GiveEvidenceKey("org-00")
	p.Approve()
	p.meter = p.Register("m-1")
	p.NowUnix += 100
	p.AcceptCaptures(p.meter.Capture())
	p.NowUnix += 100
	t.Cleanup(func() { golden.Text(t, "limits/"+file+".txt", p.out.String()[1:]) })
	return p
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// in returns a time some seconds from now.
func (p *probe) in(seconds int64) int64 { return (p.NowUnix + seconds) * statetest.Second }

func (p *probe) begin() (*state.Block, error) {
	head := p.Store.Head()
	if p.recovering {
		return state.BeginRecovery(p.Store, head, state.Options{Verifier: yes{}})
	}
	if p.certificates[head.Height] == nil {
		p.certificates[head.Height] = p.Certificate(head.Height)
	}
	return state.Begin(p.Store, head, state.Options{Verifier: yes{}}, head.Height, p.certificates[head.Height])
}

// offer returns the decisions about the records of a submission, without repetitions.
func (p *probe) offer(raw [][]byte, records ...[]byte) string {
	submission := statetest.Parse(records, raw)
	must(state.Checks(p.Store, submission))
	outcomes := must(must(p.begin()).Submit(submission))
	if !outcomes[0].Accepted { // otherwise a refusal may refer to a record that the store lacks
		p.Resolve(outcomes)
	}
	var list []string
	for _, o := range outcomes {
		list = append(list, decision(o))
	}
	return strings.Join(slices.Compact(list), " | ")
}

// blank is a key whose signatures take no time.
type blank struct{ crypto.Signer }

func (blank) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return make([]byte, signature.Size), nil
}

// judge signs a statement and passes it to offer.
func judge(m proto.Message, signers []crypto.Signer, offer func(leaf []byte) string) string {
	var blanks []crypto.Signer
	for _, key := range signers {
		blanks = append(blanks, blank{key})
	}
	e, err := record.NewStatement(m, blanks...)
	if err != nil {
		return "no record"
	}
	leaf, err := record.FromEnvelope(e)
	if err != nil {
		return "no record"
	}
	return offer(leaf)
}

func (p *probe) state(m proto.Message, signers []crypto.Signer) string {
	return judge(m, signers, func(leaf []byte) string { return p.offer(nil, leaf) })
}

// vary sweeps a statement's fields, or only the named ones.
func (p *probe) vary(title string, m proto.Message, signers []crypto.Signer, only ...string) {
	sweep{&p.out, func() string { return p.state(m, signers) }, only}.run(title, m)
}

// once writes the decision about one statement.
func (p *probe) once(title string, m proto.Message, signers []crypto.Signer) {
	fmt.Fprintf(&p.out, "\n# %s: %s\n", title, p.state(m, signers))
}

func (p *probe) record(m proto.Message) uint64 { return p.Accept(p.Sign(m, theBody...)) }

func (p *probe) status(action string, at int64) *recordv1.MeterStatus {
	return &recordv1.MeterStatus{Header: p.Header(record.SubjectMeter(p.meter.ID)), MeterId: p.meter.ID,
		Action: recordv1.MeterAction(recordv1.MeterAction_value["METER_ACTION_"+action]), EffectiveAtUnixNano: at}
}

func (p *probe) verified(in int64) *recordv1.MeterStatus {
	m := p.status("VERIFIED", 0)
	m.Verification = &recordv1.Verification{Certificate: "c", ValidFromUnixNano: p.in(in),
		ValidUntilUnixNano: p.in(9000)}
	return m
}

func (p *probe) rollover(key crypto.Signer, counter uint64) *recordv1.MeterKeyRollover {
	return &recordv1.MeterKeyRollover{Header: p.Header(record.SubjectMeter(p.meter.ID)), MeterId: p.meter.ID,
		Key: statetest.Tagged(signature.Ed25519ZIP215, key), FirstCounter: counter}
}

var (
	theBody  = by(statetest.Body())
	theRoots = by(statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))
	spareKey = statetest.Key("spare")
)

func TestLimitsOfStatementsOnAMeter(t *testing.T) {
	p := newProbe(t, "meter")
	p.vary("a registration", p.MeterRegistration("m-2", spareKey), theBody)
	p.vary("a header", p.status("SUSPEND", p.in(0)), theBody, "header")
	p.record(p.Parameters("m-1", p.in(-10)))
	p.vary("parameters", p.Parameters("m-1", p.in(0)), theBody, "version", "effective_at_unix_nano", "reason")
	p.vary("a rollover", p.rollover(spareKey, 5), by(statetest.Body(), p.meter.Key))
	p.vary("a verification", p.verified(0), theBody)
	for _, action := range []string{"SUSPEND", "RESUME", "SUSPEND", "SEAL_BROKEN"} {
		p.NowUnix += 10
		p.vary(action, p.status(action, p.in(0)), theBody, "action", "effective_at_unix_nano")
		p.record(p.status(action, p.in(0)))
		p.vary("a suspension after that", p.status("SUSPEND", p.in(0)), theBody, "effective_at_unix_nano")
	}
	p.vary("a barred meter", p.status("SUSPEND", p.in(-99)), theBody, "action")
	p.vary("a re-verification", p.Reverification("m-1", nil), theBody)
	p.vary("with a new key", p.Reverification("m-1", spareKey), theBody, "key", "first_counter", "tls_spki", "reports")
	first := p.Reverification("m-1", nil)
	for range 2 {
		p.record(p.Reverification("m-1", nil))
		p.record(p.BrokenSeal("m-1", 0))
		p.NowUnix += 10
	}
	again := p.Reverification("m-1", nil)
	again.Seal = first.Seal
	p.once("an earlier seal", again, theBody)
	again.MeterId = "m-9"
	again.Header = p.Header("meter/m-9")
	p.once("an unknown meter", again, theBody)
}

func TestLimitsOfCorrections(t *testing.T) {
	p := newProbe(t, "corrections")
	p.record(p.Parameters("m-1", p.in(0)))
	measurement := p.AcceptCaptures(p.meter.Capture())
	right := envelopeOf(t, p.Store.Leaves[p.record(p.Parameters("m-1", p.in(1)))]).Digest().Bytes()
	for i, action := range []string{"SUSPEND", "RESUME", "SUSPEND", "RESUME"} {
		p.record(p.status(action, p.in(int64(10+i))))
	}
	middle := p.record(p.verified(20))
	p.record(p.verified(40))
	c := p.Correction("m-1", middle)
	c.Verification = p.verified(30).Verification
	p.vary("a verification between two others", c, theBody)
	p.once("a measurement", p.Correction("m-1", measurement), theBody)
	for i, index := range meterOf(t, p.Network, "m-1").GetStatements() {
		title := fmt.Sprint("statement ", i+1)
		c := p.Correction("m-1", index)
		removal := p.state(c, theBody)
		p.once(title+", removed", c, theBody)
		c.Parameters = right
		p.once(title+", with parameters", c, theBody)
		c.Verification = p.verified(30).Verification
		p.once(title+", with both", c, theBody)
		c.Parameters = nil
		p.once(title+", with a verification", c, theBody)
		if removal == "accepted" && i != 2 { // the third has the right parameters
			p.record(p.Correction("m-1", index))
			p.once(title+", removed again", p.Correction("m-1", index), theBody)
		}
	}
}

func TestLimitsOfOtherStatements(t *testing.T) {
	p := newProbe(t, "statements")
	p.vary("a table", p.Table("br"), theBody)
	p.record(p.Table("br"))
	p.NowUnix += 100
	p.vary("its next version", p.Table("br"), theBody, "valid_from_unix_nano", "value", "unit", "scale")
	successor := p.ApproveAnother("successor")
	module := &recordv1.AlgorithmStatus{Header: p.Header(record.SubjectAlgorithm(p.Algorithm)),
		Algorithm: p.Algorithm.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE,
		EffectiveAtUnixNano: p.in(50), Successor: successor.Bytes()}
	p.vary("a supersession", module, theBody)
	module.Successor = nil
	p.vary("without a successor", module, theBody, "action", "effective_at_unix_nano")
	module.EffectiveAtUnixNano = 0
	p.vary("without a time", module, theBody, "action")

	span := func(from, until int64) *recordv1.CaptureSpan {
		return &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: until}
	}
	p.vary("a doubt", p.Doubt("meter/m-1", span(10, 20), span(30, 40)), theBody)
	p.record(p.Doubt("meter/m-1", span(10, 20), span(30, 40)))
	p.vary("lifting it", p.Doubt("meter/m-1", span(10, 20), span(30, 35)), theRoots, "spans")
	p.vary("a transfer", assignment(p.Network, "meter/m-1", "nb"), theRoots)
	p.vary("surveillance", &recordv1.Surveillance{Header: p.Header("surveillance/s-1"), AuthorityId: "s-1",
		Keys: bodyKeys(2), Threshold: 1, NotifiedBodies: []string{"nb"}}, slices.Concat(theRoots, bodySigners(2)))

	node := statetest.Node{ID: "n-1", Organisation: "org-00", Role: recordv1.Role_ROLE_GATEWAY, Key: spareKey}
	p.vary("a node", p.Registration(node, 1, digest.Zero), by(theRoots[0], spareKey))
	p.vary("a revocation", &recordv1.NodeRevocation{Header: p.Header("node/gateway-00"), NodeId: "gateway-00"},
		theRoots[:1])
	p.vary("an erasure", &recordv1.EvidenceErasure{Header: p.Header(record.SubjectEvidence(stranger)),
		Evidence: stranger.Bytes(), Organisation: "org-00", Rule: "rule",
		EvidenceKey: statetest.EvidenceKey("org-00").PublicKey().Bytes()}, theRoots[:1])
	p.KeepRawVectors(statetest.Second)
	p.vary("an expiry", p.ExpiryDraft(2), theRoots)

	c := newCanary(t)
	p.Network = c.Network
	clear(p.certificates)
	p.vary("a reveal", proto.Clone(c.reveal()), theBody)
	sweep{out: &p.out, decide: func() string {
		_, err := state.ParseCanaryExpectation(c.bytes())
		return decisionOf(err)
	}}.run("an expectation", c.expectation)
	commitment := c.commitment()
	commitment.CanaryId = "test-2"
	commitment.Header = p.Header("canary/test-2")
	p.vary("a commitment", commitment, theBody)
}

func decisionOf(err error) string {
	return decision(state.Outcome{Accepted: err == nil, Reason: reason.Of(err), Detail: fmt.Sprint(err)})
}

func TestLimitsOfConfigurations(t *testing.T) {
	p := newProbe(t, "configurations")
	c := nextConfig(p.Network)
	c.Visibility = []*recordv1.Visibility{{Instrument: "speed", Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	c.Observers = []*recordv1.Observer{{Id: "o-1", TlsSpki: stranger.Bytes()}}
	p.vary("a configuration", c, theRoots)

	c.Replicas[3].LogKey = c.Replicas[3].CosignerKey
	p.once("one key for both purposes", c, theRoots)

	p.recovering = true
	c = recoveryOf(p.Network, 1, lockOf(p.Network, 0))
	survivor := recovered(p.Replicas[0])
	signers := slices.Concat(theRoots, by(survivor.Cosigner, survivor.Log))
	p.vary("a recovery", c, signers, "recovery", "name", "quorum", "record_version", "ordering")
	p.once("a survivor that leaves", recoveryOf(p.Network, 1, lockOf(p.Network, 0), lockOf(p.Network, 1)), signers)
	lock := must(state.ParseRecoveryLock(record.ToEnvelope(c.Recovery.Locks[0])))
	sweep{out: &p.out, decide: func() string {
		c.Recovery.Locks[0].Payload = wire.MustEncode(lock)
		return p.state(c, signers)
	}}.run("its lock", lock)
}

func TestLimitsOfMeasurementsAndEvents(t *testing.T) {
	p := newProbe(t, "measurements")
	b := p.Batch(p.meter.Peek())
	b.Records()
	m := b.Measurements[0]
	decide := func() string {
		set := wire.MustEncode(&recordv1.Record{Body: &recordv1.Record_EndorsementSet{EndorsementSet: b.Set}})
		m.EndorsementSet = record.Digest(set).Bytes()
		return p.offer(b.Raw, set, wire.MustEncode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: m}}))
	}
	sweep{out: &p.out, decide: decide}.run("an endorsement set", b.Set)
	sweep{&p.out, decide, []string{"claim_index", "approval", "config", "disposition"}}.run("a measurement", m)

	event := must(record.Parse(equivocation(p.Network, p.meter, nil)))
	report := new(recordv1.EventReport)
	evidence := new(recordv1.SignedSample)
	header := new(recordv1.SampleHeader)
	decode(event.GetSecurityEvent().GetReport(), report)
	decode(report.Evidence[1], evidence)
	decode(evidence.Header, header)
	decide = func() string {
		event.GetSecurityEvent().Report = wire.MustEncode(report)
		return p.offer(nil, wire.MustEncode(event))
	}
	sweep{&p.out, decide, []string{"signature"}}.run("an event", event.GetSecurityEvent())
	sweep{out: &p.out, decide: decide}.run("its report", report)
	sweep{&p.out, func() string {
		evidence.Header = wire.MustEncode(header)
		report.Evidence[1] = wire.MustEncode(evidence)
		return decide()
	}, []string{"network_id", "meter_id", "counter", "channels"}}.run("its second sample", header)
}

func decode(encoded []byte, m proto.Message) { must(m, proto.Unmarshal(encoded, m)) }

// Every pair of kinds of record is offered together, with and without a raw vector.
func TestLimitsOfSubmissions(t *testing.T) {
	p := newProbe(t, "submissions")
	b := p.Batch(p.meter.Peek())
	names := []string{"set", "measurement", "heartbeat", "event", "table", "doubt", "configuration", "rubbish"}
	records := append(b.Records(), p.meter.Heartbeat(), equivocation(p.Network, p.meter, nil),
		p.Sign(p.Table("br"), theBody...), p.Sign(p.Doubt("meter/m-1"), theBody...),
		signConfig(p.Network, nextConfig(p.Network)), []byte{0xff})
	for i, first := range records {
		fmt.Fprintf(&p.out, "\n# %s: %s\n", names[i], p.offer(nil, first))
		fmt.Fprintf(&p.out, "raw vector: %s\n", p.offer(b.Raw, first))
		_, err := state.Genesis([][]byte{first}, p.in(0), state.Options{})
		fmt.Fprintf(&p.out, "first in a genesis block: %v\n", err)
		genesis := p.Store.BlockLeaves(0)
		_, err = state.Genesis(append(slices.Clone(genesis[:len(genesis)-1]), first), p.in(0), state.Options{})
		fmt.Fprintf(&p.out, "last in a genesis block: %v\n", err)
		for j, second := range records {
			fmt.Fprintf(&p.out, "%s: %s\n", names[j], p.offer(nil, first, second))
			fmt.Fprintf(&p.out, "%s, raw vector: %s\n", names[j], p.offer(b.Raw, first, second))
		}
		if got := state.ParseProven(first, nil).IsNetworkConfig(); got != (names[i] == "configuration") {
			t.Errorf("IsNetworkConfig of a %s is %t", names[i], got)
		}
	}
	for _, n := range []int{record.MaxClaims, record.MaxClaims + 1} {
		many := slices.Concat(records[:1], slices.Repeat(records[1:2], n))
		fmt.Fprintf(&p.out, "\n# %d measurements: %s\n", n, p.offer(nil, many...))
	}
}

// Each kind of statement is repeated until the ledger refuses it.
func TestLimitsOfRepetitions(t *testing.T) {
	p := newProbe(t, "repetitions")
	initial := p.Network
	keyOf := func(i int64) crypto.Signer { return statetest.Key(fmt.Sprint(i)) }
	for _, c := range []struct {
		name string
		next func(i int64) proto.Message
	}{
		{"verification", func(i int64) proto.Message { return p.verified(i) }},
		{"parameters", func(i int64) proto.Message { return p.Parameters("m-2", p.in(i)) }},
		{"rollover", func(i int64) proto.Message { return p.rollover(keyOf(i), uint64(i)+1) }},
		{"removed verification", func(i int64) proto.Message { return p.Correction("m-2", p.record(p.verified(i))) }},
		{"removed suspension", func(i int64) proto.Message {
			return p.Correction("m-2", p.record(p.status("SUSPEND", p.in(i))))
		}},
	} {
		p.Network = initial.Clone(t)
		p.meter = p.RegisterWith("m-2", keyOf(0))
		for i := int64(1); i < 300; i++ {
			signers := theBody
			if c.name == "rollover" {
				signers = by(statetest.Body(), keyOf(i-1))
			}
			if o := p.Submit([][]byte{p.Sign(c.next(i), signers...)}, nil)[0]; !o.Accepted {
				fmt.Fprintf(&p.out, "\n%s %d: %s\n", c.name, i, decision(o))
				break
			}
		}
	}
}

func TestLimitsOfCountersAndTimes(t *testing.T) {
	p := newProbe(t, "counters")
	registration := p.MeterRegistration("m-2", spareKey)
	registration.FirstCounter = 10
	p.record(registration)
	m := &statetest.Meter{Network: p.Network, ID: "m-2", Key: spareKey, Counter: 10}
	var decide func() string
	s := sweep{out: &p.out, decide: func() string { return decide() }}
	for _, stage := range []string{"no sample", "sample 10", "samples 10 and 15"} {
		fmt.Fprintf(&p.out, "\n# %s\n", stage)
		capture := func(counter uint64, at int64) {
			b := p.Batch(m.Peek(knowsGenesis(p.Network), atNano(at), func(h *sample.Header) { h.Counter = counter }))
			decide = func() string { return p.offer(b.Raw, b.Records()...) }
		}
		s.axis("counter", numbers(2, 10, 11, 12, 15, 16, 17, 1<<62, 1<<62+1), func(n *big.Int) {
			capture(n.Uint64(), p.in(-100))
		})
		s.axis("capture of counter 12", numbers(p.in(-200)-1, p.in(-200), p.in(-100)-1, p.in(-100), p.in(10), p.in(11)),
			func(n *big.Int) { capture(12, n.Int64()) })
		s.axis("heartbeat", numbers(0, 1, 10, 1<<62), func(n *big.Int) {
			leaf := m.Heartbeat(func(h *heartbeat.Heartbeat) {
				h.NewestCounter = n.Uint64()
				h.NewestSample = digest.Digest{byte(n.Sign())}
			})
			decide = func() string { return p.offer(nil, leaf) }
		})
		p.AcceptCaptures(m.Capture())
		m.Counter += 4
		p.NowUnix += 100
	}
}
