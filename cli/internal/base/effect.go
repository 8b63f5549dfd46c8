package base

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// The keys of the flag annotations that state when a flag has no effect. Their values are the names of other flags.
const (
	OnlyWithKey    = "only-with"
	IgnoredWithKey = "ignored-with"
)

// OnlyWith declares that the named flags have no effect without the flag other. If it is called several times for a
// flag, any of the others is enough.
func OnlyWith(c *cobra.Command, other string, names ...string) {
	annotate(c, OnlyWithKey, other, names)
}

// IgnoredWith declares that the named flags have no effect together with the flag other.
func IgnoredWith(c *cobra.Command, other string, names ...string) {
	annotate(c, IgnoredWithKey, other, names)
}

// unusedKey is the key of the annotation on a flag that never has an effect. Its value completes "has no effect".
const unusedKey = "unused"

// Unused declares a hidden switch that other commands have, so that a user who guesses it gets only a warning.
func Unused(c *cobra.Command, name, why string) {
	c.Flags().Bool(name, false, "has no effect "+why)
	c.Flags().Lookup(name).Hidden = true
	annotate(c, unusedKey, why, []string{name})
}

// annotate appends value to an annotation of the named flags, which must already be declared.
func annotate(c *cobra.Command, key, value string, names []string) {
	for _, name := range names {
		f := c.Flags().Lookup(name)
		if f.Annotations == nil {
			f.Annotations = map[string][]string{}
		}
		f.Annotations[key] = append(f.Annotations[key], value)
	}
}

// WarnOfUnusedFlags prints the warnings that OnlyWith, IgnoredWith and Unused declared.
func (a *App) WarnOfUnusedFlags(c *cobra.Command) {
	inUse := func(name string) bool {
		f := c.Flags().Lookup(name)
		if f.Value.Type() == "bool" {
			return f.Value.String() == "true"
		}
		return f.Changed || f.Annotations[VariableKey] != nil && f.Value.String() != ""
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		needed := f.Annotations[OnlyWithKey]
		overriding := f.Annotations[IgnoredWithKey]
		winner := slices.IndexFunc(overriding, inUse)
		switch {
		case f.Annotations[unusedKey] != nil:
			a.NoEffect(c, f.Annotations[unusedKey][0], f.Name)
		case winner >= 0:
			a.NoEffect(c, "with --"+overriding[winner], f.Name)
		case len(needed) > 0 && !slices.ContainsFunc(needed, inUse):
			a.NoEffect(c, "without --"+strings.Join(needed, " or --"), f.Name)
		}
	})
}

// NoEffect warns of each of the named flags that the user gave. The text of when completes "has no effect".
func (a *App) NoEffect(c *cobra.Command, when string, names ...string) {
	for _, name := range names {
		if c.Flags().Changed(name) {
			a.Say(warn.NoEffect+"--%s has no effect %s", name, when)
		}
	}
}
