package standing

// This file compares the check page's "Compare with today's ledger" with the model. The files are those that a driver
// fetched earlier in the history, so they lack the statements that followed.

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	page "github.com/lacre-metrology/lacre/services/public/page/answer"
)

// A driver keeps the first files that it got of each measurement.
type driver struct {
	*served
	fetched int // the number of measurements that it has files of
}

// fetch saves the files of the new measurements.
func (d *driver) fetch() {
	for _, m := range d.measurements[d.fetched:] {
		d.lacre("trust update")
		d.lacre("receipt get %s %d --out @/%d.receipt", m.meter, m.counter, m.index)
		d.lacre("bundle get %s %d --out @/%d.bundle", m.meter, m.counter, m.index)
		d.lacre("receipt report @/%d.bundle --zip --out @/%[1]d.zip", m.index)
	}
	d.fetched = len(d.measurements)
}

// alone returns the page's question about one saved file, without the files beside it.
func (d *driver) alone(m *measurement, kind string) page.Question {
	name := fmt.Sprint(m.index, ".", kind)
	return page.Question{Name: name, Content: d.read(name), Trust: d.read("trust"), Runner: d}
}

// accompanied is like alone, with the standing file and the register file.
func (d *driver) accompanied(m *measurement, kind string) page.Question {
	q := d.alone(m, kind)
	q.Standing = d.read(q.Name + ".standing")
	q.Register, _ = os.ReadFile(d.path(q.Name + ".register")) // absent below record version 5
	return q
}

// withToday adds the site's response to a question, as the page's script does after the click.
func (s *served) withToday(ask func(path, body string, answer any), q page.Question) page.Question {
	first := page.Check(q)
	request, err := json.Marshal(map[string]any{"sizes": first.Sizes, "code": first.Code})
	s.must(err)
	ask("/api/current", string(request), (*json.RawMessage)(&q.Current))
	q.Reassess = true
	return q
}

// certificateOf returns the name of the certificate that covers a measurement after all corrections, or "".
func (h history) certificateOf(m *measurement) string {
	issued := h.verification(m.meter, m.captured)
	if issued == nil {
		return ""
	}
	counting := h.newest(func(s *statement) bool {
		return s == issued || s.kind == correction && s.about == issued && s.valid != span{}
	})
	return certificate(counting.valid).GetCertificate()
}

// validCertificate returns the name of the certificate that the page shows as valid, or "".
func validCertificate(s *receipt.Standing) string {
	for _, subject := range s.Subjects {
		if subject.Of == "certificate" && subject.AtCapture == "valid" {
			return s.Certificate
		}
	}
	return ""
}

// compare checks the page's comparison of every saved file.
func (d *driver) compare() {
	d.lacre("trust update")
	ask := d.startSite()
	for _, m := range d.measurements {
		want := d.offline(m)
		withoutSignals := want
		if want.use == "recalculated" {
			withoutSignals = want.listed()
			withoutSignals.site = want.site
		}
		for _, c := range []struct {
			name     string
			question page.Question
			want     answer
		}{
			{"a case file", d.alone(m, "zip"), want},
			{"a bare bundle", d.alone(m, "bundle"), want},
			{"a receipt with its files", d.accompanied(m, "receipt"), withoutSignals},
			{"a bare receipt", d.alone(m, "receipt"), withoutSignals},
		} {
			got := page.Check(d.withToday(ask, c.question))
			d.agree("the page's comparison of "+c.name, m, answerOf(got.Assessment, got.Summary), c.want)
			d.agree("the certificate of "+c.name, m, validCertificate(got.Summary.Standing), d.certificateOf(m))
		}
	}
}

func TestThePagesComparisonAgreesWithTheModel(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	explore(t, 4, func(tb testing.TB, instrument string, version uint32) (*world, func(bool)) {
		d := &driver{served: serve(tb, instrument, version)}
		return d.world, func(last bool) {
			d.fetch()
			if last {
				d.compare()
			}
		}
	}).require(t, 50, usual)
}

