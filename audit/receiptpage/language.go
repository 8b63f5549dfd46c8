package receiptpage

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

var (
	//go:embed words.json
	wordsFile []byte
	//go:embed phrases.json
	phrasesFile []byte

	words    map[string][2]string // the report's own texts by key, in English and in Portuguese
	phrases  [][]string           // the pattern of a text of the verifier, its Portuguese, and maybe a clearer English
	patterns []*regexp.Regexp     // one for each phrase

	placeholder = regexp.MustCompile(`\{[a-z]*\}`)
)

// loadTexts reads the data files. In a pattern, {} is text to copy, {n} a number, {t} a moment, {l} the limit of a
// period, {o} names that "of" joins, {r} an optional reason to copy, and {x} another phrase.
var loadTexts = sync.OnceValue(func() error {
	err := errors.Join(json.Unmarshal(wordsFile, &words), json.Unmarshal(phrasesFile, &phrases))
	groups := strings.NewReplacer(`\{\}`, `(.*?)`, `\{x\}`, `(.*?)`, `\{n\}`, `(-?[\d.]+)`, `\{r\}`, `(: .*|)`,
		`\{t\}`, `([\d:.T-]+Z)`, `\{l\}`, `([\d:.T-]+Z)`, `\{o\}`, `([\w .,()-]+?)`)
	for _, p := range phrases {
		patterns = append(patterns, regexp.MustCompile("(?s)^"+groups.Replace(regexp.QuoteMeta(p[0]))+"$"))
	}
	return err
})

// language writes the texts, numbers and times of one report.
type language struct {
	column      int    // in words: 0 for English, 1 for Portuguese
	device      string // the word for the meter
	foreign     bool   // the module is not built in, so its names may mean anything
	zone        *time.Location
	from, until time.Time // the time that the measurement covers
}

// word returns the text of a key, or the fallback if the key is unknown.
func (l *language) word(key, fallback string) string {
	if both, ok := words[key]; ok {
		return both[l.column]
	}
	return fallback
}

// say returns the text of a key, with the values in place of its placeholders.
func (l *language) say(key string, values ...any) (string, error) {
	if text := l.word(key, ""); text != "" {
		return l.fill(text, values...), nil
	}
	return "", fmt.Errorf("the report has no text for %q", key)
}

func (l *language) fill(text string, values ...any) string {
	return placeholder.ReplaceAllStringFunc(strings.ReplaceAll(text, "{device}", l.device), func(left string) string {
		if len(values) > 0 {
			left, values = fmt.Sprint(values[0]), values[1:]
		}
		return left
	})
}

// translate applies the first phrase that matches a text of the verifier. In Portuguese, it labels any other text as
// English.
func (l *language) translate(text string) string {
	for i, pattern := range patterns {
		found := pattern.FindStringSubmatch(text)
		if found == nil {
			continue
		}
		formats := map[string]func(string) string{"{n}": l.quantity, "{t}": l.moment, "{l}": l.limit, "{x}": l.translate,
			"{o}": strings.NewReplacer(" of ", l.word("of", "")).Replace}
		p, values := phrases[i], []any{}
		for n, kind := range placeholder.FindAllString(p[0], -1) {
			values = append(values, found[n+1])
			if formats[kind] != nil {
				values[n] = formats[kind](found[n+1])
			}
		}
		if l.column == 0 && len(p) > 2 {
			p = p[2:]
		}
		return l.fill(p[l.column], values...)
	}
	return l.fill(l.word("english", ""), text)
}

// name returns the name of a module's value or parameter. A name that no built-in module uses stays as it is.
// For a module that is not built in, only a literal translation applies.
func (l *language) name(field string) string {
	literal := strings.ReplaceAll(field, "_", " ")
	stem := strings.TrimRight(field, "0123456789")
	if l.foreign && words["name."+stem][0] != literal {
		return literal
	}
	if text := l.word("name."+stem, ""); text != "" {
		return l.fill(text, field[len(stem):])
	}
	return literal
}

// refusal returns the explanation of a result code's name, or "" if its meaning is unknown.
func (l *language) refusal(name string) string {
	if l.foreign && name != "VALID" && name != "EXECUTION_FAILED" && name != "INVALID_RESULT" {
		return ""
	}
	return l.word("refusal."+name, "")
}

// quantity formats a number with its unit, or a time.
func (l *language) quantity(text string) string {
	number, unit, _ := strings.Cut(text, " ")
	if strings.Trim(number, "-.0123456789") != "" {
		return l.word("value."+text, l.moment(text))
	}
	return strings.TrimSpace(strings.Replace(number, ".", l.word("decimal", ""), 1) + " " + l.word("unit."+unit, unit))
}

// degrees formats a pair of coordinates.
func (l *language) degrees(text string) string {
	return strings.NewReplacer(".", l.word("decimal", ""), ",", ";").Replace(text)
}

// format writes a time with a layout from the words, such as "limit". The offset of UTC itself is omitted.
func (l *language) format(t time.Time, layout string) string {
	return strings.TrimSuffix(t.Format(l.word("layout."+layout, "")), "Z")
}

// moment formats an RFC 3339 time, first in the report's zone and then in UTC. Other text is returned unchanged.
func (l *language) moment(text string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	local, utc := t.In(l.zone), t.UTC()
	switch _, offset := local.Zone(); {
	case offset == 0:
		return l.format(utc, "moment")
	case local.Day() == utc.Day():
		return l.format(local, "moment") + " (" + l.format(utc, "clock") + ")"
	}
	return l.format(local, "moment") + " (" + l.format(utc, "moment") + ")"
}

// limit is like moment for the start or the end of a period. A limit that was typed as a day is the start of that day,
// in the examiner's zone or in UTC, and keeps its date. The local time follows a UTC day only if the measurement is
// within a day of the limit, where the difference between the zones can matter.
func (l *language) limit(text string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	startsDay := func(t time.Time) bool { return err == nil && t.Add(-1).Day() != t.Day() }
	switch local := t.In(l.zone); {
	case startsDay(local):
		return l.format(local, "limit")
	case !startsDay(t.UTC()):
		return l.moment(text)
	case t.AddDate(0, 0, 1).After(l.from) && t.AddDate(0, 0, -1).Before(l.until):
		return l.fill(l.word("thatIs", ""), l.format(t.UTC(), "limit"), l.format(local, "limit"))
	}
	return l.format(t.UTC(), "limit")
}
