package standing

// This file has fixed histories in which a key signs a counter twice. Each states which measurements are contested,
// and compares every surface that asks the ledger. Files cannot show an equivocation, and the daily files only name it.

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testevent"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// cloneable serves a ledger with the meter m-1.
func cloneable(t *testing.T, instrument string) (*served, *meter) {
	t.Helper()
	prepare(t)
	s := serve(t, instrument, state.RecordVersion)
	s.unchecked = true // the model of the ledger's decisions knows no events
	m := s.register("m-1", "km 7", always)
	return s, m
}

// image returns a copy of a meter, as a backup or a clone has it.
func (m *meter) image() *meter {
	other := *m
	other.Meter = new(*m.Meter)
	return &other
}

// collide sends the next sample of an image whose counter is taken. The replica refuses it, and reports the event.
func (s *served) collide(image *meter) {
	s.TB.Helper()
	if s.pass(image, 0) != nil || s.refusal.Reason != reason.Equivocation {
		s.TB.Fatalf("the second sample got %v, want EQUIVOCATION", s.refusal)
	}
}

// accept submits a record that the ledger must accept.
func (s *served) accept(leaf []byte) {
	s.TB.Helper()
	if !s.send([][]byte{leaf}, nil) {
		s.TB.Fatalf("the ledger refused a record: %v", s.refusal)
	}
}

// rekey reports the seal as broken just now, and re-verifies the meter with a new key.
func (s *served) rekey(m *meter) {
	s.wait(1)
	s.accept(s.Sign(s.BrokenSeal(m.ID, s.now()), statetest.Body()))
	m.Key = statetest.Key("new key")
	s.accept(s.Sign(s.Reverification(m.ID, m.Key), statetest.Body()))
}

// mark returns x for a value that an equivocation contests, a dot for one that may be used, and ? for any other.
func mark(a *receipt.Assessment) string {
	switch {
	case a.Outcome == receipt.OutcomeUnchallenged && a.Use == receipt.CertifiedValue:
		return "."
	case a.Outcome == receipt.OutcomeContested && a.Use == receipt.NoValue &&
		a.Objections[0].ID == receipt.MeterEquivocated:
		return "x"
	}
	return "?"
}

// marksByPage returns the marks of the check page for the notice codes of m-1.
func (s *served) marksByPage(ask func(path, body string, answer any)) (marks string) {
	for _, m := range s.of("m-1") {
		parsed, err := receipt.ParseMeasurement(s.Store.Leaves[m.index])
		s.must(err)
		code := notice.Code{MeterID: m.meter, Counter: m.counter, Check: notice.CheckOf(parsed.Message.GetSignature())}
		var files struct{ Bundle, Register []byte }
		ask("/api/bundle", fmt.Sprintf(`{"code": %q, "register": true}`, code), &files)
		marks += mark(s.checkPage(ask, files.Bundle, nil, files.Register).Assessment)
	}
	return marks
}

// openClient returns an anonymous client.
func (s *served) openClient() *client.Client {
	c, err := client.Open(s.ctx, client.Config{TrustFile: s.path("trust"), MaxAge: 100 * 365 * 24 * time.Hour,
		Replicas: []client.Node{{Address: s.endpoint.Address, SPKI: s.endpoint.SPKI}}, Logger: quiet})
	s.must(err)
	s.TB.Cleanup(func() { s.must(c.Close()) })
	return c
}

