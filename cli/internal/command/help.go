package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
)

// shortHelpExamples is the number of examples that --help shows.
const shortHelpExamples = 3

// maxTermWidth bounds the first column of a list of flags or commands. A longer term gets a line to itself.
const maxTermWidth = 24

// newHelp returns the command "lacre help", which prints the full help. The flag --help prints the short one.
func newHelp() *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Short:   "Print the full help of a command",
		Example: "  lacre help receipt verify",
		ValidArgsFunction: func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
			var names []string
			parent, _, _ := c.Root().Find(args)
			for _, child := range parent.Commands() {
				if !child.Hidden && strings.HasPrefix(child.Name(), begun) {
					names = append(names, child.Name())
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			topic, unknown, err := c.Root().Find(args)
			if err != nil {
				return err
			}
			c.Print(fullHelp(topic))
			if topic.HasSubCommands() && len(unknown) > 0 { // last, or the help would scroll it off the screen
				problem := cmp.Or(adviseOn(topic, unknown[0]), base.UnknownCommand(topic, unknown[0]))
				c.PrintErrf("\nwarning: %s\n", base.Plain(problem.Error()))
			}
			return nil
		},
	}
}

// shortHelp returns the help that fits on a screen. It has the first paragraph of the description and the first
// examples, and gives only the names of rare flags and commands.
func shortHelp(c *cobra.Command) string {
	if c.IsAdditionalHelpTopicCommand() {
		return fullHelp(c)
	}
	description, _, _ := strings.Cut(cmp.Or(c.Long, c.Short), "\n\n")
	examples := strings.Split(c.Example, "\n")
	examples = examples[:min(len(examples), shortHelpExamples)]
	page := helpPage{command: c, short: true}
	more := "lacre help" + strings.TrimPrefix(c.CommandPath(), "lacre")
	return page.format(description, strings.Join(examples, "\n"), fmt.Sprintf("Run %q for the full help.", more))
}

// fullHelp returns all of a command's help, which is also its manual page.
func fullHelp(c *cobra.Command) string {
	if c.IsAdditionalHelpTopicCommand() {
		return strings.TrimSpace(c.Long) + "\n"
	}
	page := helpPage{command: c}
	return page.format(cmp.Or(c.Long, c.Short), c.Example,
		`"lacre notation" shows how times, durations, digests and addresses are written.`)
}

// A helpPage collects the sections of a command's help.
type helpPage struct {
	command  *cobra.Command
	short    bool
	sections []string
}

// A helpEntry describes a flag or a subcommand.
type helpEntry struct {
	name, term, text string
	rare             bool
}

func (p *helpPage) format(description, examples, footer string) string {
	c := p.command
	p.sections = append(p.sections, strings.TrimSpace(description))
	if c.HasParent() || !p.short {
		p.addUsage()
		if examples != "" {
			p.sections = append(p.sections, "Examples:\n"+examples)
		}
	}
	for _, group := range c.Groups() {
		p.addList(group.Title, commandEntries(c, group.ID))
	}
	if c.HasParent() {
		p.addList("Commands:", commandEntries(c, ""))
	} else {
		p.addList("Help:", commandEntries(c, ""))
	}
	p.addList("Flags:", flagEntries(c))
	return strings.Join(append(p.sections, footer), "\n\n") + "\n"
}

func (p *helpPage) addUsage() {
	c := p.command
	usage := "Usage:"
	if !c.HasSubCommands() || len(flagEntries(c)) > 0 {
		usage += "\n" + screen.Wrap("  ", c.UseLine(), screen.Columns)
	}
	if c.HasSubCommands() {
		usage += "\n  " + c.CommandPath() + " COMMAND"
	}
	p.sections = append(p.sections, usage)
	if len(c.Aliases) > 0 && !p.short {
		p.sections = append(p.sections, "Aliases:\n  "+c.NameAndAliases())
	}
}

func (p *helpPage) addList(title string, entries []helpEntry) {
	if len(entries) == 0 {
		return
	}
	var described []helpEntry
	var named []string
	width := 0
	for _, entry := range entries {
		if p.short && entry.rare {
			named = append(named, entry.name)
			continue
		}
		described = append(described, entry)
		if len(entry.term) <= maxTermWidth {
			width = max(width, len(entry.term))
		}
	}
	if len(described) == 0 {
		p.sections = append(p.sections, screen.Wrap(title+" ", strings.Join(named, ", "), screen.Columns))
		return
	}
	lines := []string{title}
	for _, entry := range described {
		if len(entry.term) > width {
			lines = append(lines, "  "+entry.term)
			entry.term = ""
		}
		lines = append(lines, screen.Wrap(fmt.Sprintf("  %-*s  ", width, entry.term), entry.text, screen.Columns))
	}
	if len(named) > 0 {
		lines = append(lines, screen.Wrap("  Also: ", strings.Join(named, ", "), screen.Columns))
	}
	p.sections = append(p.sections, strings.Join(lines, "\n"))
}

// commandEntries returns the visible subcommands of c in a group.
func commandEntries(c *cobra.Command, group string) []helpEntry {
	var entries []helpEntry
	for _, child := range c.Commands() {
		if child.Hidden || child.GroupID != group {
			continue
		}
		entries = append(entries, helpEntry{
			name: child.Name(),
			term: child.Name(),
			text: child.Short,
			rare: child.Annotations[base.RareKey] != "" || !c.HasParent() && group == "",
		})
	}
	return entries
}

// flagEntries returns the visible flags of c, except those that cobra adds.
func flagEntries(c *cobra.Command) []helpEntry {
	var entries []helpEntry
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Annotations[cobra.FlagSetByCobraAnnotation] != nil {
			return
		}
		value, text := pflag.UnquoteUsage(f)
		term := "--" + f.Name
		if f.Shorthand != "" {
			term = "-" + f.Shorthand + ", " + term
		}
		switch {
		case f.Value.Type() == "bool":
		case f.NoOptDefVal != "":
			term += "[=" + f.NoOptDefVal + "]"
		default:
			term += " " + value
		}
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			text += " (default " + f.DefValue + ")"
		}
		entries = append(entries, helpEntry{
			name: "--" + f.Name,
			term: term,
			text: text,
			rare: f.Annotations[base.RareKey] != nil,
		})
	})
	return entries
}
