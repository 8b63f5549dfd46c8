package histories

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"sync"
)

var (
	prompt  = regexp.MustCompile(`(will be signed for|type the fingerprint)[^\n]*\n`)
	readOut = regexp.MustCompile(`fingerprint ([0-9 ]{47})\n`)
)

// noAnswer is the input of an officer who signs nothing.
const noAnswer = " "

// An officer reads a command's output, and answers its prompts.
type officer struct {
	input string // a digest or a fingerprint, as the drafter read it out
	// converses is set for a command with a shared folder, whose prompts depend on how far earlier runs got. Any other
	// command gets the input as one line.
	converses bool
	// hesitate, if not nil, is called before the first prompt of such a command is answered.
	hesitate func()

	mu        sync.Mutex
	keyboard  io.Writer
	screen    bytes.Buffer
	answered  int
	patience  int // outputs until interrupt is called
	interrupt func()
}

// sitAt gives the officer the standard input of a command that is about to start.
func (o *officer) sitAt(keyboard io.WriteCloser) {
	o.keyboard = keyboard
	if !o.converses {
		_, _ = fmt.Fprintln(keyboard, o.input) // the line fits into a pipe
		_ = keyboard.Close()
	}
}

// interruptAt makes the officer call interrupt at the command's nth output.
func (o *officer) interruptAt(n int, interrupt func()) {
	o.patience = n
	o.interrupt = interrupt
}

func (o *officer) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.screen.Write(p)
	if o.patience--; o.patience == 0 {
		o.interrupt()
	}
	if !o.converses {
		return len(p), nil
	}
	for _, question := range prompt.FindAllStringSubmatch(o.screen.String(), -1)[o.answered:] {
		if o.answered == 0 && o.hesitate != nil {
			o.hesitate()
		}
		if question[1] == "type the fingerprint" { // a flag has answered the other question
			_, _ = fmt.Fprintln(o.keyboard, o.input) // the command may have been killed
		}
		o.answered++
	}
	return len(p), nil
}
