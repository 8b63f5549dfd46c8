package daemon

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/platform/config"
)

// The exit codes of all services.
const (
	ExitOK       = 0
	ExitFailed   = 1 // the service could not start or continue; a restart may help
	ExitUsage    = 2 // the command line or the configuration is wrong
	ExitHungDisk = 3 // a write hung (rule R3) and the process exited; a restart may help
	ExitDataLoss = 4 // stored data is corrupt; a restart does not help
	ExitOldBuild = 5 // the network or the directory needs a newer build of this program
	ExitRetired  = 6 // the node has left the network: do not restart
)

// ExitCode describes an exit code for users.
type ExitCode struct {
	Code    int
	Meaning string
	Restart bool // whether a service manager should restart automatically
}

// ExitCodes lists all exit codes. The units in deploy/systemd restart accordingly.
var ExitCodes = []ExitCode{
	{ExitOK, "stopped by SIGTERM or SIGINT", false},
	{ExitFailed, "could not start or continue; see the log for the cause; a restart may help", true},
	{ExitUsage, "the command line or the configuration is wrong", false},
	{ExitHungDisk, "a write to the disk hung for 10 s (ledger only); restart, and check the disk", true},
	{ExitDataLoss, "DATA_LOSS: stored data is corrupt; a restart does not help until an operator has acted", false},
	{ExitOldBuild, "UNSUPPORTED_VERSION: install a newer build, and start it on the same directory", false},
	{ExitRetired, "the network continues without this replica (ledger only)", false},
}

// Help returns the manual of a service: what `lacre-SERVICE --help` prints, and a line for each configuration key. c is
// a pointer to the service's configuration.
func Help(service string, c any) string { return formatHelp(service, c, config.Overview(c)+"\n") }

// shortHelp returns the text that `lacre-SERVICE --help` prints.
func shortHelp(service string, c any) string { return formatHelp(service, c, "") }

// formatHelp returns a description from the configuration's About method, and how to run the service.
func formatHelp(service string, c any, keys string) string {
	var b strings.Builder
	if a, ok := c.(interface{ About() string }); ok {
		b.WriteString(a.About() + "\n\n")
	}
	fmt.Fprintf(&b, `Usage:
  lacre-%[1]s --config FILE

Flags:
  --config FILE  the configuration (YAML)
  --probe        exit with 0 if the running service is alive, otherwise with 1
  --version      print the version
  --help         print this text

Configuration:
%[2]s  "lacre init" writes this file for each node.
  "lacre config example %[1]s" prints one with a comment on every key.
  "lacre config validate %[1]s FILE" checks one.

Signals:
  SIGTERM, SIGINT  finish the requests in flight, then exit
  SIGHUP           reload other nodes' addresses, as any change to FILE does

Exit codes:
`, service, keys)
	for _, e := range ExitCodes {
		fmt.Fprintf(&b, "  %d  %s\n", e.Code, e.Meaning)
	}
	b.WriteString(`
Documentation:
  docs/operate/deploy.md, in packages below /usr/share/doc/lacre
  https://github.com/lacre-metrology/lacre
`)
	return b.String()
}
