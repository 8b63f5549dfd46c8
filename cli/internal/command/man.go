package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/manual"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/version"
)

// newMan returns the command "lacre man", which builds of the packages and of the manual's site use.
func newMan() *cobra.Command {
	var markdown bool
	c := &cobra.Command{
		Use:   "man DIR",
		Short: "Write the manual pages of this command and of all services",
		Long: `Writes man1/lacre.1, a page for each command, and man8/lacre-SERVICE.8 into DIR,
from the texts that "lacre help" prints.`,
		Example: `  lacre man /usr/local/share/man`,
		Hidden:  true,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			topics := append(commandTopics(c.Root()), serviceTopics()...)
			if markdown {
				return writePages(args[0], manual.Markdown(topics))
			}
			return writePages(args[0], manPages(topics))
		},
	}
	c.Flags().BoolVar(&markdown, "markdown", false, "write Markdown instead, with one file for each noun and service")
	return c
}

// commandTopics returns the help of c and of all visible commands below it.
func commandTopics(c *cobra.Command) []manual.Topic {
	if c.Hidden {
		return nil
	}
	topics := []manual.Topic{{Name: c.CommandPath(), Section: 1, Summary: c.Short, Help: fullHelp(c)}}
	for _, child := range c.Commands() {
		topics = append(topics, commandTopics(child)...)
	}
	return topics
}

// serviceTopics returns the help of the services' programs.
func serviceTopics() []manual.Topic {
	var topics []manual.Topic
	for _, service := range serviceconfig.Names {
		if service == "feeder" {
			continue // its page is that of "lacre witness feed"
		}
		help := serviceconfig.Help(service)
		summary, _, _ := strings.Cut(help, ".")
		topics = append(topics, manual.Topic{Name: "lacre-" + service, Section: 8, Summary: summary, Help: help})
	}
	return topics
}

// manPages returns the manual page of each topic, by its file name.
func manPages(topics []manual.Topic) map[string]string {
	pages := make(map[string]string)
	for _, topic := range topics {
		name := strings.ReplaceAll(topic.Name, " ", "-")
		file := fmt.Sprintf("man%d/%s.%[1]d", topic.Section, name)
		pages[file] = manual.Page(name, topic.Section, version.String(), topic.Summary, topic.Help)
	}
	return pages
}

func writePages(dir string, pages map[string]string) error {
	for name, text := range pages {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // for everybody to read.
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil { //nolint:gosec // as above.
			return err
		}
	}
	return nil
}
