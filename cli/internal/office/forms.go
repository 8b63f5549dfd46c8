package office

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// The groups of forms. The forms in the group "examining" draft no statement.
const (
	routine   = "routine"
	incidents = "incidents"
	software  = "software"
	examining = "examining"
)

// Fields that several forms have.
var (
	meter        = text("meter").must()
	reason       = text("reason")
	carryDoubts  = tick("carry-doubts")
	since        = field{Name: "from", Type: "text", now: true}
	approved     = choice("module", approvedModules)
	effective    = []field{meter, text("at"), reason}
	verification = []field{text("certificate").must(), since.must(), date("until").must(), upload("report")}
	placement    = within("site", text("site"), text("lane"), text("seal"), text("latitude"), text("longitude"),
		text("table"))
	moduleSource = []field{choice("built-in", builtInModules), upload("module-file")}
	neighbours   = []field{text("also"), text("keep-statement")}
	doubting     = []field{text("from"), text("until"), tick("none"), reason.must()}
)

// forms are the office's tasks. A form that oneMeter runs is named like the change in "lacre meter batch".
var forms = append([]*form{
	{batch.Register, routine, slices.Concat(
		within("meter", meter, text("model"), text("type-approval"), approved),
		placement,
		within("parameters", schemaFields, text("rate"), text("channels")),
		within("keys", upload("enrolment"), text("public-key"), text("tls-spki")),
		within("verification", verification...),
	), oneMeter},
	{"verified", routine, slices.Concat([]field{meter}, verification, []field{reason}), oneMeter},
	{batch.Parameters, routine, slices.Concat(
		within("meter", meter, approved),
		placement,
		within("parameters", schemaFields, text("rate")),
		within("change", text("at"), reason, carryDoubts),
	), oneMeter},
	spreadsheetForm,
	{"decommission", routine, effective, oneMeter},

	{"suspend", incidents, slices.Concat(effective, []field{upload("report")}), oneMeter},
	{"resume", incidents, effective, oneMeter},
	{"seal-broken", incidents, []field{meter, text("last-intact"), reason}, oneMeter},
	{"key-compromised", incidents, []field{meter, reason}, oneMeter},
	{batch.Resealed, incidents, slices.Concat([]field{meter, text("seal").must()}, verification,
		[]field{text("public-key"), text("tls-spki"), upload("enrolment"), reason}), oneMeter},
	{correctParameters, incidents, slices.Concat(
		within("meter", meter, choice("statement", settings), approved),
		placement,
		within("parameters", schemaFields, text("rate")),
		within("change", text("at"), reason.must()),
		within("change", neighbours...),
	), oneMeter},
	{"correct", incidents, slices.Concat([]field{meter, text("statement").must(), reason.must(), text("right")},
		neighbours, []field{text("certificate"), text("from"), text("until")}), correction},
	{"doubt", incidents, slices.Concat([]field{meter, text("statement")}, doubting), doubt},

	{"approve", software, slices.Concat(moduleSource, []field{upload("test-report").must(),
		{Name: "recording", Type: "files"}, upload("schema"), text("fuel-limit"),
		text("notified-body"), text("manufacturer").must(), text("manufacturer-public").must(), text("policy"),
		date("from"), date("until"), choice("disclosure", among("disclosure.", "public", "withheld"))}), approve},
	{"module-status", software, []field{approved.must(),
		choice("change", among("change.", "withdraw", "suspend", "resume", "supersede")).must(),
		choice("successor", approvedModules), text("at"), reason}, moduleStatus},
	{"module-doubt", software, slices.Concat([]field{approved.must()}, doubting), doubt},
	{"national-table", software, []field{upload("table-file").must(), text("from").must()}, nationalTable},
}, examinations...)

