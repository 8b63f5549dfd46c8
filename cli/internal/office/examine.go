package office

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/typetest"
)

// judging are the fields that both comparisons have.
var judging = []field{text("uncertainty"), text("permissible"), text("reference-instrument"), text("value"),
	text("column"), text("key-column"), text("uncertainty-column"), text("unit"), text("sheet"),
	choice("decimal-mark", among("mark.", "point", "comma"))}

// examinations are the forms that draft no statement.
var examinations = []*form{
	{"compare", examining, slices.Concat([]field{meter, upload("reference").must(), judging[0], judging[1].must()},
		judging[2:], []field{choice("by", among("by.", "counter", "time")), text("zone"),
			choice("date-order", among("order.", "day-first", "month-first")), text("tolerance"), text("clock-offset")}),
		compare},
	{"compare-recordings", examining, slices.Concat([]field{{Name: "recordings", Type: "files", Required: true},
		upload("reference").must()}, moduleSource, []field{upload("schema"), text("rate"), text("scale"),
		text("parameters"), upload("table-file")}, judging), compare},
	{"challenge", examining, []field{upload("enrolment").must()}, challenge},
	{"type-test", examining, moduleSource, typeTest},
	{"affected", examining, []field{approved, text("meter"), text("certificate"), text("from"), text("until")},
		listAffected},
}

// A result is the outcome of a form that drafts nothing.
type result struct {
	form      string
	oldLedger *time.Time // as in request

	Verdict  string   // a term
	Bias     string   // the mean error, in the libraries' words
	Warnings []string // of the libraries, shown first
	Summary  []string // sentences of the libraries
	Notes    []string // also of the libraries
	Text     string   // in English, for a fixed-width font
	Head     []string // translation keys of the column headings
	Rows     []resultRow
	More     int // rows that only the document has
	Links    []option
	Passed   *comparison.Report // nil unless a meter passed a comparison
	page     []byte             // of Passed
}

// sizeBytes does not count the rows, because maxResultRows limits them.
func (v *result) sizeBytes() int { return len(v.Text) + len(v.page) }

// A resultRow ends with a verdict, which is a term, and the libraries' explanations of it.
type resultRow struct {
	Name       string
	Cells, Why []string
	Verdict    string
}

// Counted reports whether Name is a library's label for a measurement, and not the name of a file or a meter.
func (r resultRow) Counted() bool { return strings.HasPrefix(r.Name, "counter ") }

// maxResultRows bounds the rows on a result's page.
const maxResultRows = 200

func (v *result) add(verdict, why, name string, cells ...string) {
	if len(v.Rows) == maxResultRows {
		v.More++
		return
	}
	lines := strings.FieldsFunc(why, func(r rune) bool { return r == '\n' })
	v.Rows = append(v.Rows, resultRow{name, cells, lines, verdict})
}

func (s *submission) finished(v *result) (string, error) {
	v.form = s.form.Name
	v.oldLedger = s.oldLedger.Load()
	return "result/" + s.office.results.put(v), nil
}

func (o *Office) showResult(r *request) error {
	v, err := o.results.get(r.PathValue("id"))
	if err != nil {
		return err
	}
	r.oldLedger.Store(v.oldLedger)
	if query := r.URL.Query(); v.Passed != nil && query.Has("url") {
		if site, err := sitelink.Parse(strings.TrimSpace(query.Get("url"))); err == nil {
			page, err := v.Passed.Certificate(digest.Plain(v.page), site)
			if err != nil {
				return err
			}
			id := o.documents.put(&document{name: "certificate.html", content: page, page: true})
			return r.redirect("document/" + id + "?" + query.Encode())
		}
		r.faults = []fault{{"url", r.say("certificate.url"), message{Text: r.say("fault.site-address")}}}
	}
	return r.render("result", r.say("form."+v.form), v)
}

