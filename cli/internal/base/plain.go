package base

import (
	"bytes"
	"io"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// Plain escapes non-printing characters in hexadecimal, except newlines and tabs. Drafts, network directories and node
// responses are untrusted, and must not be able to move the cursor, or to colour or reorder terminal output.
//
// Plain cannot tell a user's line break from those of the layout. Package escape deals with them while a report is
// formatted: see [escape.Sprintf], [escape.Fields] and [escape.Error].
func Plain(text string) string { return escape.Lines(text) }

// PlainWriter applies Plain to each complete line.
type PlainWriter struct {
	Out  io.Writer
	line []byte // the incomplete last line
}

// Write implements io.Writer.
func (w *PlainWriter) Write(text []byte) (int, error) {
	w.line = append(w.line, text...)
	whole := bytes.LastIndexByte(w.line, '\n') + 1
	_, err := io.WriteString(w.Out, Plain(string(w.line[:whole])))
	w.line = append(w.line[:0], w.line[whole:]...)
	return len(text), err
}
