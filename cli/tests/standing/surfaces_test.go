package standing

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/public"
	page "github.com/lacre-metrology/lacre/services/public/page/answer"
)

func TestSurfacesAgreeWithTheModel(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	explore(t, 4, openSurfaces).require(t, 50, usual)
}

func openSurfaces(tb testing.TB, instrument string, version uint32) (*world, func(bool)) {
	s := serve(tb, instrument, version)
	return s.world, s.watch()
}

// watch returns a function that lets the surfaces with a memory see the ledger so far. With true, that function also
// compares all other surfaces with the model.
func (s *served) watch() func(last bool) {
	job := s.startMirror()
	clerk := s.startClerk()
	return func(last bool) {
		clerk.work(last)
		if job.poll(); !last {
			s.export()
			return
		}
		job.check()
		s.lacre("trust update")
		for _, check := range []func(){s.checkCore, s.checkFiles, s.checkLists, s.checkObvious, s.checkNotices,
			s.checkBills, s.checkReport, s.checkSite, s.checkMeters, s.checkOffice, s.checkDays} {
			check()
		}
	}
}

// anyAge is a value of --stale that accepts the world's clock, which is in the past.
const anyAge = "36500d"

// The tests share one tree of commands, in which they look up flags.
var (
	commandTree   = command.Tree()
	commandTreeMu sync.Mutex // Find changes the commands' flag sets
)

// withAnyAge adds --stale to a command line that is about the present. A command that verifies a file asks the replica
// only with --today.
func withAnyAge(words []string) []string {
	commandTreeMu.Lock()
	defer commandTreeMu.Unlock()
	c, _, err := commandTree.Find(words)
	if err != nil || c.Flags().Lookup("stale") == nil {
		return words
	}
	asksReplica := c.Flags().Lookup("today") == nil || slices.Contains(words, "--today")
	if !asksReplica {
		return append(words, "--today=false")
	}
	return append(words, "--stale", anyAge)
}

// lacre runs a command against the replica, and returns its output. In the command, @ stands for the directory.
func (s *served) lacre(format string, args ...any) (stdout, stderr string) {
	s.TB.Helper()
	_, stdout, stderr = s.exit(format, args...)
	return stdout, stderr
}

// exit is like lacre, and also returns the exit code.
func (s *served) exit(format string, args ...any) (code int, stdout, stderr string) {
	s.TB.Helper()
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), "@", s.dir)
	if !strings.Contains(line, " get ") && !strings.Contains(line, "--network-id") {
		line += " --trust " + s.path("trust")
	}
	line += s.moduleFlag(line)
	var out, said strings.Builder
	words := append(strings.Fields(line), "--server", s.endpoint.Address, "--spki", s.endpoint.SPKI)
	if code = command.Main(withAnyAge(words), strings.NewReader(""), &out, &said); code > base.ExitUndecidable {
		s.TB.Fatalf("lacre %s: exit code %d: %s", line, code, said.String())
	}
	return code, out.String(), said.String()
}

// each runs a command with --json, and returns the values that it prints.
func each[T any](s *served, format string, args ...any) (list []T) {
	s.TB.Helper()
	out, said := s.lacre(format+" --json", args...)
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var value T
		if err := d.Decode(&value); err != nil {
			s.TB.Fatalf("%s: %v\n%s%s", format, err, out, said)
		}
		list = append(list, value)
	}
	return list
}

// one is like each for a command that prints one value.
func one[T any](s *served, format string, args ...any) T {
	s.TB.Helper()
	list := each[T](s, format, args...)
	if len(list) != 1 {
		out, said := s.lacre(format, args...)
		s.TB.Fatalf("%s printed %d values: %s%s", format, len(list), out, said)
	}
	return list[0]
}

func (s *served) want(m *measurement) answer { return s.judge(m, s.tabled()) }

// listed returns the answer of a surface that cannot recalculate, and has no values or site.
func (a answer) listed() answer {
	a.uncertain = a.uncertain && a.outcome != "corrected"
	if a.value, a.considered, a.site = 0, 0, ""; a.use == "recalculated" {
		a.use = "none"
	}
	return a
}

