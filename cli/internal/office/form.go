package office

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// A form describes a task. The translation keys of its title and its introduction are "form.NAME" and "about.NAME".
type form struct {
	Name   string
	group  string
	fields []field
	// run does the task, and returns the page that follows.
	run func(*submission) (next string, err error)
}

// A field is named like the flag or the column that it stands for. The translation key of its label is
// "field.FORM.NAME" or "field.NAME". The key of its optional hint begins with "hint." instead.
type field struct {
	Name     string
	Type     string // of the HTML input; "select" if options is set, and "files" for several files
	Required bool
	now      bool // its initial value is the current time
	options  func(*request) ([]option, error)
	section  string // see within

	Refreshes   bool           // other fields depend on it, so it has a button that shows the form again
	parameter   approval.Field // set if the field is for one of a module's parameters
	label, hint string         // if set, they replace the translated texts
	Limits      string         // describes the values that the module accepts
	Empty       string         // describes what leaving the field empty means
	needsUnit   bool           // its label names no unit, so its value must
	unusual     bool           // the examiner should see it even if its section is folded
}

type option struct{ Value, Label string }

func text(name string) field   { return field{Name: name, Type: "text"} }
func date(name string) field   { return field{Name: name, Type: "date"} }
func upload(name string) field { return field{Name: name, Type: "file"} }
func tick(name string) field   { return field{Name: name, Type: "checkbox"} }

func choice(name string, options func(*request) ([]option, error)) field {
	return field{Name: name, Type: "select", options: options}
}

func (f field) must() field {
	f.Required = true
	return f
}

// among returns options whose labels have the translation keys prefix+VALUE.
func among(prefix string, values ...string) func(*request) ([]option, error) {
	return func(r *request) (options []option, _ error) {
		for _, v := range values {
			options = append(options, option{v, r.say(prefix + v)})
		}
		return options, nil
	}
}

func builtInModules(*request) (options []option, _ error) {
	for _, i := range instrument.All() {
		options = append(options, option{i.Name, i.Current().Name + " " + i.Current().Version})
	}
	return options, nil
}

// modules returns all modules that were ever approved.
func (r *request) modules() (all []typeapproval.Module, err error) {
	err = r.desk.Network.Approver(r.Context(), func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		all, err = typeapproval.Modules(ctx, client, time.Now())
		return err
	})
	return all, err
}

func approvedModules(r *request) (options []option, _ error) {
	all, err := r.modules()
	for _, m := range all {
		options = append(options, option{m.Digest.String(),
			fmt.Sprintf("%s %s (%s), %s", m.Name, m.Version, m.Digest.Short(), r.term(string(m.Standing)))})
	}
	return options, err
}

// A document is a file that was uploaded, or that a task produced.
type document struct {
	name    string
	content []byte
	page    bool // a report that the office wrote in HTML
}

func (d *document) sizeBytes() int { return len(d.content) }

// kept is the suffix of the parameter with the id of a file field's document. It saves choosing a file again after a
// fault, and passes a report on to the next form.
const kept = ".kept"

// A submission is a form with the values that were entered.
type submission struct {
	*request
	form   *form
	values url.Values
	files  map[string][]*document
	dir    string  // private copies of the files, for libraries that take a path
	sheet  *sheet  // set if a spreadsheet has faults
	asked  []input // questions about a spreadsheet's headings

	replaces digest.Digest // digest of the statements that are being drafted again
	covered  [][]byte      // the files that the report names, if it is a cover report
}

// An input is a field as it is shown.
type input struct {
	field
	Label, Hint, Value string
	Options            []option
	Kept, KeptName     string
	Faults             []fault
}

func (s *submission) words(kind, name string) string {
	for _, f := range s.form.fields {
		if kind == "field" && f.Name == name && f.label != "" {
			return f.label
		}
	}
	if words, ok := s.language.words[kind+"."+s.form.Name+"."+name]; ok {
		return words
	}
	return s.language.words[kind+"."+name]
}

// inputs returns the fields with their values and faults. It never returns a password.
func (s *submission) inputs() (inputs []input, err error) {
	for _, f := range s.form.fields {
		in := input{field: f, Label: s.words("field", f.Name), Hint: cmp.Or(f.hint, s.words("hint", f.Name))}
		if f.Type != "password" {
			in.Value = s.values.Get(f.Name)
		}
		if f.options != nil {
			if in.Options, err = f.options(s.request); err != nil {
				return nil, err
			}
		}
		if d, err := s.office.documents.get(s.values.Get(f.Name + kept)); err == nil {
			in.Kept, in.KeptName = s.values.Get(f.Name+kept), d.name
		}
		in.Faults = slices.DeleteFunc(slices.Clone(s.faults), func(at fault) bool { return at.Field != f.Name })
		inputs = append(inputs, in)
	}
	return append(inputs, s.asked...), nil
}

