//go:build unix

package screen

import (
	"io"
	"strings"
	"testing"

	"github.com/creack/pty"
)

func TestOnlyACapableTerminalIsCleared(t *testing.T) {
	display, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer display.Close()
	defer terminal.Close()
	t.Setenv(NoColourVariable, "1") // it concerns only colours

	for name, test := range map[string]struct {
		out         io.Writer
		term, tab   string
		wantEscapes bool
	}{
		"xterm":             {out: terminal, term: "xterm", wantEscapes: true},
		"Windows Terminal":  {out: terminal, tab: "1", wantEscapes: true},
		"a Windows console": {out: terminal},
		"a dumb terminal":   {out: terminal, term: "dumb"},
		"no terminal":       {out: io.Discard, term: "xterm"},
	} {
		t.Setenv("TERM", test.term)
		t.Setenv("WT_SESSION", test.tab)
		if got := Of(test.out).Clear(); strings.Contains(got, "\x1b") != test.wantEscapes {
			t.Errorf("%s is cleared with %q", name, got)
		}
	}
}