// of returns a meter's measurements, by counter.
func (s *served) of(meter string) []*measurement {
	list := slices.DeleteFunc(slices.Clone(s.measurements), func(m *measurement) bool { return m.meter != meter })
	slices.SortFunc(list, func(a, b *measurement) int { return int(a.counter) - int(b.counter) })
	return list
}

// measuring returns the meters that have a measurement.
func (s *served) measuring() []*meter {
	return slices.DeleteFunc(slices.Clone(s.meters), func(m *meter) bool { return len(s.of(m.ID)) == 0 })
}

// all returns all measurements, by meter and counter.
func (s *served) all() (list []*measurement) {
	for _, m := range s.measuring() {
		list = append(list, s.of(m.ID)...)
	}
	return list
}

type verdict struct {
	Assessment receipt.Assessment
	Summary    *receipt.Summary
}

// checkFiles compares "receipt verify", the report and the case file.
func (s *served) checkFiles() {
	for _, m := range s.measurements {
		want, file := s.offline(m), fmt.Sprint("@/bundle-", m.index)
		s.lacre("bundle get %s %d --out %s", m.meter, m.counter, file)
		got := one[verdict](s, "receipt verify %s", file)
		s.agree("receipt verify", m, answerOf(&got.Assessment, got.Summary), want)
		s.checkSummary("receipt verify", m, &got.Assessment, got.Summary)

		report, _ := s.lacre("receipt report %s", file)
		shown := regexp.MustCompile(`(?s)data-outcome="(\w+)".*?registered at (km \d+)`).FindStringSubmatch(report)
		s.agree("receipt report", m, shown[1:], []string{want.outcome, want.site})
		s.agree("the report's large value", m, strings.Contains(report, `<div class="figures">`), want.use != "none")

		s.lacre("receipt report %s --zip --out %[1]s.zip", file)
		s.lacre("receipt renew %s.zip", file)
		got = one[verdict](s, "receipt verify %s.zip", file)
		s.agree("a renewed case file", m, answerOf(&got.Assessment, got.Summary), want)

		s.must(os.Remove(s.path(file[2:] + ".standing")))
		got = one[verdict](s, "receipt verify %s --today", file)
		s.agree("receipt verify --today", m, answerOf(&got.Assessment, got.Summary), s.want(m))
	}
}

// export updates files of all measurements, as a nightly job does.
func (s *served) export() {
	s.lacre("trust update")
	for _, m := range s.measuring() {
		s.lacre("meter measurements %s --json --out @/%[1]s.json", m.ID)
		s.lacre("meter measurements %s --csv --out @/%[1]s.csv", m.ID)
	}
	if len(s.measurements) > 0 {
		s.lacre("affected --module %s --csv --out @/affected.csv", s.instrument.Name)
	}
}

// checkLists compares "meter measurements", "affected" and the replica's own list.
func (s *served) checkLists() {
	for _, meter := range s.measuring() {
		rows, own := each[measurements.Row](s, "meter measurements %s", meter.ID), s.of(meter.ID)
		values, err := s.client.ListMeasuredValues(s.ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: meter.ID})
		s.must(err)
		s.agree("rows", nil, []int{len(rows), len(values.GetMeasurements())}, []int{len(own), len(own)})
		for i, m := range own {
			s.agree("meter measurements", m, answerOf(&rows[i].Assessment, nil), s.want(m).listed())
			s.checkReading(m, &rows[i].Reading)
			s.agree("ListMeasuredValues", m, values.GetMeasurements()[i].GetAgainst(), rows[i].Against)
		}
		s.checkTotal(meter.ID)
	}
	type row struct {
		Assessment *receipt.Assessment
		Site       string
	}
	rows := each[row](s, "affected --module %s", s.instrument.Name)
	rows = slices.DeleteFunc(rows, func(r row) bool { return r.Assessment == nil })
	s.agree("rows of affected", nil, len(rows), len(s.measurements))
	for i, m := range s.all() {
		s.agree("affected", m, answerOf(rows[i].Assessment, nil), s.want(m).listed())
		s.agree("the site in affected", m, rows[i].Site, s.want(m).site)
	}
	s.checkAffectedPeriods()
}

