package metertest

import (
	"crypto"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/meter/conformance"
)

var (
	networkID   = digest.Plain([]byte("network"))
	otherDigest = digest.Plain([]byte("other"))
	plainBlock  = fmt.Sprintf("block 7 %s 1", otherDigest)
	honestHead  = checked("head 7 %s 1 1", otherDigest)
	noPosition  = checked("position none")
)

// model starts meter.c repeatedly, and checks every sample that leaves it against all earlier ones.
type model struct {
	t       *testing.T
	program string
	dir     string
	key     crypto.Signer
	strict  bool
	chain   []*sample.Sample
	told    []string // every line that the meter was sent
}

func newModel(t *testing.T, program string, strict bool) *model {
	m := &model{t: t, program: program, dir: t.TempDir(), key: testrand.ECDSA(t, elliptic.P256()), strict: strict}
	der := must(x509.MarshalPKCS8PrivateKey(m.key))
	m.write("key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	m.write("recording", []byte("0.25,0.5\n"))
	if strict {
		m.provision("1")
	}
	m.start("place 0 "+digest.Zero.String(), plainBlock, noPosition, honestHead)
	if len(m.chain) != 1 || m.newest().Counter != 1 {
		t.Fatal("a new meter did not sign sample 1")
	}
	return m
}

func (m *model) path(name string) string { return filepath.Join(m.dir, name) }
func (m *model) newest() *sample.Sample  { return m.chain[len(m.chain)-1] }

func (m *model) write(name string, content []byte) {
	if err := os.WriteFile(m.path(name), content, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func (m *model) provision(position ...string) (log string) {
	_, log = run(m.t, m.program, nil, append([]string{"--provision", m.path("memory")}, position...)...)
	return log
}

func (m *model) arguments() []string {
	args := []string{networkID.String(), "m-1", m.path("key"), m.path("memory"), m.path("recording")}
	if m.strict {
		args = slices.Insert(args, 0, "--strict")
	}
	return args
}

// start runs the meter until it has read the script. Its power then fails, usually with a sample pending.
func (m *model) start(script ...string) (log string) {
	m.t.Logf("start: %.90q", script)
	m.told = append(m.told, script...)
	lines, log := run(m.t, m.program, script, m.arguments()...)
	for _, line := range lines {
		text, _, _ := strings.Cut(line, " ")
		var sent conformance.Sample
		if err := json.Unmarshal([]byte(text), &sent); err != nil || m.strict != (line == checked("%s", text)) {
			m.t.Fatalf("the meter sent %q", line)
		}
		if sent.Header == nil {
			continue
		}
		s, err := sample.Parse(sent.Header)
		if err != nil {
			m.t.Fatalf("the meter signed an invalid header: %v", err)
		}
		m.observe(s)
	}
	return log
}

// observe holds the rules. Only a meter that trusts its relay may skip counters or give up a sample unanswered.
func (m *model) observe(s *sample.Sample) {
	for _, earlier := range m.chain {
		if earlier.Digest == s.Digest {
			return
		}
		if earlier.Counter == s.Counter {
			m.t.Fatalf("counter %d was signed twice", s.Counter)
		}
	}
	if len(m.chain) > 0 {
		last := m.newest()
		follows := s.Counter == last.Counter+1
		switch {
		case s.Counter < last.Counter || s.Counter > maxCounter || m.strict && !follows:
			m.t.Fatalf("counter %d was signed after counter %d", s.Counter, last.Counter)
		case s.Previous.IsZero() || follows && s.Previous != last.Digest:
			m.t.Fatalf("the chain is broken at counter %d", s.Counter)
		case m.strict && !slices.Contains(m.told, m.receipt(last)):
			m.t.Fatalf("sample %d was discarded without its receipt", last.Counter)
		}
	}
	m.chain = append(m.chain, s)
}

// expectSample is like start, but requires a new sample.
func (m *model) expectSample(script ...string) {
	before := len(m.chain)
	if log := m.start(script...); len(m.chain) == before {
		m.t.Fatalf("the meter signed nothing: %s", log)
	}
}

func (m *model) expectRefusal(want string, script ...string) {
	before := len(m.chain)
	if log := m.start(script...); len(m.chain) != before || !strings.Contains(log, want) {
		m.t.Fatalf("want no sample and %q, got %q", want, log)
	}
}

func (m *model) receipt(s *sample.Sample) string {
	if m.strict {
		return checked("certified %d %s", s.Counter, s.Digest)
	}
	return fmt.Sprintf("receipt %d", s.Counter)
}

func samplePosition(key crypto.Signer, h sample.Header) string {
	_, signature, err := sample.Sign(key, &h)
	return checked("position sample %x %x", must(h.Encode()), must(signature, err))
}

func heartbeatPosition(key crypto.Signer, h sample.Header) string {
	leaf := must(heartbeat.Sign(key, &heartbeat.Heartbeat{NetworkID: h.NetworkID, MeterID: h.MeterID,
		NewestCounter: h.Counter, NewestSample: must(sample.Parse(must(h.Encode()))).Digest,
		AtUnixNano: h.CapturedAtUnixNano, ClockSync: h.ClockSync, KnownBlock: h.KnownBlock}))
	signed := must(record.Parse(leaf)).GetHeartbeat()
	return checked("position heartbeat %x %x", signed.GetHeartbeat(), signed.GetSignature())
}

var positionKinds = []func(crypto.Signer, sample.Header) string{samplePosition, heartbeatPosition}

// faults returns what a faulty relay might send now. The list always has the same length.
func (m *model) faults(r *rand.Rand, stranger crypto.Signer) [][]string {
	newest := m.newest()
	old := m.chain[r.IntN(len(m.chain))]
	place := func(counter uint64, d digest.Digest) string { return fmt.Sprintf("place %d %s", counter, d) }
	faults := [][]string{
		{place(old.Counter, old.Digest)},
		{place(newest.Counter, otherDigest)},
		{place(newest.Counter+2, otherDigest)},
		{place(newest.Counter+2, digest.Zero)},
		{place(math.MaxUint64-1, otherDigest)},
		{place(math.MaxUint64, otherDigest)},
		{fmt.Sprintf("block 7 %s %d", otherDigest, int64(math.MaxInt64))},
		{honestHead[:r.IntN(len(honestHead))] + "\x00" + strings.Repeat("x", r.IntN(4000))},
	}
	if !m.strict {
		return faults
	}
	faults = append(faults,
		[]string{noPosition, checked("head 7 %s %d %[2]d", otherDigest, int64(maxCounter))},
		[]string{noPosition, checked("head 7 %s 1 1", digest.Zero)})
	ahead := newest.Header
	ahead.Counter += 1 + r.Uint64N(3)
	ahead.Previous = otherDigest
	otherMeter := ahead
	otherMeter.MeterID = "m-2"
	otherNetwork := ahead
	otherNetwork.NetworkID = otherDigest
	twin := newest.Header
	twin.StatusFlags++
	for _, position := range positionKinds {
		faults = append(faults, []string{position(stranger, ahead)})
		for _, h := range []sample.Header{old.Header, otherMeter, otherNetwork, twin} {
			faults = append(faults, []string{position(m.key, h)})
		}
	}
	return faults
}

// faultyRelay sends every fault, alone and then paired with another, in random order.
func faultyRelay(t *testing.T, m *model) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	stranger := testrand.ECDSA(t, elliptic.P256())
	honest := func() []string { return []string{plainBlock, noPosition, honestHead, m.receipt(m.newest())} }
	for _, paired := range []bool{false, true} {
		for _, i := range r.Perm(len(m.faults(r, stranger))) {
			faults := m.faults(r, stranger)
			script := slices.Concat(faults[i], honest())
			if paired {
				script = slices.Insert(script, r.IntN(len(script)), faults[r.IntN(len(faults))]...)
			}
			m.start(script...)
		}
		m.expectSample(honest()...) // no fault did permanent harm
	}
}

func wrap(_ *testing.T, m *model) {
	for _, counter := range []uint64{1, math.MaxUint64 - 1, 1, maxCounter - 1, 1, maxCounter, 1} {
		m.start(fmt.Sprintf("place %d %s", counter, m.chain[0].Digest), plainBlock, m.receipt(m.newest()))
	}
	m.expectRefusal("no valid counter", plainBlock, m.receipt(m.newest()))
}

func wrongReceipts(_ *testing.T, m *model) {
	m.expectRefusal("the relay is gone", noPosition, honestHead, "receipt 1", "refused 1 MALFORMED",
		checked("certified 1 %s", otherDigest), checked("rejected 1 %s MALFORMED", otherDigest),
		fmt.Sprintf("certified 1 %s 00000000", m.newest().Digest))
}

func oldCopy(_ *testing.T, m *model) {
	backup := must(os.ReadFile(m.path("memory")))
	m.expectSample(noPosition, honestHead, m.receipt(m.newest()))
	for _, position := range positionKinds {
		m.write("memory", backup)
		m.expectSample(position(m.key, m.newest().Header), honestHead, m.receipt(m.newest()), m.receipt(m.chain[0]))
	}
	twin := m.newest().Header
	twin.StatusFlags++
	m.expectRefusal("two samples", samplePosition(m.key, twin), honestHead, m.receipt(m.newest()))
}

func blankMemory(t *testing.T, m *model) {
	first := m.newest()
	for _, position := range [][]string{{"1"}, {"0"}, {"-1"}, {"3"}, {"3", "ab"}, {"2", otherDigest.String()},
		{"3", digest.Zero.String()}, {"18446744073709551617", otherDigest.String()}} {
		if m.provision(position...) == "" {
			t.Fatalf("the position %q was accepted after sample 1", position)
		}
	}
	script := []string{samplePosition(m.key, first.Header), honestHead, m.receipt(first)}
	m.write("memory", make([]byte, must(os.Stat(m.path("memory"))).Size()))
	m.expectRefusal("--provision", script...)
	os.Remove(m.path("memory"))
	m.expectRefusal("--provision", script...)
	m.provision("2", first.Digest.String())
	m.expectSample(script...)
}

func TestNoCounterIsSignedTwice(t *testing.T) {
	testtier.Integration(t)
	testneed.Packages(t, "libssl-dev")
	program := build(t, "../meter.c", "../host.c", "-lcrypto")
	for _, c := range []struct {
		name    string
		strict  bool
		history func(*testing.T, *model)
	}{
		{"plain/faulty relay", false, faultyRelay},
		{"plain/wrap", false, wrap},
		{"strict/faulty relay", true, faultyRelay},
		{"strict/wrong receipts", true, wrongReceipts},
		{"strict/old copy", true, oldCopy},
		{"strict/blank memory", true, blankMemory},
		{"strict/second process", true, secondProcess},
		{"strict/damaged sizes", true, damagedSizes},
		{"strict/values out of range", true, valuesOutOfRange},
	} {
		t.Run(c.name, func(t *testing.T) { c.history(t, newModel(t, program, c.strict)) })
	}
}
