package office

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"encoding/json/v2"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	xlanguage "golang.org/x/text/language"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/public/pages"
)

//go:embed assets
var assets embed.FS

// tables decodes the file with the given name in each subject's folder of assets. The order is that in which phrases
// are tried.
func tables[T any](name string) (all []T) {
	for _, subject := range []string{"form", "examine", "signing", "review"} {
		var table T
		text, err := assets.ReadFile("assets/" + subject + "/" + name)
		if err == nil {
			err = json.Unmarshal(text, &table)
		}
		if err != nil {
			panic(err) // the tables are embedded; a name that is defined twice is an error too
		}
		all = append(all, table)
	}
	return all
}

// A language is a table of translations, with the templates that use it.
type language struct {
	tag       string
	zone      *time.Location // the examiner's, in which times are typed and shown
	words     map[string]string
	templates *template.Template
}

// languages returns English and Brazilian Portuguese, with times in UTC.
var languages = sync.OnceValue(func() []*language { return languagesIn(time.UTC) })

// languagesIn returns English and Brazilian Portuguese, with times in the given zone.
func languagesIn(zone *time.Location) (all []*language) {
	for _, tag := range []string{"en", "pt-BR"} {
		l := &language{tag: tag, zone: zone, words: make(map[string]string)}
		for _, words := range tables[map[string]string](tag + ".json") {
			maps.Copy(l.words, words)
		}
		l.templates = template.Must(template.New("").Funcs(template.FuncMap{
			"say": l.say, "translated": func(term string) string { return l.words["term."+term] },
			"translate": l.translate, "value": l.value, "decimal": l.decimal, "plural": l.plural,
			"zone": l.zoneName, "parameter": l.parameter,
			"moment": l.moment, "count": l.count, "tone": func(term string) string { return cmp.Or(tones[term], "doubt") },
		}).ParseFS(assets, "assets/*/*.html"))
		all = append(all, l)
	}
	return all
}

// preferred returns the language that the browser asks for.
func preferred(r *http.Request) *language {
	matcher := xlanguage.NewMatcher([]xlanguage.Tag{xlanguage.English, xlanguage.BrazilianPortuguese})
	_, i := xlanguage.MatchStrings(matcher, r.Header.Get("Accept-Language"))
	return languages()[i]
}

// say returns the translation for a key, formatted with args. Tests check that every key exists.
func (l *language) say(key string, args ...any) string {
	words := cmp.Or(l.words[key], "["+key+"]")
	if len(args) == 0 {
		return words
	}
	return fmt.Sprintf(words, args...)
}

// plural is like say for a count. The key of the singular ends in ".one".
func (l *language) plural(key string, n int) string {
	if n == 1 {
		key += ".one"
	}
	return l.say(key, n)
}

// term translates a fixed term of the libraries, such as a meter's standing. An unknown term stays English.
func (l *language) term(term string) string { return cmp.Or(l.words["term."+term], term) }

// moment formats a date, or a time in RFC 3339 format, for people. The start of a day is shown as that day. So is
// midnight UTC, like a date on the command line, but with its zone. It does not round.
func (l *language) moment(text string) string {
	date := l.say("layout.date")
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day.Format(date)
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	switch t = t.In(l.zone); {
	case err != nil:
		return text
	case t.Add(-1).Day() != t.Day():
		return t.Format(date)
	case t.Equal(t.Truncate(24 * time.Hour)):
		return t.UTC().Format(date) + " (UTC)"
	}
	return t.Format(date+" 15:04:05"+l.say("layout.decimal")+"999999999 ") + offset(t)
}

// lastDay formats the last valid day of a period that does not end at midnight UTC, as package statement writes it.
func (l *language) lastDay(text string) string {
	t, err := time.Parse("2006-01-02, until 15:04:05 UTC", text)
	switch t = t.In(l.zone); {
	case err != nil:
		return text
	case t.Add(-1).Day() != t.Day():
		return t.Add(-1).Format(l.say("layout.date"))
	}
	return l.say("layout.until", t.Format(l.say("layout.date")), t.Format("15:04:05 ")+offset(t))
}

