package station_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/public/internal/station"
)

const hour = int64(time.Hour)

// network has both versions of the module approved. The session under test lasts from begin for one hour.
type network struct {
	*receipttest.Network

	modules [2]digest.Digest
	begin   int64
}

func found(t testing.TB) *network {
	t.Helper()
	n := &network{Network: receipttest.FoundUnder(t, receipttest.Height(0), state.RegisterSince)}
	n.begin = n.NowUnix*statetest.Second - 3*hour
	for i, version := range []string{"1", "2"} {
		terms := n.Terms()
		n.modules[i] = digest.Plain([]byte(version))
		terms.Module, terms.Sequence, terms.Predecessor, terms.Schema.Parameters = n.modules[i], 1, digest.Zero, nil
		fields := ocmf.Schema().Parameters
		if i == 1 {
			fields = ocmf2.Schema().Parameters
		}
		for _, f := range fields {
			terms.Schema.Parameters = append(terms.Schema.Parameters, approval.Field{Name: f.Name, Unit: "1"})
		}
		n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
	}
	return n
}

func parameters(version int, name string) []int64 {
	return append(sim.Parameters(sim.Key(name)), make([]int64, 5*(version-1))...)
}

func (n *network) register(id string, version int, key string, change ...func(*recordv1.Verification)) {
	m := n.MeterRegistration(id, statetest.Key(id))
	m.Algorithm, m.Parameters = n.modules[version-1].Bytes(), parameters(version, key)
	for _, f := range change {
		f(m.GetVerification())
	}
	n.Accept(n.Sign(m, statetest.Body()))
}

func (n *network) change(from int64, key string) {
	m := n.Parameters("a", n.begin+from)
	m.Algorithm, m.Parameters = n.modules[1].Bytes(), parameters(2, key)
	n.Accept(n.Sign(m, statetest.Body()))
}

func (n *network) status(action recordv1.MeterAction, at int64) {
	n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("a")), MeterId: "a", Action: action,
		EffectiveAtUnixNano: n.begin + at, Reason: "test"}, statetest.Body()))
}

func signed(t testing.TB, begin time.Time) (text, key string) {
	t.Helper()
	der, err := sim.PublicKey(sim.Key("ours"))
	if err != nil {
		t.Fatal(err)
	}
	s := sim.Session{Station: "ours", Page: 1, Begin: 1000, End: 11_000, BegunAt: begin, EndedAt: begin.Add(time.Hour)}
	return s.Records(sim.Key("ours"))[0], hex.EncodeToString(der)
}

// prove answers like the server, but stops after the given number of rounds.
func (n *network) prove(key digest.Digest, height uint64, rounds int) *station.Proof {
	n.TB.Helper()
	header, err := proto.Marshal(n.Prove(n.Store.Blocks[height].Size - 1))
	p := &station.Proof{Certificate: n.Certificate(n.Store.Head().Height), Header: header}
	var register *state.Register
	for ; rounds > 0 && err == nil; rounds-- {
		if p.Register, err = state.ProveRegister(n.Store, height, station.Ranges(key, register), 1<<20); err == nil {
			register, _, err = p.Open()
		}
	}
	if err != nil {
		n.TB.Fatal(err)
	}
	return p
}

func (n *network) question() (station.Question, digest.Digest) {
	text, key := signed(n.TB, time.Unix(0, n.begin))
	q := station.Question{Content: []byte(text + "|" + key), Trust: n.Trust().Bytes(), Now: time.Unix(n.NowUnix, 0)}
	d := station.Check(q).Key.Digest
	q.Proof = n.prove(d, n.Store.Head().Height, 3)
	return q, d
}

func findings(r *station.Register) string {
	list := []string{r.Problem}
	for _, s := range r.Stations {
		list = append(list, s.Meter, s.Sessions[0].Status)
		list = append(list, s.Sessions[0].Caveats...)
	}
	return strings.TrimSpace(strings.Join(list, " "))
}