// submitted reads a posted form, and records the faults that need no library: missing values and unknown options.
func (r *request) submitted(f *form) (*submission, error) {
	s := &submission{request: r, form: f, values: r.MultipartForm.Value, files: make(map[string][]*document)}
	for _, in := range f.fields {
		for _, header := range r.MultipartForm.File[in.Name] {
			d, err := readUpload(header)
			if err != nil {
				return nil, err
			}
			s.files[in.Name] = append(s.files[in.Name], d)
		}
		if files := s.files[in.Name]; len(files) > 0 && in.Type == "file" {
			s.values.Set(in.Name+kept, r.office.documents.put(files[0]))
		} else if d, err := r.office.documents.get(s.values.Get(in.Name + kept)); err == nil {
			s.files[in.Name] = []*document{d}
		} else if s.values.Get(in.Name+kept) != "" {
			s.fault(in.Name, "fault.file")
		}
		value, given := s.text(in.Name), s.text(in.Name) != ""
		if strings.HasPrefix(in.Type, "file") {
			given = len(s.files[in.Name]) > 0
		}
		if !given && in.Required {
			s.fault(in.Name, "fault.missing")
		}
		if given && in.options != nil {
			options, err := in.options(r)
			if err != nil {
				return nil, err
			}
			if !slices.ContainsFunc(options, func(o option) bool { return o.Value == value }) {
				s.fault(in.Name, "fault.option")
			}
		}
	}
	return s, nil
}

// unsafeInName matches what a file's name must not contain in a path or a header.
var unsafeInName = regexp.MustCompile(`^[. ]+|[/\\:\x00-\x1f]`)

func readUpload(header *multipart.FileHeader) (*document, error) {
	file, err := header.Open()
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(file)
	return &document{name: unsafeInName.ReplaceAllString(header.Filename, "_"), content: content},
		errors.Join(err, file.Close())
}

// fault records a fault in the office's own words.
func (s *submission) fault(name, key string, args ...any) {
	s.faults = append(s.faults, fault{name, s.words("field", name), message{Text: s.say(key, args...)}})
}

// flag matches a flag in a library's message.
var flag = regexp.MustCompile(`--[a-z][a-z-]*`)

func (s *submission) has(name string) bool {
	return slices.ContainsFunc(s.form.fields, func(f field) bool { return f.Name == name })
}

// explain translates a library's message, and replaces its flags with the labels of the form's fields.
func (s *submission) explain(text string) message {
	m := s.translate(s.withoutPaths(text))
	m.Text = flag.ReplaceAllStringFunc(m.Text, func(flag string) string {
		if s.has(flag[2:]) {
			return "“" + s.words("field", flag[2:]) + "”"
		}
		return flag
	})
	return m
}

// refused records a library's error, at the field of that name if the form has it.
func (s *submission) refused(name string, err error) {
	f := fault{message: s.explain(err.Error())}
	if s.has(name) {
		f.Field, f.Label = name, s.words("field", name)
	}
	s.faults = append(s.faults, f)
}

// withoutPaths removes the temporary directory from the paths of uploaded files in a message.
func (s *submission) withoutPaths(message string) string {
	for name := range s.files {
		if s.dir != "" {
			message = strings.ReplaceAll(message, filepath.Join(s.dir, name)+string(filepath.Separator), "")
		}
	}
	return message
}

// errFaults means that the faults are recorded already.
var errFaults = errors.New("the form has faults")

// do calls run, unless the form has faults, and records its error as faults. It reports whether all went well.
func (s *submission) do(run func(*submission) (string, error)) (next string, ok bool) {
	if len(s.faults) > 0 {
		return "", false
	}
	next, err := run(s)
	if s.dir != "" {
		err = errors.Join(err, os.RemoveAll(s.dir))
	}
	if wrong, is := errors.AsType[*usererr.InputError](err); is {
		s.refused(wrong.Field, err)
	} else if faults, is := errors.AsType[batch.FaultsError](err); is {
		for _, f := range faults { // of a form that was drafted as a table of one line
			column, reason, _ := strings.Cut(f.Reason, ": ")
			name := s.fieldOf(column)
			if s.words("field", name) == "" {
				reason = f.Reason
			}
			if !s.offerNearest(name, reason) {
				s.refused(name, errors.New(reason))
			}
		}
	} else if faults, is := errors.AsType[comparison.FaultsError](err); is {
		for _, f := range faults {
			s.refused("reference", f)
		}
	} else if err != nil && !errors.Is(err, errFaults) {
		s.refused("", err)
	}
	return next, len(s.faults) == 0
}

