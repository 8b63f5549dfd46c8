package base

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/internal/text/nearest"
)

// didYouMean returns the end of an error message that suggests names, or "" if there are none.
func didYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + quoteAlternatives(names) + "?"
}

func quoteAlternatives(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(quoted, " or ")
}

// SimilarCommands returns the subcommands and help topics of c that a user may have meant by typed.
func SimilarCommands(c *cobra.Command, typed string) []string {
	var names []string
	for _, child := range c.Commands() {
		if !child.Hidden {
			names = append(names, child.Name())
		}
	}
	if similar := nearest.Suggestions(typed, names); len(similar) > 0 {
		return similar
	}
	return c.SuggestionsFor(typed)
}

// UnknownCommand returns the usage error for a subcommand that c lacks.
func UnknownCommand(c *cobra.Command, typed string) error {
	return Usage("%s has no command %q%s", c.CommandPath(), typed, didYouMean(SimilarCommands(c, typed)))
}

// similarFlags returns the visible flags of c that a user may have meant by an unknown one.
func similarFlags(c *cobra.Command, unknown *pflag.NotExistError) []string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	typed := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // such as -json
		typed, _, _ = strings.Cut(letters, "=")
	}
	similar := nearest.Suggestions(typed, names)
	for i, name := range similar {
		similar[i] = "--" + name
	}
	return similar
}
