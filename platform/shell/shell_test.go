package shell

import (
	"os/exec"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// A shell reads what Quoted writes as one word, the one that was given.
func TestQuotedIsOneWordForAShell(t *testing.T) {
	testshort.StartsProcesses(t)
	for _, word := range []string{"/tmp/network", "", "a b", "it's", `$HOME "x" \n`, "*", "~", "a;b", "ü", "'", "-x", "a\nb"} {
		got, err := exec.Command("sh", "-c", "printf '<%s>' "+Quoted(word)).Output()
		if want := "<" + word + ">"; err != nil || string(got) != want {
			t.Errorf("sh reads %s as %q (%v), want %q", Quoted(word), got, err, want)
		}
	}
}