// parsed returns errFaults if reading the values has recorded a fault.
func (s *submission) parsed() error {
	if len(s.faults) > 0 {
		return errFaults
	}
	return nil
}

func (s *submission) text(name string) string { return strings.TrimSpace(s.values.Get(name)) }

// parse returns the value of a field, or the zero value if the field is empty. It records a fault.
func parse[T any](s *submission, name string, parser func(string) (T, error)) (value T) {
	if s.text(name) == "" {
		return value
	}
	value, err := parser(s.text(name))
	if err != nil {
		s.refused(name, err)
	}
	return value
}

// local is like parse for a date or a time, which is in the office's zone unless it has an offset.
func local[T any](s *submission, name string, parser func(string) (T, error)) T {
	return parse(s, name, func(text string) (none T, err error) {
		if text, err = walltime.Resolve(text, walltime.Unknown, s.zone); err != nil {
			return none, err
		}
		return parser(text)
	})
}

func (s *submission) unixNano(name string) int64 { return local(s, name, notation.ParseMoment) }

func (s *submission) time(name string) time.Time { return local(s, name, notation.ParseTime) }

func (s *submission) number(name string) uint64 {
	n, err := strconv.ParseUint(s.text(name), 10, 64)
	if err != nil && s.text(name) != "" {
		s.fault(name, "fault.number")
	}
	return n
}

// list returns the items of a field, which semicolons separate.
func (s *submission) list(name string) (items []string) {
	for item := range strings.SplitSeq(s.text(name), ";") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// paths writes a field's files to a private directory, which do removes.
func (s *submission) paths(name string) (paths []string) {
	var err error
	for _, d := range s.files[name] {
		if s.dir == "" {
			s.dir, err = os.MkdirTemp("", "lacre-office-")
		}
		path := filepath.Join(s.dir, name, d.name)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(path), 0o700)
		}
		if err == nil {
			err = os.WriteFile(path, d.content, 0o600)
		}
		if err != nil {
			s.refused(name, err)
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}

// path is like paths for one file. It returns "" if there is none.
func (s *submission) path(name string) string {
	if paths := s.paths(name); len(paths) > 0 {
		return paths[0]
	}
	return ""
}

func formNamed(name string) (*form, error) {
	i := slices.IndexFunc(forms, func(f *form) bool { return f.Name == name })
	if i < 0 {
		return nil, errGone
	}
	return forms[i], nil
}

// showForm shows a form, with initial values from the query and the configuration.
func (o *Office) showForm(r *request) error {
	f, err := formNamed(r.PathValue("name"))
	if err != nil {
		return err
	}
	if f, err = r.fitted(f, r.URL.Query()); err != nil {
		return err
	}
	s := &submission{request: r, form: f, values: r.URL.Query()}
	for _, in := range f.fields {
		if in.now {
			s.values.Set(in.Name, time.Now().In(r.zone).Format("2006-01-02 15:04:05Z07:00"))
		}
	}
	for name, value := range o.Defaults {
		if !s.values.Has(name) {
			s.values.Set(name, value)
		}
	}
	return s.show()
}

func (o *Office) submitForm(r *request) error {
	f, err := formNamed(r.PathValue("name"))
	if err != nil {
		return err
	}
	if f, err = r.fitted(f, r.MultipartForm.Value); err != nil {
		return err
	}
	s, err := r.submitted(f)
	if err != nil {
		return err
	}
	if s.values.Has("refresh") {
		s.faults = nil // the form is not meant to be complete yet
		s.refuseStale()
		return s.show()
	}
	s.refuseStale()
	if next, ok := s.do(f.run); ok {
		return r.redirect(next)
	}
	return s.show()
}

func (s *submission) show() error {
	inputs, err := s.inputs()
	if err != nil {
		return err
	}
	button := "button.review"
	if s.form.group == examining {
		button = "button.run"
	}
	return s.render("form", s.say("form."+s.form.Name), map[string]any{"Name": s.form.Name,
		"Sections": sectionsOf(inputs), "About": s.say("about." + s.form.Name), "Button": s.say(button),
		"Sheet": s.sheet})
}

// showTasks lists the forms by group.
func showTasks(r *request) error {
	groups := make(map[string][]*form)
	for _, f := range forms {
		groups[f.group] = append(groups[f.group], f)
	}
	return r.render("tasks", r.say("nav.tasks"), map[string]any{"Groups": groups,
		"Order": []string{routine, incidents, software, examining}})
}
