package histories

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
)

var (
	prompt  = regexp.MustCompile(`type (yes|the fingerprint)[^\n]*\n`)
	readOut = regexp.MustCompile(`fingerprint ([0-9 ]{47})\n`)
)

// An officer reads a command's output, and answers its prompts.
type officer struct {
	fingerprint string // as the drafter read it out
	keyboard    io.Writer
	screen      bytes.Buffer
	answered    int
}

func (o *officer) Write(p []byte) (int, error) {
	o.screen.Write(p)
	for _, question := range prompt.FindAllStringSubmatch(o.screen.String(), -1)[o.answered:] {
		answer := o.fingerprint
		if question[1] == "yes" {
			answer = "yes"
		}
		_, _ = fmt.Fprintln(o.keyboard, answer) // the command may have been killed
		o.answered++
	}
	return len(p), nil
}

// converse runs a command and returns its output. The prompts of a command with a shared folder depend on how far
// earlier runs got, so an officer answers them. Any other command gets input as one line.
func converse(c *exec.Cmd, input string) ([]byte, error) {
	if !strings.Contains(c.String(), " --folder ") {
		c.Stdin = strings.NewReader(input + "\n")
		return c.CombinedOutput()
	}
	keyboard, err := c.StdinPipe()
	if err != nil {
		return nil, err
	}
	o := &officer{fingerprint: input, keyboard: keyboard}
	c.Stdout = o
	c.Stderr = o
	err = c.Run()
	return o.screen.Bytes(), err
}
