package userfile

import (
	"bytes"
	"fmt"
	"strings"
)

// Lines normalises a text to the form that programs write. It applies Text, ends every line (including the last) with
// LF, trims blanks around lines, and removes leading and trailing empty lines. The second result is a human-readable
// description of the differences, or is "" if there were none.
func Lines(b []byte) (text []byte, changed string, err error) {
	var found []string
	text = b
	step := func(after []byte, what string) {
		if !bytes.Equal(after, text) {
			found = append(found, what)
		}
		text = after
	}
	plain, err := Text(b)
	if err != nil {
		return nil, "", err
	}
	if bytes.HasPrefix(b, []byte(mark)) {
		step(plain, "a byte-order mark was added")
	} else {
		step(plain, "it was saved in UTF-16")
	}
	step(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), "line ends were changed from LF to CR LF")
	step(bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), "line ends were changed from LF to CR")
	step(trimLines(text), "blanks were added around lines")
	step(bytes.TrimLeft(text, "\n"), "an empty line was added at the beginning")
	if len(text) == 0 {
		return text, strings.Join(found, ", "), nil
	}
	end := append(bytes.Clone(bytes.TrimRight(text, "\n")), '\n')
	if len(end) > len(text) {
		step(end, "the end of the last line was removed")
	} else {
		step(end, "an empty line was added at the end")
	}
	return text, strings.Join(found, ", "), nil
}

// trimLines returns a text without the blanks around its lines.
func trimLines(text []byte) []byte {
	trimmed := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		content, ended := bytes.CutSuffix(line, []byte("\n"))
		trimmed = append(trimmed, bytes.Trim(content, " \t")...)
		if ended {
			trimmed = append(trimmed, '\n')
		}
	}
	return trimmed
}

// Form describes the canonical form of a file in which every byte matters.
type Form struct {
	// Accepts reports whether the bytes are in canonical form.
	Accepts func([]byte) bool
	// Words maps the prefix of each line that is long enough to be wrapped to its number of words. A prefix with 0
	// marks a line that is never a continuation of such a line. Words is nil for a binary file.
	Words map[string]int
}

// dash begins each signature line of a signed note. It is the only character of such a file outside ASCII.
const dash = "\u2014"

// encodings lists what the dash becomes when a program saves a file in another encoding.
var encodings = []struct{ dash, changed string }{
	{"\x97", "it was saved as Windows-1252 instead of UTF-8"},
	{"\xd1", "it was saved as Mac Roman instead of UTF-8"},
	{"\u00e2\u20ac\u201d", "it was read as Windows-1252 and saved as UTF-8"},
	{"?", "it was saved in an encoding other than UTF-8"},
	{"-", "it was saved in an encoding other than UTF-8"},
}

// Restore undoes the changes that an editor, a mail program or a text-mode transfer made to a file. It returns
// bytes that the form accepts, and a human-readable description of the changes. It returns b and "" if b is already
// in canonical form, or if no known change explains why it is not.
func (f Form) Restore(b []byte) (restored []byte, changed string) {
	if f.Accepts(b) {
		return b, ""
	}
	for _, e := range encodings {
		if f.Words == nil || bytes.Contains(b, []byte(dash)) || !bytes.Contains(b, []byte("\n"+e.dash+" ")) {
			continue
		}
		text, also := f.Restore(bytes.ReplaceAll(b, []byte("\n"+e.dash+" "), []byte("\n"+dash+" ")))
		if f.Accepts(text) {
			return text, strings.TrimSuffix(e.changed+", "+also, ", ")
		}
	}
	if text, changed, err := Lines(b); err == nil {
		if changed != "" && f.Accepts(text) {
			return text, changed
		}
		if whole := f.unwrap(string(text)); f.Accepts(whole) {
			return whole, "long lines were wrapped"
		}
	}
	return f.binary(b)
}

// binary undoes the damage done by treating a binary file as text. It tries each step alone and in combination.
func (f Form) binary(b []byte) (restored []byte, changed string) {
	type guess struct {
		bytes   []byte
		changed string
	}
	guesses := []guess{{bytes: b}}
	for _, step := range []struct {
		what string
		undo func([]byte) []byte
	}{
		{"a byte-order mark was added", func(b []byte) []byte { return bytes.TrimPrefix(b, []byte(mark)) }},
		{"a line end was added at the end", func(b []byte) []byte { return bytes.TrimSuffix(b, []byte("\r\n")) }},
		{"line ends were changed from LF to CR LF", func(b []byte) []byte {
			return bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
		}},
		{"a line end was added at the end", func(b []byte) []byte { return bytes.TrimSuffix(b, []byte("\n")) }},
	} {
		for _, g := range guesses {
			if before := step.undo(g.bytes); len(before) < len(g.bytes) {
				guesses = append(guesses, guess{before, strings.TrimPrefix(g.changed+", "+step.what, ", ")})
			}
		}
	}
	for _, g := range guesses[1:] {
		if f.Accepts(g.bytes) {
			return g.bytes, g.changed
		}
	}
	return b, ""
}

// unwrap rejoins wrapped lines. It inserts a space where the line still lacks words.
func (f Form) unwrap(text string) []byte {
	var b strings.Builder
	missing, open := 0, false // state of the line that is being rejoined
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		words, begins := 0, line == ""
		for beginning, n := range f.Words {
			if strings.HasPrefix(line+" ", beginning) {
				words, begins = n, true
			}
		}
		switch {
		case begins || !open:
			b.WriteString("\n" + line)
			missing, open = words, words > 0
		case missing > 0:
			b.WriteString(" " + line)
		default:
			b.WriteString(line)
		}
		missing -= len(strings.Fields(line))
	}
	return []byte(strings.TrimPrefix(b.String(), "\n") + "\n")
}

// Exact reads a file in which every byte matters, using the given function, which must be the only parser of that
// format. The error is a *ChangedError if a known change by another program explains why parsing failed.
func Exact[T any](path string, limitBytes int64, parse func([]byte) (T, error), words map[string]int) (value T,
	err error) {
	b, err := Read(path, limitBytes)
	if err != nil {
		return value, err
	}
	value, err = parse(b)
	if err == nil {
		return value, nil
	}
	f := Form{Words: words, Accepts: func(b []byte) bool { _, err := parse(b); return err == nil }}
	if _, changed := f.Restore(b); changed != "" {
		return value, &ChangedError{File: path, Changed: changed}
	}
	return value, fmt.Errorf("%s: %w", path, err)
}

// ChangedError reports that a file in which every byte matters was altered after it was written. The file counts as
// neither valid nor invalid until the original bytes are obtained.
type ChangedError struct {
	File    string // path of the changed file
	Changed string // the description from Restore
}

func (e *ChangedError) Error() string {
	return fmt.Sprintf("%s is not in its original form: %s. %s", e.File, e.Changed, Remedy)
}

// Remedy tells the user how to get the original bytes of a changed file.
const Remedy = "Every byte matters: fetch it again, or have it sent in an archive or as an attachment, " +
	"and turn off line-ending conversion"
