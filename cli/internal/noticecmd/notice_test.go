package noticecmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// lists maps the text of a list to its rows, with "!" for an invalid row, or to a part of its error.
var lists = map[string]struct{ rows, err string }{
	"":                                  {},
	"meter,counter\n":                   {},
	"meter,counter\r\na,1\r\nb.c,2\r\n": {rows: "a/1 b.c/2"},
	"a|1\nb|2\n":                        {rows: "a/1 b/2"},
	"January 2026\n\nNote;Counter;Meter ID\n;1,00;a\n\"two\nlines\";2;b;;\n":     {rows: "a/1 b/2"},
	" meter | counter \n-------+---------\n a     |       1\n(1 row)\n\n":        {rows: "a/1"},
	"meter  counter\n-----  -------\na      1      \n":                           {rows: "a/1"},
	"+-------+---------+\n| meter | counter |\n+-------+---------+\n| a | 1 |\n": {rows: "a/1"},
	"┌───┬───┐\n│ meter │ counter │\n├───┼───┤\n│ a │ 1 │\n└───┴───┘\n":          {rows: "a/1"},
	"meter,counter\na,1\nmeter,counter\nb,2\n":                                   {rows: "a/1 b/2"},

	"meter;counter\na;1.000\na;0\na;-1\na;1E+06\na\n;3\n../a;1\na;9223372036854775808\na;7\n": {
		rows: "! ! ! ! ! ! ! ! a/7"},
	"meter,kmh,counter\na,61,5,7\na,61,8\n": {rows: "! a/8"}, // a decimal comma must not make 5 the counter
	"meter,counter\n-,-\n":                  {rows: "!"},

	"a,61,7\n":                       {err: "no header names the columns"},
	"radar,number\n":                 {err: "no header names the columns"},
	"meter,counter,counter\na,1,2\n": {err: "line 1: the header names the meter or the counter twice"},
	"a,1\nmeter,counter\nb,2\n":      {err: "line 1: a measurement comes before the header"},
}

func TestParseList(t *testing.T) {
	for text, want := range lists {
		list, err := parseList(text)
		rows := make([]string, len(list))
		for i, l := range list {
			if rows[i] = "!"; l.err == nil {
				rows[i] = fmt.Sprintf("%s/%d", l.meter, l.counter)
			}
		}
		got := strings.Join(rows, " ")
		if got != want.rows || (err == nil) != (want.err == "") || err != nil && !strings.Contains(err.Error(), want.err) {
			t.Errorf("%q: got %q, %v; want %+v", text, got, err, want)
		}
	}
}

// Every valid row names a folder directly inside the output directory.
func FuzzParseList(f *testing.F) {
	for text := range lists {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		list, _ := parseList(text)
		for _, l := range list {
			name := l.folder()
			if l.err == nil && (l.counter == 0 || !filepath.IsLocal(name) || strings.ContainsAny(name, `./\:`)) {
				t.Errorf("line %d has the folder %q", l.line, name)
			}
		}
	})
}

func TestLinkLeadsToTheCheckPage(t *testing.T) {
	for site, want := range map[string]string{
		"https://radar.example":             "https://radar.example/check/",
		"https://radar.example/a/":          "https://radar.example/a/check/",
		"https://radar.example/check":       "https://radar.example/check/",
		"https://radar.example/?lang=pt-BR": "https://radar.example/check/?lang=pt-BR",
		"radar.example":                     "",
		"javascript:alert(1)":               "",
		"https://me:secret@radar.example":   "",
		"https://radar.example/#a":          "",
	} {
		r := noticeRun{out: "out", url: site}
		if got, err := r.check(); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", site, got, err, want)
		}
	}
}