// wantMarks compares the surfaces with the marks of the measurements of m-1.
func (s *served) wantMarks(c *client.Client, ask func(path, body string, answer any), want string) {
	s.TB.Helper()
	got := map[string]string{"check page": s.marksByPage(ask)}
	for _, row := range each[measurements.Row](s, "meter measurements m-1") {
		got["meter measurements"] += mark(&row.Assessment)
	}
	for _, row := range each[struct{ Assessment *receipt.Assessment }](s, "affected --meter m-1") {
		if row.Assessment != nil {
			got["affected"] += mark(row.Assessment)
		}
	}
	for m, err := range c.CatchUp(s.ctx, "m-1", "") {
		s.must(err)
		got["client.CatchUp"] += mark(&m.Assessment)
	}
	for m, err := range c.FollowAll(s.ctx, "") {
		s.must(err)
		got["client.FollowAll"] += mark(&m.Assessment)
		if m.Counter == uint64(len(want)) {
			break
		}
	}
	for _, m := range s.of("m-1") {
		read, err := c.Measurement(s.ctx, m.meter, m.counter)
		s.must(err)
		got["client.Measurement"] += mark(&read.Assessment)
		s.lacre("bundle get %s %d --out @/bundle", m.meter, m.counter)
		got["receipt verify --today"] += mark(new(one[verdict](s, "receipt verify @/bundle --today").Assessment))
	}
	for _, row := range s.notices("", s.of("m-1")...) {
		got["notice"] += map[string]string{"ready": ".", "withheld": "x", "withdrawn": "x"}[row.Status]
	}
	values, err := s.client.ListMeasuredValues(s.ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: "m-1"})
	s.must(err)
	for _, m := range values.GetMeasurements() {
		got["ListMeasuredValues"] += map[bool]string{true: ".", false: "x"}[len(m.GetAgainst()) == 0]
	}
	if len(got) != 9 {
		s.TB.Errorf("only these surfaces answered: %v", got)
	}
	for surface, marks := range got {
		if marks != want {
			s.TB.Errorf("%s has %s, want %s", surface, marks, want)
		}
	}
	for _, flags := range []string{"", "--from " + moment(founded+10*minute)} {
		outcomes := one[struct{ Outcomes map[string]int }](s, "audit report %s", flags).Outcomes
		s.agree("audit report "+flags, nil, []int{outcomes["unchallenged"], outcomes["contested"]},
			[]int{strings.Count(want, "."), strings.Count(want, "x")})
	}
}

// officePages returns the office's page of m-1, and its table of that meter's measurements.
func (s *served) officePages() (meter, table string) {
	target, flags := new(base.Target), new(cobra.Command)
	target.Flags(flags)
	target.StaleFlag(flags, 0)
	s.must(flags.ParseFlags([]string{"--server", s.endpoint.Address, "--spki", s.endpoint.SPKI, "--stale", anyAge}))
	desk := target.Desk(nil)
	desk.NetworkID = s.ID.String()
	o, err := office.Listen(s.ctx, "", office.Config{Desk: *desk, Inbox: s.path("inbox"),
		Trust: func(context.Context) (*trust.Bundle, error) { return trust.Parse(s.read("trust")) }})
	s.must(err)
	s.background(o.Serve)
	get := func(url string) string {
		content, err := s.call(http.MethodGet, url, "", nil)
		s.must(err)
		return string(content)
	}
	home := regexp.MustCompile(`http://[^/]+`).FindString(o.Link()) +
		regexp.MustCompile(`class="brand" href="([^"]+)"`).FindStringSubmatch(get(o.Link()))[1]
	token := regexp.MustCompile(`name="csrf" value="([^"]+)"`).FindStringSubmatch(get(home + "form/suspend"))[1]
	var body bytes.Buffer
	fields := multipart.NewWriter(&body)
	s.must(fields.WriteField("csrf", token))
	s.must(fields.WriteField("meter", "m-1"))
	s.must(fields.Close())
	result, err := s.call(http.MethodPost, home+"form/affected", fields.FormDataContentType(), body.Bytes())
	s.must(err)
	return get(home + "meter/m-1"), string(result)
}

// wantShown checks that "meter show" prints the phrases.
func (s *served) wantShown(phrases ...string) {
	s.TB.Helper()
	out, said := s.lacre("meter show m-1 --at %s --network-id %s", moment(s.now()), s.ID)
	text := strings.Join(strings.Fields(out+said), " ")
	for _, phrase := range phrases {
		if !strings.Contains(text, phrase) {
			s.TB.Errorf("meter show does not print %q:\n%s%s", phrase, out, said)
		}
	}
}

