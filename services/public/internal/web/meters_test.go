package web

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

const hostile = `São José <img src=x onerror=alert(1)>`

// lived is a ledger with a meter that had a life: its place and seal changed, its seal was said to be broken, which
// was
// corrected, and its parameters are in doubt. A second meter is suspended.
func lived(t *testing.T) (*follower.Snapshot, []receipt.Stated) {
	t.Helper()
	l := ledgertest.New(t, statetest.Options{RecordVersion: 3})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		m, other := n.Register("road-1"), n.Register("road-2")
		moved := n.Parameters(m.ID, n.NowUnix*statetest.Second)
		moved.Site, moved.Parameters = &recordv1.Site{Name: hostile, Lane: 2, LatitudeE7: -1}, []int64{2_500_000, 250}
		n.Accept(n.Sign(moved, statetest.Body()))
		wrong := n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(m.ID)), MeterId: m.ID,
			Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, statetest.Body()))
		n.Accept(n.Sign(n.Correction(m.ID, wrong), statetest.Body()))
		n.Accept(n.Sign(n.Doubt(record.SubjectMeter(m.ID), &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
		n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(other.ID)), MeterId: other.ID,
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second},
			statetest.Body()))
	})
	var id digest.Digest
	l.Do(func(n *statetest.Network) { id = n.ID })
	chain, index := follower.NewChain(id), uint64(0)
	var about []receipt.Stated
	for height := range l.Height() + 1 {
		block := l.Block(height)
		leaves, err := blocks.Leaves(block)
		if err != nil {
			t.Fatal(err)
		}
		if err := chain.Add(height, leaves, block.GetCertificate()); err != nil {
			t.Fatal(err)
		}
		for _, leaf := range block.GetLeaves() {
			if r, err := record.Parse(leaf.GetRecord()); err == nil && r.GetStatement() != nil {
				e := record.ToEnvelope(r.GetStatement())
				if subject, err := state.SubjectOf(e); err == nil && strings.HasSuffix(subject, "/road-1") {
					about = append(about, receipt.Stated{Index: index, BlockTimeUnixNano: 1, Envelope: e})
				}
			}
			index++
		}
	}
	return chain.Certified(), about
}

func registerOf(ledger *follower.Snapshot) *register {
	return &register{ledger: ledger, atUnixNano: ledger.Head().BlockTimeUnixNano + 1e9,
		modules: map[digest.Digest]*module{}}
}

func TestTheRegisterShowsWhatHoldsToday(t *testing.T) {
	ledger, stated := lived(t)
	r := registerOf(ledger)
	r.statementsOn = func(context.Context, *follower.Snapshot, *registered) ([]receipt.Stated, error) {
		return stated, nil
	}
	all, err := r.all(t.Context())
	if err != nil || len(all) != 2 {
		t.Fatalf("%d meters, %v", len(all), err)
	}
	first, second := all[0], all[1]
	whole, err := r.find(first.id)
	if err != nil {
		t.Fatal(err)
	}
	if p := first.place; p.Name != hostile || p.Lane != 2 || p.Latitude != "-0.0000001" ||
		whole.parameters.Seal != "seal again" {
		t.Errorf("road-1 stands at %+v", p)
	}
	for m, want := range map[*listed]judgement{first: {Light: doubt, Doubted: true}, second: {Light: bad}} {
		if got, err := r.judge(m); err != nil || got != want {
			t.Errorf("%s is %+v, %v; want %+v", m.id, got, err, want)
		}
	}
	later := registerOf(ledger)
	later.atUnixNano = first.verifiedUntil - int64(time.Hour)
	if got, err := later.judge(first); err != nil || !got.EndsSoon || got.Light != doubt {
		t.Errorf("an hour before its verification ends: %+v, %v", got, err)
	}
	if _, err := r.find("road-3"); reason.Of(err) != reason.NotFound {
		t.Errorf("an unknown meter: %v", err)
	}
	if _, err := r.find("Road 1"); reason.Of(err) != reason.Malformed {
		t.Errorf("what is no meter: %v", err)
	}
	for text, want := range map[string]int{"": 2, "sao JOSE": 1, "road": 2, "ROAD-2 km": 1, "again": 1, "alert(1)": 1,
		"nowhere": 0} {
		q, err := parseQuestion(url.Values{"q": {text}})
		if err != nil {
			t.Fatal(err)
		}
		found := slices.DeleteFunc(slices.Clone(all), func(m *listed) bool { return !r.matches(m, q.words) })
		if len(found) != want {
			t.Errorf("%q finds %d meters, want %d", text, len(found), want)
		}
	}
	// Somebody's home: the place is neither shown nor found.
	whole.hidden = true
	if home := r.list(whole); home.place != nil || r.matches(home, []string{"jose"}) {
		t.Error("a hidden meter's place is told")
	}
}