type noticeRow struct{ Status, Measured, Considered, Site string }

func (s *served) notices(flags string, list ...*measurement) []noticeRow {
	return s.noticesIn("notices", flags, list)
}

func (s *served) noticesIn(folder, flags string, list []*measurement) []noticeRow {
	var lines []byte
	for _, m := range list {
		lines = fmt.Appendf(lines, "%s,%d\n", m.meter, m.counter)
	}
	return each[noticeRow](s, "notice %s --url https://radar.example --out @/%s %s",
		s.write("list.csv", lines), folder, flags)
}

func (s *served) checkNotices() {
	rows := s.notices("", s.measurements...)
	for i, m := range s.measurements {
		r, a := rows[i], s.offline(m)
		want := []any{"withheld", 0, 0, ""}
		if a.use == "certified" {
			want = []any{"ready", a.value, a.considered, a.site}
		} else if a.outcome == "unknown" {
			want[0] = "failed"
		}
		s.agree("notice", m, []any{r.Status, number(r.Measured), number(r.Considered), r.Site}, want)
	}
}

type bill struct {
	Meter      string
	Registers  []struct{ Difference string }
	Assessment receipt.Assessment
	Against    []string
	Complete   bool
	Missing    []struct {
		FirstCounter, LastCounter uint64
		Why                       string
	}
	Challenged []struct {
		FirstCounter, LastCounter uint64
		Outcome                   string
		Amounts                   []struct{ Text string }
	}
}

// checkBills compares a bill's sum, its outcome and the energy that it lists as contested or corrected.
func (s *served) checkBills() {
	if s.tabled() {
		return
	}
	period := span{founded, s.now() + 60*minute}
	var all []bill
	if config, _ := state.GetConfig(s.Store); s.instrument.Intervals &&
		config.CommitsToRegister(s.Store.Head().Height) {
		all = each[bill](s, "meter bill --all %v", period)
	}
	for _, meter := range s.measuring() {
		energy, worst := map[string]int64{}, ""
		for _, m := range s.of(meter.ID) {
			if a := s.want(m); slices.Contains([]string{"unchallenged", "corrected", "contested"}, a.outcome) {
				if energy[a.outcome] += m.certified().numbers[0]; worst == "" || a.outcome < worst {
					worst = a.outcome // the alphabet happens to give the order of precedence
				}
			}
		}
		if worst == "" {
			continue
		}
		bills := slices.DeleteFunc(slices.Clone(all), func(b bill) bool { return b.Meter != meter.ID })
		for _, b := range append(bills, one[bill](s, "meter bill %s %v", meter.ID, period)) {
			got := map[string]int64{"unchallenged": number(b.Registers[0].Difference)}
			for _, c := range b.Challenged {
				got[c.Outcome] += number(c.Amounts[0].Text)
				got["unchallenged"] -= number(c.Amounts[0].Text)
			}
			maps.DeleteFunc(got, func(_ string, amount int64) bool { return amount == 0 })
			s.agree("the bill of "+meter.ID, nil, []any{b.Assessment.Outcome, len(b.Against) > 0},
				[]any{worst, worst != "unchallenged"})
			s.agree("the energy in the bill of "+meter.ID, nil, got, energy)
			s.checkFlagsOnBill(&b)
		}
	}
}

// checkReport compares "audit report", after a replay and for a period.
func (s *served) checkReport() {
	for _, from := range []int64{0, founded + 12*minute} {
		flags, want := "", map[string]int{}
		if from > 0 {
			flags = "--from " + moment(from)
		}
		for _, m := range s.measurements {
			if m.recorded >= from {
				want[s.want(m).counted()]++
			}
		}
		if from <= s.now() {
			s.agree("audit report "+flags, nil, one[struct{ Outcomes map[string]int }](s, "audit report %s", flags).Outcomes,
				want)
		}
	}
}

