package escape

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"testing"
)

func TestEachMediumKeepsItsOwnCharacters(t *testing.T) {
	const text = "é\n\t\u00a0\x1b\u202e\xff"
	for _, c := range []struct{ got, want string }{
		{Line(text), `é\u{a}\u{9}\u{a0}\u{1b}\u{202e}\xff`},
		{Lines(text), "é\n\t" + `\u{a0}\u{1b}\u{202e}\xff`},
		{Controls(text), `é\u{a}` + "\t\u00a0" + `\u{1b}\u{202e}\xff`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

func TestOnlyTheFormatAndBlocksBeginLines(t *testing.T) {
	joined := errors.Join(errors.New("b"), errors.New("c"))
	got := Sprintf("%-*s|%v|%q|%.1f|%x\n%s", 3, "a\n", joined, "d\n", 1.25, []byte{10}, Block("e\nf"))
	if want := `a\u{a} |b` + "\n  c" + `|"d\n"|1.2|0a` + "\ne\nf"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnErrorKeepsOnlyTheLinesOfItsLayout(t *testing.T) {
	missing := &fs.PathError{Op: "open", Path: "a\nb", Err: fs.ErrNotExist}
	joined := errors.Join(errors.New("c\nd"), errors.New("e"))
	const shownMissing, shownJoined = `open a\u{a}b: file does not exist`, `c\u{a}d` + "\ne"
	for want, err := range map[string]error{
		shownMissing:                        missing,
		shownMissing + "\n" + shownJoined:   errors.Join(missing, joined),
		`f\u{a}: ` + shownJoined + `\u{a}g`: fmt.Errorf("%s: %w%s", "f\n", joined, "\ng"),
		shownJoined + `\u{a}` + ": h":       fmt.Errorf("%w%s: %w", joined, "\n", errors.New("h")),
		`c\u{a}d\u{a}e`:                     errors.New(joined.Error()),
		`i\u{a}: j` + "\n  k":               fmt.Errorf("%s: %w", "i\n", LaidOut(errors.New("j\n  k"))),
	} {
		if got := Error(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFieldsEscapesACopy(t *testing.T) {
	type name string
	type report struct {
		Name   name
		List   []string
		Pair   [2]string
		ByKey  map[string]any
		Inner  *report
		Bytes  []byte
		hidden string
	}
	build := func(text string) *report {
		return &report{Name: name(text), List: []string{"", text}, Pair: [2]string{text},
			ByKey: map[string]any{text: text, "nil": nil}, Inner: &report{Name: name(text)}, Bytes: []byte("\n"),
			hidden: "\n"}
	}
	original := build("a\nb")
	if got, want := Fields(original), build(`a\u{a}b`); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if !reflect.DeepEqual(original, build("a\nb")) {
		t.Errorf("the original became %+v", original)
	}

	cycle := build("plain")
	cycle.Inner = cycle
	if Fields(cycle) != cycle {
		t.Error("a value that needs no escaping was copied")
	}
}

func FuzzTextStaysText(f *testing.F) {
	for _, seed := range []string{"", "µs <a>", "a\r\nb\x7f\u009b\u202e\u2028", "\U000e0001\\\u200f\"", "\xff\ufffd"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if line := Line(text); strings.ContainsFunc(line, IsControl) || Line(line) != line {
			t.Errorf("%q becomes the line %q", text, line)
		}
		var encoded bytes.Buffer
		var decoded string
		if err := errors.Join(NewEncoder(&encoded).Encode(text), json.Unmarshal(encoded.Bytes(),
			&decoded)); err != nil {
			t.Fatal(err)
		}
		if decoded != string([]rune(text)) || bytes.ContainsFunc(bytes.TrimSpace(encoded.Bytes()), IsControl) {
			t.Errorf("%q becomes the JSON %q", text, encoded.Bytes())
		}
	})
}