// newDriver serves a ledger with the speed meter m-1.
func newDriver(t *testing.T) (*driver, *meter) {
	t.Helper()
	prepare(t)
	d := &driver{served: serve(t, "speed", state.RecordVersion)}
	m := d.register("m-1", "km 7", always)
	return d, m
}

// instant returns the span that has only a measurement's capture time.
func (m *measurement) instant() span { return span{m.captured, m.captured + 1} }

func TestThePagesComparisonFindsLaterStatements(t *testing.T) {
	d, m := newDriver(t)
	d.publish("uy", 3000, d.now()+minute)
	test := d.commit(m, d.record(m, 3, d.now()), false)
	d.pass(m, 3)
	lifted := d.pass(m, 2)
	doubted := d.pass(m, 2)
	d.doubt(m.ID, nil, lifted.instant())
	d.fetch()

	d.reveal(test)
	d.doubt(m.ID, nil, doubted.instant())
	d.correct(lifted.parameters, nil, span{lifted.captured, forever}) // no certificate covers the canary now
	right := d.change(m, statement{at: d.now() + 2*minute, values: d.settings(1), site: "km 70", table: "uy"})
	d.wait(2)
	d.correct(lifted.parameters, right, span{})
	var outcomes []string
	for _, vehicle := range d.measurements {
		outcomes = append(outcomes, d.want(vehicle).outcome)
	}
	d.agree("the model", nil, outcomes, []string{"canary", "corrected", "contested"})
	d.compare()
}

// servedFiles are the files in the site's response to a comparison.
type servedFiles struct{ Bundle, Register []byte }

func TestThePagesComparisonDoesNotTrustTheServersBundle(t *testing.T) {
	testtier.Integration(t)
	d, m := newDriver(t)
	test := d.commit(m, d.record(m, 3, d.now()), false)
	canary := d.pass(m, 3)
	early := d.pass(m, 2)
	late := d.pass(m, 2)
	sound := d.pass(m, 2)
	d.reveal(test)
	d.doubt(m.ID, nil, early.instant())
	d.fetch()
	d.doubt(m.ID, nil, early.instant(), late.instant())

	ask := d.startSite()
	var response struct {
		receiptcheck.Current
		Files servedFiles
	}
	today := func(m *measurement, change func(*recordv1.Bundle)) servedFiles {
		d.must(json.Unmarshal(d.withToday(ask, d.alone(m, "zip")).Current, &response))
		b, err := receipt.ParseBundle(response.Files.Bundle)
		d.must(err)
		change(b)
		content, err := receipt.BuildBundle(b)
		d.must(err)
		return servedFiles{content, response.Files.Register}
	}
	unchanged := func(*recordv1.Bundle) {}
	noDoubts := func(b *recordv1.Bundle) { b.Standing.Corrections = nil }
	saved := d.accompanied(late, "bundle")
	for name, c := range map[string]struct {
		of    *measurement
		files servedFiles
		want  string
	}{
		"the right bundle":      {sound, today(sound, unchanged), "unchallenged"},
		"no bundle":             {sound, servedFiles{}, "unknown"},
		"a forged bundle":       {sound, today(sound, func(b *recordv1.Bundle) { b.Approval.Index++ }), "unknown"},
		"an old bundle":         {late, servedFiles{saved.Standing, saved.Register}, "unknown"},
		"another record":        {late, today(sound, unchanged), "unknown"},
		"no standing":           {late, today(late, func(b *recordv1.Bundle) { b.Standing = nil }), "unknown"},
		"a hidden new doubt":    {late, today(late, noDoubts), "unknown"},
		"a hidden known doubt":  {early, today(early, noDoubts), "contested"},
		"a hidden known reveal": {canary, today(canary, func(b *recordv1.Bundle) { b.Standing.Others = nil }), "canary"},
	} {
		q := d.withToday(ask, d.alone(c.of, "zip"))
		response.Files = c.files
		var err error
		q.Current, err = json.Marshal(response)
		d.must(err)
		d.agree(name, c.of, page.Check(q).Assessment.Outcome, c.want)
	}
}
