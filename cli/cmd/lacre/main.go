// Command lacre is the command line of Lacre. It runs a development network, manages approvals and meters, verifies
// receipts and audits ledgers. `lacre help` lists the commands.
package main

import (
	"fmt"
	"log"
	"os"
	"sync"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/platform/durable"
)

func main() {
	memlimit.Apply()
	durable.AllowUnsyncedDirs(warnUnsynced)
	os.Exit(command.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

var unsyncedWarning sync.Once

func warnUnsynced(dir string) {
	unsyncedWarning.Do(func() {
		// The standard logger's writer is stderr, or its queue in a long-running command.
		_, _ = fmt.Fprintf(log.Writer(), "warning: the file system of %q cannot flush a directory, so a power cut "+
			"can lose new files; keep keys on a local disk\n", dir)
	})
}
