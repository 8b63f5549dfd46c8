package base

import (
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	// nextLine starts a line that is aligned with the text after "lacre: ".
	nextLine   = "\n       "
	remedyLine = nextLine + "Remedy: "
)

// explain formats err for a terminal. The cause is followed by the error's own remedies, the remedy of its reason, and
// the remedy of the underlying failure of the operating system or the network.
func explain(err error) string {
	text := withOwnRemedies(err)

	if entry, ok := rpcerror.Lookup(reason.Of(err)); ok && !remedy.ReplacesGeneral(err) {
		text += nextLine + entry.Meaning + remedyLine + entry.Remedy
	}

	failure, advice := rootCause(err)
	if advice == "" {
		return text
	}
	if !strings.Contains(escape.Line(err.Error()), failure) {
		text += nextLine + redact.Text(failure)
	}
	return text + remedyLine + advice
}

// SayError prints an error that does not end the command.
func (a *App) SayError(err error) {
	a.Say("%s", escape.Block(withOwnRemedies(err)))
}

// withOwnRemedies returns the cause of err, and a line for each remedy that is attached to it. Text that only looks
// like a remedy gets no line, because it may come from an untrusted file or node.
func withOwnRemedies(err error) string {
	text, remedies := remedy.Split(err)
	text = filelimit.ShortenLines(redact.Text(text)) // a secret that was cut would not be recognised
	for _, advice := range remedies {
		text += remedyLine + advice
	}
	return redact.Text(text)
}

const unreachedRemedy = `check that the network is running: "lacre dev" continues a development network, ` +
	`"lacre doctor"` + nextLine +
	"checks every node. Check --server and --spki, and that this machine can reach the address. --timeout" + nextLine +
	"sets how long to wait."

// rootCause returns the failure of the operating system or the network that caused err, and its remedy. Either may be
// empty.
func rootCause(err error) (failure, advice string) {
	found, known := cause.Of(err)
	found = escape.Fields(found)
	switch {
	case !Unreached(err):
		return found.What, found.Remedy
	case !known:
		return "", unreachedRemedy
	case found.Lasting:
		return found.What, found.Remedy
	}
	return found.What, found.Remedy + "." + nextLine +
		`"lacre dev" continues a development network, and "lacre doctor" checks every node`
}