// checkDays closes the first day, and compares its file of assessments. It must be the last check.
func (s *served) checkDays() {
	s.wait(2 * 24 * 60)
	s.tick()
	s.lacre("daily write @/days")
	file, err := daily.Open(os.DirFS(s.path("days"))).Assessments(moment(founded)[:10])
	s.must(err)
	for _, m := range s.measurements {
		var got []string
		for _, r := range file.Ranges {
			from, _ := time.Parse(time.RFC3339Nano, r.From)
			until, _ := time.Parse(time.RFC3339Nano, r.Until)
			if r.Meter == m.meter && (span{from.UnixNano(), until.UnixNano()}).has(m.captured) {
				var reasons []string
				for _, reason := range r.Reasons {
					reasons = append(reasons, fmt.Sprint(reason.ID, "@", reason.Record))
				}
				slices.Sort(reasons)
				got = append(got, fmt.Sprint(r.Outcome, reasons))
			}
		}
		// A range of times cannot tell apart measurements that were captured together, or delivered out of order.
		together := slices.ContainsFunc(s.of(m.meter), func(other *measurement) bool {
			return other != m && other.captured == m.captured
		})
		ambiguous := together || slices.ContainsFunc(s.of(m.meter), func(other *measurement) bool {
			return other.index < m.index != (other.counter < m.counter)
		})
		switch want := s.want(m); {
		case want.outcome == "refused" || want.outcome == "late" || want.outcome == "unchallenged" && ambiguous:
		case together:
			s.agree("whether the daily assessments have a range", m, len(got) > 0, true)
		case want.outcome == "unchallenged":
			s.agree("daily assessments", m, got, []string{})
		case !ambiguous || !slices.Contains(got, fmt.Sprint(want.outcome, want.objections)):
			s.agree("daily assessments", m, got, []string{fmt.Sprint(want.outcome, want.objections)})
		}
	}
	s.agree("daily check", nil, one[struct{ Different []string }](s, "daily check @/days").Different, []string{})
}

// call sends an HTTP request, and returns the body of the response.
func (s *served) call(method, url, contentType string, body []byte) (content []byte, err error) {
	request, err := http.NewRequestWithContext(s.ctx, method, url, bytes.NewReader(body))
	s.must(err)
	request.Close = true
	request.Header.Set("Sec-Fetch-Site", "same-origin")
	if body != nil {
		request.Header.Set("Origin", "http://"+request.Host)
		request.Header.Set("Content-Type", contentType)
	}
	response, err := http.DefaultClient.Do(request)
	s.must(err)
	defer response.Body.Close()
	content, err = io.ReadAll(response.Body)
	s.must(err)
	return content, testwait.Want(response.StatusCode == http.StatusOK, "%s: %s: %s", url, response.Status, content)
}

// startSite runs the web site, and returns a function that calls its API.
func (s *served) startSite() func(path, body string, answer any) {
	c := public.Config{Server: public.Server{Listen: "127.0.0.1:0"},
		Ledger: follower.Config{NetworkID: s.ID.String(), Replicas: []follower.Endpoint{s.endpoint}}}
	site, err := public.New(c, quiet)
	s.must(err)
	s.background(site.Run)
	return func(path, body string, answer any) {
		method, content := http.MethodGet, []byte(nil)
		if body != "" {
			method, content = http.MethodPost, []byte(body)
		}
		testwait.Until(s.TB, path, func() error { // the site limits the rate of its visitors
			response, err := s.call(method, "http://"+site.Addr().String()+path, "application/json", content)
			if err != nil {
				return err
			}
			return testwait.Final(json.Unmarshal(response, answer))
		})
	}
}

// checkPage verifies files as the check page does when it compares them with today's ledger.
func (s *served) checkPage(ask func(path, body string, answer any), file, standing, register []byte) page.Answer {
	q := page.Question{Content: file, Standing: standing, Register: register, Trust: s.read("trust"), Runner: s}
	if s.instrument.Name == generated {
		q.Module = s.instrument.Current().Bytes()
	}
	return page.Check(s.withToday(ask, q))
}

