package command

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// unixOnly lists the commands that start nodes or write a replica's data. A replica renames and removes files that are
// open, and its supervisor stops it with signals. Windows supports neither.
var unixOnly = []string{
	"lacre demo", "lacre dev", "lacre attack run",
	"lacre bench", "lacre bench age", "lacre bench audit", "lacre bench endorsers", "lacre bench feed",
	"lacre bench grid", "lacre bench overload",
	"lacre ledger backup", "lacre ledger join", "lacre ledger restore", "lacre recovery apply", "lacre recovery lock",
	"lacre network backup", "lacre network restore",
}

// checkSystem returns an error if c cannot run on the operating system goos.
func checkSystem(c *cobra.Command, goos string) error {
	path := c.CommandPath()
	needsUnix := slices.Contains(unixOnly, path) || path == "lacre bench plan" && c.Flags().Changed("check")
	if goos != "windows" || !needsUnix {
		return nil
	}
	return fmt.Errorf("%q runs nodes or writes their data, which is not supported on Windows; run the Linux build of "+
		"lacre in WSL, which \"wsl --install\" sets up", path)
}
