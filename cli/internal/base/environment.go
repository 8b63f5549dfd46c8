package base

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// The environment variables that supply the defaults of --network and --trust.
const (
	NetworkVariable = "LACRE_NETWORK"
	TrustVariable   = "LACRE_TRUST"
)

// VariableKey is the key of a flag annotation. Its value is the environment variable that supplies the flag's default.
const VariableKey = "variable"

// NetworkUsage describes the usual --network.
const NetworkUsage = "network `directory` (default: $" + NetworkVariable + ", or " + DefaultNetworkDir + ")"

// NetworkVar declares the --network of a command that uses an existing network. A command that creates a network
// declares the flag itself, because the variable may name a network in service.
func NetworkVar(c *cobra.Command, dir *string, usage string) {
	c.Flags().StringVar(dir, "network", "", usage)
	annotate(c, VariableKey, NetworkVariable, []string{"network"})
}

// ApplyEnvironment sets --network, --trust and --strict from the environment, without marking them as changed. Flags
// win. That includes --network over LACRE_TRUST, because a network directory contains a trust bundle.
func (a *App) ApplyEnvironment(c *cobra.Command) error {
	for _, name := range []string{"network", "trust"} {
		f := c.Flags().Lookup(name)
		if f == nil || f.Changed || f.Annotations[VariableKey] == nil {
			continue
		}
		variable := f.Annotations[VariableKey][0]
		value := os.Getenv(variable)
		if value == "" {
			continue
		}
		if c.Flags().Changed("network") {
			a.Say(warn.NoEffect+"%s has no effect with --network; give --trust to use that file", variable)
			continue
		}
		if err := f.Value.Set(value); err != nil {
			return Usage("%s: %w", variable, err)
		}
	}
	return a.applyStrict(c)
}

// NetworkFlag returns the text to append to a suggested command so that it uses the network directory of t.
func (t *Target) NetworkFlag() string {
	if t.Dir == os.Getenv(NetworkVariable) {
		return ""
	}
	return " --network " + shell.Path(t.Dir)
}
