package base

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// Nothing that others wrote draws on the screen of those who read a report, a
// hint or an error.
func TestOutputForPeopleIsPlain(t *testing.T) {
	const hostile = "up\x1b[1A, c1 \u009b2J, back\b\r, bidi \u202e, bytes \x9b\xff, end\x00\x7f\n"
	const shown = `up\u{1b}[1A, c1 \u{9b}2J, back\u{8}\u{d}, bidi \u{202e}, bytes \x9b\xff, end\u{0}\u{7f}` + "\n"
	var out, says bytes.Buffer
	a := &App{Out: &out, Err: &says}
	if err := a.Print(nil, hostile); err != nil {
		t.Fatal(err)
	}
	a.Say("%s", escape.Block(hostile))
	Finish(&says, errors.New(hostile))
	if out.String() != shown {
		t.Errorf("stdout has %q, want %q", out.String(), shown)
	}
	if want := shown + "\nlacre: " + escape.Line(shown) + "\n"; !strings.HasPrefix(says.String(), want) {
		t.Errorf("stderr has %q, want %q first", says.String(), want)
	}
	for _, same := range []string{"", "two\tcolumns\nand µ, —, ≤, ü\n"} {
		if got := Plain(same); got != same {
			t.Errorf("%q became %q", same, got)
		}
	}
}

func TestAMessageKeepsUsersTextOnItsLine(t *testing.T) {
	var says bytes.Buffer
	a := &App{Err: &says}
	a.Say("%s: %v", "e\nf", errors.Join(errors.New("open a\nb"), errors.New("and more")))
	a.Finish(&says, errors.New("open c\nd"))
	const want = `e\u{a}f: open a\u{a}b` + "\n  and more\n" + `lacre: open c\u{a}d` + "\n"
	if says.String() != want {
		t.Errorf("got %q, want %q", says.String(), want)
	}
}

// Writers that buffer cut a text anywhere.
func TestPlainWriterKeepsCharactersWhole(t *testing.T) {
	const text = "speed,µs,°C\n\x1b[2Jred\n"
	for cut := range len(text) {
		var out strings.Builder
		w := &PlainWriter{Out: &out}
		for _, part := range []string{text[:cut], text[cut:]} {
			if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if out.String() != Plain(text) {
			t.Errorf("cut after %d bytes: %q", cut, out.String())
		}
	}
}