// The ledger cannot tell a clone from a meter that was restored from an old image, and that a gateway did not tell of
// its newest samples. This history is that of both.
func TestS3_ACloneOrAnOldImageGetsNoFinesUntilItHasANewKey(t *testing.T) {
	s, m := cloneable(t, "speed")
	c := s.openClient()
	ask := s.startSite()
	s.pass(m, 2)
	image := m.image()
	s.pass(m, 2)
	s.pass(m, 2)

	// A lying gateway has no proof: the ledger refuses one by another key, and any other report is only its word.
	if s.send([][]byte{testevent.Equivocation(s.Network, m.ID, statetest.Key("gateway's own"), 1)}, nil) {
		t.Fatal("the ledger accepted a forged proof")
	}
	s.accept(testevent.Accusation(s.Network, m.ID, 1))
	s.wantMarks(c, ask, "...")
	s.export()

	s.collide(image)
	during := s.pass(m, 2)
	s.wantMarks(c, ask, ".x.x")
	s.export()
	s.agree("contested rows of the updated file", nil, strings.Count(string(s.read("m-1.csv")), ",contested,none,"), 2)
	s.wantShown("its measurements are contested", "signed counter 2 twice", "for the notified body to doubt",
		"a re-verification with a new key")
	meterPage, table := s.officePages()
	s.agree("the office's warning", nil, strings.Contains(meterPage, "all later records are contested"), true)
	s.agree("contested rows in the office", nil, strings.Count(table, ">Contested<"), 2)
	var page struct {
		Periods []struct{ Assessment receipt.Assessment }
	}
	for _, at := range []*measurement{s.measurements[0], during} {
		testwait.Until(t, "the site to catch up", func() error {
			ask("/api/meters/m-1?at="+moment(at.captured), "", &page)
			return s.checkAssessedAtHead(page.Periods[0].Assessment)
		})
		s.agree("whether the meter's page contests it", at, mark(&page.Periods[0].Assessment) == "x", at == during)
	}

	stolen := m.Key
	s.rekey(m)
	s.pass(m, 2)
	for _, counter := range []uint64{1, 3} { // the retired key tries to void the rest
		s.accept(testevent.Equivocation(s.Network, m.ID, stolen, counter))
	}
	s.pass(m, 2)
	s.wantMarks(c, ask, ".x.x..")
	s.wantShown("That key was replaced", "for the notified body to doubt")
}

func TestS3_AnEquivocationContestsABill(t *testing.T) {
	testtier.Integration(t)
	s, m := cloneable(t, "interval")
	s.pass(m, 0)
	s.wait(1)
	image := m.image()
	s.pass(m, 0)
	period := span{s.measurements[0].period.from, s.measurements[1].period.until}
	s.lacre("meter bill m-1 %v --out @/bill.zip", period)
	s.collide(image)

	bills := append(each[bill](s, "meter bill --all %v", period), one[bill](s, "meter bill m-1 %v", period))
	s.agree("bills", nil, len(bills), 2)
	for _, b := range bills {
		s.agree("the bill", nil, []any{mark(&b.Assessment), len(b.Challenged)}, []any{"x", 1})
		s.agree("its contested counter", nil, b.Challenged[0].FirstCounter, 2)
	}
	s.agree("the earlier bill file today", nil,
		one[struct{ Outcome string }](s, "receipt verify @/bill.zip --today").Outcome, "contested")

	var said strings.Builder
	line := fmt.Sprintf("meter bill m-1 %v --out %s --trust %s --server %s --spki %s", period, s.path("new.zip"),
		s.path("trust"), s.endpoint.Address, s.endpoint.SPKI)
	code := command.Main(withAnyAge(strings.Fields(line)), strings.NewReader(""), io.Discard, &said)
	s.agree("a new bill file", nil, []any{code, strings.Contains(said.String(), "counter twice")}, []any{3, true})
}

func TestS3_AnAnonymousCallerLearnsOfAnEquivocation(t *testing.T) {
	testtier.Integration(t)
	s, m := cloneable(t, "speed")
	s.pass(m, 2)
	image := m.image()
	s.pass(m, 2)
	s.lacre("bundle get m-1 1 --out @/1")
	s.lacre("bundle get m-1 2 --out @/2")
	// Speeds stay public, but only observers may now read the samples in an event.
	next := proto.CloneOf(s.Config)
	next.Header = s.Header(record.SubjectNetwork)
	next.Visibility = []*recordv1.Visibility{{Instrument: "interval", Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	s.collide(image)
	s.accept(s.Sign(next, root()))

	marks := ""
	for _, file := range []string{"@/1", "@/2"} {
		a := one[verdict](s, "receipt verify %s --today", file).Assessment
		marks += mark(&a)
		s.agree("the caveat", nil, slices.Contains(a.Caveats, receipt.CaveatEquivocationsUnproven), true)
	}
	s.agree("receipt verify --today", nil, marks, ".x")
	rows := s.notices("", s.measurements...)
	s.agree("notices", nil, []string{rows[0].Status, rows[1].Status}, []string{"failed", "withheld"})
	s.wantShown("its measurements are contested", "one replica's word")
}