func TestCertificationAtTheTimeOfTheSession(t *testing.T) {
	const suspend, resume = recordv1.MeterAction_METER_ACTION_SUSPEND, recordv1.MeterAction_METER_ACTION_RESUME
	for name, c := range map[string]struct {
		then func(*network) // after meter "a" was registered with the key under version 1.0.0
		want string
	}{
		"version 1":             {func(*network) {}, "a certified"},
		"moved to version 2":    {func(n *network) { n.change(-hour, "ours") }, "a certified"},
		"another key before":    {func(n *network) { n.change(-hour, "new") }, "a otherKey"},
		"another key after":     {func(n *network) { n.change(2*hour, "new") }, "a certified"},
		"suspended before":      {func(n *network) { n.status(suspend, -hour) }, "a suspended"},
		"suspended after":       {func(n *network) { n.status(suspend, 2*hour) }, "a certified"},
		"suspended in between":  {func(n *network) { n.status(suspend, hour/4); n.status(resume, hour/2) }, "a suspended"},
		"clock unset":           {func(n *network) { n.begin = hour }, "a noTime"},
		"clock a month ahead":   {func(n *network) { n.begin += 720 * hour }, "a noTime"},
		"before verification":   {func(n *network) { n.begin -= 720 * hour }, "a unverified"},
		"seal broken afterward": {func(n *network) { n.Accept(n.Sign(n.BrokenSeal("a", 0), statetest.Body())) }, "a barred"},
		"resealed": {func(n *network) {
			n.Accept(n.Sign(n.BrokenSeal("a", 0), statetest.Body()))
			n.Accept(n.Sign(n.Reverification("a", statetest.Key("new")), statetest.Body()))
		}, "a certified resealed"},
		"doubted": {func(n *network) {
			n.Accept(n.Sign(n.Doubt(record.SubjectMeter("a"),
				&recordv1.CaptureSpan{FromUnixNano: n.begin + 1, UntilUnixNano: n.begin + 2}), statetest.Body()))
		}, "a certified doubted"},
		"replaced by meters of version 2": {func(n *network) {
			n.status(recordv1.MeterAction_METER_ACTION_DECOMMISSION, -hour)
			n.register("b", 2, "ours")
			n.register("c", 2, "ours", func(v *recordv1.Verification) { v.ValidUntilUnixNano = n.begin + hour/2 })
			n.register("d", 2, "new")
		}, "a decommissioned b certified c unverified"},
	} {
		n := found(t)
		n.register("a", 1, "ours")
		c.then(n)
		q, _ := n.question()
		if r := station.Check(q).Register; findings(r) != c.want {
			t.Errorf("%s: got %q, want %q: %s", name, findings(r), c.want, r.Detail)
		}
	}
}

func TestAbsenceIsProven(t *testing.T) {
	n := found(t)
	n.register("a", 1, "new")
	q, _ := n.question()
	if r := station.Check(q).Register; findings(r) != "" {
		t.Errorf("%+v", r)
	}
	n.change(-hour, "ours")
	if q, _ = n.question(); findings(station.Check(q).Register) != "a certified" {
		t.Errorf("a key from a later version of the parameters: %+v", station.Check(q).Register)
	}
}

