package office

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A message is a text for a page.
type message struct {
	Text    string
	English bool // it comes from a library, and has no translation
}

// A phrase translates a message of the libraries, which write only English. A row of a phrases.json has a
// pattern, its Portuguese text and, optionally, a clearer English text. Each text has the pattern's placeholders in
// the same order, so a translation cannot omit a value. The first phrase that matches is used.
type phrase struct {
	pattern *regexp.Regexp
	kinds   []string            // the placeholders
	texts   map[string][]string // by language, split at the placeholders
}

// placeholders maps each placeholder to the text that it matches.
var placeholders = map[string]string{
	"{}":  `(.*?)`,                        // copied
	"{w}": `([\w.-]+)`,                    // a name, copied
	"{h}": `([0-9a-f]{64})`,               // a digest, shortened
	"{n}": `(-?\d+(?:\.\d+)?)`,            // a number
	"{v}": `(-?\d+(?:\.\d+)? m?m/s)`,      // a speed, converted to km/h
	"{t}": `(\d{4}-\d\d-\d\d(?:T\S+?Z)?)`, // a date or a time
	"{e}": `([\d-]+, until [\d:]+ UTC)`,   // a last valid day
	"{x}": `(.+?)`,                        // another phrase or a term
	"{o}": `(.+?)`,                        // like {x}, but copied if it has no translation
}

var placeholder = regexp.MustCompile(`\{[a-z]?\}`)

var phrases = sync.OnceValue(func() (all []phrase) {
	for _, row := range slices.Concat(tables[[][]string]("phrases.json")...) {
		row = append(row, row[0])
		p := phrase{kinds: placeholder.FindAllString(row[0], -1),
			texts: map[string][]string{"pt-BR": placeholder.Split(row[1], -1), "en": placeholder.Split(row[2], -1)}}
		parts := placeholder.Split(row[0], -1)
		expression := regexp.QuoteMeta(parts[0])
		for i, kind := range p.kinds {
			expression += placeholders[kind] + regexp.QuoteMeta(parts[i+1])
		}
		p.pattern = regexp.MustCompile("^" + expression + "$")
		all = append(all, p)
	}
	return all
})

// These limits bound the work for a text that another person has written.
const (
	maxPhraseBytes = 1000
	maxPhraseDepth = 4
)

// translate translates a term or a message of the libraries.
func (l *language) translate(text string) message { return l.translateWithin(text, maxPhraseDepth) }

func (l *language) translateWithin(text string, depth int) message {
	if term := l.words["term."+text]; term != "" {
		return message{Text: term}
	}
	if depth > 0 && len(text) <= maxPhraseBytes {
		for _, p := range phrases() {
			if translated, ok := l.apply(p, text, depth-1); ok {
				return message{Text: translated}
			}
		}
	}
	return message{Text: text, English: true}
}

// apply returns the translation of a text, and reports whether the phrase matches the text.
func (l *language) apply(p phrase, text string, depth int) (string, bool) {
	found := p.pattern.FindStringSubmatch(text)
	if found == nil {
		return "", false
	}
	var b strings.Builder
	b.WriteString(p.texts[l.tag][0])
	for i, kind := range p.kinds {
		value := found[i+1]
		switch kind {
		case "{h}":
			value = value[:16] + ".."
		case "{n}":
			value = l.decimal(value)
		case "{v}":
			value = l.inKmh(value)
		case "{t}":
			value = l.moment(value)
		case "{e}":
			value = l.lastDay(value)
		case "{x}", "{o}":
			inner := l.translateWithin(value, depth)
			if inner.English && kind == "{x}" {
				return "", false
			}
			value = inner.Text
		}
		b.WriteString(value + p.texts[l.tag][i+1])
	}
	return b.String(), true
}

var (
	quantity = regexp.MustCompile(`^\(?-?\d+(\.\d+)?( [^ .]+)?$`)
	word     = regexp.MustCompile(`(^| )[a-zA-Z_]{4,}\b`)
)

// decimal writes a number, which may have a unit, with the language's decimal mark. To a Brazilian, 1.389 m/s is more
// than a thousand. Any other text is returned unchanged.
func (l *language) decimal(text string) string {
	if !quantity.MatchString(text) {
		return text
	}
	return strings.Replace(strings.Replace(text, ".", l.say("layout.decimal"), 1), " permille", " ‰", 1)
}

// value formats the value of a statement's field. Text that a person wrote is never changed. The libraries put such
// text in quotation marks, except in the fields that are named here.
func (l *language) value(name, text string) message {
	switch {
	case strings.HasPrefix(text, `"`), strings.HasPrefix(name, "the meter's "), name == "manufacturer",
		name == "notified body", name == "module", name == "algorithm", name == "successor":
		return message{Text: text}
	case quantity.MatchString(text):
		return message{Text: l.parameter(name, text)}
	}
	m := l.translate(text)
	m.English = m.English && word.MatchString(text)
	return m
}