// sendDocument sends a document as a download. With ?view, it displays a report that the office wrote, under a
// content security policy that allows no script.
func (o *Office) sendDocument(r *request) error {
	d, err := o.documents.get(r.PathValue("id"))
	if err != nil {
		return err
	}
	if !d.page || !r.URL.Query().Has("view") {
		return r.download(d.name, d.content)
	}
	r.w.Header().Set("Content-Security-Policy",
		"default-src 'none'; style-src 'unsafe-inline'; img-src data:; form-action 'none'; frame-ancestors 'none'")
	return r.send("text/html; charset=utf-8", d.content)
}

func (r *request) download(name string, content []byte) error {
	return r.downloadFrom(name, bytes.NewReader(content), int64(len(content)))
}

// downloadFrom sends a file. It declares the length, so that the browser notices if the transfer ends early.
func (r *request) downloadFrom(name string, content io.ReaderAt, sizeBytes int64) error {
	header := r.w.Header()
	header.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	header.Set("Content-Type", "application/octet-stream")
	header.Set("Content-Length", strconv.FormatInt(sizeBytes, 10))
	io.Copy(r.w, io.NewSectionReader(content, 0, sizeBytes)) //nolint:errcheck // the browser notices a short file.
	return nil
}

// meterID returns the form's meter, which may be written in capitals as in a spreadsheet.
func (s *submission) meterID() string { return cmp.Or(record.NearID(s.text("meter")), s.text("meter")) }

// compare compares uploaded recordings, or a meter if there are none, with a table of reference values.
func compare(s *submission) (string, error) {
	reference := s.files["reference"][0]
	table, err := comparison.ReadTable(reference.name, reference.content, s.text("sheet"))
	if err != nil {
		s.refused("reference", err)
	}
	options := comparison.Options{Value: s.text("value"), Instrument: s.text("reference-instrument"),
		Column: s.text("column"), KeyColumn: s.text("key-column"), Unit: s.text("unit"),
		UncertaintyColumn: s.text("uncertainty-column"), DecimalMark: s.text("decimal-mark"),
		By: comparison.Pairing(s.text("by")), DateOrder: walltime.Order(s.text("date-order")),
		OffsetGiven: s.text("clock-offset") != "",
		Uncertainty: s.text("uncertainty"), Permissible: s.text("permissible"), Tolerance: comparison.DefaultTolerance,
		ClockOffset: parse(s, "clock-offset", notation.ParseDuration), Zone: parse(s, "zone", time.LoadLocation)}
	options.DefaultZone, _ = time.LoadLocation(s.zoneName()) // the report must name the zone, so an unnamed one is asked.
	if s.text("tolerance") != "" {
		options.Tolerance = parse(s, "tolerance", notation.ParseDuration)
	}
	if path := s.path("table-file"); path != "" {
		if options.NationalTable, err = nationaltable.Read(path); err != nil {
			s.refused("table-file", err)
		}
	}
	run := s.compareMeter
	if len(s.files["recordings"]) > 0 {
		run = s.compareRecordings
	}
	if err := s.parsed(); err != nil {
		return "", err
	}
	report, err := run(table, options)
	if open, ok := errors.AsType[*comparison.OptionError](err); ok && len(open.Columns) > 0 {
		return "", s.askColumn(open.Columns)
	}
	if err != nil {
		return "", err
	}
	html, err := report.HTML()
	if err != nil {
		return "", err
	}
	id := s.office.documents.put(&document{name: "comparison.html", content: html, page: true})
	v := &result{Verdict: string(report.Verdict), Bias: report.Bias(),
		Warnings: distinct(report.Warnings, report.Reservations),
		Summary: append([]string{report.Subject + ", " + report.Quantity()},
			strings.Split(strings.ReplaceAll(report.Summary, ". ", ".\n"), "\n")...),
		Notes: distinct(report.Notes),
		Head:  []string{"head.measurement", "head.reference", "head.measured", "head.error", "head.u", "head.permissible"},
		Links: []option{{"document/" + id + "?view", "link.view"}, {"document/" + id, "link.save"}}}
	for _, p := range report.Points {
		v.add(string(p.Verdict), "", p.Measurement, p.Reference, p.Measured, p.Error, p.Uncertainty, p.Permissible)
	}
	for _, d := range report.Refusals {
		if d.Verdict == comparison.Inconclusive { // the result is the kind of an omission
			v.add(d.Result, "", d.Measurement, d.Refusal, "", "", "", "")
		} else {
			v.add(string(d.Verdict), "", d.Measurement, d.Refusal, d.Result, "", "", "")
		}
	}
	for _, o := range report.Omissions {
		v.add(o.Kind, o.Cause, cmp.Or(o.Measurement, o.Key), o.Reference, "", "", "", "")
	}
	query := url.Values{"meter": {s.meterID()}, "report" + kept: {id}}
	if report.OfMeter(comparison.Pass) {
		v.Passed, v.page = report, html
	}
	if report.Clocks != nil && report.Clocks.Doubtful {
		s.values.Del("csrf")
		v.Links = append(v.Links, option{"form/compare?" + s.values.Encode(), "link.offset"})
	} else if report.OfMeter(comparison.Fail) {
		query.Set("reason", s.say("compare.failed"))
		v.Links = append(v.Links, option{"form/suspend?" + query.Encode(), "link.suspend"})
	} else if _, err := comparison.Supports(html, s.meterID()); err == nil {
		v.Links = append(v.Links, option{"form/verified?" + query.Encode(), "link.verify"})
	}
	return s.finished(v)
}

