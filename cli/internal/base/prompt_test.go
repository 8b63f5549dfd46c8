package base

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

// One line is read, and nothing of the next answer.
func TestOnlyYesIsYes(t *testing.T) {
	for line, want := range map[string]bool{"yes": true, "YES \r": true, "y": false, "": false, "no": false} {
		typed := line + "\nrest"
		in := strings.NewReader(typed)
		yes, err := answering(in).AskYes("? ")
		rest, _ := io.ReadAll(in)
		if yes != want || err != nil || string(rest) != "rest" {
			t.Errorf("%q is yes: %v, %v; %q is left", typed, yes, err, rest)
		}
	}
	if yes, err := answering(strings.NewReader("")).AskYes("? "); yes || err != nil {
		t.Errorf("no answer is yes: %v, %v", yes, err)
	}
}

func answering(in io.Reader) *App { return &App{In: in, Err: io.Discard} }

func TestConsecutivePromptsGetOneLineEach(t *testing.T) {
	a := answering(strings.NewReader("first\n 12345 67890 \r\nno newline"))
	for _, want := range []string{"first", "12345 67890", "no newline"} {
		if got, err := a.AskDigest("", "digest"); got != want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	if _, err := a.AskDigest("", "digest"); !errors.Is(err, ErrNoDigest) {
		t.Errorf("at the end of the input: got %v, want %v", err, ErrNoDigest)
	}
}

func TestAnIncompleteAnswerIsAnError(t *testing.T) {
	for name, rest := range map[string]io.Reader{
		"failed read": iotest.ErrReader(io.ErrClosedPipe),
		"long line":   strings.NewReader(strings.Repeat(" ", maxAnswerBytes)),
	} {
		a := answering(io.MultiReader(strings.NewReader("yes"), rest))
		if yes, err := a.AskYes("? "); yes || err == nil {
			t.Errorf("%s: got %v, %v, want an error", name, yes, err)
		}
	}
}

func TestAnInterruptionCancelsThisPromptAndTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		interrupted := make(chan struct{})
		a := answering(in)
		a.Interrupted = interrupted
		go func() {
			io.WriteString(keyboard, "yes")
			synctest.Wait()
			close(interrupted)
		}()
		for range 2 {
			if yes, err := a.AskYes("? "); yes || Finish(io.Discard, err) != ExitInterrupted {
				t.Errorf("got %v, %v, want an interruption", yes, err)
			}
		}
	})
}

func TestTypedPassphrase(t *testing.T) {
	for line, want := range map[string]string{"  a b  ": "  a b  ", "ab\r": "ab", "\bax\bb": "ab", "ç\xff": "ç\xff"} {
		if got := typedPassphrase(line); got != want {
			t.Errorf("%q gives %q, want %q", line, got, want)
		}
	}
}
