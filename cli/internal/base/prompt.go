package base

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/term"
)

// maxAnswerBytes bounds an answer, because the standard input may be endless.
const maxAnswerBytes = 64 << 10

// windowsSignalDelay is how long a prompt waits for the signal that may follow the end of a Windows console's input.
const windowsSignalDelay = 500 * time.Millisecond

// OnTerminal reports whether the command runs interactively.
func (a *App) OnTerminal() bool {
	in, ok := a.In.(*os.File)
	return ok && term.IsTerminal(int(in.Fd()))
}

// Ask prints prompt to stderr, and returns the next line of the standard input without surrounding white space. The
// last line needs no newline, and every answer after it is empty.
//
// If the user interrupts the command, Ask returns [context.Canceled] at once, and so does every later prompt.
func (a *App) Ask(prompt string) (string, error) {
	a.showPrompt(prompt)
	line, err := a.awaitLine()
	if err != nil && !strings.HasSuffix(prompt, "\n") {
		a.showPrompt("\n") // the user did not end the prompt's line
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimSpace(line), nil
}

// AskYes is like Ask, but reports whether the answer is the word "yes", in upper or lower case.
func (a *App) AskYes(prompt string) (bool, error) {
	answer, err := a.Ask(prompt)
	if err != nil {
		return false, err
	}
	return strings.EqualFold(answer, "yes"), nil
}

// askPassphrase is like Ask, but needs a terminal, hides the answer and keeps its spaces.
//
// It does not use [term.ReadPassword], which cannot be cancelled. Abandoned in a goroutine, that function could turn
// the echo off after this one has restored it.
func (a *App) askPassphrase(prompt string) (string, error) {
	in, ok := a.In.(*os.File)
	if !ok || !a.OnTerminal() {
		return "", Usage("no terminal on which to ask for the %s: give --passphrase-file FILE", prompt)
	}
	fd := int(in.Fd())
	settings, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("cannot read the terminal's settings: %w", err)
	}
	if err := disableEcho(fd); err != nil {
		return "", fmt.Errorf("cannot turn off the terminal's echo: %w", err)
	}
	defer term.Restore(fd, settings) //nolint:errcheck // it fails only if the terminal is gone.

	a.showPrompt(prompt + ": ")
	line, err := a.awaitLine()
	a.showPrompt("\n") // the terminal did not echo the user's newline
	if errors.Is(err, io.EOF) {
		return "", Usage("the input ended before a passphrase was entered")
	}
	if err != nil {
		return "", err
	}
	return typedPassphrase(line), nil
}

// typedPassphrase applies the backspaces in line and drops its carriage returns. [term.ReadPassword] does the same,
// and existing keys were encrypted with what it returned.
func typedPassphrase(line string) string {
	var passphrase []byte
	for _, b := range []byte(line) {
		switch b {
		case '\r':
		case '\b':
			if len(passphrase) > 0 {
				passphrase = passphrase[:len(passphrase)-1]
			}
		default:
			passphrase = append(passphrase, b)
		}
	}
	return string(passphrase)
}

func (a *App) showPrompt(text string) {
	io.WriteString(a.Err, Plain(text)) //nolint:errcheck // the answer is still read.
}

// awaitLine is like readLine on the standard input, but returns [context.Canceled] once the command is interrupted.
func (a *App) awaitLine() (string, error) {
	if a.isInterrupted() {
		return "", context.Canceled
	}

	// There is no portable way to cancel a read, so an interruption abandons this goroutine. It cannot take the answer
	// to a later prompt, because the check above stops every later prompt.
	var line string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		line, err = readLine(a.In)
	}()
	select {
	case <-a.Interrupted:
		return "", context.Canceled
	case <-done:
	}

	// On a Windows console, Ctrl-C also ends the read, possibly before the signal arrives.
	if runtime.GOOS == "windows" && err != nil && a.OnTerminal() {
		select {
		case <-a.Interrupted:
		case <-time.After(windowsSignalDelay):
		}
	}
	if a.isInterrupted() { // an interruption overrides an answer that arrived with it
		return "", context.Canceled
	}
	return line, err
}

func (a *App) isInterrupted() bool {
	select {
	case <-a.Interrupted:
		return true
	default:
		return false
	}
}

// readLine returns the next line without its newline. If the input ends first, readLine returns the partial line and
// [io.EOF]. It reads one byte at a time, because the bytes after the line may answer the next prompt.
func readLine(in io.Reader) (string, error) {
	var line []byte
	var next [1]byte
	for len(line) < maxAnswerBytes {
		if _, err := io.ReadFull(in, next[:]); err != nil {
			return string(line), err
		}
		if next[0] == '\n' {
			return string(line), nil
		}
		line = append(line, next[0])
	}
	return "", fmt.Errorf("the answer is too long: its line does not end within %d bytes", maxAnswerBytes)
}
