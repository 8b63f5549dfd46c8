// Package scan reads recordings of charging records for the twins of both module versions, by the same steps as the
// modules in C. A record is signed JSON in which every byte matters, so it is read in place and never decoded.
package scan

import (
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/internal/twin"
)

// Text is a recording or a payload.
type Text string

// Span is a half-open range of a text.
type Span struct{ From, To int }

// Input returns the text of a module's input, and fills in the parameters. It fails if the input is malformed or has
// more than maxBytes of text.
func Input(input []byte, parameters []int64, maxBytes int) (t Text, ok bool) {
	in, ok := twin.Parse(input, parameters, maxBytes)
	if !ok || max(in.Channels, in.Samples) > int64(maxBytes/2) {
		return "", false
	}
	return Text(strings.TrimRight(string(in.Data), "\x00")), true // the last sample may be padded
}

// Object returns the span of a payload after its opening brace. The span starts at 0 if there is no such brace.
func (t Text) Object() Span { return Span{From: t.Past(t.PastSpace(0), "{"), To: len(t)} }

// At returns the byte at index i, or 0 beyond the end.
func (t Text) At(i int) byte {
	if i < len(t) {
		return t[i]
	}
	return 0
}

// In returns a part of the text.
func (t Text) In(s Span) string {
	if s.To <= s.From {
		return ""
	}
	return string(t[s.From:s.To])
}

// PastSpace returns the index of the first byte from i on that is not white space.
func (t Text) PastSpace(i int) int {
	for i < len(t) && strings.IndexByte(" \t\r\n", t[i]) >= 0 {
		i++
	}
	return i
}

// Past returns the index just after the given words if they occur in the text at index i, and 0 if they do not.
func (t Text) Past(i int, words string) int {
	if i <= len(t) && strings.HasPrefix(string(t[i:]), words) {
		return i + len(words)
	}
	return 0
}

// ElementEnd returns the end of the JSON array element or object member that begins at i.
func (t Text) ElementEnd(i, end int) int {
	depth, quoted := 0, false
	for ; i < end; i++ {
		c := t[i]
		switch {
		case c == '"':
			quoted = !quoted
		case quoted:
			if c == '\\' {
				i++ // skip the escaped character
			}
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == '}' || c == ']'):
			return i
		case c == '}' || c == ']':
			depth--
		}
	}
	return end
}

// Member returns the value of a JSON object's member without quotes and surrounding spaces. If there is no such
// member, it returns the given default. The span of the object starts after its opening brace.
func (t Text) Member(object Span, name string, otherwise Span) Span {
	for i := object.From; i < object.To; {
		end := t.ElementEnd(i, object.To)
		colon := 0
		if behind := t.Past(t.PastSpace(i), `"`+name+`"`); behind > 0 {
			colon = t.PastSpace(behind)
		}
		if colon > 0 && t.At(colon) == ':' {
			found := Span{From: t.PastSpace(colon + 1), To: end}
			if t.At(found.From) == '"' {
				found.From = t.PastSpace(found.From + 1)
			}
			found.To = max(found.From, found.To)
			for found.To > found.From && (t[found.To-1] == '"' || t[found.To-1] <= ' ') {
				found.To--
			}
			return found
		}
		if t.At(end) != ',' {
			break
		}
		i = end + 1
	}
	return otherwise
}
