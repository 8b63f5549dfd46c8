package command

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// instead has the advice for commands that users guess, such as the list of a noun that has nothing to list.
var instead = map[string]string{
	"audit list":          `"lacre audit" lists the findings`,
	"audit show":          `"lacre audit report" writes a report`,
	"bench list":          `"lacre bench --help" lists the benchmarks`,
	"bench show":          `"lacre bench table FILE..." shows saved reports`,
	"check":               `use "lacre receipt verify FILE" for a measurement or a bill`,
	"completeness list":   `"lacre meter silence" lists the meters that may lack measurements`,
	"dev list":            `"lacre node list" lists the nodes`,
	"dev show":            `"lacre status" shows which nodes answer`,
	"dev stop":            `Ctrl-C stops the network; with --processes, "lacre dev kill NODE" kills one node`,
	"health":              `use "lacre status" or "lacre doctor"`,
	"key list":            `keys are files; use "lacre key show FILE", or "lacre trust show" for the network's keys`,
	"ledger list":         `use "lacre status" for the replicas, or "lacre receipt list METER" for measurements`,
	"meter suspend":       `use "lacre meter status suspend METER"`,
	"module approve":      `use "lacre approval draft"`,
	"monitor list":        `"lacre monitor --once" lists the findings`,
	"monitor show":        `"lacre monitor --once" lists the findings`,
	"network change list": `use "lacre statement list" for drafts, or "lacre trust list" for past changes`,
	"network expire show": `"lacre network expire list" shows every decision`,
	"ocmf list":           `use "lacre meter list" for stations, or "lacre ocmf show FILE" for the records in a file`,
	"recovery list":       `"lacre trust list" lists the changes of signers`,
	"recovery show":       `"lacre statement show FILE" shows the draft of a recovery`,
}

// explainGuess replaces err, with which c rejected its command line, if there is advice for the verb that was given.
func explainGuess(c *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	verb := c.Flags().Arg(0)
	if advice := adviseOn(c, verb); advice != nil {
		return advice
	}
	// The error may be about a flag of the intended subcommand, or about the number of arguments.
	rejected := verb != "" && c.ValidateArgs(c.Flags().Args()) != nil
	if rejected && len(base.SimilarCommands(c, verb)) > 0 {
		return base.UnknownCommand(c, verb)
	}
	return err
}

// adviseOn returns an error that names the commands to use instead of a verb that c lacks, or nil if there are none.
func adviseOn(c *cobra.Command, verb string) error {
	if advice := adviceFor(c, verb); advice != "" {
		return base.Usage("%s has no command %q: %s", c.CommandPath(), verb, advice)
	}
	if paths := findVerb(c, verb); len(paths) > 0 {
		return escape.LaidOut(base.Usage("%s has no command %q; did you mean:\n  %s", c.CommandPath(), verb,
			strings.Join(paths, "\n  ")))
	}
	return nil
}

// adviceFor returns the advice for a verb that group lacks, or "".
func adviceFor(group *cobra.Command, verb string) string {
	return instead[strings.TrimPrefix(group.CommandPath()+" "+verb, "lacre ")]
}

// findVerb returns the paths of the visible commands named verb, two levels below group.
func findVerb(group *cobra.Command, verb string) []string {
	var paths []string
	for _, noun := range group.Commands() {
		for _, c := range noun.Commands() {
			if c.Name() == verb && !c.Hidden {
				paths = append(paths, c.CommandPath())
			}
		}
	}
	return paths
}
