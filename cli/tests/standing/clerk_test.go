package standing

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// A clerk issues notices and keeps case files while a history is written. It is also the model of those notices.
type clerk struct {
	*served
	filed   int // the number of measurements that have a case file
	tickets map[*measurement]*ticket
}

// A ticket holds the names of the folders that were issued for one measurement.
type ticket struct {
	current   string // empty if no notice may be sent
	withdrawn []string
}

func (s *served) startClerk() *clerk { return &clerk{served: s, tickets: map[*measurement]*ticket{}} }

// work compares "notice --reissue" with the model. At the end of the history, it also compares "receipt renew".
func (c *clerk) work(last bool) {
	c.lacre("trust update")
	for _, m := range c.measurements[c.filed:] {
		c.tickets[m] = new(ticket)
		c.lacre("bundle get %s %d --out @/filed-%d", m.meter, m.counter, m.index)
		c.lacre("receipt report @/filed-%d --zip --out @/filed-%[1]d.zip", m.index)
	}
	c.filed = len(c.measurements)
	if last {
		c.checkRenewals()
	}
	c.checkReissues()
}

// checkRenewals renews case files that lack the statements of later rounds.
func (c *clerk) checkRenewals() {
	for _, m := range c.measurements {
		got := one[verdict](c.served, "receipt renew @/filed-%d.zip", m.index)
		c.agree("receipt renew", m, answerOf(&got.Assessment, got.Summary), c.want(m))
	}
}

// decide updates a measurement's ticket, and returns its status. The certified value and each correction get at most
// one notice, and only the notice with the value to use is not withdrawn.
func (c *clerk) decide(m *measurement) (status string) {
	a := c.offline(m)
	if a.outcome == "unknown" {
		return "failed"
	}
	t := c.tickets[m]
	original := fmt.Sprintf("%s_%d", m.meter, m.counter)
	due := ""
	switch a.use {
	case "certified":
		status = "ready"
		due = original
	case "recalculated":
		_, corrections := c.rightParameters(m)
		status = "reissued"
		due = fmt.Sprint(original, ".reissued-", corrections[len(corrections)-1].index)
		t.withdrawn = append(t.withdrawn, original)
	}
	if t.current != "" && t.current != due {
		t.withdrawn = append(t.withdrawn, t.current)
	}
	t.current = ""
	switch {
	case due != "" && !slices.Contains(t.withdrawn, due):
		t.current = due
		return status
	case len(t.withdrawn) > 0:
		return "withdrawn"
	}
	return "withheld"
}

// checkReissues compares the index, the folders, and what the case file of a reissued notice proves offline.
func (c *clerk) checkReissues() {
	var folders []string
	rows := c.noticesIn("issued", "--reissue", c.measurements)
	for i, m := range c.measurements {
		status := c.decide(m)
		t := c.tickets[m]
		var want answer
		if status == "ready" || status == "reissued" {
			want = c.want(m)
		}
		if t.current != "" {
			folders = append(folders, t.current)
		}
		for _, name := range t.withdrawn {
			folders = append(folders, name+".withdrawn")
		}
		r := rows[i]
		c.agree("notice --reissue", m, []any{r.Status, number(r.Measured), number(r.Considered), r.Site},
			[]any{status, want.value, want.considered, want.site})
		if status == "reissued" {
			got := one[verdict](c.served, "receipt verify @/issued/%s/case.zip", t.current)
			c.agree("a reissued case file", m, answerOf(&got.Assessment, got.Summary), want)
		}
	}
	slices.Sort(folders)
	c.agree("the folders of notices", nil, c.names("issued"), slices.Compact(folders))
}

// names returns the sorted names in a directory.
func (s *served) names(dir string) (names []string) {
	entries, err := os.ReadDir(s.path(dir))
	s.must(err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func TestRenewalFindsLaterStatements(t *testing.T) {
	testtier.Integration(t)
	s, m, _ := fixed(t, "speed", always)
	c := s.startClerk()
	test := s.commit(m, s.record(m, 3, s.now()), false)
	canary := s.pass(m, 3)
	doubted := s.pass(m, 2)
	s.pass(m, 2)
	c.work(false)
	s.reveal(test)
	s.doubt(m.ID, nil, span{doubted.captured, doubted.captured + 1})
	s.replace(m, doubted.parameters, 1, "km 70")
	c.work(true)

	out, said := s.lacre("receipt renew @/filed-%d", canary.index)
	if !strings.HasPrefix(out, "Test signal") || !strings.Contains(said, "fetch it again") {
		t.Errorf("renewing the bundle of a canary printed:\n%s%s", out, said)
	}
}

func TestNoticesFollowEachCorrection(t *testing.T) {
	testtier.Integration(t)
	s, m, _ := fixed(t, "speed", always)
	c := s.startClerk()
	s.publish("uy", 3000, s.now()+minute)
	issued := s.pass(m, 2)
	c.work(false)
	s.pass(m, 3) // it is corrected before it gets a notice
	for _, step := range []func(){
		func() { s.replace(m, issued.parameters, 1, "km 7") },
		func() { s.doubt(m.ID, nil, span{issued.captured, issued.captured + 1}) },
		func() { s.doubt(m.ID, nil) },
		func() { s.replace(m, issued.parameters, 2, "km 70") },
		func() {
			right := s.change(m, statement{at: s.now() + minute, values: s.settings(0), site: "km 7", table: "uy"})
			s.correct(issued.parameters, right, span{})
		},
		func() { s.replace(m, issued.parameters, 0, "km 7") }, // the certified value was right after all
	} {
		step()
		c.work(true)
	}
}

func TestAReissueLosesNothingAndRevivesNoCancelledNotice(t *testing.T) {
	s, m, _ := fixed(t, "speed", always)
	kept := s.pass(m, 2)
	cancelled := s.pass(m, 2)
	want := func(flags string, statuses ...string) {
		t.Helper()
		rows := s.notices(flags, kept, cancelled)
		s.agree("notice "+flags, nil, []string{rows[0].Status, rows[1].Status}, statuses)
	}
	contents := func(dir string) map[string]string {
		files := map[string]string{}
		for _, name := range s.names(dir) {
			files[name] = string(s.read(filepath.Join(dir, name)))
		}
		return files
	}
	want("", "ready", "ready")
	s.write("notices/m-1_1/letter.pdf", []byte("as it was sent"))
	sent := contents("notices/m-1_1")
	s.notices("--withdraw", cancelled)
	s.replace(m, kept.parameters, 1, "km 7")

	want("", "withdrawn", "withdrawn")
	want("--reissue", "reissued", "withdrawn")
	want("", "reissued", "withdrawn")
	s.agree("the issued notice", nil, contents("notices/m-1_1.withdrawn"), sent)
	s.must(os.Remove(s.path("notices/m-1_2.withdrawn/cancelled.txt")))
	want("--reissue", "reissued", "reissued")

	// A replica that lacks a reissued notice's correction is behind, so its answer changes nothing.
	s.must(os.Mkdir(s.path("notices/m-1_1.reissued-9999"), 0o700))
	before := s.names("notices")
	want("--reissue", "failed", "reissued")
	s.agree("the folders", nil, s.names("notices"), before)
	s.must(os.Remove(s.path("notices/m-1_1.reissued-9999")))

	want("--withdraw", "withdrawn", "withdrawn")
	for _, name := range s.names("notices") {
		s.agree("the extension of "+name, nil, filepath.Ext(name), ".withdrawn")
	}
	s.replace(m, kept.parameters, 2, "km 7")
	want("--reissue", "withdrawn", "withdrawn")
}
