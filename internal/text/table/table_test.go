package table

import (
	"errors"
	"io"
	"testing"
)

func TestOnlyVerbatimCellsMayBeginLikeAFormula(t *testing.T) {
	type kind string
	got := Format([]string{"=a", "b"}, [][]any{
		{"-1", Verbatim("-1.5"), kind("@A1"), 7, true},
		{"a,\"b\"", "one\r\ntwo", Guard("+1"), "\tx", ""},
	})
	if want := "'=a,b\n'-1,-1.5,'@A1,7,true\n\"a,\"\"b\"\"\",one two,'+1,'\tx,\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoSeparatorUncoversAFormula(t *testing.T) {
	for text, want := range map[string]string{
		"km 2;=1+1":     `"km 2;'=1+1"`,
		"a\t \"@b":      "\"a\t \"\"'@b\"",
		"a; b":          "a; b",
		" a":            `" a"`,
		"\x1b[2J\u202e": `\u{1b}[2J\u{202e}`,
	} {
		if got := Format(nil, [][]any{{text}}); got != want+"\n" {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
		if guarded := Guard(text); Guard(guarded) != guarded || Unguard(guarded) != Cell(text) {
			t.Errorf("%q is guarded as %q, and read back as %q", text, guarded, Unguard(guarded))
		}
	}
}

func TestFlushReportsAFailedWrite(t *testing.T) {
	r, w := io.Pipe()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if err := NewCSV(w, "a").Flush(); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, want %v", err, io.ErrClosedPipe)
	}
}

func TestTextAlignsAllButTheLastCell(t *testing.T) {
	for right, want := range map[bool]string{
		false: "a    São  z\nccc  d    yy\n",
		true:  "    a  Sãoz\n  ccc    dyy\n",
	} {
		text := Text{Right: right}
		text.Row("a", "São", "z")
		text.Row("ccc", "d", "yy")
		if got := text.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
