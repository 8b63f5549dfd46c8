package overview_test

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// source is a copy of a ledger.
type source []*audit.Block

func (s source) Blocks(_ context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		for _, b := range s[from:] {
			if !yield(b, nil) {
				return
			}
		}
	}
}

func copyOf(n *statetest.Network) (s source) {
	for _, ref := range n.Store.Blocks {
		b := &audit.Block{Height: ref.Height, Certificate: n.Certificate(ref.Height)}
		for _, leaf := range n.Store.BlockLeaves(ref.Height) {
			b.Leaves = append(b.Leaves, bytes.Clone(leaf))
		}
		s = append(s, b)
	}
	return s
}

func of(t *testing.T, n *statetest.Network, s source, o overview.Options) (*overview.Report, *audit.Report) {
	t.Helper()
	policy, err := state.PolicyOf(n.Config, n.ID)
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := trust.New(trust.Epoch{Policy: policy})
	if err != nil {
		t.Fatal(err)
	}
	o.Audit.Trust, o.Audit.LedgerOnly, o.Silent, o.Overdue = bundle, true, 10*time.Minute, 24*time.Hour
	r, replayed, err := overview.Of(t.Context(), s, o)
	if err != nil {
		t.Fatal(err)
	}
	return r, replayed
}

// refused measures with a refusal.
func refused(n *statetest.Network, captures ...*statetest.Capture) {
	b := n.Batch(captures...)
	for _, c := range b.Claims {
		c.Result = statetest.Result(2)
	}
	n.Submit(b.Records(), b.Raw)
}

const hostile = `=cmd|' /C calc'!A0<script>alert(1)</script>`

// year is a ledger on which every question has something to tell: "silent" pauses for an hour, of "robbed" counter 2
// is missing, "blind" refuses, a gateway reports endorsers that disagree, and a canary is never revealed.
func year(t *testing.T) (n *statetest.Network, begin int64) {
	n = statetest.New(t, statetest.Options{})
	n.Approve()
	meters := map[string]*statetest.Meter{}
	for _, id := range []string{"blind", "fine", "robbed", "silent"} {
		m := n.MeterRegistration(id, statetest.Key("meter/"+id))
		m.Site.Name = hostile
		n.Accept(n.Sign(m, statetest.Body()))
		meters[id] = &statetest.Meter{Network: n, ID: id, Key: statetest.Key("meter/" + id), Counter: 1}
	}
	n.NowUnix += 60
	begin = n.NowUnix
	commitment := make([]byte, 32)
	n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(record.SubjectCanary("c-1")), CanaryId: "c-1",
		NotifiedBody: "nb", Commitment: commitment}, statetest.Body()))
	leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, &recordv1.EventReport{
		NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE,
		Subject: "meter/fine", Counter: 4, Detail: hostile})
	if err != nil {
		t.Fatal(err)
	}
	n.Accept(leaf)
	leaf, err = record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, &recordv1.EventReport{
		NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE,
		Subject: "meter/fine", Counter: 5, Detail: fmt.Sprintf("claim 11 of %s; claim 22 of %s, %s", n.Endorsers[1].ID,
			n.Endorsers[0].ID, n.Endorsers[2].ID)})
	if err != nil {
		t.Fatal(err)
	}
	n.Accept(leaf)
	var others []*statetest.Meter // so many that it shows what is usual
	for i := range 6 {
		others = append(others, n.Register(fmt.Sprintf("usual-%d", i)))
	}
	of := func(count int, meters ...*statetest.Meter) (list []*statetest.Capture) {
		for _, m := range meters {
			for range count {
				list = append(list, m.Capture())
			}
		}
		return list
	}
	n.AcceptCaptures(of(70, others...)...)
	refused(n, of(70, meters["blind"])...)
	for i := range 25 {
		if i == 12 { // an hour in which only the others measure
			for range 12 {
				n.NowUnix += 300
				n.AcceptCaptures(append(of(1, others...), meters["fine"].Capture(), meters["robbed"].Capture())...)
				refused(n, meters["blind"].Capture())
			}
		}
		n.NowUnix += 60
		if i == 1 {
			meters["robbed"].Capture() // signed, and lost
		}
		n.AcceptCaptures(append(of(1, others...), meters["fine"].Capture(), meters["robbed"].Capture(),
			meters["silent"].Capture())...)
		refused(n, meters["blind"].Capture())
	}
	return n, begin
}

func answers(r *overview.Report) map[string]overview.Answer {
	all := map[string]overview.Answer{}
	for _, a := range r.Answers {
		all[a.Question] = a
	}
	return all
}

