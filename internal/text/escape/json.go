package escape

import (
	"encoding/json"
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// JSON returns encoded with its non-printing characters written as \uXXXX. Package json escapes those below U+0020,
// but leaves DEL, the C1 controls and the direction marks. In valid JSON they occur only within strings.
func JSON(encoded []byte) []byte {
	var escaped []byte
	copied := 0
	for i := 0; i < len(encoded); {
		r, size := utf8.DecodeRune(encoded[i:])
		if r > '~' && !unicode.IsPrint(r) {
			escaped = append(escaped, encoded[copied:i]...)
			for _, unit := range utf16.AppendRune(nil, r) {
				escaped = fmt.Appendf(escaped, `\u%04x`, unit)
			}
			copied = i + size
		}
		i += size
	}
	if escaped == nil {
		return encoded
	}
	return append(escaped, encoded[copied:]...)
}

// NewEncoder is like [json.NewEncoder], but applies JSON to the output. Do not use it for bytes that are signed or
// compared.
func NewEncoder(w io.Writer) *json.Encoder { return json.NewEncoder(JSONWriter{w}) }

// A JSONWriter applies JSON to each write, which must consist of whole characters.
type JSONWriter struct{ Out io.Writer }

// Write implements [io.Writer].
func (w JSONWriter) Write(encoded []byte) (int, error) {
	if _, err := w.Out.Write(JSON(encoded)); err != nil {
		return 0, err
	}
	return len(encoded), nil
}