func TestWithheldOrAlteredAnswersProveNothing(t *testing.T) {
	n := found(t)
	before := n.Store.Head().Height
	for i := range 20 {
		n.register(fmt.Sprint("other-", i), 1, fmt.Sprint(i))
	}
	n.register("a", 1, "ours")
	n.Accept(n.Sign(n.Doubt(record.SubjectMeter("a"), &recordv1.CaptureSpan{FromUnixNano: n.begin,
		UntilUnixNano: n.begin + hour}), statetest.Body()))
	good, key := n.question()
	head := n.Store.Head().Height
	proofs := map[string]*station.Proof{
		"empty": {}, "another key": n.prove(state.StationKeyDigest(parameters(1, "3")), head, 3),
		"without the meter": n.prove(key, head, 1), "without the doubt": n.prove(key, head, 2),
		"an earlier block": n.prove(key, before, 3),
	}
	for i := 0; i < len(good.Proof.Register); i += 7 {
		altered := *good.Proof
		altered.Register = slices.Clone(altered.Register)
		altered.Register[i] ^= 1
		proofs[fmt.Sprint("byte ", i)] = &altered
	}
	forged := *good.Proof
	lines := bytes.SplitAfter(forged.Certificate, []byte("\n"))
	forged.Certificate = bytes.Join(lines[:len(lines)-2], nil)
	proofs["no quorum"] = &forged
	for name, proof := range proofs {
		q := good
		if q.Proof = proof; findings(station.Check(q).Register) != "unproven" {
			t.Errorf("%s: %+v", name, station.Check(q).Register)
		}
	}
	if good.Now = good.Now.Add(2 * time.Hour); findings(station.Check(good).Register) != "outdated" {
		t.Errorf("an old answer: %+v", station.Check(good).Register)
	}
}

func TestRecords(t *testing.T) {
	text, key := signed(t, time.Date(2026, 1, 5, 10, 0, 0, 0, time.UTC))
	a := station.Check(station.Question{Content: []byte(text), Key: []byte(key)})
	if a.Verdict != receipt.Verified || a.Sessions[0].WattHour != "10000.000" || !a.Sessions[0].Synchronised ||
		!a.Key.Typed || a.Key.Text != key || a.Register != nil {
		t.Errorf("%+v", a)
	}
	changed := strings.Replace(text, "11.000", "12.000", 1)
	a = station.Check(station.Question{Content: []byte(text + changed), Key: []byte(key)})
	if a.Verdict != receipt.Refuted || a.Genuine != 1 || len(a.Sessions) > 0 {
		t.Errorf("with a changed record: %+v", a)
	}
	for content, want := range map[string]string{
		text: "noKey", key: "key", text[:99]: "damaged", "AP;0;3;AA;BB;CC;": "format", "%PDF-1.7": "noRecord",
		"": "noRecord", `{"publicKey":"` + key[:90] + `","data":` + text + `}`: "badKey",
	} {
		if got := station.Check(station.Question{Content: []byte(content)}).Problem; got != want {
			t.Errorf("%.40q: got %q, want %q", content, got, want)
		}
	}
}

func TestSignaturesThatAreNotDER(t *testing.T) {
	file, err := os.ReadFile("../../../../audit/charging/testdata/sessions/fixed-width.xml")
	if err != nil {
		t.Fatal(err)
	}
	if a := station.Check(station.Question{Content: file}); a.Verdict != receipt.Verified || len(a.Sessions) != 2 {
		t.Errorf("%+v", a)
	}
	for _, rest := range []string{"", "30", "?"} {
		a := station.Check(station.Question{Content: bytes.ReplaceAll(file, []byte(`"3044`), []byte(`"`+rest))})
		if a.Verdict != receipt.Undecidable || a.Problem != "" || !strings.Contains(a.Detail, "cannot be checked") {
			t.Errorf("%q: %+v", rest, a)
		}
	}
}

// No answer of a server makes a certified key look uncertified.
func FuzzProof(f *testing.F) {
	n := found(f)
	n.register("a", 1, "ours")
	good, _ := n.question()
	f.Add(good.Proof.Certificate, good.Proof.Header, good.Proof.Register)
	f.Fuzz(func(t *testing.T, certificate, header, register []byte) {
		q := good
		q.Proof = &station.Proof{Certificate: certificate, Header: header, Register: register}
		a := station.Check(q)
		if _, err := json.Marshal(a); err != nil || !slices.Contains([]string{"unproven", "a certified"}, findings(a.Register)) {
			t.Errorf("%+v, %v", a.Register, err)
		}
	})
}