func TestEachQuestionIsAnsweredWithEvidence(t *testing.T) {
	n, begin := year(t)
	r, _ := of(t, n, copyOf(n), overview.Options{FromUnixNano: begin * statetest.Second,
		Owners: map[string]string{"fine": "city", "blind": "city"}})
	if r.Verdict != receipt.Refuted || !strings.Contains(r.Conclusion, "missing samples, silent meters") {
		t.Errorf("%s: %s", r.Verdict, r.Conclusion)
	}
	got := answers(r)
	for question, want := range map[string]struct {
		state  overview.State
		answer string
	}{
		"Is the ledger complete and valid?":                {overview.Good, "a quorum certified them"},
		"Did every meter deliver everything?":              {overview.Bad, "robbed is missing 1 counter (the newest: 2)"},
		"Did every meter report in throughout the period?": {overview.Bad, "silent for 1h1m"},
		"Did every meter refuse about as often as its neighbours?": {overview.Bad,
			"blind: 100.0 % of the recordings were refused"},
		"Who computed how much?":                              {overview.Plain, "org-00 848, org-01 848"},
		"Is the ledger free of signs of cheating?":            {overview.Bad, "endorsers signed different results (2 times), dissenting: org-01 1"},
		"Did the endorsers pass the hidden tests (canaries)?": {overview.Good, "1 open"},
	} {
		if a := got[question]; a.State != want.state || !strings.Contains(a.Answer, want.answer) || len(a.Evidence) == 0 {
			t.Errorf("%s %+v, want %+v", question, a, want)
		}
	}
	if len(r.Owners) != 2 || r.Owners[1].Name != "city" || r.Owners[1].Measurements != 144 {
		t.Errorf("owners %+v", r.Owners)
	}
	m := r.Meters[slices.IndexFunc(r.Meters, func(m overview.Meter) bool { return m.Meter == "silent" })]
	if len(m.Pauses) != 1 || m.Pauses[0].Seconds != 3660 || m.Missing != 0 {
		t.Errorf("silent: %+v", m)
	}
	before, _ := of(t, n, copyOf(n), overview.Options{UntilUnixNano: begin * statetest.Second})
	if before.Verdict != receipt.Verified || before.Meters[0].Measured+before.Meters[0].Refused != 0 {
		t.Errorf("before all that: %s, %+v", before, before.Meters[0])
	}
}

// What may concern measurements is named, with its reason and the command that shows which.
func TestAWithdrawnApprovalIsNamed(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("road")
	n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("road")), MeterId: "road",
		Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, Reason: "found open"}, statetest.Body()))
	n.Accept(n.Sign(&recordv1.AlgorithmStatus{Header: n.Header(record.SubjectAlgorithm(n.Algorithm)),
		Algorithm: n.Algorithm.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW,
		Reason: "too fast for lorries"}, statetest.Body()))
	r, _ := of(t, n, copyOf(n), overview.Options{})
	a := answers(r)["What changed?"]
	if !strings.Contains(a.Answer, "(withdraw: too fast for lorries); road (seal broken: found open)") {
		t.Errorf("%q", a.Answer)
	}
	module := n.Algorithm.String()[:8]
	for _, command := range []string{"lacre affected --module " + module, "lacre meter history road"} {
		if !slices.Contains(a.Evidence, command) {
			t.Errorf("%q lacks %s", a.Evidence, command)
		}
	}
}

// Of a period that is over, and that the ledger does not reach the end of, it is not said that all is well.
func TestALedgerThatEndsBeforeThePeriod(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	end := n.NowUnix * statetest.Second
	day := int64(24 * time.Hour)
	for name, c := range map[string]struct {
		until, now int64
		want       receipt.Verdict
	}{
		"the period is over":   {end + day, end + 2*day, receipt.Undecidable},
		"it goes on":           {end + day, end + int64(time.Minute), receipt.Verified},
		"no period was chosen": {0, end + 2*day, receipt.Verified},
	} {
		r, _ := of(t, n, copyOf(n), overview.Options{UntilUnixNano: c.until, NowUnixNano: c.now})
		if r.Verdict != c.want {
			t.Errorf("%s: %s", name, r)
		}
	}
}

// A report that goes on from a kept state is that of a whole replay, wherever the first one ended.
func TestAResumedReportIsTheSame(t *testing.T) {
	n, begin := year(t)
	o := overview.Options{FromUnixNano: (begin + 600) * statetest.Second}
	want, _ := of(t, n, copyOf(n), o)
	for _, cut := range []int{1, len(n.Store.Blocks) / 2, len(n.Store.Blocks)} {
		_, half := of(t, n, copyOf(n)[:cut], o)
		o.Audit.Resume = half.State
		got, _ := of(t, n, copyOf(n), o)
		if got.String() != want.String() || got.CSV() != want.CSV() {
			t.Errorf("resumed at block %d:\n%s\nwant\n%s", cut, got, want)
		}
	}
}

