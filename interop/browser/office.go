package browser

import (
	"bufio"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// Start runs a command of lacre until the tests end or stop is called. It returns what the command prints before the
// line "ready".
func Start(t testing.TB, arguments ...string) (_ string, stop func()) {
	t.Helper()
	p, err := launch("lacre", arguments...)
	if err != nil {
		t.Fatal(err)
	}
	var printed strings.Builder
	for lines := bufio.NewScanner(p.out); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "ready") {
			go func() { _, _ = io.Copy(io.Discard, p.out) }()
			return printed.String(), p.stop
		}
		printed.WriteString(lines.Text() + "\n")
	}
	<-p.Done()
	t.Fatalf("lacre %s ended:\n%s", arguments[0], p.complaints())
	return "", nil
}

// Leave runs steps that lead to another document, such as a click on a link, and waits until it has loaded.
func (p *Page) Leave(steps ...Step) {
	p.t.Helper()
	Value[bool](p, `window.left = true`)
	p.Do(steps...)
	p.Await(`!window.left`)
}

// Await waits until a JavaScript condition holds in a loaded document. It tolerates navigation meanwhile.
func (p *Page) Await(condition string) {
	p.t.Helper()
	for {
		holds, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`new Promise((tell) => setTimeout(() =>
			tell(document.readyState == "complete" && !!(`+condition+`)), 50))`, chromedp.EvalAwaitPromise))
		if err == nil && holds {
			return
		}
		if p.ctx.Err() != nil {
			p.fail(p.ctx.Err())
		}
	}
}

// RemoveAtEnd removes a folder after the programs that are started later have stopped.
func RemoveAtEnd(folder string) {
	running.stops = append(running.stops, func() { _ = os.RemoveAll(folder) })
}