// oneMeter drafts a form as a table of one line, so that it accepts exactly what a spreadsheet may contain.
func oneMeter(s *submission) (string, error) {
	var columns, values []string
	suspends, enrolled := s.form.Name == "suspend", len(s.files["enrolment"]) > 0
	add := func(column, value string) { columns, values = append(columns, column), append(values, value) }
	for _, f := range s.form.fields {
		switch {
		case f.Name == "report" && len(s.files[f.Name]) > 0:
			report := s.files[f.Name][0].content
			if _, err := supports(report, s.meterID(), suspends); err != nil { // the review shows the warning
				s.refused(f.Name, err)
			}
			if !suspends && !enrolled {
				add(f.Name, digest.Plain(report).String())
			}
		case f.Name == "reason" && suspends && len(s.files["report"]) > 0:
			// A suspension has no certificate, so its reason ends as the text of a certificate would.
			named := cmp.Or(s.text(f.Name), "see") + " report sha256:" + digest.Plain(s.files["report"][0].content).String()
			if _, report := record.SplitCertificate(named); report.IsZero() || len(named) > state.MaxReason {
				s.fault(f.Name, "fault.reason")
			}
			add(f.Name, named)
		case slices.Contains([]string{"statement", "also", "keep-statement", carryDoubts.Name}, f.Name): // not a column
		case f.Type != "file" && s.text(f.Name) != "":
			add(s.cell(f))
		}
	}
	if enrolled {
		if err := s.enrol(add); err != nil {
			s.refused("enrolment", err)
		}
	}
	if err := s.parsed(); err != nil {
		return "", err
	}
	t := drafting.Batch{Change: s.form.Name, Name: "the form", Rows: batch.OneLine(columns, values)}
	t.Rows.Zone = s.zone
	if t.Change == correctParameters {
		return s.draftCorrected(t)
	}
	return s.draftTable(t)
}

func (s *submission) draftTable(t drafting.Batch) (string, error) {
	t.Keys = s.office.MeterKeys
	s.desk.CarryDoubts = s.text(carryDoubts.Name) != ""
	draft, err := s.desk.DraftBatch(s.Context(), t)
	if err == nil {
		err = s.office.Drafted(draft)
	}
	return s.drafted(draft, err)
}

func correction(s *submission) (string, error) {
	order := correct.Order{Meter: s.meterID(), Number: s.number("statement"), Right: s.number("right"),
		Reason: s.text("reason")}
	right := drafting.Certificate{Number: s.text("certificate"), FromUnixNano: s.unixNano("from"),
		UntilUnixNano: s.unixNano("until")}
	desk := s.correcting()
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(desk.DraftCorrection(s.Context(), order, right))
}

const correctParameters = "correct-parameters"

// settings lists the statements that set the parameters of the form's meter. The likely wrong one is the last.
func settings(r *request) (options []option, _ error) {
	id := r.FormValue("meter")
	life, err := r.desk.MeterLife(r.Context(), cmp.Or(record.NearID(id), id))
	if err != nil {
		return nil, nil //nolint:nilerr // the meter is not entered yet, or drafting reports the error.
	}
	numbers, from, err := life.Settings()
	if err != nil {
		return nil, err
	}
	options = []option{{"1", r.say("setting.first")}}
	for i, n := range numbers[1:] {
		options = append(options, option{fmt.Sprint(n), r.say("setting", n, r.moment(notation.Second(from[i+1])))})
	}
	return options, nil
}

// showCorrectParameters shows that form with the likely wrong statement preselected.
func (o *Office) showCorrectParameters(r *request) error {
	if options, err := settings(r); err == nil && len(options) > 0 { // showForm reports the error
		r.URL.RawQuery += "&statement=" + options[len(options)-1].Value // an earlier value takes precedence
	}
	r.SetPathValue("name", correctParameters)
	return o.showForm(r)
}

// draftCorrected drafts the right parameters with their correction. It first offers the list of statements, which was
// empty if the meter was typed into the form.
func (s *submission) draftCorrected(t drafting.Batch) (string, error) {
	if options, err := settings(s.request); err == nil && len(options) > 1 && s.text("statement") == "" {
		s.values.Set("statement", options[len(options)-1].Value)
		s.fault("statement", "fault.setting")
		return "", errFaults
	}
	mistake := drafting.Mistake{Meter: s.meterID(), Statement: s.number("statement"), Reason: s.text("reason"),
		AtUnixNano: s.unixNano("at")}
	desk := s.correcting()
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(desk.DraftCorrectedRow(s.Context(), mistake, t.Rows))
}

// correcting returns a desk with the form's decisions about the neighbours of a wrong statement.
func (s *submission) correcting() *drafting.Desk {
	desk := *s.desk
	desk.Neighbours = drafting.Neighbours{Also: s.statementNumbers("also"), Keep: s.statementNumbers("keep-statement")}
	desk.User = corrector{s}
	return &desk
}