// askColumn turns the field "column" into a choice among the table's headings, and records the question as a fault.
func (s *submission) askColumn(headings []string) error {
	var options []option
	for _, heading := range headings {
		options = append(options, option{heading, heading})
	}
	s.form = new(*s.form)
	s.form.fields = slices.Clone(s.form.fields)
	at := slices.IndexFunc(s.form.fields, func(f field) bool { return f.Name == "column" })
	s.form.fields[at] = choice("column", func(*request) ([]option, error) { return options, nil }).must()
	s.fault("column", "fault.reference-column")
	return errFaults
}

func (s *submission) compareMeter(table *comparison.Table, o comparison.Options) (report *comparison.Report, _ error) {
	if err := drafting.CheckMeterID(s.meterID()); err != nil {
		return nil, err
	}
	bundle, err := s.office.Trust(s.Context())
	if err != nil {
		return nil, err
	}
	present := s.desk.AtPresent().Network
	err = present.Replica(s.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		report, err = comparison.Meter(ctx, table, client, bundle, s.meterID(), o)
		return err
	})
	return report, err
}

func (s *submission) compareRecordings(table *comparison.Table, o comparison.Options) (*comparison.Report, error) {
	module, files := s.module(), s.paths("recordings")
	var flags []string
	for name, value := range map[string]string{"schema": s.path("schema"), "rate": s.text("rate"),
		"scale": s.text("scale")} {
		if value != "" {
			flags = append(flags, name+"="+value)
		}
	}
	for _, p := range s.list("parameters") {
		flags = append(flags, "parameter="+p)
	}
	if err := s.parsed(); err != nil {
		return nil, err
	}
	return s.office.Recordings(s.Context(), table, module, files, flags, o)
}

// typeTest runs the short type test, like "lacre module test".
func typeTest(s *submission) (_ string, err error) {
	name := s.module()
	if err := s.parsed(); err != nil {
		return "", err
	}
	module, err := drafting.ReadModule(name)
	if err != nil {
		return "", err
	}
	bench, err := typetest.New(s.Context(), module, false)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, bench.Close(context.WithoutCancel(s.Context()))) }()
	findings, err := typetest.Of(module).Run(s.Context(), instrument.TestOptions{Passes: 2}, bench.Measure)
	if typetest.Instrument(module) == nil && (err != nil || !findings.Held()) {
		s.fault("module-file", "fault.own-instrument")
		return "", s.parsed()
	}
	if err != nil {
		return "", err
	}
	report := typetest.NewReport(digest.Plain(module).String(), bench.Name, findings)
	file, err := report.JSON()
	if err != nil {
		return "", err
	}
	id := s.office.documents.put(&document{name: "type-test.json", content: file})
	v := &result{Verdict: "fail", Text: report.String(), Links: []option{{"document/" + id, "link.save"}}}
	if report.Held {
		query := url.Values{"test-report" + kept: {id}, "built-in": {s.text("built-in")},
			"module-file" + kept: {s.text("module-file" + kept)}}
		v.Verdict, v.Links = "pass", append(v.Links, option{"form/approve?" + query.Encode(), "link.approve"})
	}
	return s.finished(v)
}

