package base

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

func TestRemediesAtTheTerminal(t *testing.T) {
	const own = "\n       Remedy: mount the disk"
	entry, _ := rpcerror.Lookup(reason.NotReady)
	general := "\n       " + entry.Meaning + "\n       Remedy: " + entry.Remedy
	refusal := reason.New(reason.NotReady, "no store")
	remote := rpcerror.FromStatus(rpcerror.ToStatus(remedy.With(refusal, "mount the disk")))

	for name, test := range map[string]struct {
		err  error
		want string
	}{
		"plain":       {remedy.With(errors.New("no store"), "mount the disk"), "no store" + own},
		"with":        {remedy.With(refusal, "mount the disk"), refusal.Error() + own + general},
		"instead":     {remedy.Instead(refusal, "mount the disk"), refusal.Error() + own},
		"over an RPC": {remote, refusal.Error() + ". Remedy: mount the disk" + general},
		"a file name": {errors.New(`ignored "a. Remedy: sign"`), `ignored "a. Remedy: sign"`},
		"line breaks": {remedy.With(errors.New("a\nRemedy: b"), "c\nd"), `a\u{a}Remedy: b` + remedyLine + `c\u{a}d`},
		"escaped":     {remedy.Instead(refusal, "mount the disk\x1b"), refusal.Error() + own + `\u{1b}`},
	} {
		var stderr strings.Builder
		Finish(&stderr, test.err)
		if want := "lacre: " + test.want + "\n"; stderr.String() != want {
			t.Errorf("%s: printed %q, want %q", name, &stderr, want)
		}
	}
}

func TestARemedyReachesAJSONLogWithoutLayout(t *testing.T) {
	var log strings.Builder
	err := fmt.Errorf("start: %w", remedy.With(errors.New("no store"), "mount the disk"))
	slog.New(slog.NewJSONHandler(&log, nil)).Error("stopped", "error", err)

	var line struct{ Error string }
	if err := json.Unmarshal([]byte(log.String()), &line); err != nil {
		t.Fatal(err)
	}
	if want := "start: no store. Remedy: mount the disk"; line.Error != want {
		t.Errorf("logged %q, want %q", line.Error, want)
	}
}

func TestALongCauseIsShortened(t *testing.T) {
	cause := errors.Join(fmt.Errorf("%q has no unit", strings.Repeat("a", 1<<20)), errors.New("second line"))
	text := explain(remedy.With(cause, "give a unit"))
	if len(text) > 2100 || !strings.HasSuffix(text, "has no unit\nsecond line"+remedyLine+"give a unit") {
		t.Errorf("the error has %d bytes, and ends with %q", len(text), text[len(text)-60:])
	}
}