// statementNumbers returns the numbers in a field, which are separated by commas or spaces. It records a fault.
func (s *submission) statementNumbers(name string) (numbers []uint64) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(s.text(name), ",", " ")) {
		number, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			s.fault(name, "fault.statement-numbers")
			return nil
		}
		numbers = append(numbers, number)
	}
	return numbers
}

// A corrector is the user of a correction's form. The drafter decides about each neighbour, and not a later signer.
type corrector struct{ *submission }

// Ask implements drafting.User.
func (c corrector) Ask(questions []statement.Question) error {
	if !slices.ContainsFunc(questions, drafting.IsAboutNeighbour) {
		return c.submission.Ask(questions)
	}
	for _, q := range questions {
		c.refused("also", errors.New(q.Text))
	}
	return errFaults
}

func doubt(s *submission) (string, error) {
	d := drafting.Doubt{Meter: s.meterID(), Statement: s.number("statement"), Reason: s.text("reason"),
		Module: parse(s, "module", digest.Parse), FromUnixNano: s.unixNano("from"), UntilUnixNano: s.unixNano("until"),
		None: s.text("none") != ""}
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(s.desk.DraftDoubt(s.Context(), d))
}

// module returns the file or the name of the module that moduleSource selects.
func (s *submission) module() string {
	if (s.text("built-in") == "") == (len(s.files["module-file"]) == 0) {
		s.fault("built-in", "fault.module")
	}
	return cmp.Or(s.path("module-file"), s.text("built-in"))
}

func approve(s *submission) (string, error) {
	key := parse(s, "manufacturer-public", func(text string) (signature.Key, error) {
		public, err := founding.ParsePublicKey(notation.Key(text))
		if err != nil {
			return signature.Key{}, err
		}
		return public.Key, nil
	})
	a := drafting.Approval{
		Terms:  drafting.Terms{TestReport: s.path("test-report"), Until: s.time("until")},
		Module: s.module(), Schema: s.path("schema"), From: s.time("from"),
		Manufacturer: s.text("manufacturer"), ManufacturerKey: func() (signature.Key, error) { return key, nil },
		Recordings: s.paths("recording"), ReadRecording: base.LabReader(io.Discard, false),
	}
	if s.text("policy") != "" {
		a.Policy = new(parse(s, "policy", policy.Parse))
	}
	if body := s.text("notified-body"); body != "" {
		a.NotifiedBody = &body
	}
	if disclosure := s.text("disclosure"); disclosure != "" {
		a.Withheld = new(disclosure == "withheld")
	}
	if s.text("fuel-limit") != "" {
		a.FuelLimit = new(s.number("fuel-limit"))
	}
	if len(a.Recordings) > 0 && !a.NeedsReport() {
		s.fault("recording", "fault.unused-recordings")
	}
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(s.desk.DraftApproval(s.Context(), a))
}

func moduleStatus(s *submission) (string, error) {
	status := drafting.ModuleStatus{Change: s.text("change"), Module: s.text("module"), Successor: s.text("successor"),
		Reason: s.text("reason"), AtUnixNano: s.unixNano("at")}
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(s.desk.DraftModuleStatus(s.Context(), status))
}

func nationalTable(s *submission) (string, error) {
	from := s.unixNano("from")
	table, err := nationaltable.Read(s.path("table-file"))
	if err != nil {
		s.refused("table-file", err)
	}
	if err := s.parsed(); err != nil {
		return "", err
	}
	return s.drafted(s.desk.DraftTable(s.Context(), table, from))
}

// drafted returns the review page of a new draft.
func (s *submission) drafted(draft *drafting.Draft, err error) (string, error) {
	if err != nil {
		return "", err
	}
	b, notes, err := batch.ParseNoted(draft.File)
	if err != nil {
		return "", fmt.Errorf("the draft cannot be read: %w", err)
	}
	var report []byte
	for _, upload := range slices.Concat(s.files["report"], s.files["test-report"]) {
		report = upload.content
	}
	v, err := s.inspect(b, notes, s.path("module-file"), report)
	if err != nil {
		return "", err
	}
	v.unsaved, v.replaces = draft.File, s.replaces
	v.report = report
	v.bytes += len(report)
	for _, content := range s.covered {
		v.covered, v.bytes = append(v.covered, content), v.bytes+len(content)
	}
	s.office.confirmed.Store(b.Digest(), true)
	return "review/" + s.office.reviews.put(v), nil
}