// offset returns a text such as "UTC" or "UTC-03:00".
func offset(t time.Time) string { return "UTC" + strings.TrimSuffix(t.Format("Z07:00"), "Z") }

// zoneName returns the name of the zone, or its current offset if the name is unknown.
func (l *language) zoneName() string {
	name := l.zone.String()
	if name == "Local" {
		link, _ := os.Readlink("/etc/localtime") // without a link, the name is unknown.
		_, name, _ = strings.Cut(link, "zoneinfo/")
	}
	return cmp.Or(name, offset(time.Now().In(l.zone)))
}

// count formats a number with a separator for thousands.
func (l *language) count(n int) string {
	return strings.ReplaceAll(notation.Grouped(uint64(n)), ",", l.say("layout.thousands"))
}

// tones maps good and bad terms to the CSS classes that colour them. All other terms get the class "doubt".
var tones = map[string]string{"in service": "good", "in force": "good", "pass": "good", "complete": "good",
	"unchallenged": "good", "recorded": "good", "ready": "good", "barred": "bad", "withdrawn": "bad", "fail": "bad",
	"contested": "bad", "canary": "bad", "forged": "bad", "passed": "bad", "unsignable": "bad"}

// A request is one admitted request with the means to answer it. It is the drafting.User of its desk: it collects
// what the desk presents.
type request struct {
	*http.Request
	*language
	w      http.ResponseWriter
	office *Office
	desk   *drafting.Desk
	faults []fault // shown at the top of the page

	shown            string
	notes, questions []string

	oldLedger atomic.Pointer[time.Time] // the time of the ledger that was read; nil if it is recent
}

// A fault is a reason why a form was not accepted.
type fault struct {
	Field, Label string // empty unless it is about one field
	message
}

// Show implements drafting.User.
func (r *request) Show(text string) { r.shown = text }

// Note implements drafting.User.
func (r *request) Note(text string) { r.notes = append(r.notes, text) }

// Ask implements drafting.User. The review page shows the questions, and sign demands the answer.
func (r *request) Ask(questions []statement.Question) error {
	for _, q := range questions {
		r.questions = append(r.questions, q.String())
	}
	return nil
}

// reusing lets the steps of one request share a snapshot, so that they fetch and verify each meter once.
type reusing struct {
	drafting.Network
	snapshot  *follower.Snapshot
	networkID string
}

// Certified implements drafting.Network. Chronicles need a new snapshot.
func (n *reusing) Certified(ctx context.Context, networkID string,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	if n.snapshot != nil && n.networkID == networkID && len(seen) == 0 {
		return n.snapshot, nil
	}
	snapshot, err := n.Network.Certified(ctx, networkID, seen...)
	if err == nil {
		n.snapshot, n.networkID = snapshot, networkID
	}
	return snapshot, err
}

var errGone = errors.New("no such page")

