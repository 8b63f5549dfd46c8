package base

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// These flags limit trust. An empty value usually comes from an unset shell variable, and a second value replaces the
// first. Either would silently drop a limit that the user asked for, so both are errors. TestNoFlagDropsALimit finds
// the flags that are missing here.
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
	}
	// statementTimes are limits only in a command that drafts a statement. In a query they merely select.
	statementTimes = []string{"from", "until", "at", "before", "last-intact"}
	// overridable flags must not be empty either, but a script may override its own default with a later value.
	overridable = []string{"network", "server", "ledger", "key", "signer"}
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
	if value := v.String(); !slices.Contains(v.values, value) {
		v.values = append(v.values, value)
	}
	return nil
}

// WatchLimits prepares the flags of c for CheckGiven.
func WatchLimits(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !isLimit(c, f) || f.NoOptDefVal != "" {
			return
		}
		switch value := f.Value.(type) {
		case pflag.SliceValue: // it keeps all its values
		case *datedValue:
			value.Value = &watchedValue{Value: value.Value}
		default:
			f.Value = &watchedValue{Value: value}
		}
	})
}

// CheckGiven returns an error if a flag that limits trust is empty, or has values that contradict each other.
func CheckGiven(c *cobra.Command) (err error) {
	c.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && (isLimit(c, f) || slices.Contains(overridable, f.Name)) {
			err = checkGiven(f.Name, f.Value)
		}
	})
	return err
}

func checkGiven(flag string, value pflag.Value) error {
	switch v := value.(type) {
	case *datedValue:
		return checkGiven(flag, v.Value)
	case pflag.SliceValue:
		return checkList(flag, v.GetSlice())
	case *watchedValue:
		if len(v.values) > 1 {
			return Usage("--%s is given more than once, and only the last value would count: give one", flag)
		}
	}
	if strings.TrimSpace(value.String()) == "" {
		return emptyFlag(flag)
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