// checkSite compares the check page's verifier, and the periods on a meter's page.
func (s *served) checkSite() {
	ask := s.startSite()
	for _, m := range s.measurements {
		parsed, err := receipt.ParseMeasurement(s.Store.Leaves[m.index])
		s.must(err)
		code := notice.Code{MeterID: m.meter, Counter: m.counter, Check: notice.CheckOf(parsed.Message.GetSignature())}
		var files struct{ Bundle, Register []byte }
		ask("/api/bundle", fmt.Sprintf(`{"code": %q, "register": true}`, code), &files)
		got, want := s.checkPage(ask, files.Bundle, nil, files.Register), s.offline(m)
		s.agree("check page", m, answerOf(got.Assessment, got.Summary), want)
		s.checkSummary("check page", m, got.Assessment, got.Summary)

		// A meter's page is about times, not records. It assumes a real measurement that was delivered at once.
		if m.recorded != m.captured || m.period != (span{}) || want.outcome == "refused" || want.outcome == "canary" ||
			s.newest(func(st *statement) bool { return s.stated[st].BlockTimeUnixNano == m.captured }) != nil {
			continue
		}
		var meter struct {
			Periods []struct{ Assessment receipt.Assessment }
		}
		testwait.Until(s.TB, "the site to catch up", func() error {
			ask(fmt.Sprintf("/api/meters/%s?at=%s", m.meter, moment(m.captured)), "", &meter)
			return s.checkAssessedAtHead(meter.Periods[0].Assessment)
		})
		s.agree("meter page", m, answerOf(&meter.Periods[0].Assessment, nil).objections, want.objections)
	}
}

// checkAssessedAtHead returns an error if an assessment states another time than that of the newest block.
func (s *served) checkAssessedAtHead(a receipt.Assessment) error {
	asOf, _ := time.Parse(time.RFC3339Nano, a.AsOf)
	return testwait.Want(asOf.IsZero() || asOf.UnixNano() == s.Store.Head().BlockTimeUnixNano, "as of %v", asOf)
}

// checkOffice compares the office's table of affected measurements.
func (s *served) checkOffice() {
	target, flags := new(base.Target), new(cobra.Command)
	target.Flags(flags)
	target.StaleFlag(flags, 0)
	s.must(flags.ParseFlags([]string{"--server", s.endpoint.Address, "--spki", s.endpoint.SPKI, "--stale", anyAge}))
	o, err := office.Listen(s.ctx, "", office.Config{Desk: *target.Desk(nil), Inbox: s.path("inbox"),
		Trust: func(context.Context) (*trust.Bundle, error) { return trust.Parse(s.read("trust")) }})
	s.must(err)
	s.background(o.Serve)
	entry, err := s.call(http.MethodGet, o.Link(), "", nil)
	s.must(err)
	home := regexp.MustCompile(`http://[^/]+`).FindString(o.Link()) +
		string(regexp.MustCompile(`class="brand" href="([^"]+)"`).FindSubmatch(entry)[1])
	form, err := s.call(http.MethodGet, home+"form/suspend", "", nil)
	s.must(err)
	terms := map[string]string{"No objection": "unchallenged", "Test signal": "canary",
		"No value to use": "noValueToUse"}
	for _, meter := range s.measuring() {
		var body bytes.Buffer
		fields := multipart.NewWriter(&body)
		s.must(fields.WriteField("csrf", string(regexp.MustCompile(`name="csrf" value="([^"]+)"`).FindSubmatch(form)[1])))
		s.must(fields.WriteField("meter", meter.ID))
		s.must(fields.Close())
		result, err := s.call(http.MethodPost, home+"form/affected", fields.FormDataContentType(), body.Bytes())
		s.must(err)
		var got, want []string
		for _, row := range regexp.MustCompile(`<td><span class="[^>]*>([^<]+)<`).FindAllSubmatch(result, -1) {
			got = append(got, cmp.Or(terms[string(row[1])], strings.ToLower(string(row[1]))))
		}
		for _, m := range s.of(meter.ID) {
			want = append(want, s.want(m).counted())
		}
		s.agree("the office's list for "+meter.ID, nil, got, want)
	}
}