// handle calls f, and shows its error as a page.
func (o *Office) handle(w http.ResponseWriter, hr *http.Request, f func(*request) error) {
	if tag := hr.URL.Query().Get("lang"); o.language.Load() == nil || tag != "" {
		for _, l := range languagesIn(cmp.Or(o.Zone, time.UTC)) {
			if tag == l.tag {
				o.language.Store(l)
			} else if preferred(hr).tag == l.tag {
				o.language.CompareAndSwap(nil, l)
			}
		}
	}
	ctx, cancel := context.WithCancel(hr.Context()) // closes the connections of snapshots
	defer cancel()
	desk := o.Desk
	r := &request{language: o.language.Load(), w: w, office: o, desk: &desk}
	r.Request = hr.WithContext(base.ReportingOldViews(ctx, func(asOf time.Time) { r.oldLedger.Store(&asOf) }))
	desk.Replicas = cmp.Or(desk.Replicas, desk.Network) // the check after a submission needs a new snapshot
	desk.User, desk.Network = r, &reusing{Network: desk.Network}
	err := f(r)
	if err == nil {
		return
	}
	status, problem := http.StatusBadGateway, fault{message: r.translate(err.Error())}
	if errors.Is(err, errGone) {
		status, problem = http.StatusNotFound, fault{message: message{Text: r.say("error.gone")}}
	}
	if stale, ok := errors.AsType[*view.StaleError](err); ok {
		problem.message = message{Text: r.say("error.stale", r.moment(notation.Second(stale.AsOf.UnixNano())))}
	}
	r.faults = []fault{problem}
	if err := r.respond(status, "error", r.say("error.title"), nil); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// A page is the data that is passed to a template.
type page struct {
	Root, Language, Network, CSRF string
	Name, Title                   string
	OldLedger                     string // a notice, if the page is from a ledger that is not recent
	Faults                        []fault
	Data                          any
	query                         url.Values
}

// With returns the query of this page with one parameter changed.
func (p *page) With(name string, value any) string {
	query := maps.Clone(p.query)
	query.Set(name, fmt.Sprint(value))
	return "?" + query.Encode()
}

// render answers with the template of that name.
func (r *request) render(name, title string, data any) error {
	if len(r.faults) > 0 {
		return r.respond(http.StatusUnprocessableEntity, name, title, data)
	}
	return r.respond(http.StatusOK, name, title, data)
}

func (r *request) respond(status int, name, title string, data any) error {
	query := r.URL.Query()
	query.Del("lang")
	var b strings.Builder
	p := &page{Root: r.root(), Language: r.tag, Network: r.office.Name,
		CSRF: r.office.access.csrf, Name: name, Title: title, Faults: r.faults, Data: data, query: query}
	if asOf := r.oldLedger.Load(); asOf != nil {
		p.OldLedger = r.say("ledger.old", r.moment(notation.Second(asOf.UnixNano())))
	}
	if err := r.templates.ExecuteTemplate(&b, name, p); err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.w.WriteHeader(status)
	io.WriteString(r.w, base.Plain(b.String())) //nolint:errcheck // the browser has left.
	return nil
}

func (r *request) root() string { return "/" + r.office.access.session + "/" }

// redirect sends the browser to a page of the office.
func (r *request) redirect(path string) error {
	http.Redirect(r.w, r.Request, r.root()+path, http.StatusSeeOther)
	return nil
}

func (r *request) send(contentType string, content []byte) error {
	r.w.Header().Set("Content-Type", contentType)
	r.w.Write(content) //nolint:errcheck // the browser has left.
	return nil
}

// sendStyle sends the public site's style sheet, followed by the office's additions.
func sendStyle(r *request) error {
	shared, err := pages.Files.ReadFile("shared/shell.css")
	if err != nil {
		return err
	}
	own, err := assets.ReadFile("assets/office.css")
	if err != nil {
		return err
	}
	return r.send("text/css; charset=utf-8", bytes.Join([][]byte{shared, own}, nil))
}

// pageSize is the number of rows on a page.
const pageSize = 50

// A pager is a position in a long table. Pages are counted from 1; Previous and Next are 0 if there is none.
type pager struct{ Page, Pages, Previous, Next int }

func (r *request) pageNumber() int {
	n, _ := strconv.ParseInt(r.URL.Query().Get("page"), 10, 24) // anything else is the first page.
	return max(int(n), 1)
}

func newPager(page, rows int) pager {
	p := pager{Page: page, Pages: (rows + pageSize - 1) / pageSize}
	p.Previous = min(page-1, p.Pages)
	if page < p.Pages {
		p.Next = page + 1
	}
	return p
}

// distinct returns the texts without repetitions, in their order.
func distinct(texts ...[]string) []string {
	seen := make(map[string]bool)
	return slices.DeleteFunc(slices.Concat(texts...), func(text string) bool {
		again := seen[text]
		seen[text] = true
		return again
	})
}
