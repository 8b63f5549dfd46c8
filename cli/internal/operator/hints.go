package operator

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// noDirectory rejects the arguments of a command that takes its directory from --network.
func noDirectory(c *cobra.Command, args []string) error {
	return remedy.With(base.Exactly(0)(c, args), "give a network's directory with --network DIR")
}

// oneLedger requires the directory of a stopped replica or of a backup.
func oneLedger(c *cobra.Command, args []string) error {
	return remedy.With(base.Exactly(1)(c, args), `for a running network, use "lacre status"`)
}

// sayFolded is like App.Say, but wraps a long message at a terminal. A quoted command starts a new line, which is not
// wrapped.
func sayFolded(a *base.App, format string, args ...any) {
	const commandStart = `"lacre `
	text := escape.Sprintf(format, args...)
	if on := screen.Of(a.Err); on.Terminal && len(text) > on.Columns {
		prose, command, found := strings.Cut(text, " "+commandStart)
		text = on.Fold(prose)
		if found {
			text += "\n  " + commandStart + command
		}
	}
	a.Say("%s", escape.Block(text))
}
