package base

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// These flags limit trust. An empty value usually comes from an unset shell variable, and would silently drop a limit
// that the user asked for, so it is an error. TestNoFlagDropsALimit finds the flags that are missing here.
var (
	limiting = []string{
		// What a command checks against.
		"pin", "trust", "spki", "network-id", "digest", "fingerprint", "genesis", "configurations", "member",
		"authorities", "retirements", "witnesses", "witnessed", "tiles", "tsa", "tsa-file", "approval", "previous",
		"makers", "challenge-secret", "enrolment", "station-keys", "test-report", "permissible", "fail-on",
		// Keys.
		"public-key", "tls-key", "tls-spki", "evidence-key", "root-key", "tpm",
		"manufacturer-key", "manufacturer-public",
		// What a statement permits, and whether it is submitted.
		"predecessor", "successor", "policy", "require", "of", "quorum", "limit", "readers", "observer",
		"notified-body", "organisations", "keep-all", "keep-node", "leave-out", "without", "replaces", "draft",
		"remove-notified-body", "remove-observer", "remove-organisation", "remove-replica", "lost", "abandon",
		// Where a command connects, and who signs.
		"network", "server", "ledger", "key", "signer",
	}
	// statementTimes are limits only in a command that drafts a statement. In a query they merely select.
	statementTimes = []string{"from", "until", "at", "before", "last-intact"}
	// keyed flags take several values of the form NAME=VALUE.
	keyed = []string{"readers", "observer", "notified-body", "root-key", "evidence-key", "limit", "spki"}
)

func isLimit(c *cobra.Command, f *pflag.Flag) bool {
	has := func(name string) bool { return c.Flags().Lookup(name) != nil }
	drafts := has("draft") || has("network-id") && has("out")
	return slices.Contains(limiting, f.Name) || drafts && slices.Contains(statementTimes, f.Name)
}

// A watchedValue remembers every value that its flag was given.
type watchedValue struct {
	pflag.Value
	text   string   // the last value, as typed
	values []string // the distinct values, in canonical form
}

// Set implements pflag.Value.
func (v *watchedValue) Set(text string) error {
	if err := v.Value.Set(text); err != nil {
		return err
	}
	v.text = text
	if value := cmp.Or(v.String(), text); !slices.Contains(v.values, value) {
		v.values = append(v.values, value)
	}
	return nil
}

// Unwatched returns the value with which a flag was declared.
func Unwatched(f *pflag.Flag) pflag.Value {
	if watched, ok := f.Value.(*watchedValue); ok {
		return watched.Value
	}
	return f.Value
}

// WatchValues prepares the flags of c for CheckGiven.
func WatchValues(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if _, isList := f.Value.(pflag.SliceValue); !isList && f.NoOptDefVal == "" {
			f.Value = &watchedValue{Value: f.Value}
		}
	})
}

// CheckGiven returns an error if a flag that takes one value has two, or if a flag that limits trust is empty or has
// values that contradict each other.
func CheckGiven(c *cobra.Command) (err error) {
	c.Flags().Visit(func(f *pflag.Flag) {
		if err == nil {
			err = checkGiven(c, f)
		}
	})
	return err
}

func checkGiven(c *cobra.Command, f *pflag.Flag) error {
	if watched, ok := f.Value.(*watchedValue); ok && len(watched.values) > 1 {
		return Usage("--%s is given more than once, and only the last value would count: give one", f.Name)
	}
	if !isLimit(c, f) {
		return nil
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return checkList(f.Name, list.GetSlice())
	}
	if strings.TrimSpace(f.Value.String()) == "" {
		return emptyFlag(f.Name)
	}
	return nil
}

func checkList(flag string, entries []string) error {
	if len(entries) == 0 || slices.Contains(entries, "") {
		return emptyFlag(flag)
	}
	if !slices.Contains(keyed, flag) {
		return nil
	}
	byName := map[string]string{}
	for _, entry := range entries {
		name, _, named := strings.Cut(entry, "=")
		switch {
		case name == "":
			return Usage("--%s %.40q has no name before the =, perhaps because a shell variable is not set",
				flag, entry)
		case flag == "readers" && !named:
			name = "" // the audience of all other instruments
		case flag == "notified-body":
			name, _, _ = strings.Cut(name, "@")
		}
		if earlier, ok := byName[name]; ok && earlier != entry {
			return Usage("--%s has both %.40q and %.40q: give one of them", flag, earlier, entry)
		}
		byName[name] = entry
	}
	return nil
}

func emptyFlag(flag string) error {
	return Usage("--%s is empty, perhaps because a shell variable is not set: give a value, or leave --%[1]s out", flag)
}
