package office

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// A review holds the statements that one review page shows. It is immutable. The office signs this copy, and reads
// no file again.
type review struct {
	batch  batch.Batch
	digest digest.Digest
	notes  []*batch.Note // unsigned, so they are passed on to offline signers but never shown
	bytes  int           // estimated size in memory

	progress
	Summary    *drafting.Summary
	Text       string
	Notes      []string
	Questions  []string
	Statements []batch.Described
	Common     []batch.Change // the fields that all statements share
	Columns    []string       // the names of the fields that differ between statements
}

func (v *review) sizeBytes() int { return v.bytes }

// estimateSize returns the approximate size of the review's statements, notes and text.
func (v *review) estimateSize() (int, error) {
	notes, err := json.Marshal(v.notes)
	size := len(notes) + len(v.Text)
	for i, e := range v.batch {
		size += len(e.Payload)
		for _, c := range v.Statements[i].Fields {
			size += len(c.Name) + len(c.Old) + len(c.New)
		}
	}
	return size, err
}

// maxListed bounds the notes and the questions on a review page. The rest are counted.
const maxListed = 200

// inspect checks statements against the certified ledger, and returns their review. module is the file of the module
// that they approve, or empty. uploads may include its test report.
func (r *request) inspect(b batch.Batch, notes []*batch.Note, module string, uploads ...[]byte) (*review, error) {
	v := &review{batch: b, digest: b.Digest(), notes: notes}
	file := drafting.File{Name: "the file", Batch: b}
	reports := TestReports(r.office.Inbox, b, uploads...)
	options := drafting.ReviewOptions{Module: module, Reports: Available(reports)}
	if checked, err := r.desk.Review(r.Context(), file, options); err != nil {
		v.Refusal, v.Summary = err.Error(), r.desk.SummaryOf(r.Context(), file)
	} else {
		v.Text, v.Summary = r.shown, checked.Summary
	}
	schemas, known, err := r.desk.Compare(r.Context(), file)
	if err != nil {
		return nil, err
	}
	if v.Statements, err = b.Describe(schemas, known); err != nil {
		return nil, err
	}
	v.nameModules(known.Ledger)
	v.tabulate()
	if v.waiting, err = r.standing(v.batch); err != nil {
		return nil, err
	}
	v.Notes, v.Questions = distinct(r.notes), distinct(r.questions)
	for _, p := range v.Summary.Remarks { // drafting also reports these as notes, in English
		v.Notes = slices.DeleteFunc(v.Notes, func(note string) bool { return note == p.String() })
	}
	for _, report := range reports { // the page shows these notes with their report
		v.Notes = slices.DeleteFunc(v.Notes, func(note string) bool { return slices.Contains(report.Findings, note) })
	}
	v.bytes, err = v.estimateSize()
	return v, err
}

// nameModules adds a module's name to each field that has its digest.
func (v *review) nameModules(ledger state.View) {
	names := make(map[string]string)
	for _, s := range v.Statements {
		for i, c := range s.Fields {
			if c.Name != "algorithm" && c.Name != "successor" {
				continue
			}
			for _, text := range []*string{&s.Fields[i].Old, &s.Fields[i].New} {
				if names[*text] == "" {
					names[*text] = moduleName(ledger, *text)
				}
				*text = names[*text]
			}
		}
	}
}

// tabulate separates the fields that all statements share from those that need a column.
func (v *review) tabulate() {
	for _, c := range v.Statements[0].Fields {
		if !slices.ContainsFunc(v.Statements, func(s batch.Described) bool { return !slices.Contains(s.Fields, c) }) {
			v.Common = append(v.Common, c)
		}
	}
	var rest []batch.Change // unchanged values come last
	v.Common = slices.DeleteFunc(v.Common, func(c batch.Change) bool {
		if c.Old == c.New {
			rest = append(rest, c)
		}
		return c.Old == c.New
	})
	v.Common = append(v.Common, rest...)
	for _, s := range v.Statements {
		for _, c := range s.Fields {
			if !slices.Contains(v.Columns, c.Name) && !slices.Contains(v.Common, c) {
				v.Columns = append(v.Columns, c.Name)
			}
		}
	}
}

func (o *Office) showReview(r *request) error {
	v, err := o.reviews.get(r.PathValue("id"))
	if err != nil {
		return err
	}
	return v.show(&submission{request: r, form: v.form(r), values: map[string][]string{"key": {"0"}}})
}

// A reviewRow is a statement of a batch, with its values for review.Columns.
type reviewRow struct {
	batch.Described
	Cells [][]batch.Change
}

// spell returns the phrases of a summary in the language.
func (l *language) spell(phrases []drafting.Phrase) (texts []string) {
	for _, p := range phrases {
		var name string // a phrase names a parameter before its values
		texts = append(texts, p.In(l.tag, func(v any) string {
			if n, ok := v.(int); ok {
				return l.count(n)
			}
			text := fmt.Sprint(v)
			if quantity.MatchString(text) {
				return l.parameter(name, text)
			}
			name = text
			return l.value("", text).Text
		}))
	}
	return texts
}

func (v *review) show(s *submission) error {
	// Default for modules, meters, canaries, retention, oversight, NodeRegistration, NodeRevocation, NationalTable,
	// Doubt: the page shows their fields unfolded.
	number, n := s.pageNumber(), len(v.Statements)
	last := v.batch[n-1].PayloadType // a correction of parameters follows the right ones
	corrects := last == record.TypeCorrection && n <= 2 || v.batch.Corrects() && v.batch.IsSequence()
	var rows []reviewRow
	for _, described := range v.Statements[min((number-1)*pageSize, n):min(number*pageSize, n)] {
		row := reviewRow{described, make([][]batch.Change, len(v.Columns))}
		for _, c := range described.Fields {
			if i := slices.Index(v.Columns, c.Name); i >= 0 {
				row.Cells[i] = append(row.Cells[i], c)
			}
		}
		rows = append(rows, row)
	}
	cut := func(texts []string) []string {
		if len(texts) <= maxListed {
			return texts
		}
		return append(slices.Clone(texts[:maxListed]), "and "+strconv.Itoa(len(texts)-maxListed)+" more")
	}
	data := map[string]any{"Review": v, "Entry": v.waiting, "Rows": rows, "Pager": newPager(number, n),
		"Notes": cut(v.Notes), "Questions": cut(v.Questions),
		"Effects": s.spell(slices.Concat(v.Summary.Effects, v.Summary.Periods)), "Remarks": s.spell(v.Summary.Remarks),
		"Folded":   corrects || last == record.TypeNetworkConfig,
		"Compared": slices.ContainsFunc(v.Common, func(c batch.Change) bool { return c.Old != "" }),
		"Mixed":    slices.ContainsFunc(v.Statements, func(d batch.Described) bool { return d.Kind != v.Kind })}
	if err := v.offer(s, data); err != nil {
		return err
	}
	title := s.term(v.Kind)
	if corrects {
		title = s.term("Correction")
	} else if v.Action != "" {
		title += " (" + s.term(v.Action) + ")"
	}
	return s.render("review", s.say("review.title", title), data)
}
