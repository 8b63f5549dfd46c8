package office

import (
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/operate/batch"
)

func TestTextStaysText(t *testing.T) {
	const markup = `"><img src=x>{{.CSRF}}`
	e := start(t, t.TempDir())
	review := e.registration("marked", "site="+markup, "model="+markup)
	e.do(recorded, review.path, "action=sign", "key=0")
	e.do(markup, "?search=marked")
	e.do(markup, "meter/marked")
	e.do(markup, "form/suspend?meter="+url.QueryEscape(markup))
	e.do(markup, "form/spreadsheet", "change=suspend", "spreadsheet@<img>.csv=meter;reason"+
		"\nno\u202ebody;\""+strings.ReplaceAll(markup, `"`, `""`)+"\"\n")
	if seen := e.seen.String(); strings.Contains(seen, "<img") || strings.Contains(seen, "\u202e") {
		t.Error("markup or a reordering character reached the browser")
	}
}

func TestExportRoundTripsWithoutFormulas(t *testing.T) {
	const site, seal = `=HYPERLINK("x"), São_x0041_ <Paulo>;=1+1` + "\x1b[2J", "0047"
	const shown = `=HYPERLINK("x"), São_x0041_ <Paulo>;=1+1\u{1b}[2J`
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("exported", "site="+site, "seal="+seal).path, "action=sign", "key=0",
		"intended=on") // answers the question about the control character
	for name, cell := range map[string]string{
		"register.csv":  "'" + strings.Replace(shown, ";", ";'", 1),
		"register.xlsx": shown, // a cell that is typed as text needs no apostrophe
	} {
		file := filepath.Join(t.TempDir(), name)
		content := e.send(e.newRequest("export/" + name + "?search=exported")).body
		check(t, os.WriteFile(file, []byte(content), 0o600))
		table, _, err := batch.ReadTable(file, "")
		check(t, err)
		if rows := table.Rows(); len(rows) != 2 || !slices.Contains(rows[1].Cells, cell) {
			t.Errorf("%s has the rows %v", name, rows)
		}
		review := e.do("Review", "form/spreadsheet", "change=parameters", "spreadsheet@"+name+"="+content)
		v, err := e.reviews.get(filepath.Base(review.path))
		check(t, err)
		for _, c := range v.Common {
			if c.Old != "" && c.Old != c.New && c.Name != "version" {
				t.Errorf("%s changes %s from %s to %s", name, c.Name, c.Old, c.New)
			}
		}
		if !slices.Contains(v.Common, batch.Change{Name: "seal", Old: `"0047"`, New: `"0047"`}) {
			t.Errorf("%s: no unchanged seal in %v", name, v.Common)
		}
	}
}

func TestOptionsCannotNameFiles(t *testing.T) {
	e := start(t, t.TempDir())
	e.do("Choose one of the options", "form/type-test", "built-in="+filepath.Join(e.Inbox, "module.wasm"))
}

func TestWordsAreComplete(t *testing.T) {
	english, portuguese := languages()[0].words, languages()[1].words
	if !slices.Equal(slices.Sorted(maps.Keys(english)), slices.Sorted(maps.Keys(portuguese))) {
		t.Error("the languages have different keys")
	}
	verbs := regexp.MustCompile(`%.`)
	for key, words := range english {
		if other := portuguese[key]; other == "" || !slices.Equal(verbs.FindAllString(words, -1),
			verbs.FindAllString(other, -1)) {
			t.Errorf("%s is %q and %q", key, words, other)
		}
	}
	var used []string
	files, err := filepath.Glob("*.go")
	check(t, err)
	templates, err := filepath.Glob("assets/*/*.html")
	check(t, err)
	quoted := regexp.MustCompile(`say[ (]"([a-z.-]*[a-z])"[^ ]|say "([a-z.-]+)"|` +
		`"((?:fault|done|head|link|skipped|refused|button|field)\.[a-z-]+)"`)
	for _, file := range append(files, templates...) {
		source, err := os.ReadFile(file)
		check(t, err)
		for _, found := range quoted.FindAllStringSubmatch(string(source), -1) {
			used = append(used, strings.Join(found[1:], ""))
		}
	}
	if len(used) < 100 {
		t.Errorf("only %d keys were found in the source", len(used))
	}
	for _, f := range forms {
		used = append(used, "form."+f.Name, "about."+f.Name, "group."+f.group)
		for _, in := range f.fields {
			if english["field."+f.Name+"."+in.Name] == "" {
				used = append(used, "field."+in.Name)
			}
		}
	}
	for _, name := range slices.Concat(batch.Changes(), meterTasks) {
		used = append(used, "form."+name)
	}
	for _, standing := range standings {
		used = append(used, "term."+string(standing))
	}
	for _, key := range used {
		if english[key] == "" {
			t.Errorf("no words for %s", key)
		}
	}
}