// Texts from the ledger stay text, and each row its own.
func TestUsersTextStaysText(t *testing.T) {
	n, _ := year(t)
	r, _ := of(t, n, copyOf(n), overview.Options{})
	page, err := r.HTML(time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	if text := string(page); strings.Contains(text, "<script") || !strings.Contains(text, "&lt;script&gt;alert(1)") ||
		strings.Contains(text, "http") || !strings.Contains(text, "There are objections") {
		t.Errorf("%s", text)
	}
	rows, err := csv.NewReader(strings.NewReader(r.CSV())).ReadAll()
	if err != nil || len(rows) != 11 || rows[1][1] != "'"+hostile {
		t.Errorf("%q, %v", rows, err)
	}
}

// Of a ledger that does not hold nothing else is said.
func TestADamagedLedgerIsTheAnswer(t *testing.T) {
	n, _ := year(t)
	s := copyOf(n)
	leaf := s[20].Leaves[0]
	leaf[len(leaf)/2] ^= 1
	r, _ := of(t, n, s, overview.Options{})
	if r.Verdict != receipt.Refuted || len(r.Answers) != 1 || r.Answers[0].State != overview.Bad {
		t.Errorf("%s", r)
	}
	if _, err := r.HTML(time.Unix(0, 0)); err != nil {
		t.Error(err)
	}
}

func TestLateSamplesAreNamedAndCounted(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	m := n.Register("road")
	n.AcceptCaptures(m.Capture(), m.Capture())
	late := m.Capture()
	end := (n.NowUnix + 60) * statetest.Second
	n.NowUnix += 25 * 3600
	b := n.Batch(late)
	b.Measurements[0].Disposition = recordv1.Disposition_DISPOSITION_LATE
	n.Submit(b.Records(), b.Raw)
	for until, wants := range map[int64][]string{
		0: {"no legal effect: road 1 sample.", "3 measurements of 1 meter",
			"of 3 measurements, 1 were late; of the other 2"},
		end: {"road 1 sample (1 recorded after the period", "2 measurements of 1 meter", "0 of 2 measurements"},
	} {
		r, _ := of(t, n, copyOf(n), overview.Options{UntilUnixNano: until})
		for _, want := range wants {
			if answers(r)["Did every meter deliver everything?"].State != overview.Bad || !strings.Contains(r.String(), want) {
				t.Errorf("%q is not in\n%s", want, r)
			}
		}
	}
}

func TestThePageShowsLocalTimeFirst(t *testing.T) {
	n, _ := year(t)
	r, _ := of(t, n, copyOf(n), overview.Options{})
	page, err := r.In(time.FixedZone("", -3*3600)).HTML(time.Unix(3600, 0))
	if err != nil || !bytes.Contains(page, []byte("Made 1969-12-31 22:00 -03:00 (1970-01-01 01:00 UTC)")) ||
		bytes.Count(page, []byte(" UTC")) != bytes.Count(page, []byte(" -03:00 (")) {
		t.Errorf("%v\n%s", err, page)
	}
	if strings.Contains(r.String(), "-03:00") {
		t.Errorf("the original report was changed:\n%s", r)
	}
}

func TestAShortenedValidityIsNoRoutine(t *testing.T) {
	const registeredUntil = statetest.GenesisUnix + 365*86_400 // the approval ends then too
	verification := func(n *statetest.Network, untilUnix int64) *recordv1.Verification {
		return &recordv1.Verification{Certificate: "next", ValidFromUnixNano: n.NowUnix * statetest.Second,
			ValidUntilUnixNano: untilUnix * statetest.Second}
	}
	for name, renew := range map[string]func(n *statetest.Network, untilUnix int64) []byte{
		"approval": func(n *statetest.Network, untilUnix int64) []byte {
			terms := n.Terms()
			terms.NotAfterUnix = untilUnix
			return n.SignApproval(terms, statetest.Body(), statetest.Maker())
		},
		"verification": func(n *statetest.Network, untilUnix int64) []byte {
			return n.Sign(&recordv1.MeterStatus{Header: n.Header("meter/m-1"), MeterId: "m-1",
				Action: recordv1.MeterAction_METER_ACTION_VERIFIED, Verification: verification(n, untilUnix)},
				statetest.Body())
		},
		"re-verification": func(n *statetest.Network, untilUnix int64) []byte {
			n.Accept(n.Sign(n.BrokenSeal("m-1", n.NowUnix*statetest.Second), statetest.Body()))
			n.NowUnix += 60
			m := n.Reverification("m-1", nil)
			m.Verification = verification(n, untilUnix)
			return n.Sign(m, statetest.Body())
		},
	} {
		for _, change := range []int64{-1, 0, 1} {
			n := statetest.New(t, statetest.Options{RecordVersion: 6})
			n.Approve()
			n.Register("m-1")
			n.NowUnix += 60
			index := n.Accept(renew(n, registeredUntil+change))

			r, _ := of(t, n, copyOf(n), overview.Options{})
			isRenewal := func(o overview.Objection) bool { return o.Record == index }
			if listed := slices.ContainsFunc(r.Objections, isRenewal); listed != (change < 0) {
				t.Errorf("%s that moves the end by %d s: the objections are %+v", name, change, r.Objections)
			}
		}
	}
}
