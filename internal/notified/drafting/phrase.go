package drafting

import (
	"cmp"
	_ "embed" // for the wording
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
)

//go:embed summary.json
var wordingFile []byte

// wording has each phrase's text by key and language. KEY.0 and KEY.1 take precedence if the value n is that number.
var wording = sync.OnceValue(func() (texts map[string]map[string]string) {
	if err := json.Unmarshal(wordingFile, &texts); err != nil {
		panic(err) // the file is embedded
	}
	return texts
})

var placeholder = regexp.MustCompile(`\{[\w ]+\}`)

// A Phrase is a sentence, or a part of one, in no particular language.
type Phrase struct {
	key    string
	values with // a Phrase, a list of them, a count, or the text of a field, for each name in braces
}

type with map[string]any

// In returns the phrase in the language "en" or "pt-BR". The function formats counts and the texts of fields.
func (p Phrase) In(language string, format func(any) string) string {
	text := cmp.Or(wording()[fmt.Sprint(p.key, ".", p.values["n"])][language], wording()[p.key][language])
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		switch v := p.values[strings.Trim(name, "{}")].(type) {
		case nil:
			return wording()["none"][language]
		case Phrase:
			return v.In(language, format)
		case []Phrase:
			var items []string
			for _, item := range v {
				items = append(items, item.In(language, format))
			}
			return cmp.Or(strings.Join(items, "; "), wording()["none"][language])
		default:
			if name == "{name}" || name == "{manufacturer}" || name == "{organisation}" { // never translated
				return fmt.Sprint(v)
			}
			return format(v)
		}
	})
}

func (p Phrase) String() string { return p.In("en", func(v any) string { return fmt.Sprint(v) }) }