func TestQuestionsAreBounded(t *testing.T) {
	for name, q := range map[string]url.Values{"page 0": {"page": {"0"}}, "no page": {"page": {"one"}},
		"a far page": {"page": {"99999999"}},
		"a book":     {"q": {strings.Repeat("a", 201)}}} {
		if _, err := parseQuestion(q); reason.Of(err) == "" {
			t.Errorf("%s is taken: %v", name, err)
		}
	}
	all := make([]int, 120)
	for page, want := range map[int]int{1: 50, 3: 20, 4: 0} {
		if shown, pages := pageOf(all, page); len(shown) != want || pages != 3 {
			t.Errorf("page %d has %d of %d pages, want %d", page, len(shown), pages, want)
		}
	}
}

// A replica can neither leave out a statement nor make one up.
func TestStatementsAreThoseOfTheLedger(t *testing.T) {
	ledger, stated := lived(t)
	if known, err := whole(ledger, "road-1", stated); err != nil || len(known) != 5 {
		t.Fatalf("%d statements, %v", len(known), err)
	}
	for i := range stated {
		if _, err := whole(ledger, "road-1", slices.Delete(slices.Clone(stated), i,
			i+1)); reason.Of(err) != reason.DataLoss {
			t.Errorf("without statement %d: %v", i, err)
		}
		forged, e := slices.Clone(stated), *stated[i].Envelope
		e.Payload = slices.Clone(e.Payload)
		e.Payload[len(e.Payload)-1] ^= 1
		forged[i].Envelope = &e
		if _, err := whole(ledger, "road-1", forged); err == nil {
			t.Errorf("with statement %d forged", i)
		}
	}
}

func TestStatementsSayWhatTheyChanged(t *testing.T) {
	ledger, stated := lived(t)
	r := registerOf(ledger)
	m, err := r.find("road-1")
	if err != nil {
		t.Fatal(err)
	}
	history := &governance.History{Configurations: []governance.Configuration{{Message: ledger.Config().Message}}}
	tell := func() ([]statementFacts, *meterPage) {
		t.Helper()
		page := new(meterPage)
		list, err := (&teller{register: r, meter: m, history: history}).tell(stated, page)
		if err != nil {
			t.Fatal(err)
		}
		return list, page
	}
	list, page := tell()
	var kinds []string
	for _, s := range list {
		kinds = append(kinds, s.Kind)
		if len(s.Signers) != 1 || s.Signers[0].NotifiedBody != "nb" {
			t.Errorf("record %s is signed by %+v", s.Index, s.Signers)
		}
	}
	if want := []string{"registration", "parameters", "seal_broken", "correction", "doubt"}; !slices.Equal(kinds, want) ||
		page.Model != "model" {
		t.Fatalf("statements are %q of model %q, want %q", kinds, page.Model, want)
	}
	if list[3].Corrects != list[2].Index || list[2].CorrectedBy != list[3].Index {
		t.Errorf("the correction is of %s, corrected was %s by %s", list[3].Corrects, list[2].Index, list[2].CorrectedBy)
	}
	changed := map[string]change{}
	for _, c := range list[1].Changes {
		changed[c.What] = c
	}
	if len(changed) != 5 || changed["laneNumber"].To != "2" ||
		changed["seal"].From != "seal" || changed["seal"].To != "seal again" ||
		changed["site"].To != hostile || changed["parameter"].From == changed["parameter"].To {
		t.Errorf("the parameters changed %+v", list[1].Changes)
	}
	stated[0].Envelope.Signatures[0].Sig = make([]byte, 64)
	if list, _ = tell(); list[0].Signers[0].NotifiedBody != "" {
		t.Error("a wrong signature names a notified body")
	}
	m.hidden = true
	list, _ = tell()
	if text, err := json.Marshal(list); err != nil || strings.Contains(string(text), "José") {
		t.Errorf("a hidden meter's statements tell its place: %s, %v", text, err)
	}
}

func TestTheNewestDaysAreFound(t *testing.T) {
	index := &daily.Index{Spans: []daily.DaySpan{{First: "2026-01-01", Last: "2026-02-27"},
		{First: "2026-03-02", Last: "2026-03-03"}},
		Provisional: []string{"2026-03-04"}}
	got, _ := newest(index, 5)
	if want := []string{"2026-02-26", "2026-02-27", "2026-03-02", "2026-03-03",
		"2026-03-04"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if got, _ := newest(&daily.Index{}, 5); len(got) != 0 {
		t.Errorf("of nothing: %v", got)
	}
}