// maxListBytes bounds the list of affected measurements, which is held in memory.
const maxListBytes = 64 << 20

// listAffected lists the measurements that depend on a module, a meter or a certificate, like "lacre affected".
func listAffected(s *submission) (string, error) {
	q := affected.Question{Module: s.text("module"), Meter: s.meterID(), Certificate: s.text("certificate"),
		FromUnixNano: s.unixNano("from"), UntilUnixNano: s.unixNano("until")}
	if q.Module+q.Meter+q.Certificate == "" {
		s.fault("module", "fault.question")
	}
	if err := cmp.Or(s.parsed(), drafting.CheckPeriod(q.FromUnixNano, q.UntilUnixNano)); err != nil {
		return "", err
	}
	bundle, err := s.office.Trust(s.Context())
	if err != nil {
		return "", err
	}
	v := &result{Verdict: "incomplete",
		Head: []string{"field.meter", "head.counter", "head.captured", "head.measured", "head.considered"}}
	var list bytes.Buffer
	present := s.desk.AtPresent().Network
	err = present.Replica(s.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		newest, err := blocks.Open(ctx, client, bundle)
		if err != nil {
			return err
		}
		statements, err := affected.Read(ctx, history.Replica{Client: client, Cache: base.CacheDir()}, bundle, q)
		if err != nil {
			return err
		}
		scope, err := affected.Find(statements, q)
		if err != nil {
			return err
		}
		reader := scope.Reader(client, affected.Options{Trust: bundle, Start: base.StartOfList(newest.Head.Size)})
		out := measurements.NewCSVOfMany(&list, scope.Fields)
		for row, err := range reader.Rows(ctx) {
			if err == nil {
				err = out.Write(row)
			}
			if err != nil {
				return err
			}
			if list.Len() > maxListBytes {
				s.fault("from", "fault.long")
				return errFaults
			}
			v.addMeasurement(row)
		}
		v.Text = reader.Total.String()
		if reader.Total.Complete {
			v.Verdict = "complete"
		}
		return out.Flush()
	})
	if errors.Is(err, affected.ErrNothing) {
		return s.finished(&result{Verdict: "unaffected", Summary: []string{err.Error()}})
	}
	if err != nil {
		return "", err
	}
	id := s.office.documents.put(&document{name: "affected.csv", content: list.Bytes()})
	v.Links = []option{{"document/" + id, "link.list"}}
	return s.finished(v)
}

// addMeasurement adds a row with the values that its assessment allows to be shown. Values that must not be used
// are in brackets.
func (v *result) addMeasurement(row *measurements.Row) {
	a, c := &row.Assessment, &row.Considered
	value := func(number, unit string) string {
		switch {
		case number == "" || a.Show != receipt.CertifiedValue:
			return ""
		case a.Use != receipt.CertifiedValue:
			return "(" + number + " " + unit + ")"
		}
		return number + " " + unit
	}
	measured := value(c.Measured, c.Unit)
	if c.Measured == "" && len(row.Measured) > 0 {
		measured = value(row.Measured[0].Text, row.Measured[0].Unit)
	}
	why := append([]string{a.Refusal}, row.Against...)
	for _, caveat := range []receipt.Caveat{receipt.CaveatStatusFlags, receipt.CaveatTooUncertain,
		receipt.CaveatToleranceUnknown} {
		if slices.Contains(a.Caveats, caveat) {
			why = append(why, caveat.Text())
			break
		}
	}
	v.add(string(measurements.CountedAs(a)), strings.Join(why, "\n"), row.Meter, strconv.FormatUint(row.Counter, 10),
		notation.Second(row.CapturedAtUnixNano), measured, value(cmp.Or(c.Considered, c.NotToBeUsed), c.Unit))
}
