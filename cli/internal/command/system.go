package command

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// unixOnly lists the commands that start nodes or write a replica's data. A replica renames and removes files that are
// open, and its supervisor stops it with signals. Windows supports neither.
var unixOnly = []string{
	"lacre demo", "lacre dev", "lacre dev kill", "lacre dev start", "lacre dev node", "lacre attack run",
	"lacre bench age",
	"lacre ledger backup", "lacre ledger join", "lacre ledger restore", "lacre recovery apply", "lacre recovery lock",
	"lacre network backup", "lacre network restore",
}

// linuxOnly lists the commands that start nodes and read their use of resources from /proc.
var linuxOnly = []string{
	"lacre bench", "lacre bench audit", "lacre bench endorsers", "lacre bench feed", "lacre bench grid",
	"lacre bench overload",
}

// checkSystem returns an error if c cannot run on the operating system goos.
func checkSystem(c *cobra.Command, goos string) error {
	path := c.CommandPath()
	needsLinux := slices.Contains(linuxOnly, path) || path == "lacre bench plan" && c.Flags().Changed("check")
	needsUnix := needsLinux || slices.Contains(unixOnly, path)
	switch {
	case needsUnix && goos == "windows":
		return fmt.Errorf("%q runs nodes or writes their data, which is not supported on Windows; run the Linux build "+
			"of lacre in WSL, which \"wsl --install\" sets up", path)
	case needsLinux && goos != "linux":
		return fmt.Errorf("%q measures processes through /proc, which only Linux has; run it on a Linux machine, "+
			"or in a virtual one", path)
	}
	return nil
}
