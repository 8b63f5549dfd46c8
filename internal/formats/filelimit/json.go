package filelimit

import (
	"encoding/json"
	"fmt"
)

// UnmarshalJSON is like json.Unmarshal, but first calls CheckJSON, and shortens the error.
func UnmarshalJSON(text []byte, into any) error {
	if err := CheckJSON(text); err != nil {
		return err
	}
	return ShortenError(json.Unmarshal(text, into))
}

// CheckJSON refuses a text with too many list entries and objects for its size. Each of them takes as little as two
// bytes in the text, and a whole struct or map in memory. CheckJSON leaves the syntax to the decoder.
func CheckJSON(text []byte) error {
	allowed := freeJSONItems + len(text)/bytesPerJSONItem
	items := 0
	var open []byte // the brackets that are not closed yet
	for i := 0; i < len(text); i++ {
		inList := len(open) > 0 && open[len(open)-1] == '['
		switch c := text[i]; c {
		case '"':
			i = endOfString(text, i)
		case '[', '{':
			if c == '[' || !inList { // an object in a list was counted as its entry
				items++
			}
			open = append(open, c)
		case ']', '}':
			open = open[:max(len(open)-1, 0)]
		case ',':
			if inList {
				items++
			}
		}
		if items > allowed {
			return fmt.Errorf("it has more than %d list entries and objects, too many for %d bytes; "+
				"is it the right file?", allowed, len(text))
		}
	}
	return nil
}

// endOfString returns the index of the quotation mark that closes the one at start, or an index beyond the text.
func endOfString(text []byte, start int) int {
	i := start + 1
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}
