package shell

import (
	"os/exec"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// A shell reads what Quoted writes as one word, the one that was given.
func TestQuotedIsOneWordForAShell(t *testing.T) {
	testshort.StartsProcesses(t)
	for _, word := range []string{"/tmp/network", "", "a b", "it's", `$HOME "x" \n`, "*", "~", "a;b", "ü", "'",
		"-x", "a\nb", "-\x1b1%s\\'\"$(a)`b`\u202e\xff\t"} {
		if quoted := Quoted(word); escape.Line(quoted) != quoted {
			t.Errorf("%q cannot be displayed", quoted)
		}
		got, err := exec.Command("sh", "-c", "printf '<%s>' "+Quoted(word)).Output()
		if want := "<" + word + ">"; err != nil || string(got) != want {
			t.Errorf("sh reads %s as %q (%v), want %q", Quoted(word), got, err, want)
		}
	}
}

func TestAFinalNewlineIsKept(t *testing.T) {
	if got, want := Quoted("a\n\n"), `"$(printf 'a')"$'\n\n'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAPathIsNoFlag(t *testing.T) {
	for name, want := range map[string]string{"a-b": "a-b", "--key=x": "./--key=x", "-a b": "'./-a b'", "-": "-"} {
		if got := Path(name); got != want {
			t.Errorf("%q becomes %s, want %s", name, got, want)
		}
	}
}
